/**
 * Caches the newest appends of all logs in their receive buffers, for readers at the log end.
 *
 * Followers fetch what was just written, and reading it from the file would copy it once per follower. The
 * cache serves a read only if the file would return no more. It holds nothing for a log without tail readers,
 * and nothing that compaction, retention or a deletion has removed.
 */
import { limits } from '../../../runtime/limits.ts'
import type { RecordsMemory } from '../append/append-outcome.ts'
import { borrowedSlice, type LogSlice } from './read-outcome.ts'

/** The part of `LogState` that the cache uses. */
interface CachedLog {
  readonly truncationCount: number
  hasTailReader: boolean
}

interface WrittenAppend {
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: Buffer
  readonly memory: RecordsMemory | undefined
}

interface RecentAppend {
  readonly log: CachedLog
  /** The log's truncation count at the time of the write. A later truncation invalidates the entry. */
  readonly truncationCount: number
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: Buffer
  /** The memory that backs `bytes`, or null if they are a copy. */
  readonly memory: RecordsMemory | null
  /** The size of the buffer that the entry retains, or 0 if the next entry shares that buffer. */
  retainedBytes: number
  wasRead: boolean
}

export class RecentAppends {
  /** Oldest first. */
  #recent: RecentAppend[] = []
  #retainedBytes = 0

  /** Caches a written append if the log has tail readers. */
  add(log: CachedLog, append: WrittenAppend): void {
    const { memory, bytes, baseOffset, endOffset } = append
    if (memory === undefined || !log.hasTailReader) return
    // Copy a small append, so that a slow reader does not retain the whole receive buffer.
    const isCopied = bytes.length * limits.recentAppendMemoryFactorMax < bytes.buffer.byteLength
    if (isCopied && bytes.length > limits.recentAppendCopyBytesMax) return
    const entry = isCopied ? { bytes: Buffer.from(bytes), memory: null } : { bytes, memory }
    entry.memory?.retain()

    const { buffer } = entry.bytes
    const retainedBytes = buffer.byteLength
    const newest = this.#recent.at(-1)
    if (newest?.bytes.buffer === buffer) newest.retainedBytes = 0
    else this.#retainedBytes += retainedBytes
    this.#recent.push({
      log,
      truncationCount: log.truncationCount,
      baseOffset,
      endOffset,
      bytes: entry.bytes,
      memory: entry.memory,
      retainedBytes,
      wasRead: false,
    })

    while (
      this.#recent.length > limits.recentAppendsMax ||
      this.#retainedBytes > limits.recentAppendsBytesMax
    )
      this.#evictOldest()
  }

  /** Drops the log's entries. Call it whenever the log gives up segments. */
  forget(log: CachedLog): void {
    if (!this.#recent.some((recent) => recent.log === log)) return
    for (const recent of this.#recent) if (recent.log === log) recent.memory?.release()
    this.#recent = this.#recent.filter((recent) => recent.log !== log)

    this.#retainedBytes = 0
    for (const [index, recent] of this.#recent.entries()) {
      const { buffer } = recent.bytes
      recent.retainedBytes = this.#recent[index + 1]?.bytes.buffer === buffer ? 0 : buffer.byteLength
      this.#retainedBytes += recent.retainedBytes
    }
  }

  #evictOldest(): void {
    const oldest = this.#recent.shift()
    if (oldest === undefined) throw new Error('the append cache is empty but counts retained bytes')
    this.#retainedBytes -= oldest.retainedBytes
    oldest.memory?.release()
    if (!oldest.wasRead) oldest.log.hasTailReader = false
  }

  /** Reads [fromOffset, boundOffset) up to the size limit. Returns null if the file would return more. */
  read(log: CachedLog, fromOffset: number, boundOffset: number, sizeBytesMax: number): LogSlice | null {
    // Search from the end, because a tail reader wants one of the newest entries.
    const first = this.#recent.findLastIndex((recent) => startsAt(recent, log, fromOffset))
    if (first < 0) return null
    const found: RecentAppend[] = []
    let nextOffset = fromOffset
    let sizeBytes = 0
    let isFull = false
    for (const recent of this.#recent.slice(first)) {
      const { endOffset, bytes } = recent
      if (!startsAt(recent, log, nextOffset) || endOffset > boundOffset) continue
      isFull = sizeBytes + bytes.length > sizeBytesMax
      if (isFull) break
      found.push(recent)
      sizeBytes += bytes.length
      nextOffset = endOffset
    }

    if (found.length === 0 || (nextOffset < boundOffset && !isFull)) return null
    return sliceOf(found, sizeBytes)
  }
}

function startsAt(recent: RecentAppend, log: CachedLog, offset: number): boolean {
  return recent.log === log && recent.baseOffset === offset && recent.truncationCount === log.truncationCount
}

function sliceOf(found: readonly RecentAppend[], sizeBytes: number): LogSlice {
  for (const recent of found) {
    recent.wasRead = true
    recent.memory?.retain()
  }
  const buffers = found.map(({ bytes }) => bytes)
  const baseOffset = found[0]?.baseOffset ?? -1
  const nextOffset = found.at(-1)?.endOffset ?? -1
  return borrowedSlice({ buffers, sizeBytes, baseOffset, nextOffset }, () => {
    for (const { memory } of found) memory?.release()
  })
}
