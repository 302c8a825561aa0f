/**
 * Stores how far the background check of a log directory has come.
 *
 * The file is only a hint: without a valid one, a new pass starts. So it is never synced, and it is overwritten in place,
 * which needs no free space.
 */
import { crc32c } from '../../protocol/records/crc32c.ts'
import { type Disk, joinPath } from '../../runtime/disk.ts'
import { catchDiskError } from '../../storage/disk-errors.ts'

export const PROGRESS_FILE = 'log-verification-checkpoint'

/** Fits the longest partition name. */
const FILE_BYTES = 512
const CHECKSUM_BYTES = 8
const VERSION = '0'

export interface Cursor {
  /** The name of a partition directory. A pass visits them in alphabetical order. */
  readonly name: string
  readonly offset: number
}

/** It has ages instead of times, so that a node's uptime counts whatever its wall clock says. */
export interface Progress {
  readonly savedWallMs: number
  readonly sinceStartMs: number
  readonly sinceCompletionMs: number
  /** Null between passes. */
  readonly cursor: Cursor | null
}

function checksumOf(content: Buffer): string {
  return (crc32c(content, CHECKSUM_BYTES, FILE_BYTES) >>> 0).toString(16).padStart(CHECKSUM_BYTES, '0')
}

function encode({ savedWallMs, sinceStartMs, sinceCompletionMs, cursor }: Progress): Buffer {
  const times = [savedWallMs, sinceStartMs, sinceCompletionMs].map(Math.round)
  const fields = [VERSION, ...times, ...(cursor === null ? [] : [cursor.offset, cursor.name])]
  const content = Buffer.alloc(FILE_BYTES, ' ')
  content.write(` ${fields.join(' ')}\n`, CHECKSUM_BYTES)
  content.write(checksumOf(content))
  return content
}

function decode(content: Buffer): Progress | null {
  const [checksum, version, saved, started, completed, offset, name = ''] = content
    .toString()
    .trim()
    .split(' ')
  if (checksum !== checksumOf(content) || version !== VERSION) return null
  if (![saved, started, completed, offset ?? '0'].every((text) => /^\d+$/.test(text ?? ''))) return null
  return {
    savedWallMs: Number(saved),
    sinceStartMs: Number(started),
    sinceCompletionMs: Number(completed),
    cursor: offset === undefined ? null : { name, offset: Number(offset) },
  }
}

/** Null if the file is missing, unreadable or corrupt. */
export function readProgress(disk: Disk, directory: string): Progress | null {
  const content = Buffer.alloc(FILE_BYTES)
  const failure = catchDiskError(() => {
    const file = disk.open(joinPath(directory, PROGRESS_FILE), 'read')
    try {
      file.readSync(content, 0, FILE_BYTES, 0)
    } finally {
      file.close()
    }
  })
  return failure === null ? decode(content) : null
}

/** Ignores disk errors, which only make the next start repeat some checks. */
export function writeProgress(
  disk: Disk,
  directory: string,
  progress: Progress,
  mayCreate: boolean,
): Promise<void> {
  return new Promise((resolve) => {
    const failure = catchDiskError(() => {
      const file = disk.open(joinPath(directory, PROGRESS_FILE), mayCreate ? 'create' : 'read-write')
      file.write([encode(progress)], 0, () => {
        file.close()
        resolve()
      })
    })
    if (failure !== null) resolve()
  })
}
