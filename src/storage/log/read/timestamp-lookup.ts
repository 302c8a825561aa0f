/**
 * Finds offsets by timestamp for ListOffsets (KIP-33, KIP-734).
 *
 * The time index gives a starting point, and a scan of the batches gives the exact record. An index entry is
 * verified against its batch before it is used.
 */
import { batchSizeBytes, leaderEpoch, maxTimestamp } from '../../../protocol/records/batch.ts'
import type { ScannedRecord } from '../../../protocol/records/record-scanner.ts'
import { DiskError } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import { type RecordScanResult, scanInline, wholeBatch } from '../../segment/batch-records.ts'
import { startIndexRebuild } from '../../segment/index-rebuild.ts'
import { matchesBatch, verifiedMaxTimestampMs } from '../../segment/index-repair.ts'
import type { PayloadStreams } from '../../segment/payload-streams.ts'
import type { Segment } from '../../segment/segment.ts'
import type { TimestampOffset } from '../../segment/time-index.ts'
import type { LogState } from '../log-state.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { TimestampedOffset } from './read-outcome.ts'

type SearchedLog = Pick<PartitionLog, 'logStartOffset' | 'payloads' | 'read'> & { readonly state: LogState }

type LookupCallback = (found: TimestampedOffset | null, error: string | null) => void

/** Reads from `fromOffset` until a record satisfies `isWanted`. */
function search(
  log: SearchedLog,
  fromOffset: number,
  minTimestampMs: number,
  isWanted: (record: ScannedRecord) => boolean,
  done: LookupCallback,
  upperBoundOffset = Number.POSITIVE_INFINITY,
): void {
  const options = {
    sizeBytesMax: limits.readChunkBytes,
    upperBoundOffset,
    atLeastOneBatch: true,
    skipsEmptyBatches: false,
  }
  log.read(fromOffset, options, (outcome) => {
    if (!outcome.ok) {
      done(null, outcome.message)
      return
    }
    firstIn(log, candidateBatches(outcome.buffers, minTimestampMs), isWanted, (found, error) => {
      outcome.release()
      if (found !== null || error !== null || outcome.sizeBytes === 0) done(found, error)
      else search(log, outcome.nextOffset, minTimestampMs, isWanted, done, upperBoundOffset)
    })
  })
}

function* candidateBatches(buffers: readonly Buffer[], minTimestampMs: number): Generator<Buffer> {
  for (const buffer of buffers)
    for (let at = 0; at < buffer.length; at += batchSizeBytes(buffer, at))
      if (maxTimestamp(buffer, at) >= minTimestampMs) yield wholeBatch(buffer, at)
}

/** Finds the first wanted record. Calls back synchronously unless a batch has to be streamed. */
function firstIn(
  log: Pick<SearchedLog, 'payloads'>,
  batches: Iterator<Buffer>,
  isWanted: (record: ScannedRecord) => boolean,
  done: LookupCallback,
): void {
  for (let next = batches.next(); next.done !== true; next = batches.next()) {
    const batch = next.value
    let found: TimestampedOffset | null = null
    const onRecord = (record: ScannedRecord): boolean => {
      if (!isWanted(record)) return true
      found = { offset: record.offset, timestampMs: record.timestampMs, leaderEpoch: leaderEpoch(batch, 0) }
      return false
    }
    const onScanned = (scan: RecordScanResult): void => {
      if (!scan.ok) done(null, scan.reason)
      else if (found !== null) done(found, null)
      else firstIn(log, batches, isWanted, done)
    }

    const scan = scanInline(batch, { onRecord }, limits.inlinePayloadBytes)
    if (scan?.ok === true && found === null) continue
    if (scan !== null) onScanned(scan)
    else log.payloads.scan(batch, { onRecord }).then(onScanned, (error: unknown) => done(null, String(error)))
    return
  }
  done(null, null)
}

/** Like `findTimestamp`, among batches in memory. */
export function findTimestampIn(
  payloads: PayloadStreams,
  batches: Buffer,
  timestampMs: number,
  startOffset: number,
): Promise<TimestampedOffset | null> {
  const isWanted = (record: ScannedRecord): boolean =>
    record.timestampMs >= timestampMs && record.offset >= startOffset
  return new Promise((resolve, reject) =>
    firstIn({ payloads }, candidateBatches([batches], timestampMs), isWanted, (found, error) =>
      error === null ? resolve(found) : reject(new Error(error)),
    ),
  )
}

/**
 * A verified index entry before which all records are older than `timestampMs`. Null means scan the whole
 * segment.
 */
function startEntry(state: LogState, segment: Segment, timestampMs: number): TimestampOffset | null {
  const entry = segment.timeIndex.lastBefore(timestampMs)
  if (entry === null) return null
  if (matchesBatch(state, segment, entry)) {
    // A corrupt offset may point to a later batch with the same timestamp. The lower of two entries is safe.
    const previous = segment.timeIndex.lastBefore(entry.timestampMs)
    return previous === null || previous.offset < entry.offset ? previous : entry
  }
  if (segment === state.segments.active || segment.wasRebuiltInBackground) return null
  const isRebuilt = startIndexRebuild(state, segment) === null && segment.isTimeIndexVerified
  return isRebuilt ? segment.timeIndex.lastBefore(timestampMs) : null
}

function retryAfter(rebuild: Promise<boolean>, retry: () => void, done: LookupCallback): void {
  void rebuild.then((isComplete) =>
    isComplete ? retry() : done(null, 'the log changed while its indexes were being rebuilt'),
  )
}

/** Runs an index lookup and turns a disk error into its message. */
function tryLookup<T>(find: () => T | null): { readonly start: T | null } | { readonly failure: string } {
  try {
    return { start: find() }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return { failure: error.message }
  }
}

/** Finds the first record, in offset order, with a timestamp at or after `timestampMs`. */
export function findTimestamp(
  log: SearchedLog,
  timestampMs: number,
  done: LookupCallback,
  upperBoundOffset = Number.POSITIVE_INFINITY,
): void {
  const { state, logStartOffset } = log
  const lookup = tryLookup(() => {
    const segment = state.segments.all.find(
      (candidate) =>
        candidate.writtenBytes > 0 &&
        (verifiedMaxTimestampMs(state, candidate) >= timestampMs ||
          candidate.unindexedMaxTimestampMs >= timestampMs),
    )
    if (segment === undefined) return null
    const entry = startEntry(state, segment, timestampMs)
    return segment.pendingRebuild ?? Math.max(logStartOffset, entry?.offset ?? segment.baseOffset)
  })

  const isWanted = (record: ScannedRecord): boolean =>
    record.timestampMs >= timestampMs && record.offset >= logStartOffset
  if ('failure' in lookup) done(null, lookup.failure)
  else if (lookup.start === null) done(null, null)
  else if (typeof lookup.start === 'number')
    search(log, lookup.start, timestampMs, isWanted, done, upperBoundOffset)
  else retryAfter(lookup.start, () => findTimestamp(log, timestampMs, done, upperBoundOffset), done)
}

/** Finds the first record with the max timestamp among those that are not deleted. */
export function findMaxTimestamp(log: SearchedLog, done: LookupCallback): void {
  const { state, logStartOffset } = log
  const segments = state.segments.from(logStartOffset).filter(({ writtenBytes }) => writtenBytes > 0)
  const partial = segments.find(({ baseOffset }) => baseOffset < logStartOffset)
  const lookup = tryLookup(() => segments.map((segment) => verifiedMaxTimestampMs(state, segment)))
  if ('failure' in lookup) {
    done(null, lookup.failure)
    return
  }

  const rebuild = segments.find(({ pendingRebuild }) => pendingRebuild !== null)?.pendingRebuild
  if (rebuild) {
    retryAfter(rebuild, () => findMaxTimestamp(log, done), done)
    return
  }

  const wholeMaxMs = (lookup.start ?? []).slice(partial ? 1 : 0).reduce((a, b) => Math.max(a, b), -1)
  // Search by timestamp, because the time index's offset is not verified to be the first record with that timestamp.
  const findInWhole = (): void => (wholeMaxMs < 0 ? done(null, null) : findTimestamp(log, wholeMaxMs, done))
  if (partial === undefined || partial.maxTimestampMs <= wholeMaxMs) findInWhole()
  else
    findMaxInPartial(log, partial, wholeMaxMs, (found, error) =>
      found === null && error === null ? findInWhole() : done(found, error),
    )
}

/**
 * Finds the max timestamp above `floorMs` in the segment that contains the log start offset. That segment's time index may point
 * to a deleted record.
 */
function findMaxInPartial(log: SearchedLog, segment: Segment, floorMs: number, done: LookupCallback): void {
  const { state, logStartOffset } = log
  const endOffset = state.segments.nextBaseOffset(segment) ?? state.writtenOffset
  let largestMs = floorMs
  const visit = ({ offset, timestampMs }: ScannedRecord): boolean => {
    if (offset >= logStartOffset) largestMs = Math.max(largestMs, timestampMs)
    return false
  }
  const onScanned: LookupCallback = (_, error) =>
    error === null && largestMs > floorMs ? findTimestamp(log, largestMs, done) : done(null, error)
  const scanUnlessFound: LookupCallback = (found, error) =>
    found === null && error === null
      ? search(log, logStartOffset, floorMs + 1, visit, onScanned, endOffset)
      : done(found, error)

  findTimestamp(log, segment.maxTimestampMs, scanUnlessFound, endOffset)
}
