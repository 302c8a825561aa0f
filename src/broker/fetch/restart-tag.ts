/**
 * A tagged field of a Fetch response's partition, for the follower of a tiered partition. It holds the offset at which
 * the follower restarts its log, and the producer state at that offset.
 *
 * Kafka's followers read that state from the bucket. Sluice's followers get it from the leader, so a replica can be
 * replaced while the bucket is down.
 */
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import type { ProducerEntry } from '../../storage/producers/producer-entry.ts'
import { decodeProducerSnapshot, encodeProducerSnapshot } from '../../storage/producers/producer-snapshot.ts'

const TAG = 10_002
/** The offset as int64. A producer snapshot follows. */
const OFFSET_BYTES = 8

export interface LogRestart {
  readonly offset: number
  readonly producers: readonly ProducerEntry[]
}

export function writeRestart({ offset, producers }: LogRestart): UnknownTaggedField {
  const data = Buffer.concat([Buffer.alloc(OFFSET_BYTES), encodeProducerSnapshot(producers)])
  data.writeBigInt64BE(BigInt(offset), 0)
  return { tag: TAG, data }
}

/** Returns null if the field is absent or malformed. */
export function readRestart(fields: readonly UnknownTaggedField[] | undefined): LogRestart | null {
  const data = fields?.find(({ tag }) => tag === TAG)?.data
  const producers = data === undefined ? null : decodeProducerSnapshot(data.subarray(OFFSET_BYTES))
  return data === undefined || producers === null
    ? null
    : { offset: Number(data.readBigInt64BE(0)), producers }
}
