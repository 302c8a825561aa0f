/** Writes restored batches to a log at their original offsets. */

import { baseOffset, NO_TIMESTAMP } from '../../protocol/records/batch.ts'
import { buildBatch, rebuildBatch } from '../../protocol/records/builder.ts'
import { encodeControlRecord } from '../../protocol/records/control.ts'
import type { ArrivalMark } from '../arrival/arrival-times.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import type { TransactionMarker } from '../producers/producer-entry.ts'

/** Well within what a batch's offset delta and a segment's index can hold. */
const FILLER_OFFSETS_MAX = 2 ** 29
/** Well below a log's limit on bytes that are queued for the disk. */
const QUEUED_BYTES_MAX = 8 * 1024 * 1024

/** The id that a producer's batches have in a restored topic. No producer is given such an id. */
export function importedProducerId(producerId: bigint): bigint {
  return producerId | (1n << 62n)
}

/** Batches without records, as compaction leaves them, that take up the offsets [fromOffset, toOffset). */
export function fillerBatches(fromOffset: number, toOffset: number, leaderEpoch: number): Buffer[] {
  const batches: Buffer[] = []
  for (let offset = fromOffset; offset < toOffset; offset += FILLER_OFFSETS_MAX) {
    const header = {
      baseOffset: BigInt(offset),
      partitionLeaderEpoch: leaderEpoch,
      attributes: 0,
      lastOffsetDelta: Math.min(FILLER_OFFSETS_MAX, toOffset - offset) - 1,
      baseTimestamp: BigInt(NO_TIMESTAMP),
      maxTimestamp: BigInt(NO_TIMESTAMP),
      producerId: -1n,
      producerEpoch: -1,
      baseSequence: -1,
    }
    batches.push(rebuildBatch(header, []))
  }
  return batches
}

export function markerBatch(marker: TransactionMarker, offset: number, leaderEpoch: number): Buffer {
  const { isAbort, coordinatorEpoch, timestampMs, producerId, producerEpoch } = marker
  const record = encodeControlRecord({ type: isAbort ? 'abort' : 'commit', value: { coordinatorEpoch } })
  return buildBatch([{ ...record, timestampMs }], {
    baseOffset: offset,
    leaderEpoch,
    isControl: true,
    isTransactional: true,
    producerId,
    producerEpoch,
  })
}

/**
 * The markers that abort the log's open transactions. No coordinator knows of these transactions, so they would otherwise stay
 * open.
 */
export function abortBatches(log: PartitionLog, leaderEpoch: number, nowMs: number): Buffer[] {
  return log.openTransactions().map((producer, index) => {
    const coordinatorEpoch = Math.max(0, producer.coordinatorEpoch)
    const marker = { ...producer, coordinatorEpoch, isAbort: true, timestampMs: nowMs }
    return markerBatch(marker, log.logEndOffset + index, leaderEpoch)
  })
}

/** Splits the batches so that each run fits the range of offsets that a segment's indexes can hold. */
export function appendRuns(batches: readonly Buffer[]): Buffer[] {
  const runs = Map.groupBy(batches, (batch) => Math.floor(baseOffset(batch, 0) / FILLER_OFFSETS_MAX))
  return Array.from(runs.values(), (run) => (run.length === 1 ? (run[0] as Buffer) : Buffer.concat(run)))
}

/** Appends as a follower does, and resolves when the batches are written. `leaderEpoch` is at least that of each batch. */
export async function appendRun(
  log: PartitionLog,
  run: Buffer,
  leaderEpoch: number,
  nowMs: number,
  arrivals: readonly ArrivalMark[] = [],
): Promise<void> {
  const { promise: written, resolve: released } = Promise.withResolvers<void>()
  const outcome = log.append(run, { origin: 'replica', leaderEpoch, nowMs, arrivals, released })
  if (!outcome.ok) throw new Error(`Cannot write to ${log.directoryPath}: ${outcome.message}`)

  await written
  if (log.logEndOffset <= outcome.lastOffset)
    throw new Error(`Cannot write to ${log.directoryPath}: the disk is full or has failed`)
}

export async function appendCopied(
  log: PartitionLog,
  batches: readonly Buffer[],
  leaderEpoch: number,
  nowMs: number,
): Promise<void> {
  for (const run of appendRuns(batches)) await appendRun(log, run, leaderEpoch, nowMs)
}

/** Appends each buffer without a copy, and lets several share a write. */
export async function appendBlocks(
  log: PartitionLog,
  blocks: readonly Buffer[],
  leaderEpoch: number,
  nowMs: number,
  arrivals: readonly ArrivalMark[],
): Promise<void> {
  const writes: Promise<void>[] = []
  let queuedBytes = 0
  for (const block of blocks) {
    queuedBytes += block.length
    if (queuedBytes > QUEUED_BYTES_MAX) {
      await Promise.all(writes.splice(0))
      queuedBytes = block.length
    }
    writes.push(appendRun(log, block, leaderEpoch, nowMs, arrivals))
  }
  await Promise.all(writes)
}
