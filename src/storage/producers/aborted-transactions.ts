/** Looks up aborted transactions, and rebuilds a corrupt transaction index from the batches. */
import { DiskError } from '../../runtime/disk.ts'
import { catchDiskError, isTransient } from '../disk-errors.ts'
import type { LogState } from '../log/log-state.ts'
import type { Segment } from '../segment/segment.ts'
import type { AbortedTransactionEntry } from '../segment/transaction-index.ts'
import { abortsInSegment } from './producer-replay.ts'

/** Back-off of a failed rebuild of a transaction index, which reads a whole segment. */
export const TRANSACTION_INDEX_REBUILD_RETRY_MS = 10_000

/**
 * The aborted transactions that overlap [fromOffset, upperOffset). Throws `DiskError`, which is transient while a corrupt
 * index cannot be rebuilt.
 */
export function findAbortedTransactions(
  state: LogState,
  fromOffset: number,
  upperOffset: number,
  onCorruptSegment?: (segment: Segment) => void,
): AbortedTransactionEntry[] {
  const { segments } = state
  const found: AbortedTransactionEntry[] = []
  let index = Math.max(0, segments.indexOf(fromOffset))
  for (let segment = segments.at(index); segment !== undefined; segment = segments.at(++index)) {
    const { transactionIndex } = segment
    let outcome = transactionIndex.collect(fromOffset, upperOffset, found)
    if (outcome === 'corrupt') {
      maybeRebuild(state, segment, onCorruptSegment)
      outcome = transactionIndex.collect(fromOffset, upperOffset, found)
    }
    if (outcome === 'corrupt')
      throw new DiskError('EAGAIN', transactionIndex.entries.file.path, 'the transaction index is corrupt')
    if (outcome === 'complete') break
  }
  return found
}

/** Call after recovery, before the first append. Throws `DiskError`. */
export function verifyTransactionIndexes(state: LogState): void {
  for (const segment of state.segments.all)
    if (!segment.transactionIndex.verify()) maybeRebuild(state, segment)
}

/** The index stays corrupt while the disk is full, or while batches that it depends on are corrupt too. */
function maybeRebuild(
  state: LogState,
  segment: Segment,
  onCorruptSegment?: (segment: Segment) => void,
): void {
  const { clock, disk, logger } = state.environment
  const { transactionIndex } = segment
  const { path } = transactionIndex.entries.file
  if (clock.monotonicMs() < transactionIndex.nextRebuildMs) return
  transactionIndex.nextRebuildMs = clock.monotonicMs() + TRANSACTION_INDEX_REBUILD_RETRY_MS

  const failure = catchDiskError(() => {
    const aborts = abortsInSegment(state, segment)
    if (!Array.isArray(aborts)) {
      onCorruptSegment?.(aborts.segment)
      throw new DiskError('EAGAIN', path, aborts.reason)
    }
    transactionIndex.replace(aborts, () => disk.syncDirectorySync(state.dir))
    transactionIndex.nextRebuildMs = 0
  })
  if (failure === null) logger.warn('Rebuilt a transaction index that did not match its checksums', { path })
  else if (!isTransient(failure)) throw failure
  else
    logger.error('Cannot rebuild a corrupt transaction index yet; read_committed fetches that need it fail', {
      path,
      reason: failure.message,
    })
}
