/**
 * Chooses the reads of old data that run on the event loop, because the page cache has their bytes. Passing those to another thread
 * would cost a fifth more CPU time.
 */
import type { DiskFile } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'

export class CachedReads {
  /** Since a read last went to the thread pool. */
  #sizeBytes = 0

  /** Returns false after a few large reads, so that a caller that reads a whole log lets other requests run. */
  admits(file: DiskFile, position: number, length: number): boolean {
    if (length < limits.cachedReadBytesMin) return false
    const isAdmitted =
      this.#sizeBytes + length <= limits.cachedReadRunBytesMax &&
      file.pageCache?.holds(position, length) === true
    this.#sizeBytes = isAdmitted ? this.#sizeBytes + length : 0
    return isAdmitted
  }
}
