/**
 * The index of aborted transactions whose marker is in one segment (`.txnindex`), for read_committed
 * consumers.
 *
 * In Kafka's format, an entry has 34 bytes: an int16 version, then the producer id, first offset, marker
 * offset and last stable offset as int64. Entries are ordered by marker offset. A segment without aborts has
 * no file.
 */
import { IndexFile } from './index-file.ts'
import type { PooledFile } from './open-files.ts'

const ENTRY_BYTES = 34
const VERSION = 0

export interface AbortedTransactionEntry {
  readonly producerId: bigint
  readonly firstOffset: number
  readonly lastOffset: number
  readonly lastStableOffset: number
}

export class TransactionIndex {
  readonly entries: IndexFile

  constructor(file: PooledFile, exists: boolean) {
    this.entries = new IndexFile(file, ENTRY_BYTES, exists)
  }

  /** Flushes immediately, because aborts are rare and readers of the file need them. */
  append(entry: AbortedTransactionEntry): void {
    const { target, start } = this.entries.extend()
    target.writeInt16BE(VERSION, start)
    target.writeBigInt64BE(entry.producerId, start + 2)
    target.writeBigInt64BE(BigInt(entry.firstOffset), start + 10)
    target.writeBigInt64BE(BigInt(entry.lastOffset), start + 18)
    target.writeBigInt64BE(BigInt(entry.lastStableOffset), start + 26)
    this.entries.flush()
  }

  at(index: number): AbortedTransactionEntry {
    const { bytes, start } = this.entries.entry(index)
    return {
      producerId: bytes.readBigInt64BE(start + 2),
      firstOffset: Number(bytes.readBigInt64BE(start + 10)),
      lastOffset: Number(bytes.readBigInt64BE(start + 18)),
      lastStableOffset: Number(bytes.readBigInt64BE(start + 26)),
    }
  }

  /**
   * Adds the transactions that overlap [fromOffset, upperOffset) to `found`. Returns true if later segments
   * cannot have more, because the last stable offset at some marker was already past the range.
   */
  collect(fromOffset: number, upperOffset: number, found: AbortedTransactionEntry[]): boolean {
    if (this.entries.isMissing) return false
    // Skip the transactions that ended before the range.
    const skipped = this.entries.findLast(
      (bytes, start) => Number(bytes.readBigInt64BE(start + 18)) < fromOffset,
    )
    for (let index = skipped + 1; index < this.entries.count; index++) {
      const entry = this.at(index)
      if (entry.firstOffset < upperOffset) found.push(entry)
      if (entry.lastStableOffset >= upperOffset) return true
    }
    return false
  }

  /** Drops entries whose marker lies at or above `offset`. */
  truncateTo(offset: number): void {
    if (this.entries.isMissing) return
    const kept =
      this.entries.findLast((bytes, start) => Number(bytes.readBigInt64BE(start + 18)) < offset) + 1
    this.entries.truncate(kept)
  }

  /**
   * Keeps the valid entries below `offset` after an unclean shutdown. The rest of the file may hold garbage
   * or zeros.
   */
  recoverTo(offset: number): void {
    if (this.entries.isMissing) return
    let kept = 0
    for (let before = -1; kept < this.entries.count; kept++) {
      const { firstOffset, lastOffset } = this.at(kept)
      if (lastOffset <= Math.max(before, firstOffset) || lastOffset >= offset) break
      before = lastOffset
    }
    this.entries.truncate(kept)
  }
}
