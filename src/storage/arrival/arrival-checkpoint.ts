/**
 * Stores a log's arrival times in its directory. Appends never wait for this file: records that it lacks after a crash count
 * as arriving at the restart.
 *
 * The file may outlive the records that it describes:
 *
 * 1. The file says that offset 9 had arrived by Monday.
 * 2. The log is truncated to offset 5, and gets other records on Friday.
 * 3. The node crashes before the next save, or runs a release that does not know the file.
 *
 * So each mark has the leader epoch of its last offset, and counts only if the log still has that epoch there (KIP-101).
 */
import type { DiskError } from '../../runtime/disk.ts'
import { readSmallFile } from '../atomic-file.ts'
import { type Trailer, verifiedContent, withChecksum } from '../checksums/text-checksum.ts'
import type { LogState } from '../log/log-state.ts'
import type { ArrivalMark } from './arrival-times.ts'

export const ARRIVAL_FILE = 'arrival-time-checkpoint'

/** Marks are saved when they are this old. That is at once for those that a new replica inherits. */
const UNSAVED_MS_MAX = 300_000
/** A delayed record whose mark is lost waits for its whole delay again. */
const DELAYED_UNSAVED_MS_MAX = 1_000

const TRAILER: Trailer = { before: 'crc32c ', after: '\n' }
/** The format version, a line with the end offset, time and leader epoch of each mark, and the checksum. */
const FILE_FORMAT = /^0\n((?:\d+ -?\d+ -?\d+\n)*)crc32c \d{10}\n$/

interface StoredMark extends ArrivalMark {
  readonly leaderEpoch: number
}

/** Returns null if the content is corrupt. */
function decodeMarks(content: Buffer): StoredMark[] | null {
  const lines = FILE_FORMAT.exec(verifiedContent(content, TRAILER)?.toString() ?? '')?.[1]
  if (lines === undefined) return null
  return Array.from(lines.matchAll(/(\S+) (\S+) (\S+)\n/g), ([, endOffset, timeMs, leaderEpoch]) => ({
    endOffset: Number(endOffset),
    timeMs: Number(timeMs),
    leaderEpoch: Number(leaderEpoch),
  }))
}

/** Call after recovery. Throws `DiskError`. */
export function loadArrivals(state: LogState, wasClean: boolean): void {
  const { arrivals, arrivalFile, environment, epochs, logStartOffset, logEndOffset } = state
  const content = readSmallFile(environment.disk, arrivalFile.path)
  if (content === null) {
    dateByFiles(state, wasClean)
    return
  }

  const marks = decodeMarks(content)
  if (marks === null) {
    environment.logger.warn(
      `Ignored the corrupt file ${arrivalFile.path}. Retention counts this replica's records as arriving now.`,
      { topic: state.topic, partition: state.partition },
    )
    return
  }
  const isCurrent = ({ endOffset, leaderEpoch }: StoredMark): boolean =>
    endOffset <= logStartOffset || epochs.epochOf(Math.min(endOffset, logEndOffset) - 1) === leaderEpoch
  arrivals.inherit(marks.filter(isCurrent), logEndOffset)
  arrivals.unsavedSinceMs = Number.POSITIVE_INFINITY
  state.hasArrivalFile = true
}

/**
 * Kafka and earlier releases store no arrival, but a segment's records arrived before its file was last written. Counting
 * them as new would keep up to twice the data after an upgrade. After a crash, the active segment's time may be stale.
 */
function dateByFiles({ arrivals, segments, logEndOffset }: LogState, wasClean: boolean): void {
  for (const segment of wasClean ? segments.all : segments.all.slice(0, -1)) {
    const endOffset = segments.nextBaseOffset(segment) ?? logEndOffset
    if (segment.sizeBytes > 0 && endOffset > arrivals.endOffset)
      arrivals.add(endOffset, segment.modifiedMs, true)
  }
}

/** Dates the records without a known arrival. Loading does not, because the node's clock is not yet judged then. */
export function dateUnknownArrivals(state: LogState): void {
  const { arrivals, segments, logEndOffset, environment, config } = state
  // The delayed records of an empty log may be in tiered storage, and are never due without a mark.
  const hasRecords = segments.first.baseOffset < logEndOffset || config.deliveryDelayMs > 0
  if (arrivals.endOffset < logEndOffset && hasRecords)
    arrivals.add(logEndOffset, environment.clock.wallMs(), true)
}

export function hasUnsavedArrivals({ arrivals }: LogState): boolean {
  return arrivals.unsavedSinceMs !== Number.POSITIVE_INFINITY
}

/** A log without the file gets it at once, so that a crash does not leave it to the times of its segment files. */
export function areArrivalsDue(state: LogState): boolean {
  if (!hasUnsavedArrivals(state)) return false
  const unsavedMs = state.environment.clock.wallMs() - state.arrivals.unsavedSinceMs
  const unsavedMsMax = state.config.deliveryDelayMs > 0 ? DELAYED_UNSAVED_MS_MAX : UNSAVED_MS_MAX
  return !state.hasArrivalFile || unsavedMs >= unsavedMsMax
}

export function saveArrivals(state: LogState, done: (error: DiskError | null) => void): void {
  const { arrivals, arrivalFile, environment, epochs, segments } = state
  let savedSinceMs = Number.POSITIVE_INFINITY
  const content = (): Buffer => {
    const { logStartOffset, writtenOffset, logEndOffset } = state
    const nowMs = environment.clock.wallMs()
    arrivals.thin(
      logStartOffset,
      segments.all.map(({ baseOffset }) => baseOffset),
      nowMs - state.config.deliveryDelayMs,
    )
    savedSinceMs = arrivals.unsavedSinceMs
    arrivals.unsavedSinceMs = writtenOffset < logEndOffset ? nowMs : Number.POSITIVE_INFINITY

    // A queued append may be rolled back, and another take its offsets in the same epoch.
    const lines = arrivals
      .between(0, writtenOffset)
      .map(({ endOffset, timeMs }) => `${endOffset} ${Math.ceil(timeMs)} ${epochs.epochOf(endOffset - 1)}\n`)
    return withChecksum(Buffer.from(`0\n${lines.join('')}`), TRAILER)
  }

  arrivalFile.replace(content, (error) => {
    if (error === null) state.hasArrivalFile = true
    else arrivals.unsavedSinceMs = Math.min(arrivals.unsavedSinceMs, savedSinceMs)
    done(error)
  })
}
