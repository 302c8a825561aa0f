/**
 * Checks the segments of one open log, and keeps track of their corrupt ranges.
 *
 * A corrupt range affects only its own offsets: the log still accepts appends, and serves the batches before and after the range.
 */

import { offsetsText } from '../../common/reports/corruption.ts'
import type { DiskError } from '../../runtime/disk.ts'
import { catchDiskError, isTransient } from '../disk-errors.ts'
import { failDirectoryOnError, type LogState, pathIn, syncLogDirectory } from '../log/log-state.ts'
import { writeInPlace } from '../log/metadata-files.ts'
import { raiseSyncedOffset, syncedBelow } from '../recovery/synced-offset.ts'
import { startIndexRebuild } from '../segment/index-rebuild.ts'
import type { Segment } from '../segment/segment.ts'
import { segmentFileName } from '../segment/segment-names.ts'
import type { CorruptRange, SegmentFindings } from './corrupt-range.ts'
import { CORRUPT_SEGMENTS_FILE, type CorruptionHint, encodeCorruptionHint } from './corruption-hint.ts'
import { FileWindow, type ReadGate, type Reading } from './file-window.ts'
import type { ReadSource } from './salvage-read.ts'
import { checkSegment } from './segment-check.ts'

export interface CheckedLog {
  readonly state: LogState
  readonly isOffline: boolean
  readonly isClosing: boolean
  readonly isTruncating: boolean
  readonly durableOffset: number
}

export interface CheckedSegment {
  /** Where the next check begins. */
  readonly nextOffset: number
  readonly sizeBytes: number
  readonly isLast: boolean
  readonly ranges: readonly CorruptRange[]
}

/**
 * Kafka's cleaner can leave a gap at the end of a segment. So in a compacted log, batches from `offset` on count as missing only
 * if an index has an entry for them, or if the producer snapshot of a roll shows that a segment began there.
 */
function hadBatchesAt(state: LogState, segment: Segment, offset: number): boolean {
  let hadBatches = false
  catchDiskError(() => {
    const snapshot = pathIn(state, segmentFileName(offset, 'snapshot'))
    hadBatches =
      segment.lastIndexedOffset >= offset ||
      (offset > segment.baseOffset && state.environment.disk.status(snapshot) !== null)
  })
  return hadBatches
}

function beginCheck(
  state: LogState,
  segment: Segment,
): { window: FileWindow; check: Reading<SegmentFindings> } {
  const { segments, writtenOffset, environment, config, epochs } = state
  const nextBaseOffset = segments.nextBaseOffset(segment)
  const endOffset = Math.max(segment.baseOffset, Math.min(nextBaseOffset ?? writtenOffset, writtenOffset))
  const window = new FileWindow(segment.log, segment.writtenBytes, environment)
  const check = checkSegment(segment, window, {
    start: { position: 0, offset: segment.baseOffset },
    endPosition: segment.writtenBytes,
    endOffset,
    isTailMissing: (offset, hasGaps) =>
      nextBaseOffset === null ||
      (segment.fitsOffset(endOffset) &&
        (!(config.compacts || hasGaps) || hadBatchesAt(state, segment, offset))),
    recoveryPoint: -1,
    isCompacted: config.compacts,
    epochOf: epochs.lookup(),
  })
  return { window, check }
}

/** Checks the segment synchronously, for a caller that cannot wait. Does not update `segment.findings`. Throws `DiskError`. */
export function findCorruptRanges(state: LogState, segment: Segment): readonly CorruptRange[] {
  const { window, check } = beginCheck(state, segment)
  return window.runSync(check).ranges
}

function isSameRange(one: CorruptRange, other: CorruptRange): boolean {
  return (['fromOffset', 'toOffset', 'startPosition', 'endPosition'] as const).every(
    (key) => one[key] === other[key],
  )
}

export class LogIntegrity {
  readonly #log: CheckedLog
  readonly #diskFailed: (error: DiskError) => void
  /** The callers that wait for each check in flight. Null until needed, because most logs never need the map. */
  #waiters: Map<Segment, (() => void)[]> | null = null
  #hint = ''

  constructor(log: CheckedLog, diskFailed: (error: DiskError) => void) {
    this.#log = log
    this.#diskFailed = diskFailed
  }

  get corruptRanges(): readonly CorruptRange[] {
    return this.#log.state.segments.all.flatMap(({ findings }) => findings.ranges)
  }

  /** Reports the ranges that recovery found, and checks the segments that were corrupt before the restart. */
  onOpened({ text, baseOffsets, reindexOffsets }: CorruptionHint): void {
    this.#hint = text
    const suspects = this.#log.state.segments.all.filter(({ baseOffset }) => baseOffsets.includes(baseOffset))
    const unindexed = suspects.filter(({ baseOffset }) => reindexOffsets.includes(baseOffset))
    for (const segment of unindexed) this.reindex(segment)

    for (const segment of suspects) {
      // The last process may have ended between a repair's write and its sync, and the check would see only the cache.
      segment.log.sync((error) => {
        if (error !== null && !isTransient(error)) this.#diskFailed(error)
      })
      this.suspect(segment, () => {
        // If the rebuild finished before the check, it stopped at the first corrupt range. Repeat it now that the ranges are
        // known.
        if (unindexed.includes(segment) && segment.findings.ranges.length > 0) this.reindex(segment)
      })
    }
    this.#report(this.corruptRanges)
  }

  /**
   * Rebuilds the indexes after a repair. The hint file names the segment until the rebuild ends, so that a restart begins the
   * rebuild again.
   */
  reindex(segment: Segment): void {
    const { state, isOffline, isClosing } = this.#log
    if (isOffline || isClosing || segment.isRetired) return
    void startIndexRebuild(state, segment)?.then((isComplete) => {
      if (isComplete) this.saveHint()
    })
  }

  /** Checks the segment at full speed. `done` runs afterwards, whatever the result. */
  suspect(segment: Segment, done: () => void = () => {}): void {
    this.#waiters ??= new Map()
    const waiters = this.#waiters.get(segment) ?? []
    if (waiters.push(done) > 1) return
    this.#waiters.set(segment, waiters)
    this.#check(
      segment,
      'cache',
      (_, proceed) => proceed(true),
      () => {
        this.#waiters?.delete(segment)
        for (const waiter of waiters) waiter()
      },
    )
  }

  /**
   * Checks the segment that holds `offset`, or else the first segment. Awaits `pace` before each read, and stops if it resolves
   * with false. Resolves with null if the check was stopped, or the segment changed meanwhile.
   */
  checkSegment(
    offset: number,
    pace?: (sizeBytes: number) => Promise<boolean>,
    source: ReadSource = 'disk',
  ): Promise<CheckedSegment | null> {
    const { segments, writtenOffset } = this.#log.state
    const segment = segments.at(segments.indexOf(offset)) ?? segments.first
    const nextBaseOffset = segments.nextBaseOffset(segment)
    const checked = {
      nextOffset: nextBaseOffset ?? writtenOffset,
      sizeBytes: segment.writtenBytes,
      isLast: nextBaseOffset === null,
    }
    const gate: ReadGate = (sizeBytes, proceed) => (pace ? void pace(sizeBytes).then(proceed) : proceed(true))
    return new Promise((resolve) =>
      this.#check(segment, source, gate, (isComplete) =>
        resolve(isComplete ? { ...checked, ranges: segment.findings.ranges } : null),
      ),
    )
  }

  #check(segment: Segment, source: ReadSource, gate: ReadGate, done: (isComplete: boolean) => void): void {
    const log = this.#log
    const { truncationCount } = log.state
    const { ranges } = segment.findings
    // If a repair or another check has changed the ranges meanwhile, the bytes that this check has read may be outdated.
    const isCurrent = (): boolean =>
      !log.isOffline &&
      !log.isClosing &&
      !segment.isRetired &&
      log.state.truncationCount === truncationCount &&
      segment.findings.ranges === ranges

    const { window, check } = beginCheck(log.state, segment)
    window.run(
      check,
      source,
      (sizeBytes, proceed) => gate(sizeBytes, (mayRead) => proceed(mayRead && isCurrent())),
      (findings, error) => {
        if (error !== null && !isTransient(error) && isCurrent()) this.#diskFailed(error)
        const isComplete = findings !== null && isCurrent()
        if (isComplete) this.#record(segment, findings)
        done(isComplete)
      },
    )
  }

  /** Keeps the object of an unchanged range, because a repair in flight compares ranges by identity. */
  #record(segment: Segment, findings: SegmentFindings): void {
    const known = segment.findings.ranges
    const byPosition = new Map(known.map((range) => [range.startPosition, range]))
    const added: CorruptRange[] = []
    const ranges = findings.ranges.map((range) => {
      const earlier = byPosition.get(range.startPosition)
      if (earlier !== undefined && isSameRange(earlier, range)) return earlier
      added.push(range)
      return range
    })
    segment.findings = {
      ...findings,
      ranges: added.length === 0 && ranges.length === known.length ? known : ranges,
    }
    this.#report(added)
  }

  #report(added: readonly CorruptRange[]): void {
    const { topic, partition, environment } = this.#log.state
    const [first] = added
    if (first !== undefined || this.#hint !== '') this.saveHint()
    if (first === undefined) return
    this.#saveSyncedOffset()
    const { fromOffset, toOffset, reason } = first
    const fields = { topic, partition, fromOffset, toOffset, reason, ranges: added.length }
    environment.logger.error(`The log of ${topic}-${partition} is corrupt at ${offsetsText(first)}`, fields)
    environment.corruptionFound(topic, partition)
  }

  /**
   * Recovery must not mistake a corrupt range for a torn tail, even if the recovery point lags behind the range or has stopped.
   */
  #saveSyncedOffset(): void {
    const { state, durableOffset, isTruncating } = this.#log
    // A truncation that has failed halfway may have removed batches below the durable offset.
    if (isTruncating) return
    const failure = catchDiskError(() =>
      raiseSyncedOffset(state.environment, state.dir, syncedBelow(durableOffset), () =>
        syncLogDirectory(state, failDirectoryOnError(state)),
      ),
    )
    if (failure !== null) this.#diskFailed(failure)
  }

  /**
   * Call after ranges were repaired or truncated. If the file cannot be written, a restart forgets the remaining ranges until a
   * read meets them.
   */
  saveHint(): void {
    const { state } = this.#log
    const { disk } = state.environment
    const hint = encodeCorruptionHint(state.segments.all)
    if (hint === this.#hint) return
    catchDiskError(() => {
      if (hint === '') disk.remove(pathIn(state, CORRUPT_SEGMENTS_FILE))
      else writeInPlace(disk, pathIn(state, CORRUPT_SEGMENTS_FILE), Buffer.from(hint))
      this.#hint = hint
    })
  }
}
