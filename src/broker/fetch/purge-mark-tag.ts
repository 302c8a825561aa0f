/**
 * The leader's purge mark, in a tagged field of a Fetch response's partition that Kafka and Sluice 0.1.0 ignore. Only a
 * follower that fetches from below the mark receives it.
 */
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import type { PurgeMark } from '../../storage/log/log-state.ts'

const TAG = 10_001
/** The offset and the count, as int64. */
const SIZE_BYTES = 16

export function writePurgeMark({ offset, count }: PurgeMark): readonly UnknownTaggedField[] {
  const data = Buffer.allocUnsafe(SIZE_BYTES)
  data.writeBigInt64BE(BigInt(offset), 0)
  data.writeBigInt64BE(BigInt(count), 8)
  return [{ tag: TAG, data }]
}

/** Returns null if the field is absent or has the wrong size. */
export function readPurgeMark(fields: readonly UnknownTaggedField[] | undefined): PurgeMark | null {
  const data = fields?.find(({ tag }) => tag === TAG)?.data
  if (data?.length !== SIZE_BYTES) return null
  return { offset: Number(data.readBigInt64BE(0)), count: Number(data.readBigInt64BE(8)) }
}
