/** The tagged fields that Sluice adds to a follower's Fetch and to its response. */

import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import { hasTag, type UnknownTaggedField } from '../../protocol/schema/field.ts'
import { readTaggedInt64, writeTaggedInt64 } from '../../protocol/tagged-int64.ts'
import type { ArrivalMark } from '../../storage/arrival/arrival-times.ts'
import type { PurgeMark } from '../../storage/log/log-state.ts'
import type { ProducerEntry } from '../../storage/producers/producer-entry.ts'
import { decodeProducerSnapshot, encodeProducerSnapshot } from '../../storage/producers/producer-snapshot.ts'

/**
 * In a follower's Fetch: a sequence number over all fetches of its process.
 *
 * The leader uses it to ignore a delayed fetch that arrives after newer ones on another connection. Such a fetch would
 * set the follower's progress back. A fetch session lists a partition only when it changes, so the follower of an idle
 * partition would then never rejoin the ISR. The leader accepts every fetch that lacks the field.
 */
export function writeFetchSequence(sequence: number): readonly UnknownTaggedField[] {
  return writeTaggedInt64(PRIVATE_TAGS.fetchRequest.sequence, sequence)
}

/** Returns 0 if the field is absent. */
export function readFetchSequence(fields: readonly UnknownTaggedField[] | undefined): number {
  return Number(readTaggedInt64(PRIVATE_TAGS.fetchRequest.sequence, fields) ?? 0n)
}

/** In a follower's Fetch: the leader may use ReplicaPush until it responds. */
export const ACCEPTS_PUSHES: UnknownTaggedField = {
  tag: PRIVATE_TAGS.fetchRequest.acceptsPushes,
  data: Buffer.alloc(0),
}

export function acceptsPushes(fields: readonly UnknownTaggedField[] | undefined): boolean {
  return hasTag(fields, ACCEPTS_PUSHES.tag)
}

/**
 * In a follower's Fetch: the offset up to which its log is synced.
 *
 * In Kafka the fetch offset counts towards the high watermark. Sluice counts only synced records, but a follower that
 * waited for each sync would replicate nothing meanwhile. So a follower fetches ahead and reports its synced offset
 * separately. Without the field, everything before the fetch offset counts. Returns undefined if everything before
 * `fetchOffset` is synced.
 */
export function writePersistedOffset(
  persistedOffset: number,
  fetchOffset: number,
): readonly UnknownTaggedField[] | undefined {
  return persistedOffset >= fetchOffset
    ? undefined
    : writeTaggedInt64(PRIVATE_TAGS.fetchPartition.persistedOffset, persistedOffset)
}

/** Defaults to the fetch offset and never exceeds it. */
export function readPersistedOffset(
  fields: readonly UnknownTaggedField[] | undefined,
  fetchOffset: bigint,
): bigint {
  const reported = readTaggedInt64(PRIVATE_TAGS.fetchPartition.persistedOffset, fields)
  return reported !== null && reported < fetchOffset ? reported : fetchOffset
}

/** The offset and the count, as int64. */
const PURGE_MARK_BYTES = 16

/**
 * The leader's purge mark, in a tagged field of a Fetch response's partition that Kafka ignores. Only a
 * follower that fetches from below the mark receives it.
 */
export function writePurgeMark({ offset, count }: PurgeMark): readonly UnknownTaggedField[] {
  const data = Buffer.allocUnsafe(PURGE_MARK_BYTES)
  data.writeBigInt64BE(BigInt(offset), 0)
  data.writeBigInt64BE(BigInt(count), 8)
  return [{ tag: PRIVATE_TAGS.fetchResponsePartition.purgeMark, data }]
}

/** Returns null if the field is absent or has the wrong size. */
export function readPurgeMark(fields: readonly UnknownTaggedField[] | undefined): PurgeMark | null {
  const data = fields?.find(({ tag }) => tag === PRIVATE_TAGS.fetchResponsePartition.purgeMark)?.data
  if (data?.length !== PURGE_MARK_BYTES) return null
  return { offset: Number(data.readBigInt64BE(0)), count: Number(data.readBigInt64BE(8)) }
}

/** In a Fetch response's partition: the follower's log has reached the start of the leader's epoch, and should store that. */
export const EPOCH_REACHED: UnknownTaggedField = {
  tag: PRIVATE_TAGS.fetchResponsePartition.epochReached,
  data: Buffer.alloc(0),
}

export function hasReachedEpoch(fields: readonly UnknownTaggedField[] | undefined): boolean {
  return hasTag(fields, EPOCH_REACHED.tag)
}

/** The end offset and the time, as float64. */
const ARRIVAL_BYTES = 16

/** In a Fetch response's partition: when its records arrived. Only a follower that is behind receives it. */
export function writeArrivals(marks: readonly ArrivalMark[]): UnknownTaggedField {
  const data = Buffer.allocUnsafe(marks.length * ARRIVAL_BYTES)
  for (const [index, { endOffset, timeMs }] of marks.entries())
    data.writeDoubleBE(timeMs, data.writeDoubleBE(endOffset, index * ARRIVAL_BYTES))
  return { tag: PRIVATE_TAGS.fetchResponsePartition.arrivals, data }
}

/** Returns undefined if the field is absent or has the wrong size. */
export function readArrivals(fields: readonly UnknownTaggedField[] | undefined): ArrivalMark[] | undefined {
  const data = fields?.find(({ tag }) => tag === PRIVATE_TAGS.fetchResponsePartition.arrivals)?.data
  if (data === undefined || data.length % ARRIVAL_BYTES !== 0) return undefined
  return Array.from({ length: data.length / ARRIVAL_BYTES }, (_, index) => ({
    endOffset: data.readDoubleBE(index * ARRIVAL_BYTES),
    timeMs: data.readDoubleBE(index * ARRIVAL_BYTES + 8),
  }))
}

/** The offset as int64. A producer snapshot follows. */
const RESTART_OFFSET_BYTES = 8

export interface LogRestart {
  readonly offset: number
  readonly producers: readonly ProducerEntry[]
}

/**
 * A tagged field of a Fetch response's partition, for the follower of a tiered partition. It holds the offset at which
 * the follower restarts its log, and the producer state at that offset.
 *
 * Kafka's followers read that state from the bucket. Sluice's followers get it from the leader, so a replica can be
 * replaced while the bucket is down.
 */
export function writeRestart({ offset, producers }: LogRestart): UnknownTaggedField {
  const data = Buffer.concat([Buffer.alloc(RESTART_OFFSET_BYTES), encodeProducerSnapshot(producers)])
  data.writeBigInt64BE(BigInt(offset), 0)
  return { tag: PRIVATE_TAGS.fetchResponsePartition.restart, data }
}

/** Returns null if the field is absent or malformed. */
export function readRestart(fields: readonly UnknownTaggedField[] | undefined): LogRestart | null {
  const data = fields?.find(({ tag }) => tag === PRIVATE_TAGS.fetchResponsePartition.restart)?.data
  const producers = data === undefined ? null : decodeProducerSnapshot(data.subarray(RESTART_OFFSET_BYTES))
  return data === undefined || producers === null
    ? null
    : { offset: Number(data.readBigInt64BE(0)), producers }
}
