/**
 * Compares the two batches around a corrupt range of a compacted log with the other replicas.
 *
 * The range takes its offsets from them, and no checksum covers a base offset. If one of them has moved towards the range, a
 * repair would drop the records at the offsets that it has passed. If it has moved away, a repair would store it twice.
 */
import type { OffsetRange } from '../../common/reports/corruption.ts'
import { type BatchDigest, digestBatch, mayBeSameBatch } from '../../protocol/records/batch-digest.ts'
import type { Log } from '../../storage/log/log.ts'
import { readIntactCopy } from '../../storage/verification/intact-copy.ts'
import { parseCopy } from '../../storage/verification/repair-plan.ts'
import type { ReplicaSources } from './replica-sources.ts'

interface Neighbour {
  readonly batch: BatchDigest
  /** The batch's offsets, and the gap on its far side. */
  readonly slot: OffsetRange
}

/** `planned` are the batches that would replace the range. */
export async function hasMisplacedNeighbour(
  log: Log,
  sources: ReplicaSources,
  range: OffsetRange,
  planned: readonly Buffer[],
): Promise<boolean> {
  const neighbours = [await predecessorOf(log, range), await successorOf(log, range)]
  for (const neighbour of neighbours)
    if (neighbour !== null && (await isMisplaced(log, sources, neighbour, planned))) return true
  return false
}

async function isMisplaced(
  log: Log,
  sources: ReplicaSources,
  { batch, slot }: Neighbour,
  planned: readonly Buffer[],
): Promise<boolean> {
  // Producers can send equal batches, so this counts only if no replica confirms the neighbour.
  let isContradicted = planned.some((other) => digestBatch(other, 0).crc === batch.crc)
  for (const brokerId of sources.brokerIds) {
    const atOffsets = await fetchBatches(log, sources, brokerId, batch)
    if (atOffsets.some((other) => mayBeSameBatch(batch, other))) return false
    // A replica that has compacted the neighbour away is ahead of this log, so it has no records in this log's gap either.
    const inSlot = await fetchBatches(log, sources, brokerId, slot)
    isContradicted ||= inSlot.some(({ recordCount }) => recordCount > 0)
  }
  return isContradicted
}

/** Leaves out the copies of a log that has diverged. */
async function fetchBatches(
  log: Log,
  sources: ReplicaSources,
  brokerId: number,
  { fromOffset, toOffset }: OffsetRange,
): Promise<BatchDigest[]> {
  const { copies } = await sources.fetchCopies(brokerId, { fromOffset, toOffset })
  return copies
    .filter((copy) => copy.leaderEpoch === log.leaderEpochOf(copy.toOffset - 1))
    .flatMap(parseCopy)
    .flatMap(({ batches }) => batches.map((batch) => digestBatch(batch, 0)))
}

/** The first valid batch that ends above `fromOffset`. */
async function readBatch(log: Log, fromOffset: number): Promise<BatchDigest | null> {
  if (log.isClosing) return null
  const copy = await readIntactCopy(log, { fromOffset, toOffset: log.writtenOffset }, 1)
  return copy === null || copy.records.length === 0 ? null : digestBatch(copy.records, 0)
}

async function successorOf(log: Log, range: OffsetRange): Promise<Neighbour | null> {
  const batch = await readBatch(log, range.toOffset)
  if (batch?.fromOffset !== range.toOffset) return null
  const toOffset = (await readBatch(log, batch.toOffset))?.fromOffset ?? log.writtenOffset
  return { batch, slot: { fromOffset: batch.fromOffset, toOffset } }
}

async function predecessorOf(log: Log, range: OffsetRange): Promise<Neighbour | null> {
  const batch = await readBatch(log, range.fromOffset - 1)
  if (batch?.toOffset !== range.fromOffset) return null

  // A log cannot be read backwards, so bisect for the lowest offset from which a read returns this batch.
  let low = log.segmentAt(batch.fromOffset).baseOffset
  for (let high = batch.fromOffset; low < high; ) {
    const middle = Math.floor((low + high) / 2)
    if ((await readBatch(log, middle))?.fromOffset === batch.fromOffset) high = middle
    else low = middle + 1
  }
  return { batch, slot: { fromOffset: low, toOffset: batch.toOffset } }
}
