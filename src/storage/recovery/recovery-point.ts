/**
 * Advances a log's recovery point. After a crash, recovery trusts everything below that offset and rebuilds
 * everything above it from the batches.
 *
 * Leader epochs, the indexes of rolled segments and a recent producer snapshot are therefore written first.
 * This class also seals segments and writes a producer snapshot at each roll.
 */

import { storedCrc } from '../../protocol/records/batch.ts'
import { DiskError } from '../../runtime/disk.ts'
import { limits } from '../../runtime/limits.ts'
import type { NamedBatch } from '../checkpoint-format.ts'
import { awaitAll, catchDiskError, isTransient, toDiskError, worseError } from '../disk-errors.ts'
import { forEachLimited } from '../for-each-limited.ts'
import type { RollListener } from '../log/append/log-appender.ts'
import type { LogSyncer } from '../log/append/log-syncer.ts'
import type { QueuedAppend } from '../log/append/log-writer.ts'
import type { LogState } from '../log/log-state.ts'
import { saveEpochs, snapshotProducers, writeSnapshot } from '../log/metadata-files.ts'
import { pruneSnapshots } from '../producers/producer-replay.ts'
import { encodeProducerSnapshot } from '../producers/producer-snapshot.ts'
import type { ProducerChange } from '../producers/producer-state.ts'
import type { BatchInfo } from '../segment/batch-info.ts'
import { markFirstSegment } from '../segment/first-segment-mark.ts'
import type { Segment } from '../segment/segment.ts'
import { unmarkRebuild } from './rebuild-marker.ts'

interface DueSnapshot {
  readonly offset: number
  readonly content: Buffer
}

type Done = (error: DiskError | null) => void

export class RecoveryPointTracker implements RollListener {
  readonly #state: LogState
  readonly #syncer: LogSyncer
  /**
   * No checkpoint on disk is higher. Only a truncation lowers this value, and the truncation waits until the checkpoint is
   * rewritten.
   */
  #recoveryPoint: number
  /**
   * A truncation is pending or failed halfway. The state in memory may not match the files, so nothing
   * advances.
   */
  #isTruncating = false
  #bytesSinceSnapshot = 0
  /** Rolled segments that are not sealed yet, in order. The recovery point cannot pass them. */
  #unsealed: Segment[] = []
  #dueSnapshots: DueSnapshot[] = []
  #lastBatch: NamedBatch | null
  /** The last written batch, and the last one that is known to be durable. */
  #writtenBatch: NamedBatch | null = null
  #durableBatch: NamedBatch | null = null
  /** The batch that was the last written one at the previous sync. Under load, the newest is never durable. */
  #syncingBatch: NamedBatch | null = null

  readonly #diskFailed: (error: DiskError) => void

  constructor(
    state: LogState,
    syncer: LogSyncer,
    recoveryPoint: number,
    diskFailed: (error: DiskError) => void,
    lastBatch: NamedBatch | null = null,
  ) {
    this.#lastBatch = lastBatch
    this.#state = state
    this.#diskFailed = diskFailed
    this.#syncer = syncer
    this.#recoveryPoint = recoveryPoint
  }

  /** The value to write to the checkpoint file. */
  get recoveryPoint(): number {
    return Math.min(this.#recoveryPoint, this.#unsealed[0]?.baseOffset ?? Number.POSITIVE_INFINITY)
  }

  /** The batch that the checkpoint names, so that the next start can recognize this log. */
  get lastBatch(): NamedBatch | null {
    return this.#lastBatch !== null && this.#lastBatch.baseOffset < this.recoveryPoint
      ? this.#lastBatch
      : null
  }

  /** The recovery point has reached the log end, so the next startup may skip recovery. */
  get isComplete(): boolean {
    return !this.#isTruncating && this.recoveryPoint >= this.#state.logEndOffset
  }

  onRolled(sealed: Segment, baseOffset: number, changes: readonly ProducerChange[]): void {
    this.#unsealed.push(sealed)
    const content = encodeProducerSnapshot(this.#state.producers.entriesBefore(changes))
    this.#dueSnapshots.push({ offset: baseOffset, content })
  }

  /** Indexes the batches of an append that was written. */
  onWritten(append: QueuedAppend): void {
    this.#bytesSinceSnapshot += append.bytes.length
    let { position } = append
    for (const batch of append.batches) {
      this.#indexBatch(append.segment, batch, position)
      this.#writtenBatch = {
        baseOffset: batch.baseOffset,
        crc: storedCrc(append.bytes, position - append.position),
      }
      position += batch.sizeBytes
    }
    // Index aborts even if the other indexes failed: readers have no other source for them.
    this.#tryIndexWrite(() => {
      for (const { completed } of append.producerChanges) {
        if (completed?.isAbort !== true) continue
        append.segment.transactionIndex.append(completed)
        append.segment.indexesUnsynced = true
      }
    })
  }

  /** Like `#tryIndexWrite`, without allocating a closure per batch. */
  #indexBatch(segment: Segment, batch: BatchInfo, position: number): void {
    try {
      segment.indexBatch(batch, position, this.#state.config.indexIntervalBytes)
    } catch (error) {
      this.#onIndexError(toDiskError(error))
    }
  }

  /** Seals rolled segments whose last append is written, and writes their producer snapshots. */
  afterWrite(): void {
    if (this.#unsealed.length === 0 && this.#dueSnapshots.length === 0) return
    this.#sealRolled()
    this.#tryIndexWrite(() => this.#writeDueSnapshots())
    markFirstSegment(this.#state)
    // Sync a rolled segment regardless of the flush policy.
    this.#syncer.requestSync(this.#state.segments.active.baseOffset)
    this.#state.environment.checkpointsChanged()
  }

  /** A segment whose indexes cannot be opened stays in the list for a retry. Returns the worst error. */
  #sealRolled(): DiskError | null {
    let failure: DiskError | null = null
    this.#unsealed = this.#unsealed.filter((segment) => {
      // Retention may have deleted the segment while the disk was full.
      if (segment.isRetired) return false
      if (segment.writtenBytes < segment.sizeBytes) return true
      const failed = this.#tryIndexWrite(() => segment.seal())
      if (failed === null) return false
      failure = worseError(failure, failed)
      return true
    })
    return failure
  }

  /**
   * Writes only the newest due snapshot. On a full disk it stays queued, because retention may soon delete
   * the batches that it describes.
   */
  #writeDueSnapshots(): void {
    const { writtenOffset } = this.#state
    const newest = this.#dueSnapshots.findLastIndex(({ offset }) => offset <= writtenOffset)
    const due = this.#dueSnapshots[newest]
    if (due === undefined) return
    this.#dueSnapshots.splice(0, newest)
    writeSnapshot(this.#state, due.offset, due.content)
    this.#dueSnapshots.shift()
    this.#bytesSinceSnapshot = 0
  }

  /** Reverts the rolls above `offset` after appends were rolled back. */
  onRolledBack(offset: number): void {
    const { segments } = this.#state
    const emptyRolls = segments.all.filter(
      (segment) => segment !== segments.first && segment.sizeBytes === 0 && !segment.hasLog,
    )
    segments.removeAll(new Set(emptyRolls))
    this.#unsealed = this.#unsealed.filter((segment) => segment !== segments.active)
    this.#dueSnapshots = this.#dueSnapshots.filter((snapshot) => snapshot.offset <= offset)
  }

  onDurable(): void {
    const { durableOffset } = this.#syncer
    if ((this.#writtenBatch?.baseOffset ?? durableOffset) < durableOffset)
      this.#durableBatch = this.#writtenBatch
    else if ((this.#syncingBatch?.baseOffset ?? durableOffset) < durableOffset)
      this.#durableBatch = this.#syncingBatch
    this.#syncingBatch = this.#writtenBatch
    this.#state.environment.checkpointsChanged()
  }

  /**
   * Syncs everything that the recovery point depends on, then advances it to the durable offset. `done`
   * always runs. After a transient error, the recovery point is unchanged.
   */
  advance(done: () => void): void {
    if (this.#isTruncating) {
      done()
      return
    }

    this.#tryIndexWrite(() => this.#snapshotIfDue())
    const target = this.#syncer.durableOffset
    const lastBatch = this.#durableBatch
    const { truncationCount, epochs, epochFile, logEndOffset, hasRebuildMarker } = this.#state
    const unsealed = this.#sealRolled()
    const unsynced = this.#state.segments.all.filter((segment) => {
      // Truncation and recovery also change the transaction index.
      segment.indexesUnsynced ||= segment.transactionIndex.isDirty
      return segment.indexesUnsynced
    })
    const isDone = target <= this.#recoveryPoint && !epochs.isDirty(logEndOffset) && !hasRebuildMarker

    if (isDone && unsynced.length === 0 && unsealed === null) {
      done()
      return
    }

    const finish = awaitAll(3, this.#diskFailed, (failure) => {
      // After a concurrent truncation, `target` no longer refers to the synced data.
      const wasTruncated = this.#isTruncating || this.#state.truncationCount !== truncationCount
      if (failure === null && !wasTruncated) {
        const incompleteOffset = this.#unsealed[0]?.baseOffset ?? target
        // A later call may have finished first.
        this.#recoveryPoint = Math.max(this.#recoveryPoint, Math.min(target, incompleteOffset))
        this.#lastBatch = lastBatch ?? this.#lastBatch
        // The files of a stopped log may already belong to its successor.
        if (!this.#syncer.isStopped) this.#tryIndexWrite(() => unmarkRebuild(this.#state))
      } else this.#state.environment.checkpointsChanged()
      done()
    })
    finish(unsealed)
    // Do not rely on a write that is already in flight: it may fail on a full disk.
    if (epochs.isDirty(logEndOffset) || epochFile.isWriting) saveEpochs(this.#state, finish)
    else finish(null)
    this.#syncAllIndexes(unsynced, finish)
  }

  /** Each sync pins a file, and after a recovery thousands of segments may be unsynced. So only a few are synced at a time. */
  #syncAllIndexes(segments: readonly Segment[], done: Done): void {
    let failure: DiskError | null = null
    const sync = (segment: Segment, next: () => void): void => {
      // The files of a stopped log may already belong to its successor.
      if (this.#syncer.isStopped) failure ??= new DiskError('EAGAIN', this.#state.dir, 'the log is closed')
      if (segment.isRetired || this.#syncer.isStopped) {
        next()
        return
      }
      this.#syncIndexes(segment, (error) => {
        failure = worseError(failure, error)
        next()
      })
    }
    const end: Done = (error) => {
      // The retry must include the directory sync, also if the files themselves are synced.
      if (error !== null) for (const segment of segments) segment.indexesUnsynced = true
      done(error)
    }
    forEachLimited(segments, limits.indexSyncsPerLogMax, sync, () => {
      // New index files need a directory sync. Recovery cannot detect a missing transaction index.
      if (segments.length === 0 || failure !== null) end(failure)
      else this.#state.environment.disk.syncDirectory(this.#state.dir, end)
    })
  }

  /** Bounds what a recovery replays: the bytes, and the forgotten producers that would come back. */
  #snapshotIfDue(): void {
    const state = this.#state
    const { producers, logEndOffset } = state
    const isDue =
      this.#bytesSinceSnapshot >= limits.bytesBetweenProducerSnapshotsMax ||
      producers.forgottenSinceSnapshot > producers.size
    // A snapshot at a segment's base offset may be the only record of its producers, so it is not overwritten.
    if (!isDue || state.writtenOffset < logEndOffset || logEndOffset === state.segments.active.baseOffset)
      return
    writeSnapshot(state, logEndOffset, encodeProducerSnapshot(producers.entries()))
    producers.forgottenSinceSnapshot = 0
    this.#bytesSinceSnapshot = 0
    pruneSnapshots(state)
  }

  #syncIndexes(segment: Segment, done: Done): void {
    const files = segment.indexFiles()
    const finish = awaitAll(
      files.length,
      (error) => {
        if (!segment.isRetired) this.#diskFailed(error)
      },
      (failure) => {
        // The segment may have been sealed or truncated during the sync.
        if (failure === null) segment.indexesUnsynced = files.some(({ isDirty }) => isDirty)
        done(segment.isRetired ? null : failure)
      },
    )
    for (const entries of files) {
      try {
        if (entries.hasBufferedEntries) entries.flush()
        if (entries.hasBufferedEntries)
          throw new DiskError('ENOSPC', entries.file.path, 'no disk space for an index')
        if (!entries.exists) {
          finish(null)
          continue
        }
        entries.onSyncStarted()
        entries.file.sync(finish)
      } catch (error) {
        finish(toDiskError(error))
      }
    }
  }

  /**
   * Prepares a truncation. When `done` runs, no checkpoint on disk exceeds `recoveryPoint`, and the caller
   * must truncate immediately.
   */
  lowerRecoveryPoint(recoveryPoint: number, done: () => void): void {
    this.#dueSnapshots = this.#dueSnapshots.filter(({ offset }) => offset <= recoveryPoint)
    const { environment, topic, partition } = this.#state
    // A pending truncation may have lowered the recovery point in memory but not yet on disk.
    const mayBeCheckpointed = this.#isTruncating || recoveryPoint < this.#recoveryPoint
    this.#isTruncating = true
    this.#recoveryPoint = Math.min(this.#recoveryPoint, recoveryPoint)
    this.#lastBatch = this.lastBatch
    this.#writtenBatch = this.#syncingBatch = this.#durableBatch = null
    if (mayBeCheckpointed) environment.lowerRecoveryPoint(topic, partition, recoveryPoint, done)
    else environment.lowerCleanedOffset(topic, partition, recoveryPoint, done)
  }

  /**
   * Runs the truncation and returns its error. After an error, the recovery point is frozen until a retry
   * succeeds.
   */
  runTruncation(truncate: () => void): DiskError | null {
    const failure = catchDiskError(truncate)
    this.#isTruncating = failure !== null
    return failure
  }

  /** Writes the indexes, producer snapshot and epochs at a clean shutdown. All batches must be durable. */
  finish(done: () => void): void {
    if (this.#isTruncating) {
      done()
      return
    }
    const state = this.#state
    const { active } = state.segments
    // If the index is incomplete, hold back the recovery point so that no clean shutdown marker is written.
    if (this.#tryIndexWrite(() => active.complete()) !== null) this.#unsealed.push(active)
    this.#tryIndexWrite(() => {
      if (state.producers.size > 0 || state.snapshotOffset >= 0) snapshotProducers(state)
    })
    this.advance(done)
  }

  /** Writes derived data. Returns any error, but fails the log directory only if the error is fatal. */
  #tryIndexWrite(work: () => void): DiskError | null {
    const failure = catchDiskError(work)
    if (failure !== null) this.#onIndexError(failure)
    return failure
  }

  #onIndexError(failure: DiskError): void {
    if (!isTransient(failure)) this.#diskFailed(failure)
  }
}
