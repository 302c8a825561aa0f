/**
 * The offset up to which recovery knows a log to have been synced. Invalid bytes below it are corruption, and are neither
 * truncated nor served. Only invalid bytes above it can be a torn tail.
 *
 * The synced offset is normally the recovery point. But the recovery point also covers the indexes, epochs and producer state, so
 * it lags behind batches that a journal or a swap has made durable, and does not advance in an unusable log. A higher value is
 * kept in the name of an empty file, which needs no free block and follows the partition directory when that is renamed or
 * deleted.
 *
 * The name ends in `.deleted`, so Kafka and earlier releases remove the file before they open the log. They would not lower it
 * at a truncation.
 */
import { assert } from '../../common/assert.ts'
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { catchDiskError, type Done, isTransient } from '../disk-errors.ts'
import type { LogEnvironment } from '../log/log-environment.ts'

export interface SyncedOffset {
  readonly offset: number
  /**
   * Segments that end at or below this offset were synced to their last byte. A segment that merely ends at `offset` may still
   * have the bytes of an append that was rolled back.
   */
  readonly sealedOffset: number
}

const FILE_NAME = /^synced-(\d+)-(\d+)\.deleted$/

/** The batches below `offset` were synced. */
export function syncedBelow(offset: number): SyncedOffset {
  return { offset, sealedOffset: Math.max(0, offset - 1) }
}

/** The segments before the one that starts at `baseOffset` were synced. */
export function sealedBelow(baseOffset: number): SyncedOffset {
  return { offset: baseOffset, sealedOffset: baseOffset }
}

export function higherOf(one: SyncedOffset, other: SyncedOffset): SyncedOffset {
  return {
    offset: Math.max(one.offset, other.offset),
    sealedOffset: Math.max(one.sealedOffset, other.sealedOffset),
  }
}

/** Whether invalid bytes at `offset` are corruption rather than a torn tail. `nextBaseOffset` is null in the last segment. */
export function wasSynced(synced: SyncedOffset, offset: number, nextBaseOffset: number | null): boolean {
  return offset < synced.offset || (nextBaseOffset ?? Number.POSITIVE_INFINITY) <= synced.sealedOffset
}

export function isSyncedOffsetFile(name: string): boolean {
  return FILE_NAME.test(name)
}

/** The value among the files of a partition directory, or 0. */
export function syncedOffsetIn(files: readonly { readonly name: string }[]): SyncedOffset {
  let synced = syncedBelow(0)
  for (const { name } of files) {
    const match = FILE_NAME.exec(name)
    if (match !== null)
      synced = higherOf(synced, { offset: Number(match[1]), sealedOffset: Number(match[2]) })
  }
  return synced
}

/**
 * A crash leaves the old value or the new one. Returns whether the directory needs a sync. It does even if nothing has changed,
 * because the process that made the last change may have died before its sync. Throws `DiskError`.
 */
function update(disk: Disk, dir: string, change: (stored: SyncedOffset) => SyncedOffset): boolean {
  const files = disk.list(dir).filter(({ name }) => isSyncedOffsetFile(name))
  const { offset, sealedOffset } = change(syncedOffsetIn(files))
  assert(sealedOffset <= offset, 'a sealed segment ends at or below the synced offset')
  if (offset === 0 && files.length === 0) return false

  const wanted = offset === 0 ? null : `synced-${offset}-${sealedOffset}.deleted`
  const outdated = files.map(({ name }) => name).filter((name) => name !== wanted)
  if (wanted !== null && outdated.length === files.length) {
    // Unlike a new file, a rename needs no inode.
    const from = outdated.pop()
    if (from === undefined) disk.open(joinPath(dir, wanted), 'create').close()
    else disk.rename(joinPath(dir, from), joinPath(dir, wanted))
  }
  for (const name of outdated) disk.remove(joinPath(dir, name))
  return true
}

/**
 * Call once the batches are synced, and before the journal or the swap file that proves the sync is removed. A full disk leaves
 * the old value, which is still true. Throws any other `DiskError`.
 */
export function raiseSyncedOffset(
  { disk, logger }: Pick<LogEnvironment, 'disk' | 'logger'>,
  dir: string,
  synced: SyncedOffset,
  syncDirectory = (): void => disk.syncDirectorySync(dir),
): void {
  const failure = catchDiskError(() => {
    if (update(disk, dir, (stored) => higherOf(stored, synced))) syncDirectory()
  })
  if (failure === null) return
  if (!isTransient(failure)) throw failure
  logger.warn(
    `Cannot record that ${dir} is synced up to offset ${synced.offset}: ${failure.code}. Until the next checkpoint, recovery could take corruption below that offset for a torn write.`,
    { folder: dir },
  )
}

/** Call before a truncation to `endOffset`. Throws `DiskError`. */
export function lowerSyncedOffset(disk: Disk, dir: string, endOffset: number, done: Done): void {
  const needsSync = update(disk, dir, (stored) =>
    stored.offset < endOffset ? stored : syncedBelow(endOffset),
  )
  if (needsSync) disk.syncDirectory(dir, done)
  else done(null)
}

/** For recovery after a clean shutdown. Throws `DiskError`. */
export function removeSyncedOffset(disk: Disk, dir: string): void {
  if (update(disk, dir, () => syncedBelow(0))) disk.syncDirectorySync(dir)
}
