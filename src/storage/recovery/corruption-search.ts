/** Finds the corrupt ranges behind a fault that recovery has met, so that its scans can continue after them. */
import { assert } from '../../common/assert.ts'
import { limits } from '../../runtime/limits.ts'
import type { EpochLookup } from '../log/leader-epoch-cache.ts'
import type { LogState } from '../log/log-state.ts'
import { endOfChangedBatches, hasBlankSector } from '../scrub/changed-byte.ts'
import type { CorruptRange } from '../scrub/corrupt-range.ts'
import { FileWindow } from '../scrub/file-window.ts'
import { checkSegment } from '../scrub/segment-check.ts'
import type { OffsetPosition } from '../segment/offset-index.ts'
import type { Segment } from '../segment/segment.ts'
import { type SyncedOffset, wasSynced } from './synced-offset.ts'

/** What startup knows about a log before it reads the batches. */
export interface ShutdownState {
  /** The log directory has a clean shutdown marker. */
  readonly wasClean: boolean
  /** Null if the checkpoint file is missing, which must not be treated as 0. */
  readonly recoveryPoint: number | null
  readonly synced: SyncedOffset
}

export class CorruptionSearch {
  readonly #state: LogState
  readonly #shutdown: ShutdownState
  readonly #recoveryPoint: number
  /** The checkpointed epoch of an offset, or -1 where the checkpoint cannot prove that a batch's epoch is wrong. */
  readonly savedEpochOf: EpochLookup
  readonly #searched = new Set<Segment>()
  #isCheckpointWrong = false

  /** Call while the epoch cache still equals its checkpoint. */
  constructor(state: LogState, shutdown: ShutdownState) {
    this.#state = state
    this.#shutdown = shutdown
    this.#recoveryPoint = shutdown.recoveryPoint ?? -1
    const epochOf = state.epochs.lookup()
    // Without a tail mark, an epoch is checkpointed only before the recovery point passes its first batch.
    const checkpointedEnd = state.tailMark === null ? this.#recoveryPoint : Number.POSITIVE_INFINITY
    this.savedEpochOf = (offset) =>
      offset < checkpointedEnd && !this.#isCheckpointWrong ? epochOf(offset) : -1
  }

  distrustEpochs(): void {
    this.#isCheckpointWrong = true
  }

  /** The offset from which each batch of the segment must continue the previous one. */
  gaplessFrom(segment: Segment): number {
    const { tailMark, segments } = this.#state
    const { wasClean, recoveryPoint } = this.#shutdown
    if (wasClean || tailMark === null || recoveryPoint === null || segment !== segments.active)
      return Number.POSITIVE_INFINITY
    return Math.max(tailMark, recoveryPoint)
  }

  /** Returns true if the search found new ranges, or found that the epoch checkpoint is wrong. Throws `DiskError`. */
  search(segment: Segment): boolean {
    if (this.#searched.has(segment)) return false
    this.#searched.add(segment)
    const known = segment.findings.ranges.length
    const wasCheckpointWrong = this.#isCheckpointWrong
    const ranges = this.#findRanges(segment, { position: 0, offset: segment.baseOffset })
    if (ranges.length > known) segment.findings = { ...segment.findings, ranges }
    return ranges.length > known || this.#isCheckpointWrong !== wasCheckpointWrong
  }

  /**
   * Like `search`, for an apparently torn tail from `start` on. Most such tails are torn, so the bytes before `start` are not
   * read.
   */
  searchTail(segment: Segment, start: OffsetPosition): boolean {
    const known = segment.findings.ranges
    if (known.some(({ endPosition }) => endPosition > start.position)) return false
    const ranges = this.#findRanges(segment, start)
    segment.findings = { ...segment.findings, ranges: [...known, ...ranges] }
    return ranges.length > 0
  }

  /** Leaves out a torn tail, and everything after it. */
  #findRanges(segment: Segment, start: OffsetPosition): CorruptRange[] {
    const { segments, environment, config } = this.#state
    const window = new FileWindow(segment.log, segment.writtenBytes, environment)
    const check = checkSegment(segment, window, {
      start,
      endPosition: segment.writtenBytes,
      endOffset: segments.nextBaseOffset(segment) ?? Number.POSITIVE_INFINITY,
      isTailMissing: () => false,
      recoveryPoint: this.#recoveryPoint,
      gaplessFrom: this.gaplessFrom(segment),
      isCompacted: config.compacts,
      epochOf: this.savedEpochOf,
    })

    const findings = window.runSync(check)
    this.#isCheckpointWrong ||= findings.contradictsEpochs
    const ranges: CorruptRange[] = []
    for (const range of findings.ranges) {
      const corrupt = this.#withoutTornWrite(segment, range)
      assert(corrupt === null || Number.isFinite(corrupt.toOffset), 'a corrupt range has a known end')
      if (corrupt !== null) ranges.push(corrupt)
      if (corrupt?.endPosition !== range.endPosition) break
    }
    return ranges
  }

  /** Null if all of the range is a torn write. */
  #withoutTornWrite(segment: Segment, range: CorruptRange): CorruptRange | null {
    const { fromOffset, toOffset } = range
    const { synced } = this.#shutdown
    const isDurable = wasSynced(synced, fromOffset, this.#state.segments.nextBaseOffset(segment))
    if (isDurable && Number.isFinite(toOffset)) return range

    const { startPosition, endPosition } = range
    const bytes = Buffer.alloc(Math.min(endPosition - startPosition, limits.plausibleBatchBytesMax))
    segment.log.use().readSync(bytes, 0, bytes.length, startPosition)
    const isBetweenBatches = endPosition < segment.writtenBytes && fromOffset < toOffset
    if (isBetweenBatches && !hasBlankSector(bytes, startPosition)) return range

    const end = endOfChangedBatches(bytes, { position: startPosition, offset: fromOffset }, this.savedEpochOf)
    const isWhole = end.position === range.endPosition
    if (isDurable && end.offset < synced.offset) return { ...range, toOffset: synced.offset }
    if (isWhole) return end.offset <= toOffset ? { ...range, toOffset: end.offset } : null
    if (end.position > range.startPosition && !this.#shutdown.wasClean)
      return { ...range, toOffset: end.offset, endPosition: end.position }
    return isDurable ? { ...range, toOffset: Math.max(fromOffset + 1, synced.offset) } : null
  }
}
