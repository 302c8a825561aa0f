/**
 * An append-only file of fixed-size entries, on which the three segment indexes are built.
 *
 * New entries are buffered until a page is full, so an append needs no system call. Lookups use binary search
 * with small reads, so an index needs no memory. An index is derived data: the log rebuilds one that is in
 * doubt.
 */
import { binarySearch } from '../../common/collections/binary-search.ts'
import { DiskError } from '../../runtime/disk.ts'
import { isTransient } from '../disk-errors.ts'
import type { PooledFile } from './open-files.ts'

/** The buffer is flushed at this size. */
const PAGE_BYTES = 4096

const scratch = Buffer.allocUnsafe(64)

export class IndexFile {
  readonly file: PooledFile
  readonly entryBytes: number
  /** A draft keeps all its entries in the buffer. */
  isDraft = false
  /** The number of entries in the file, or -1 until it is read. */
  #storedCount = -1
  #buffer: Buffer | null = null
  #bufferedBytes = 0
  #exists: boolean
  #isDirty = false

  constructor(file: PooledFile, entryBytes: number, exists: boolean) {
    this.file = file
    this.entryBytes = entryBytes
    this.#exists = exists
    if (!exists) this.#storedCount = 0
  }

  get exists(): boolean {
    return this.#exists
  }

  /** There is no file and no buffered entry. */
  get isMissing(): boolean {
    return !this.#exists && this.#bufferedBytes === 0
  }

  /** Entries are still buffered, because there was no flush or the disk was full. */
  get hasBufferedEntries(): boolean {
    return this.#bufferedBytes > 0
  }

  /** The file was written or truncated since it was opened or since its last sync started. */
  get isDirty(): boolean {
    return this.#isDirty
  }

  onSyncStarted(): void {
    this.#isDirty = false
  }

  get count(): number {
    return this.#stored() + this.#bufferedBytes / this.entryBytes
  }

  #stored(): number {
    if (this.#storedCount < 0) {
      this.#storedCount = Math.floor(this.file.use().sizeBytes() / this.entryBytes)
    }
    return this.#storedCount
  }

  /** Reserves one entry at the end. The caller must fill it completely. */
  extend(): { readonly target: Buffer; readonly start: number } {
    const page = Math.floor(PAGE_BYTES / this.entryBytes) * this.entryBytes
    if (this.#bufferedBytes >= page && !this.isDraft) this.flush()
    if (this.#buffer === null || this.#buffer.length < this.#bufferedBytes + this.entryBytes) {
      const larger = Buffer.allocUnsafe(Math.max(8 * this.entryBytes, this.#bufferedBytes * 2))
      this.#buffer?.copy(larger, 0, 0, this.#bufferedBytes)
      this.#buffer = larger
    }
    const start = this.#bufferedBytes
    this.#bufferedBytes += this.entryBytes
    return { target: this.#buffer, start }
  }

  /** The returned bytes are valid until the next call on any index file. */
  entry(index: number): { readonly bytes: Buffer; readonly start: number } {
    const stored = this.#stored()
    if (this.#buffer !== null && index >= stored) {
      return { bytes: this.#buffer, start: (index - stored) * this.entryBytes }
    }
    const bytesRead = this.file.use().readSync(scratch, 0, this.entryBytes, index * this.entryBytes)
    if (bytesRead < this.entryBytes)
      throw new DiskError('EIO', this.file.path, `index entry ${index} is missing`)
    return { bytes: scratch, start: 0 }
  }

  /**
   * The index of the last entry that satisfies `isAtOrBelow`, or -1. The predicate must hold for a prefix.
   */
  findLast(isAtOrBelow: (bytes: Buffer, start: number) => boolean): number {
    const firstAbove = binarySearch(this.count, (index) => {
      const { bytes, start } = this.entry(index)
      return !isAtOrBelow(bytes, start)
    })
    return firstAbove - 1
  }

  /**
   * Writes the buffered entries, creating the file if needed. On a full disk they stay buffered, because an
   * index must not fail an append that is already in the log.
   */
  flush(): void {
    if (this.#exists && this.#bufferedBytes === 0) return
    try {
      const stored = this.#stored()
      const file = this.file.useOrCreate()
      // Discard what an earlier segment left under the same name.
      if (!this.#exists && file.sizeBytes() > 0) file.truncateSync(0)
      this.#exists = true
      if (this.#buffer === null || this.#bufferedBytes === 0) return
      this.#isDirty = true
      file.writeSync([this.#buffer.subarray(0, this.#bufferedBytes)], stored * this.entryBytes)
      this.#storedCount = stored + this.#bufferedBytes / this.entryBytes
    } catch (error) {
      if (error instanceof DiskError && isTransient(error)) return
      throw error
    }
    this.#buffer = null
    this.#bufferedBytes = 0
  }

  /** Keeps the first `count` entries. */
  truncate(count: number): void {
    const stored = this.#stored()
    if (count >= this.count) return
    const kept = Math.min(count, stored)
    // A short write may have left some of the buffered entries in the file.
    if (kept < stored || (this.#exists && this.hasBufferedEntries)) {
      this.#isDirty = true
      this.file.use().truncateSync(kept * this.entryBytes)
      this.#storedCount = kept
    }
    this.#bufferedBytes = (count - kept) * this.entryBytes
  }

  /** Removes all entries, including a partial one at the end of a torn file. */
  reset(): void {
    this.#buffer = null
    this.#bufferedBytes = 0
    if (this.#exists) {
      this.#isDirty = true
      this.file.use().truncateSync(0)
    }
    this.#storedCount = 0
  }

  /** Takes over the entries of a draft. This index must be empty. */
  adopt(draft: IndexFile): void {
    this.#buffer = draft.#buffer
    this.#bufferedBytes = draft.#bufferedBytes
  }

  /** All complete entries, including the buffered ones. */
  readEntries(): Buffer {
    const stored = this.readAll().subarray(0, this.#stored() * this.entryBytes)
    return this.#buffer === null
      ? stored
      : Buffer.concat([stored, this.#buffer.subarray(0, this.#bufferedBytes)])
  }

  /** Reads the whole file, for validation. */
  readAll(): Buffer {
    const sizeBytes = this.#exists ? this.file.use().sizeBytes() : 0
    const all = Buffer.allocUnsafe(sizeBytes)
    const bytesRead = sizeBytes === 0 ? 0 : this.file.use().readSync(all, 0, sizeBytes, 0)
    return all.subarray(0, bytesRead)
  }
}
