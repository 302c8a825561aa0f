/**
 * The index of aborted transactions whose marker is in one segment (`.txnindex`), for read_committed
 * consumers.
 *
 * In Kafka's format, an entry has 34 bytes: an int16 version, then the producer id, first offset, marker
 * offset and last stable offset as int64. Entries are ordered by marker offset. A segment without aborts has
 * no file.
 *
 * That format has no field for a checksum. So a second file (`.txncrc`) has the marker offset (int64) and the CRC-32C of each
 * entry, and every read compares the two. After a mismatch the index ignores all changes until the log rebuilds it.
 */
import { crc32c } from '../../protocol/records/crc32c.ts'
import { DiskError } from '../../runtime/disk.ts'
import { IndexFile } from './index-file.ts'
import type { PooledFile } from './open-files.ts'

const ENTRY_BYTES = 34
const VERSION = 0
const CHECKSUM_BYTES = 12
/** Replaces the first checksum of a corrupt index, so that a restart does not trust a partly rebuilt one. */
const CORRUPT_MARK = Buffer.from('needsrebuild')

export interface AbortedTransactionEntry {
  readonly producerId: bigint
  readonly firstOffset: number
  readonly lastOffset: number
  readonly lastStableOffset: number
}

function readOffset(bytes: Buffer, start: number): number {
  return Number(bytes.readBigInt64BE(start))
}

function decodeEntry(bytes: Buffer, start: number): AbortedTransactionEntry {
  return {
    producerId: bytes.readBigInt64BE(start + 2),
    firstOffset: readOffset(bytes, start + 10),
    lastOffset: readOffset(bytes, start + 18),
    lastStableOffset: readOffset(bytes, start + 26),
  }
}

function checksumOf(bytes: Buffer, start: number): Buffer {
  const checksum = Buffer.allocUnsafe(CHECKSUM_BYTES)
  bytes.copy(checksum, 0, start + 18, start + 26)
  checksum.writeUInt32BE(crc32c(bytes, start, start + ENTRY_BYTES), 8)
  return checksum
}

export class TransactionIndex {
  readonly entries: IndexFile
  readonly checksums: IndexFile
  /** The monotonic time before which a failed rebuild is not retried. */
  nextRebuildMs = 0
  #isCorrupt = false

  constructor(file: PooledFile, exists: boolean, checksumFile: PooledFile, hasChecksums: boolean) {
    this.entries = new IndexFile(file, ENTRY_BYTES, exists)
    this.checksums = new IndexFile(checksumFile, CHECKSUM_BYTES, hasChecksums)
  }

  get isDirty(): boolean {
    return this.entries.isDirty || this.checksums.isDirty
  }

  /** Flushes immediately, because aborts are rare and readers of the file need them. */
  append(entry: AbortedTransactionEntry): void {
    if (this.#isCorrupt) return
    this.#addChecksum(this.#addEntry(entry))
    this.entries.flush()
    this.checksums.flush()
  }

  /** Returns the entry's checksum. */
  #addEntry(entry: AbortedTransactionEntry): Buffer {
    const { target, start } = this.entries.extend()
    target.writeInt16BE(VERSION, start)
    target.writeBigInt64BE(entry.producerId, start + 2)
    target.writeBigInt64BE(BigInt(entry.firstOffset), start + 10)
    target.writeBigInt64BE(BigInt(entry.lastOffset), start + 18)
    target.writeBigInt64BE(BigInt(entry.lastStableOffset), start + 26)
    return checksumOf(target, start)
  }

  #addChecksum(checksum: Buffer): void {
    const { target, start } = this.checksums.extend()
    checksum.copy(target, start)
  }

  /** Returns null if the index is corrupt. */
  #at(index: number): AbortedTransactionEntry | null {
    if (this.#isCorrupt) return null
    const { bytes, start } = this.entries.entry(index)
    const entry = decodeEntry(bytes, start)
    if (index >= this.checksums.count || this.#hasChecksum(index, checksumOf(bytes, start))) return entry
    this.markCorrupt()
    return null
  }

  #hasChecksum(index: number, checksum: Buffer): boolean {
    const { bytes, start } = this.checksums.entry(index)
    return checksum.compare(bytes, start, start + CHECKSUM_BYTES) === 0
  }

  markCorrupt(): void {
    this.checksums.flush()
    this.checksums.file.useOrCreate().writeSync([CORRUPT_MARK], 0)
    this.checksums.file.syncSync()
    this.#isCorrupt = true
  }

  /** The number of entries whose marker lies below `offset`. Meaningless if the search finds the index corrupt. */
  #countBelow(offset: number): number {
    const count = this.entries.findLast((bytes, start) => readOffset(bytes, start + 18) < offset) + 1
    // Verify the entries on both sides of the result. A corrupt entry that misled the search is one of them.
    if (count > 0) this.#at(count - 1)
    if (count < this.entries.count) this.#at(count)
    return count
  }

  /**
   * Adds the transactions that overlap [fromOffset, upperOffset) to `found`, unless the index is corrupt. `complete` means
   * that later segments cannot have more, because the last stable offset at some marker was already past the range.
   */
  collect(
    fromOffset: number,
    upperOffset: number,
    found: AbortedTransactionEntry[],
  ): 'complete' | 'partial' | 'corrupt' {
    const foundBefore = found.length
    for (let index = this.#countBelow(fromOffset); index < this.entries.count; index++) {
      const entry = this.#at(index)
      if (entry === null) break
      if (entry.firstOffset < upperOffset) found.push(entry)
      if (entry.lastStableOffset >= upperOffset) return 'complete'
    }

    if (!this.#isCorrupt) return 'partial'
    found.length = foundBefore
    return 'corrupt'
  }

  /** Fills the empty index of a copy of the segment. The copy of a corrupt index is corrupt too. */
  copyTo(copy: TransactionIndex): void {
    for (let index = 0; index < this.entries.count; index++) {
      const entry = this.#at(index)
      if (entry !== null) copy.append(entry)
    }
    if (this.#isCorrupt) copy.markCorrupt()
  }

  /** Drops entries whose marker lies at or above `offset`. */
  truncateTo(offset: number): void {
    this.#keep(this.#countBelow(offset))
  }

  #keep(count: number): void {
    if (this.#isCorrupt) return
    // Open both files first. Running out of descriptors between the truncations would misalign them.
    for (const { exists, file } of [this.entries, this.checksums]) if (exists) file.use()
    this.checksums.truncate(count)
    this.entries.truncate(count)
  }

  /**
   * Keeps the valid entries below `offset` after an unclean shutdown. The rest of both files may hold garbage
   * or zeros.
   */
  recoverTo(offset: number): void {
    let kept = 0
    let before = 0
    for (; kept < this.entries.count; kept++) {
      const { bytes, start } = this.entries.entry(kept)
      const { firstOffset, lastOffset } = decodeEntry(bytes, start)
      if (lastOffset <= Math.max(before, firstOffset) || lastOffset >= offset) break
      before = lastOffset
    }

    // If the next checksum belongs to a marker below the offset, its entry was synced and is not a torn write.
    if (kept < this.checksums.count) {
      const { bytes, start } = this.checksums.entry(kept)
      const markerOffset = readOffset(bytes, start)
      if ((markerOffset > before && markerOffset < offset) || this.#hasChecksum(0, CORRUPT_MARK))
        this.markCorrupt()
    }

    this.#keep(kept)
    this.verify()
  }

  /**
   * Returns whether all entries match their checksums. Adds the missing checksums of entries that Kafka or an earlier
   * release wrote.
   */
  verify(): boolean {
    if (this.#isCorrupt) return false
    if (this.entries.isMissing && this.checksums.isMissing) return true
    const entries = this.entries.readEntries()
    const stored = this.checksums.readEntries()
    const computed = Array.from({ length: this.entries.count }, (_, index) =>
      checksumOf(entries, index * ENTRY_BYTES),
    )
    if (!Buffer.concat(computed).subarray(0, stored.length).equals(stored)) {
      this.markCorrupt()
      return false
    }

    for (const checksum of computed.slice(this.checksums.count)) this.#addChecksum(checksum)
    if (this.checksums.hasBufferedEntries) this.checksums.flush()
    return true
  }

  /** Rebuilds a corrupt index. It stays marked until the new entries are durable. Throws `DiskError`. */
  replace(aborts: readonly AbortedTransactionEntry[], syncDirectory: () => void): void {
    const { entries, checksums } = this
    entries.reset()
    const computed = aborts.map((entry) => this.#addEntry(entry))
    entries.flush()
    if (entries.hasBufferedEntries || !entries.exists)
      throw new DiskError('ENOSPC', entries.file.path, 'no disk space for an index')
    entries.file.syncSync()
    syncDirectory()

    checksums.reset()
    for (const checksum of computed) this.#addChecksum(checksum)
    checksums.flush()
    this.#isCorrupt = false
  }
}
