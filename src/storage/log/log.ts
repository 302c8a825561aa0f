/** A partition log on disk. Connects the parts that append, write, read, truncate and clean it, and takes them offline together. */

import { assert } from '../../common/assert.ts'
import { errorCode } from '../../protocol/errors.ts'
import { DiskError } from '../../runtime/disk.ts'
import { RecentValues } from '../../runtime/history/recent-values.ts'
import { limits } from '../../runtime/limits.ts'
import {
  areArrivalsDue,
  dateUnknownArrivals,
  hasUnsavedArrivals,
  saveArrivals,
} from '../arrival/arrival-checkpoint.ts'
import type { ArrivalMark, ArrivalTimes } from '../arrival/arrival-times.ts'
import { type CleanupOwner, LogCleanup } from '../cleanup/log-cleanup.ts'
import { inheritPurgeMark } from '../cleanup/purge-mark.ts'
import { retentionInputOf } from '../cleanup/retention.ts'
import type { RetentionInput } from '../cleanup/retention-plan.ts'
import { awaitAll, isTransient } from '../disk-errors.ts'
import { findAbortedTransactions } from '../producers/aborted-transactions.ts'
import {
  describeProducer,
  type ProducerDescription,
  type ProducerEntry,
} from '../producers/producer-entry.ts'
import { producersAsOf } from '../producers/producer-replay.ts'
import { TransactionVerifications, type VerificationGuard } from '../producers/transaction-verification.ts'
import type { RecoveryPointTracker } from '../recovery/recovery-point.ts'
import type { LogCorruption } from '../scrub/corrupt-range.ts'
import { LogIntegrity } from '../scrub/log-integrity.ts'
import type { PayloadStreams } from '../segment/payload-streams.ts'
import { type AppendOptions, type AppendOutcome, appendFailure } from './append/append-outcome.ts'
import { LogAppender } from './append/log-appender.ts'
import type { LogSyncer } from './append/log-syncer.ts'
import { type SyncedState, WritePipeline } from './append/write-pipeline.ts'
import type { LogConfig } from './log-config.ts'
import { type LogListener, noopListener } from './log-listener.ts'
import { LogStartSaver } from './log-start-saver.ts'
import {
  advanceLogStart,
  dueOffsetOf,
  type LogState,
  onDirRenamed,
  type PurgeMark,
  setHighWatermark,
} from './log-state.ts'
import { LogTruncator } from './log-truncation.ts'
import { writeTopicId } from './metadata-files.ts'
import type { PartitionLog } from './partition-log.ts'
import { LogReader } from './read/log-reader.ts'
import type {
  AbortedRange,
  AbortedTransaction,
  EpochEndOffset,
  ReadOptions,
  ReadOutcome,
  TimestampedOffset,
} from './read/read-outcome.ts'
import { findMaxTimestamp, findTimestamp } from './read/timestamp-lookup.ts'

/** A follower dates records by its own clock if it gets them this soon. */
const FRESH_ARRIVAL_MS = 1_000

export interface OpenedState extends SyncedState {
  readonly state: LogState
  readonly corruption: LogCorruption | null
  readonly topicId: string | null
  readonly hasLoss?: boolean
}

export class Log implements PartitionLog {
  readonly state: LogState
  /** When it was opened, the log lacked batches that its checkpoint describes. */
  readonly hasLoss: boolean
  #topicId: string | null
  #listener: LogListener = noopListener
  #corruption: LogCorruption | null
  #isOffline = false
  #isRetired = false
  isClosing = false
  readonly #writes: WritePipeline
  readonly syncer: LogSyncer
  readonly #appender: LogAppender
  readonly #reader: LogReader
  readonly recoveryTracker: RecoveryPointTracker
  readonly cleanup: LogCleanup
  readonly integrity: LogIntegrity
  readonly #recentEndOffsets = new RecentValues<number>()
  readonly #truncator: LogTruncator
  readonly #startSaver: LogStartSaver
  readonly #verifications = new TransactionVerifications()

  constructor(opened: OpenedState) {
    const { state } = opened
    this.state = state
    this.hasLoss = opened.hasLoss === true
    this.#topicId = opened.topicId
    this.#corruption = opened.corruption

    this.#writes = new WritePipeline(state, opened, {
      listener: () => this.#listener,
      diskFailed: (error) => this.#onDiskFailed(error),
    })
    this.syncer = this.#writes.syncer
    this.recoveryTracker = this.#writes.recoveryTracker
    const owner: CleanupOwner = {
      diskFailed: (error) => this.#onDiskFailed(error),
      logStartMoved: () => this.#listener.onLogStartOffsetMoved(state.logStartOffset),
    }

    this.integrity = new LogIntegrity(this, owner.diskFailed)
    this.cleanup = new LogCleanup(this, owner)
    this.#startSaver = new LogStartSaver(this, () => this.#listener.onDurable(this.durableOffset))
    this.#truncator = new LogTruncator(this, {
      ...owner,
      onCorruption: (offset, reason) => this.markUnusable(offset, reason),
      whenIdle: (callback) => this.#writes.whenIdle(callback),
      clearReadCursors: () => this.#reader.cursors.clear(),
      clearCorruption: () => {
        this.#corruption = null
      },
      onTruncated: () => {
        this.#startSaver.onTruncated()
        this.integrity.saveHint()
      },
    })
    this.#appender = new LogAppender(state, this.#writes.writer, this.#verifications, this.recoveryTracker)
    this.#reader = new LogReader(state, {
      log: this,
      diskFailed: (error) => this.#onDiskFailed(error),
    })
  }

  get topic(): string {
    return this.state.topic
  }
  get partition(): number {
    return this.state.partition
  }
  get topicId(): string | null {
    return this.#topicId
  }
  get directoryPath(): string {
    return this.state.environment.directoryPath
  }
  get config(): LogConfig {
    return this.state.config
  }
  get payloads(): PayloadStreams {
    return this.state.environment.payloads
  }
  get logStartOffset(): number {
    return this.state.logStartOffset
  }
  get durableLogStartOffset(): number {
    return this.#startSaver.durableOffset
  }
  get logEndOffset(): number {
    return this.state.logEndOffset
  }
  get writtenOffset(): number {
    return this.state.writtenOffset
  }
  get durableOffset(): number {
    return this.syncer.durableOffset
  }
  get persistedOffset(): number {
    return this.#writes.persistedOffset
  }
  get highWatermark(): number {
    return this.state.highWatermark
  }
  get lastStableOffset(): number {
    const unstable = this.state.producers.firstUnstableOffset
    const { highWatermark } = this.state
    if (unstable === null || unstable > highWatermark) return highWatermark
    return Math.max(unstable, this.state.logStartOffset)
  }
  get latestLeaderEpoch(): number {
    return this.state.epochs.latestEpoch
  }
  get sizeBytes(): number {
    return this.state.segments.sizeBytes
  }
  get segmentCount(): number {
    return this.state.segments.count
  }
  get isOffline(): boolean {
    return this.#isOffline
  }
  get corruption(): LogCorruption | null {
    return this.#corruption
  }
  get purgeMark(): PurgeMark {
    return this.state.purgeMark
  }
  get removalCount(): number {
    return this.state.removalCount
  }
  get arrivals(): ArrivalTimes {
    return this.state.arrivals
  }
  get isTruncating(): boolean {
    return this.#truncator.isPending
  }
  /** The log is open, and nothing is changing its files. */
  get isIdle(): boolean {
    const isWriting = this.writtenOffset < this.logEndOffset || this.#usesPath
    return !(isWriting || this.isTruncating || this.cleanup.isRewriting || this.#isOffline || this.isClosing)
  }

  get #usesPath(): boolean {
    const { epochFile, arrivalFile, purgeFile } = this.state
    return this.syncer.isSyncing || epochFile.isWriting || arrivalFile.isWriting || purgeFile.isWriting
  }

  setListener(listener: LogListener): void {
    this.#listener = listener
  }

  updateConfig(config: LogConfig): void {
    this.state.config = config
  }

  assignTopicId(topicId: string): void {
    if (this.#topicId === topicId) return
    // Only startup meets a log with records and without its id. An empty log has nothing to lose in a torn write.
    const isEmpty = this.sizeBytes === 0
    writeTopicId(this.state, topicId, isEmpty)
    this.#topicId = topicId
    this.syncer.onTopicIdWritten()
    if (isEmpty) this.syncer.requestSync(0, true)
  }

  append(records: Buffer, options: AppendOptions): AppendOutcome {
    const before = this.state.logEndOffset
    try {
      assert(!this.isTruncating, 'nothing is appended during a truncation')
      if (this.#isOffline || this.isClosing)
        return appendFailure(errorCode.KAFKA_STORAGE_ERROR, 'the log is closed')
      if (this.#corruption !== null)
        return appendFailure(errorCode.KAFKA_STORAGE_ERROR, this.#corruption.reason)
      this.#recentEndOffsets.beforeChange(options.nowMs, before)
      return this.#appender.append(records, options)
    } finally {
      if (this.state.logEndOffset === before) options.released?.()
    }
  }

  /** Called by the log directory when it fails. Fails all pending and future operations. */
  goOffline(error: DiskError): void {
    if (this.#isOffline) return
    this.#isOffline = true
    for (const segment of this.state.segments.all) segment.pendingRebuild = null
    this.state.arrivalFile.abandon()
    this.state.purgeFile.abandon()
    this.#writes.abandon(error)
    this.#listener.onOffline(error.message)
  }

  /** An error in a deleted partition directory says nothing about the log directory. */
  #onDiskFailed(error: DiskError): void {
    if (!this.#isRetired) this.state.environment.directoryFailed(error)
  }

  /**
   * Disables the log of a deleted partition without notifying the listener. Its files may be moved
   * afterwards.
   */
  retire(): void {
    this.#isRetired = true
    this.#listener = noopListener
    this.state.epochFile.abandon()
    this.goOffline(new DiskError('ENOENT', this.state.dir, 'the partition is deleted'))
    this.syncer.journalTail.release()
  }

  /**
   * Renames the partition directory, keeping files open. Returns false while I/O that uses the path is in
   * flight. Throws `DiskError`.
   */
  renameDir(dir: string): boolean {
    const { state } = this
    if (this.#usesPath) return false
    state.environment.disk.rename(state.dir, dir)
    onDirRenamed(state, dir)
    return true
  }

  /** See `LogCorruption`. */
  markUnusable(offset: number, reason: string): void {
    if (this.#corruption !== null && this.#corruption.offset <= offset) return
    this.#corruption = { offset, reason, isEndUnknown: this.#corruption?.isEndUnknown === true }
    this.state.environment.logger.error('Log is corrupt: appends fail, and so do reads from this offset on', {
      topic: this.topic,
      partition: this.partition,
      offset,
      reason,
    })
    this.state.environment.corruptionFound(this.topic, this.partition)
  }

  markReplaceable(replaceableEpoch: number): void {
    this.#corruption &&= { ...this.#corruption, replaceableEpoch }
  }

  requestDurable(): void {
    this.syncer.requestSync(this.state.logEndOffset)
  }

  whenDurable(done: (durable: boolean) => void): void {
    if (this.#isOffline) done(false)
    else this.#writes.whenDurable(done)
  }

  setHighWatermark(offset: number): void {
    setHighWatermark(this.state, offset)
  }

  assignLeaderEpoch(leaderEpoch: number): void {
    if (leaderEpoch > this.latestLeaderEpoch) this.state.epochs.begin(leaderEpoch, this.state.logEndOffset)
    // Cap the purge mark at the log end offset. After an unclean election it may be higher, and would cover the records
    // that this leader appends.
    if (this.#corruption === null) this.inheritPurgeMark(0)
  }

  inheritPurgeMark(sourceOffset: number): void {
    inheritPurgeMark(this.state, sourceOffset)
  }

  pauseCleanup(): () => void {
    return this.cleanup.pauseCleanup()
  }

  read(fromOffset: number, options: ReadOptions, done: (outcome: ReadOutcome) => void): void {
    this.#reader.read(fromOffset, options, done)
  }

  offsetForTimestamp(
    timestampMs: number,
    done: (found: TimestampedOffset | null, error: string | null) => void,
  ): void {
    findTimestamp(this, timestampMs, done)
  }

  offsetOfMaxTimestamp(done: (found: TimestampedOffset | null, error: string | null) => void): void {
    findMaxTimestamp(this, done)
  }

  endOffsetForLeaderEpoch(leaderEpoch: number): EpochEndOffset {
    return this.state.epochs.endOffsetFor(leaderEpoch, this.state.logEndOffset)
  }

  leaderEpochOf(offset: number): number {
    return this.state.epochs.epochOf(offset)
  }

  abortedTransactions(fromOffset: number, upperOffset: number): AbortedTransaction[] | null {
    const found = this.abortedRanges(fromOffset, upperOffset)
    return found?.map(({ producerId, firstOffset }) => ({ producerId, firstOffset })) ?? null
  }

  abortedRanges(fromOffset: number, upperOffset: number): AbortedRange[] | null {
    return this.#tryRead(() =>
      findAbortedTransactions(this.state, fromOffset, upperOffset, (segment) =>
        this.integrity.suspect(segment),
      ),
    )
  }

  get isDiskNearlyFull(): boolean {
    return this.state.environment.volume.isNearlyFull
  }

  segmentAt(offset: number): { readonly baseOffset: number; readonly nextOffset: number } {
    const { segments, logEndOffset } = this.state
    const segment = segments.at(segments.indexOf(offset)) ?? segments.first
    return { baseOffset: segment.baseOffset, nextOffset: segments.nextBaseOffset(segment) ?? logEndOffset }
  }

  closedSegmentSizes(offset: number): number[] {
    return this.state.segments
      .from(offset)
      .slice(0, -1)
      .map(({ sizeBytes }) => sizeBytes)
  }

  sizeBytesFrom(offset: number): number {
    const segments = this.state.segments.from(offset)
    const [first, second] = segments
    if (first === undefined) return 0
    const offsetCount = (second?.baseOffset ?? this.logEndOffset) - first.baseOffset
    const passedShare = Math.max(0, offset - first.baseOffset) / (offsetCount || 1)
    return segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) - passedShare * first.sizeBytes
  }

  producersAt(offset: number): ProducerEntry[] | null {
    return this.#tryRead(() => producersAsOf(this.state, offset))
  }

  #tryRead<T>(read: () => T): T | null {
    try {
      return read()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (!isTransient(error)) this.#onDiskFailed(error)
      return null
    }
  }

  beginVerification(
    producerId: bigint,
    producerEpoch: number,
    baseSequence: number,
    supportsEpochBump: boolean,
  ): VerificationGuard | null {
    if (this.hasOpenTransaction(producerId, producerEpoch)) return null
    const nowMs = this.state.environment.clock.wallMs()
    // With the epoch bump, every transaction starts at sequence 0.
    return this.#verifications.begin(producerId, producerEpoch, supportsEpochBump ? 0 : baseSequence, nowMs)
  }

  dueOffset(nowMs: number): number {
    return dueOffsetOf(this.state, nowMs)
  }

  pastArrivals(fromOffset: number, toOffset: number): ArrivalMark[] | null {
    if (toOffset <= fromOffset) return null
    const { arrivals, environment } = this.state
    const nowMs = environment.clock.wallMs()
    const isFresh = nowMs - (arrivals.timeOf(fromOffset) ?? nowMs) < FRESH_ARRIVAL_MS
    return isFresh ? null : arrivals.between(fromOffset, toOffset)
  }

  /** Saves the arrival times if they are due. Returns null if there is nothing to wait for. */
  checkpointArrivals(): Promise<void> | null {
    const { state } = this
    if (this.#isOffline || this.isClosing) return null
    dateUnknownArrivals(state)
    // The end of a corrupt log is uncertain, and the file may describe more of it.
    if (this.#corruption !== null) return null
    const { isFull, isStalled } = state.environment.volume
    if (isFull || isStalled || !areArrivalsDue(state)) return null
    return new Promise((resolve) => this.#saveArrivals(resolve))
  }

  #saveArrivals(done: () => void): void {
    saveArrivals(this.state, (error) => {
      if (error !== null && !isTransient(error) && !this.#isOffline) this.#onDiskFailed(error)
      done()
    })
  }

  retentionInput(nowMs: number, verifies = false): RetentionInput {
    return retentionInputOf(this.state, this.corruption !== null, nowMs, verifies)
  }

  recentRecordCount(nowMs: number): number {
    return Math.max(0, this.logEndOffset - (this.#recentEndOffsets.atWindowStart(nowMs) ?? this.logEndOffset))
  }

  get producerCount(): number {
    return this.state.producers.size
  }

  activeProducers(): ProducerDescription[] {
    return Array.from(this.state.producers.entries(), describeProducer)
  }

  openTransactions(): ProducerDescription[] {
    return this.state.producers.openEntries().map(describeProducer)
  }

  producerEntry(producerId: bigint): ProducerEntry | undefined {
    return this.state.producers.entry(producerId)
  }

  hasOpenTransaction(producerId: bigint, producerEpoch: number): boolean {
    return this.state.producers.hasOpenTransaction(producerId, producerEpoch)
  }

  /** Expires stale verifications, and up to `producerExpiriesPerStepMax` idle producers. Returns the number of producers. */
  expireProducers(nowMs: number): number {
    const { producerIdExpirationMs } = this.state.config
    this.#verifications.expire(nowMs, producerIdExpirationMs)
    return this.state.producers.expire(nowMs, producerIdExpirationMs, limits.producerExpiriesPerStepMax)
  }

  truncateTo(offset: number, done: (truncated: boolean) => void): void {
    this.#truncator.truncateTo(offset, done)
  }

  truncateFullyAndStartAt(offset: number, done: () => void, producers: readonly ProducerEntry[] = []): void {
    this.#truncator.restartAt(offset, producers, done)
  }

  deleteRecordsBefore(offset: number): boolean {
    if (offset > this.state.highWatermark) return false
    const hasMoved = advanceLogStart(this.state, offset)
    this.#startSaver.save()
    if (hasMoved) this.#listener.onLogStartOffsetMoved(this.state.logStartOffset)
    return true
  }

  /** Gives a future log the start offset of the current log. */
  setLogStart(offset: number): void {
    advanceLogStart(this.state, Math.min(offset, this.state.logEndOffset))
  }

  roll(nowMs: number): void {
    if (this.state.segments.active.sizeBytes === 0) return
    this.#appender.roll(this.state.logEndOffset, nowMs, [])
    this.recoveryTracker.afterWrite()
  }

  /** Syncs the log, writes its indexes, producer snapshot, epochs and arrival times, and closes its files. */
  close(done: () => void): void {
    this.isClosing = true
    this.#writes.whenIdle(() => {
      if (this.#isOffline) {
        this.closeFiles()
        done()
        return
      }
      const end = (): void => {
        this.state.purgeFile.abandon()
        this.syncer.stop()
        this.closeFiles()
        done()
      }
      const finish = (): void => {
        if (this.#corruption === null) this.#finishFiles(end)
        else {
          this.state.arrivalFile.abandon()
          end()
        }
      }
      // A log that never had a record has nothing to lose, unless it starts above 0. Any other log must sync
      // its truncations too, because the next startup trusts whatever it finds after a clean shutdown.
      if (this.syncer.isUntouched && this.state.logEndOffset === 0) finish()
      else this.whenDurable(finish)
    })
  }

  #finishFiles(done: () => void): void {
    const { state } = this
    const finish = awaitAll(2, (error) => this.#onDiskFailed(error), done)
    this.recoveryTracker.finish(() => finish(null))
    if (hasUnsavedArrivals(state) || state.arrivalFile.isWriting) this.#saveArrivals(() => finish(null))
    else finish(null)
  }

  /** The files are reopened on next use. */
  closeFiles(): void {
    this.state.environment.recentAppends.forget(this.state)
    for (const segment of this.state.segments.all) segment.closeFiles()
  }
}
