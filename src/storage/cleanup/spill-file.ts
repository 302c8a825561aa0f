/**
 * A temporary file of key hashes, which is written in log order and read back one bucket of hashes at a time.
 *
 * The file is a sequence of runs, each sorted by bucket. A slice is one bucket of one run. The position and checksum of every
 * slice stay in memory, so every read is verified and the file needs no sync.
 */

import { crc32c } from '../../protocol/records/crc32c.ts'
import { type DiskFile, joinPath } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import type { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import { catchDiskError } from '../disk-errors.ts'
import type { LogState } from '../log/log-state.ts'
import { copySlot, SLOT_WORDS } from './offset-map.ts'

/** As in Kafka, opening a log removes any file with this suffix. */
export const SPILL_FILE = 'compaction-keys.deleted'
export const BUCKET_COUNT = 256
/** How many words are processed between two checks of the time slice. */
export const STEP_WORDS = 8_192 * SLOT_WORDS

export class CorruptSpillError extends Error {}

interface Run {
  readonly position: number
  /** The word at which each bucket starts, and then the end of the last. */
  readonly starts: Uint32Array
  readonly checksums: Uint32Array
}

/** A hash table places a key by the first word of its hash, so the bucket must come from another word. */
function bucketOf(entries: Uint32Array, at: number): number {
  return (entries[at + 1] as number) & (BUCKET_COUNT - 1)
}

function bytesOf(words: Uint32Array): Buffer {
  return Buffer.from(words.buffer, words.byteOffset, words.byteLength)
}

function checksumOf(words: Uint32Array): number {
  return crc32c(bytesOf(words), 0, words.byteLength)
}

export class SpillFile {
  readonly #file: DiskFile
  readonly #slicer: TimeSlicer
  readonly #runs: Run[] = []
  #sizeBytes = 0

  /** Throws `DiskError`. */
  constructor({ dir, environment: { disk } }: LogState, slicer: TimeSlicer) {
    const path = joinPath(dir, SPILL_FILE)
    this.#slicer = slicer
    this.#file = disk.open(path, 'create')
    // Without a name, the file vanishes with the process, and does not follow a directory that is set aside.
    const failure = catchDiskError(() => disk.remove(path))
    if (failure === null) return
    this.#file.close()
    throw failure
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Appends a run of entries, which are laid out as slots. `scratch` is at least as long. Rejects with `DiskError`. */
  async append(entries: Uint32Array, scratch: Uint32Array): Promise<void> {
    const starts = await this.#sort(entries, scratch)
    const checksums = new Uint32Array(BUCKET_COUNT)
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket++) {
      checksums[bucket] = checksumOf(scratch.subarray(starts[bucket], starts[bucket + 1]))
      await this.#slicer.maybeYield()
    }
    this.#runs.push({ position: this.#sizeBytes, starts, checksums })

    const bytes = bytesOf(scratch.subarray(0, entries.length))
    for (let at = 0; at < bytes.length; at += limits.spillStepBytes) {
      const piece = bytes.subarray(at, at + limits.spillStepBytes)
      await new Promise<void>((resolve, reject) =>
        this.#file.write([piece], this.#sizeBytes, (error) => (error === null ? resolve() : reject(error))),
      )
      this.#sizeBytes += piece.length
    }
  }

  /** A counting sort, which keeps the log order within a bucket. Returns the buckets' starts. */
  async #sort(entries: Uint32Array, sorted: Uint32Array): Promise<Uint32Array> {
    const next = new Uint32Array(BUCKET_COUNT)
    await this.#inSteps(entries.length, (from, to) => {
      for (let at = from; at < to; at += SLOT_WORDS) {
        const bucket = bucketOf(entries, at)
        next[bucket] = (next[bucket] as number) + SLOT_WORDS
      }
    })

    const starts = new Uint32Array(BUCKET_COUNT + 1)
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket++)
      starts[bucket + 1] = (starts[bucket] as number) + (next[bucket] as number)
    next.set(starts.subarray(0, BUCKET_COUNT))

    await this.#inSteps(entries.length, (from, to) => {
      for (let at = from; at < to; at += SLOT_WORDS) {
        const bucket = bucketOf(entries, at)
        const target = next[bucket] as number
        copySlot(entries, at, sorted, target)
        next[bucket] = target + SLOT_WORDS
      }
    })
    return starts
  }

  async #inSteps(wordCount: number, work: (from: number, to: number) => void): Promise<void> {
    for (let from = 0; from < wordCount; from += STEP_WORDS) {
      work(from, Math.min(wordCount, from + STEP_WORDS))
      await this.#slicer.maybeYield()
    }
  }

  entryCount(bucket: number): number {
    let words = 0
    for (const { starts } of this.#runs) words += (starts[bucket + 1] as number) - (starts[bucket] as number)
    return words / SLOT_WORDS
  }

  /**
   * Reads the slices of a bucket into `scratch`, the last run first. Throws `DiskError` or `CorruptSpillError`.
   */
  async *slicesNewestFirst(bucket: number, scratch: Uint32Array): AsyncGenerator<Uint32Array> {
    for (const { position, starts, checksums } of this.#runs.toReversed()) {
      const start = starts[bucket] as number
      const slice = scratch.subarray(0, (starts[bucket + 1] as number) - start)
      if (slice.length === 0) continue

      const slicePosition = position + start * slice.BYTES_PER_ELEMENT
      const bytesRead = await new Promise<number>((resolve, reject) =>
        this.#file.read(bytesOf(slice), 0, slice.byteLength, slicePosition, (error, count) =>
          error === null ? resolve(count) : reject(error),
        ),
      )
      if (bytesRead !== slice.byteLength || checksumOf(slice) !== checksums[bucket])
        throw new CorruptSpillError(`${this.#file.path} is short or corrupt at ${slicePosition}`)
      yield slice
    }
  }

  /** Frees the space in steps, because closing a large file would free it all in one call on the event loop. */
  async close(): Promise<void> {
    try {
      while (this.#sizeBytes > limits.spillStepBytes) {
        this.#sizeBytes -= limits.spillStepBytes
        // Closing frees the rest anyway.
        if (catchDiskError(() => this.#file.truncateSync(this.#sizeBytes)) !== null) break
        await this.#slicer.maybeYield()
      }
    } finally {
      this.#file.close()
    }
  }
}
