/**
 * Records how far compaction has purged a log: removed the tombstones and transaction markers past their delete horizon.
 *
 * A copy of the log that ends below a purged offset cannot be continued:
 *
 * 1. A follower has `user=secret` at offset 10, and stops at offset 15.
 * 2. The leader appends a tombstone at offset 20, compacts the record away, and later purges the tombstone.
 * 3. The follower returns and fetches from 15. Nothing deletes the key, and it reappears when the follower leads.
 *
 * A missed marker likewise leaves a transaction open for ever, or gives it the outcome of the producer's next one.
 * Such a copy must start again from the log start offset, and detects that from the purge mark. A copy inherits the mark along
 * with the gaps. The mark is durable before the gaps exist.
 */

import { readSmallFile } from '../atomic-file.ts'
import { hasValidParity, offsetWithParity } from '../checksums/text-checksum.ts'
import type { Done } from '../disk-errors.ts'
import { type LogState, type PurgeMark, pathIn } from '../log/log-state.ts'

export const PURGED_OFFSET_FILE = 'purged-offset-checkpoint'

export const NEVER_PURGED: PurgeMark = { offset: 0, count: 0 }

/** The format version and the offset, on one line each. */
const FILE_FORMAT = /^0\n(\d{1,16})\n$/

/** Returns null if the file is missing or corrupt. */
export function decodePurgedOffset(content: Buffer | null): number | null {
  const offset = FILE_FORMAT.exec(content?.toString() ?? '')?.[1]
  return offset === undefined || !hasValidParity(offset) ? null : Number(offset)
}

/** Call after recovery. If the file is corrupt, any offset may have been purged. Throws `DiskError`. */
export function loadPurgeMark(state: LogState): void {
  const content = readSmallFile(state.environment.disk, pathIn(state, PURGED_OFFSET_FILE))
  state.purgeMark = { offset: decodePurgedOffset(content) ?? state.logEndOffset, count: 0 }
  state.savedPurgeOffset = state.purgeMark.offset
}

/** Call before the purged records disappear. `endOffset` follows the last of them. After an error, they must stay. */
export function markPurged(state: LogState, endOffset: number, done: Done): void {
  const { purgeMark: before, savedPurgeOffset } = state
  const raised = { offset: Math.max(before.offset, endOffset), count: before.count + 1 }
  state.purgeMark = raised
  savePurgeMark(state, (error) => {
    // Appends need not wait for this mark. If the file has it all the same, a copy restarts needlessly.
    if (error !== null && state.purgeMark === raised && !state.purgeFile.isWriting) {
      state.purgeMark = before
      state.savedPurgeOffset = savedPurgeOffset
    }
    done(error)
  })
}

/**
 * Call before appending from a log that is purged below `sourceOffset`. The part of the old mark above the log end
 * offset is dropped: it described records that were truncated or never copied. The log saves the mark before it writes those appends.
 */
export function inheritPurgeMark(state: LogState, sourceOffset: number): void {
  const { purgeMark, logEndOffset } = state
  const keptOffset = Math.min(purgeMark.offset, logEndOffset)
  const offset = sourceOffset > logEndOffset ? sourceOffset : keptOffset
  if (offset !== purgeMark.offset) state.purgeMark = { ...purgeMark, offset }
}

export function isPurgeMarkSaved({ purgeMark, savedPurgeOffset }: LogState): boolean {
  return purgeMark.offset === savedPurgeOffset
}

export function savePurgeMark(state: LogState, done: Done): void {
  if (isPurgeMarkSaved(state)) {
    done(null)
    return
  }
  let offset = -1
  const content = (): Buffer => {
    offset = state.purgeMark.offset
    state.savedPurgeOffset = -1
    return Buffer.from(`0\n${offsetWithParity(offset)}\n`)
  }
  state.purgeFile.replace(content, done, (write, ended) =>
    write((error) => {
      if (error === null) state.savedPurgeOffset = offset
      ended(error)
    }),
  )
}
