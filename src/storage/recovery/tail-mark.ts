/**
 * Lets recovery check the two header fields that a batch's CRC does not cover, also above the recovery point.
 *
 * A replica with a flipped bit in its last epoch or offset would outrank the intact ones, and they would truncate their copies. So
 * a log has an empty file that promises two things:
 *
 * 1. The leader epoch checkpoint was durable before the first batch of each epoch was written.
 * 2. The log has no gap at or above the offset in the file's name.
 *
 * The name ends in `.deleted`, so Kafka and earlier releases remove the file before they open the log. They keep neither promise.
 */
import { catchDiskError, type Done } from '../disk-errors.ts'
import { type LogState, pathIn, syncLogDirectory } from '../log/log-state.ts'

const FILE_NAME = /^gapless-from-(\d+)\.deleted$/
const NEVER = Number.MAX_SAFE_INTEGER

export function isTailMark(name: string): boolean {
  return FILE_NAME.test(name)
}

/** The offset of the mark among the files of a partition directory, or null. */
export function tailMarkIn(files: readonly { readonly name: string }[]): number | null {
  const offsets = files.flatMap(({ name }) => FILE_NAME.exec(name)?.[1] ?? []).map(Number)
  return offsets.length === 0 ? null : Math.max(...offsets)
}

function setMark(state: LogState, offset: number): void {
  const { disk } = state.environment
  const pathOf = (from: number): string => pathIn(state, `gapless-from-${from}.deleted`)
  // An operator may have removed the `.deleted` files to free space.
  if (state.tailMark === null || disk.status(pathOf(state.tailMark)) === null)
    disk.open(pathOf(offset), 'create').close()
  else if (state.tailMark !== offset) disk.rename(pathOf(state.tailMark), pathOf(offset))
  state.tailMark = offset
}

/** Call when the epoch checkpoint is up to date. Without the mark, recovery only checks less, so it needs no sync and may fail. */
export function markTail(state: LogState): void {
  catchDiskError(() => setMark(state, Math.min(state.tailMark ?? NEVER, state.logEndOffset)))
}

/** Call before writing batches with a gap, as a follower of a compacted log does. Lasts until the next start. Throws `DiskError`. */
export function allowGaps(state: LogState, done: Done): void {
  allowGapsBelow(state, NEVER, (error) => {
    state.allowsGaps = error === null
    done(error)
  })
}

/**
 * Call before compaction or repair leaves gaps below `offset`. Throws `DiskError`.
 *
 * The checkpoints are written too late to show those gaps:
 * 1. Compaction removes a batch above the checkpointed recovery point and cleaner offset.
 * 2. A truncation makes that segment the active one again, and the node crashes.
 * 3. Recovery takes the batch after the gap for one with a flipped bit in its offset.
 */
export function allowGapsBelow(state: LogState, offset: number, done: Done): void {
  if (state.tailMark === null) done(null)
  else {
    setMark(state, Math.max(state.tailMark, offset))
    syncLogDirectory(state, done)
  }
}

/** Whether a batch that should begin at `expected` has one flipped bit in its base offset. */
export function isShiftedOffset(baseOffset: number, expected: number, gaplessFrom: number): boolean {
  if (baseOffset === expected || expected < gaplessFrom || !Number.isFinite(expected)) return false
  const difference = BigInt(baseOffset) ^ BigInt(expected)
  return (difference & (difference - 1n)) === 0n
}
