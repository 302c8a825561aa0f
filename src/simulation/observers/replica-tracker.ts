/**
 * Tracks the batches of one replica by reading its files on the virtual disk.
 *
 * Each scan reads only newly appended bytes, unless the log was truncated or replaced. A torn or corrupt tail
 * is left out. Batches that a fault altered appear in their original form, so the invariants also judge a replica
 * that awaits its repair. Scans do not modify the disk and bypass its injected faults.
 */

import {
  BATCH_HEADER_BYTES,
  baseOffset,
  batchSizeBytes,
  isCrcValid,
  lastOffset,
  leaderEpoch,
  MAGIC,
  magicOf,
  storedCrc,
} from '../../protocol/records/batch.ts'
import { joinPath } from '../../runtime/disk.ts'
import type { MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import { DELETED_TOPIC_ID } from '../../storage/directories/deletion-marker.ts'
import { PARTITION_METADATA_FILE } from '../../storage/log/metadata-files.ts'
import type { ObservedBatch } from '../history.ts'
import { readingSynced } from '../without-faults.ts'
import { type SegmentWrite, withWrites } from './journal-observer.ts'
import type { AlteredBatch } from './observed-batch.ts'

const SWAP = '.swap'
const SWAPPED = `.log${SWAP}`

/** Reads a file from `position` up to `endPosition`. Returns null if the file does not exist. */
export function contentOf(
  disk: MemoryDisk,
  path: string,
  position = 0,
  endPosition = Number.POSITIVE_INFINITY,
): Buffer | null {
  if (disk.status(path)?.kind !== 'file') return null
  const file = disk.open(path, 'read')
  const bytes = Buffer.alloc(Math.max(0, Math.min(file.sizeBytes(), endPosition) - position))
  const got = file.readSync(bytes, 0, bytes.length, position)
  file.close()
  return bytes.subarray(0, got)
}

/**
 * Yields the valid prefix of a log's batches, with their positions. Offsets must ascend: the CRC does not
 * cover the base offset, so a torn write can lose it and still pass the check.
 */
export function* validBatches(
  bytes: Buffer,
  offsetMin = 0,
): Generator<ObservedBatch & { readonly position: number }> {
  let nextOffset = offsetMin
  for (let position = 0; bytes.length - position >= BATCH_HEADER_BYTES;) {
    const sizeBytes = batchSizeBytes(bytes, position)
    if (sizeBytes < BATCH_HEADER_BYTES || sizeBytes > bytes.length - position) return
    if (magicOf(bytes, position) !== MAGIC || !isCrcValid(bytes, position)) return
    if (baseOffset(bytes, position) < nextOffset) return
    nextOffset = lastOffset(bytes, position) + 1
    yield {
      position,
      baseOffset: baseOffset(bytes, position),
      lastOffset: lastOffset(bytes, position),
      leaderEpoch: leaderEpoch(bytes, position),
      checksum: storedCrc(bytes, position),
    }
    position += sizeBytes
  }
}

/** Like `contentOf`, with the alterations undone. `position` must be the start of a batch. */
export function originalContentOf(
  disk: MemoryDisk,
  path: string,
  altered: readonly AlteredBatch[],
  position = 0,
  endPosition?: number,
): Buffer | null {
  const bytes = contentOf(disk, path, position, endPosition)
  if (bytes === null) return null
  for (const batch of altered)
    if (batch.path === path && batch.position >= position)
      batch.original.copy(bytes, batch.position - position)
  return bytes
}

export function isSameBatch(one: ObservedBatch, other: ObservedBatch): boolean {
  return (
    one.baseOffset === other.baseOffset &&
    one.leaderEpoch === other.leaderEpoch &&
    one.checksum === other.checksum
  )
}

/** The location of the last batch that was read. */
interface Mark {
  readonly segment: string
  readonly position: number
  readonly endPosition: number
}

/** Why the scan of a segment stopped: at its end, at unsynced data, or at an invalid batch. */
type SegmentEnd = 'complete' | 'unsynced' | 'invalid'

export interface ReplicaScan {
  readonly batches: readonly ObservedBatch[]
  /** How many batches at the end are new since the previous scan. */
  readonly fresh: number
  /** The base offset of the first segment. */
  readonly startOffset: number
  /** Identifies the file of the first segment. */
  readonly firstFileId?: number | null
  /** False if invalid data follows the batches. */
  readonly isIntact: boolean
}

function baseOffsetOf(segment: string): number {
  return Number.parseInt(segment, 10)
}

/**
 * The CRC does not cover the base offset. A flipped bit there must count as corruption, not as a gap that the
 * broker caused.
 */
function isOneBitOff(offset: number, expected: number): boolean {
  // `^` sees only the low 32 bits, and no segment spans that many offsets.
  return offset - expected >= 2 ** 31 || Number.isInteger(Math.log2(offset ^ expected))
}

export interface TrackerOptions {
  /** Hides bytes and directory entries that a power loss could take. */
  readonly isSyncedOnly: boolean
  /** Allows gaps between offsets. */
  readonly isCompacted: boolean
  readonly findAltered?: () => readonly AlteredBatch[]
  readonly findJournaled?: () => readonly SegmentWrite[]
  /** Receives each batch that a scan reads, possibly more than once. */
  readonly onBatch?: (batch: ObservedBatch, bytes: Buffer) => void
}

export class ReplicaTracker {
  readonly #directory: string
  readonly #options: TrackerOptions
  #batches: ObservedBatch[] = []
  #altered: readonly AlteredBatch[] = []
  #journaled: readonly SegmentWrite[] = []
  #mark: Mark | null = null
  #lastChange: string | null = null
  #last: ReplicaScan | null = null

  constructor(directory: string, options: TrackerOptions) {
    this.#directory = directory
    this.#options = options
  }

  /** As of the last scan. */
  get altered(): readonly AlteredBatch[] {
    return this.#altered
  }

  /**
   * Returns the replica's current batches, or none if it does not exist. A result obtained while the node was
   * down is reused until the directory changes, so the log is not rescanned before the broker has recovered
   * it.
   */
  scan(disk: MemoryDisk, hasRecovered: boolean): ReplicaScan {
    return this.#options.isSyncedOnly
      ? readingSynced(disk, () => this.#scanIfChanged(disk, hasRecovered))
      : this.#scanIfChanged(disk, hasRecovered)
  }

  #scanIfChanged(disk: MemoryDisk, hasRecovered: boolean): ReplicaScan {
    this.#journaled = this.#options.findJournaled?.() ?? []
    const lastChange = `${disk.lastChangeIn(this.#directory)} ${this.#journaled.length} ${this.#journaled.at(-1)?.position}`
    if (this.#last === null || this.#lastChange !== lastChange) {
      this.#last = this.#rescan(disk, hasRecovered)
      // Syncing the directory's own entry or the topic id does not count as a change in the directory, so
      // keep scanning until then.
      this.#lastChange = this.#exists(disk) ? lastChange : null
    } else if (this.#last.fresh > 0) this.#last = { ...this.#last, fresh: 0 }
    return this.#last
  }

  #rescan(disk: MemoryDisk, hasRecovered: boolean): ReplicaScan {
    const altered = this.#options.findAltered?.() ?? this.#altered
    // A repair writes in the middle of the log.
    if (this.#altered.some(({ original }, index) => altered[index]?.original !== original)) this.#reset()
    this.#altered = altered

    if (!this.#exists(disk)) {
      this.#reset()
      return { batches: this.#batches, fresh: 0, startOffset: 0, isIntact: true }
    }
    const names = disk.list(this.#directory).map(({ name }) => name)
    // The next start completes a swap that a crash interrupted.
    const isSegment = (name: string): boolean =>
      name.endsWith('.log') || (name.endsWith(SWAPPED) && !names.includes(name.slice(0, -SWAP.length)))
    const segments = names.filter(isSegment).sort()
    const startOffset = baseOffsetOf(segments[0] ?? '0')
    // A power loss restores a segment whose deletion was not synced.
    const isLonger = this.#last !== null && startOffset < this.#last.startOffset
    if (isLonger || !this.#isPrefixUnchanged(disk)) this.#reset()
    const before = this.#batches.length
    const { segment: marked = '' } = this.#mark ?? {}
    let end: SegmentEnd = 'complete'
    let segmentBefore: string | null = null
    for (const segment of segments.filter((name) => name >= marked)) {
      // Segments are synced concurrently, so a power loss can keep one and lose the end of its predecessor.
      // The broker never counted that data as durable and truncates it at the next start. A gap under a
      // recovered broker is a bug and stays visible.
      if (!hasRecovered && segmentBefore !== null && this.#isBehindGap(segment, segmentBefore)) break
      end = this.#isVisible(disk, joinPath(this.#directory, segment)) ? this.#read(disk, segment) : 'unsynced'
      if (end !== 'complete') break
      segmentBefore = segment
    }
    const isIntact = end !== 'invalid'
    const firstFileId = disk.idOf(joinPath(this.#directory, segments[0] ?? ''))
    return {
      batches: this.#batches,
      fresh: this.#batches.length - before,
      startOffset,
      firstFileId,
      isIntact,
    }
  }

  /**
   * A replica counts only once its topic id is synced. Without it, the next start treats the log as another
   * topic's. It stops counting once the deletion marker is synced, because the next start removes what is left.
   */
  #exists(disk: MemoryDisk): boolean {
    if (disk.status(this.#directory)?.kind !== 'directory') return false
    if (!this.#options.isSyncedOnly) return true
    const topicId = joinPath(this.#directory, PARTITION_METADATA_FILE)
    const areNamesSynced = disk.isNameSynced(this.#directory) && disk.isNameSynced(topicId)
    const content = areNamesSynced ? contentOf(disk, topicId) : null
    return content !== null && content.length > 0 && !content.includes(DELETED_TOPIC_ID)
  }

  /** This also covers a cleaned segment, which takes the name of the first segment it replaces. */
  #isVisible(disk: MemoryDisk, path: string): boolean {
    return !this.#options.isSyncedOnly || disk.isNameSynced(path)
  }

  get #nextOffset(): number {
    return (this.#batches.at(-1)?.lastOffset ?? -1) + 1
  }

  #isBehindGap(segment: string, segmentBefore: string): boolean {
    return baseOffsetOf(segment) > Math.max(baseOffsetOf(segmentBefore), this.#nextOffset)
  }

  #reset(): void {
    this.#batches = []
    this.#mark = null
  }

  /** Whether the last batch of the previous scan is still in place. */
  #isPrefixUnchanged(disk: MemoryDisk): boolean {
    const last = this.#batches.at(-1)
    if (this.#mark === null || last === undefined) return false
    const { segment, position, endPosition } = this.#mark
    const bytes = this.#contentOf(disk, joinPath(this.#directory, segment), position, endPosition)
    if (bytes === null) return false
    const [found] = validBatches(bytes)
    return found !== undefined && isSameBatch(found, last)
  }

  #contentOf(disk: MemoryDisk, path: string, position: number, endPosition?: number): Buffer | null {
    const bytes = originalContentOf(disk, path, this.#altered, position, endPosition)
    const writes = this.#journaled.filter((write) => write.path === path)
    return bytes && withWrites(bytes, position, writes)
  }

  #read(disk: MemoryDisk, segment: string): SegmentEnd {
    const from = this.#mark?.segment === segment ? this.#mark.endPosition : 0
    const path = joinPath(this.#directory, segment)
    const bytes = this.#contentOf(disk, path, from)
    const status = disk.status(path)
    if (bytes === null || status === null) return 'invalid'
    let read = 0
    const offsetMin = Math.max(this.#nextOffset, baseOffsetOf(segment))
    for (const { position, ...batch } of validBatches(bytes, offsetMin)) {
      const expected = from + position === 0 ? baseOffsetOf(segment) : this.#nextOffset
      if (!this.#options.isCompacted && isOneBitOff(batch.baseOffset, expected)) return 'invalid'
      this.#batches.push(batch)
      read = position + batchSizeBytes(bytes, position)
      this.#options.onBatch?.(batch, bytes.subarray(position, read))
      this.#mark = { segment, position: from + position, endPosition: from + read }
    }
    if (from + bytes.length < status.sizeBytes) return 'unsynced'
    return read === bytes.length ? 'complete' : 'invalid'
  }
}
