/** As a partition's leader: finds the first record after a group's position, and how long it has waited. */
import type { ReadBacklogResponse } from '../../protocol/extensions/groups/group-lag.ts'
import {
  baseOffset,
  batchSizeBytes,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  recordCount,
} from '../../protocol/records/batch.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { AbortedRange, ReadOutcome } from '../../storage/log/read/read-outcome.ts'
import type { Partition } from '../partitions/partition.ts'

/** Enough for dozens of transaction markers. A larger batch has records, so it need not be read unless it may be aborted. */
const MARKERS_READ_BYTES = 4_096
const ABORTED_READ_BYTES = 1024 * 1024
const READS_MAX = 16
const NO_EPOCH = -1

export type Backlog = ReadBacklogResponse['backlogs'][number]

export const UNKNOWN_BACKLOG: Backlog = {
  logStartOffset: -1n,
  endOffset: -1n,
  unreadOffset: -1n,
  isUnstable: false,
  waitMs: -1n,
  retentionPercent: -1,
}

function hasRecords(batch: Buffer, at: number, aborted: readonly AbortedRange[]): boolean {
  if (isControl(batch, at) || recordCount(batch, at) === 0) return false
  const offset = baseOffset(batch, at)
  const isInRange = (range: AbortedRange): boolean =>
    range.producerId === producerId(batch, at) && range.firstOffset <= offset && offset <= range.lastOffset
  return !(isTransactional(batch, at) && aborted.some(isInRange))
}

/** Consumers pass over markers and aborted records without a commit, so those must not count as waiting. */
async function findUnreadOffset(log: PartitionLog, fromOffset: number, endOffset: number): Promise<number> {
  let offset = fromOffset
  for (let count = 0; count < READS_MAX && offset < endOffset && offset >= log.logStartOffset; count++) {
    const mayBeAborted = Boolean(log.abortedRanges(offset, offset + 1)?.length)
    const options = {
      sizeBytesMax: mayBeAborted ? ABORTED_READ_BYTES : MARKERS_READ_BYTES,
      upperBoundOffset: endOffset,
      atLeastOneBatch: mayBeAborted,
      skipsEmptyBatches: false,
    }
    const slice = await new Promise<ReadOutcome>((resolve) => log.read(offset, options, resolve))
    if (!slice.ok) return offset
    try {
      if (slice.sizeBytes === 0) return offset
      const aborted = log.abortedRanges(slice.baseOffset, slice.nextOffset) ?? []
      for (const buffer of slice.buffers)
        for (let at = 0; at < buffer.length; at += batchSizeBytes(buffer, at)) {
          if (hasRecords(buffer, at, aborted)) return Math.max(offset, baseOffset(buffer, at))
          offset = lastOffset(buffer, at) + 1
        }
    } finally {
      slice.release()
    }
  }
  return offset
}

/** An upper bound, like every arrival time. */
function arrivalOf({ log, records: { state } }: Partition, offset: number): number | null {
  const isInOldestObject = state !== null && state.manifestKey !== null && offset < state.oldestEndOffset
  return (isInOldestObject ? state.oldestArrivedMs : undefined) ?? log.arrivals.timeOf(offset)
}

function retentionPercentOf({ log, records: { state } }: Partition, offset: number, ageMs: number): number {
  const { deletes, retentionMs, retentionBytes } = log.config
  if (!deletes) return 0

  const localBytes = log.sizeBytesFrom(offset)
  const remoteShare =
    state === null ? 0 : (log.logStartOffset - offset) / (state.endOffset - state.startOffset || 1)
  const sizeBytes = localBytes + Math.max(0, remoteShare) * (state?.sizeBytes ?? 0)
  const shares = [
    retentionMs < 0 ? 0 : ageMs / (retentionMs || 1),
    retentionBytes < 0 ? 0 : sizeBytes / (retentionBytes || 1),
  ]
  return Math.min(100, Math.floor(100 * Math.max(...shares)))
}

/** `partition` is an error code if this broker has no replica. `nowMs` is the calendar's time. */
export async function backlogOf(
  partition: Partition | number,
  position: number,
  nowMs: number,
): Promise<Backlog> {
  if (typeof partition === 'number' || partition.leaderError(NO_EPOCH) !== 0) return UNKNOWN_BACKLOG
  const { log, records } = partition
  const { logStartOffset } = records
  const endOffset = partition.readableOffset(false)
  const unreadOffset = await findUnreadOffset(
    log,
    Math.min(endOffset, Math.max(position, logStartOffset)),
    endOffset,
  )

  const isBehind = unreadOffset < endOffset
  const ageMs = isBehind ? Math.max(0, nowMs - (arrivalOf(partition, unreadOffset) ?? nowMs)) : 0
  return {
    logStartOffset: BigInt(logStartOffset),
    endOffset: BigInt(endOffset),
    unreadOffset: BigInt(unreadOffset),
    isUnstable: isBehind && unreadOffset >= log.lastStableOffset,
    waitMs: BigInt(Math.floor(Math.max(0, ageMs - log.config.deliveryDelayMs))),
    retentionPercent: isBehind ? retentionPercentOf(partition, unreadOffset, ageMs) : 0,
  }
}
