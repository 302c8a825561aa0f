/** Writes the segment that a compaction or a repair swaps in. */
import { DiskError } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import type { LogState } from '../log/log-state.ts'
import type { BatchInfo } from '../segment/batch-info.ts'
import { Segment } from '../segment/segment.ts'
import { CLEANED } from './segment-swap.ts'

/** An empty replacement for one or more adjacent segments. Throws `DiskError`. */
export function createCleanedSegment({ environment, dir }: LogState, group: readonly Segment[]): Segment {
  const { baseOffset } = group[0] as Segment
  const noFiles = { hasLog: false, hasIndex: false, hasTimeIndex: false, hasTransactionIndex: false }
  const modifiedMs = Math.max(...group.map((segment) => segment.modifiedMs))
  const cleaned = new Segment(
    environment.files,
    dir,
    { baseOffset, sizeBytes: 0, modifiedMs, ...noFiles },
    CLEANED,
  )
  for (const file of cleaned.pooledFiles()) environment.disk.remove(file.path)
  cleaned.createFile()
  return cleaned
}

/** Buffers retained batches and writes them in large chunks. */
export class CleanedOutput {
  readonly #segment: Segment
  readonly #indexIntervalBytes: number
  #pending: Buffer[] = []
  #pendingBytes = 0

  constructor(segment: Segment, indexIntervalBytes: number) {
    this.#segment = segment
    this.#indexIntervalBytes = indexIntervalBytes
  }

  /** Where the next bytes go. */
  get position(): number {
    return this.#segment.writtenBytes + this.#pendingBytes
  }

  /** Returns a promise only when the caller must wait for a write. */
  add(info: BatchInfo, bytes: Buffer): boolean | Promise<boolean> {
    this.#segment.indexBatch(info, this.position, this.#indexIntervalBytes)
    return this.addUnindexed(bytes)
  }

  addUnindexed(bytes: Buffer): boolean | Promise<boolean> {
    this.#pending.push(bytes)
    this.#pendingBytes += bytes.length
    return this.#pendingBytes < limits.compactionChunkBytes ? true : this.#write().then(() => true)
  }

  async finish(): Promise<void> {
    if (this.#pendingBytes > 0) await this.#write()
    this.#segment.seal()
    // The cleaned segment needs complete indexes, so a full disk aborts the compaction.
    const { log } = this.#segment
    if (this.#segment.indexFiles().some((entries) => entries.hasBufferedEntries))
      throw new DiskError('ENOSPC', log.path, 'no disk space for the indexes of a cleaned segment')
  }

  #write(): Promise<void> {
    const segment = this.#segment
    const buffers = this.#pending
    const sizeBytes = this.#pendingBytes
    this.#pending = []
    this.#pendingBytes = 0
    return new Promise((resolve, reject) => {
      segment.log.pin().write(buffers, segment.writtenBytes, (error) => {
        segment.log.unpin()
        if (error !== null) {
          reject(error)
          return
        }
        segment.writtenBytes += sizeBytes
        segment.sizeBytes = segment.writtenBytes
        segment.syncedBytes = segment.writtenBytes
        segment.verifiedBytes = segment.writtenBytes
        resolve()
      })
    })
  }
}
