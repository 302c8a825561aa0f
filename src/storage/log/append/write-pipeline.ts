/**
 * Takes a log's queued appends through their write and their sync, and advances the written and the durable offset.
 *
 * An append whose write fails is rolled back without a trace.
 */

import { assert } from '../../../common/assert.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { DiskError } from '../../../runtime/disk.ts'
import type { NamedBatch } from '../../checkpoint-format.ts'
import { isPurgeMarkSaved, savePurgeMark } from '../../cleanup/purge-mark.ts'
import { completeCreation } from '../../directories/stale-checkpoints.ts'
import type { Done, Step } from '../../disk-errors.ts'
import { RecoveryPointTracker } from '../../recovery/recovery-point.ts'
import { allowGaps } from '../../recovery/tail-mark.ts'
import { nextOffsetOf } from '../../segment/batch-info.ts'
import type { LogListener } from '../log-listener.ts'
import { advanceLastStableOffset, afterSwap, type LogState, setHighWatermark } from '../log-state.ts'
import { saveEpochs } from '../metadata-files.ts'
import { LogSyncer } from './log-syncer.ts'
import { LogWriter, type QueuedAppend } from './log-writer.ts'

/** What was known to be on disk when the log was opened. */
export interface SyncedState {
  /** No write or truncation is waiting for a sync. */
  readonly wasClean: boolean
  /** Everything below this offset is known to be synced. */
  readonly durableOffset: number
  /** The value to keep in the checkpoint file. */
  readonly recoveryPoint: number
  readonly isDirNew: boolean
  /** The batch that the checkpoint names, if the log has it. */
  readonly lastBatch?: NamedBatch | null | undefined
}

interface PipelineOwner {
  listener(): LogListener
  readonly diskFailed: (error: DiskError) => void
}

function hasGap({ endOffsetBefore, batches }: QueuedAppend): boolean {
  let expected = endOffsetBefore
  for (const batch of batches) {
    if (batch.baseOffset !== expected) return true
    expected = nextOffsetOf(batch)
  }
  return false
}

export class WritePipeline {
  readonly writer: LogWriter
  readonly syncer: LogSyncer
  readonly recoveryTracker: RecoveryPointTracker
  readonly #state: LogState
  readonly #owner: PipelineOwner
  /** `persistedOffset` stays here while the write that reached `flush.messages` waits for its sync. */
  #persistedBeforeWrite = 0
  #durableWaiters: Array<{ offset: number; done: (durable: boolean) => void }> = []

  constructor(state: LogState, opened: SyncedState, owner: PipelineOwner) {
    const { diskFailed } = owner
    this.#state = state
    this.#owner = owner
    this.writer = new LogWriter(state.environment, {
      prepare: (appends, done) => this.#prepareWrite(appends, done),
      written: (appends) => this.#onWritten(appends),
      rolledBack: (appends, error) => this.#onRolledBack(appends, error),
      diskFailed,
    })
    this.syncer = new LogSyncer(state, opened.durableOffset, opened.isDirNew, {
      durable: (offset) => this.#onDurable(offset),
      diskFailed,
    })
    if (!opened.wasClean) {
      // After an unclean shutdown, the last writes or a truncation may exist only in the page cache.
      for (const segment of state.segments.from(opened.durableOffset - 1)) this.syncer.onChanged(segment)
      this.syncer.markDirChanged()
      state.epochs.markNotDurable()
    }
    this.recoveryTracker = new RecoveryPointTracker(
      state,
      this.syncer,
      opened.recoveryPoint,
      diskFailed,
      opened.lastBatch,
    )
  }

  /** See `PartitionLog.persistedOffset`. */
  get persistedOffset(): number {
    const { durability } = this.#state.config
    const { writtenOffset } = this.#state
    const { durableOffset } = this.syncer
    if (durability.kind === 'group-commit') return durableOffset
    if (writtenOffset - durableOffset < durability.flushMessages) return writtenOffset
    return Math.max(durableOffset, Math.min(this.#persistedBeforeWrite, writtenOffset))
  }

  whenDurable(done: (durable: boolean) => void): void {
    const offset = this.#state.logEndOffset
    if (offset <= this.syncer.durableOffset && !this.syncer.hasUnsyncedFiles) done(true)
    else {
      this.#durableWaiters.push({ offset, done })
      this.syncer.requestSync(offset, true)
    }
  }

  /** Runs `callback` when no write, sync or swap is in flight. The caller must prevent new appends. */
  whenIdle(callback: () => void): void {
    afterSwap(this.#state, () => this.writer.whenIdle(() => this.syncer.whenIdle(callback)))
  }

  /** Rolls back the queued appends and fails every waiter, after the log directory failed. */
  abandon(error: DiskError): void {
    this.syncer.stop()
    this.writer.abandon(error)
    this.#failDurableWaiters(-1)
  }

  #prepareWrite(appends: readonly QueuedAppend[], done: Done): boolean {
    const step = this.#nextPreparation(appends)
    if (step === null) return false
    // A step that fails at once calls back before the writer has begun to wait.
    step((error) =>
      error === null ? done(null) : this.#state.environment.clock.endOfTurn(() => done(error)),
    )
    return true
  }

  /** What must be durable before the appends are written. The last two keep the promises of the log's tail mark. */
  #nextPreparation(appends: readonly QueuedAppend[]): Step | null {
    const state = this.#state
    if (state.awaitsMarker !== null) return (done) => completeCreation(state, this.syncer, done)
    if (!isPurgeMarkSaved(state)) return (done) => savePurgeMark(state, done)
    if (state.tailMark === null) return null
    if (!state.allowsGaps && appends.some(hasGap)) return (done) => allowGaps(state, done)
    return state.epochs.isDurable ? null : (done) => saveEpochs(state, done)
  }

  #onWritten(appends: readonly QueuedAppend[]): void {
    const state = this.#state
    this.#persistedBeforeWrite = this.persistedOffset
    for (const append of appends) {
      assert(state.writtenOffset <= append.endOffset, 'appends are written in the order of their offsets')
      assert(append.endOffset <= state.logEndOffset, 'nothing is written beyond the log end offset')
      this.recoveryTracker.onWritten(append)
      this.syncer.onAppended(append)
      state.writtenOffset = append.endOffset
    }
    advanceLastStableOffset(state)
    this.recoveryTracker.afterWrite()

    for (const append of appends) {
      state.environment.recentAppends.add(state, append)
      append.released?.()
    }

    this.#owner.listener().onWritten(state.writtenOffset)
    this.syncer.applyFlushPolicy()
    this.syncer.maybeSync()
  }

  #onRolledBack(appends: readonly QueuedAppend[], error: DiskError): void {
    const state = this.#state
    const first = appends[0]
    if (first === undefined) return
    assert(state.writtenOffset <= first.endOffsetBefore, 'a written record is never rolled back')

    for (const append of appends.toReversed()) {
      for (const change of append.producerChanges.toReversed()) state.producers.undo(change)
      append.segment.sizeBytes = append.position
    }
    // Sync the removal of the short write, even if the log continues in another segment. A power loss must
    // not undo it.
    if (first.segment.hasLog) this.syncer.onChanged(first.segment)
    state.logEndOffset = first.endOffsetBefore
    // On a follower, the leader may already have moved the log start offset or the high watermark past these
    // appends.
    state.logStartOffset = Math.min(state.logStartOffset, state.logEndOffset)
    setHighWatermark(state, state.highWatermark)
    state.epochs.truncateFromEnd(first.baseOffset)
    this.recoveryTracker.onRolledBack(first.baseOffset)

    for (const append of appends) append.released?.()
    const { topic, partition, environment } = state
    const { code } = error
    environment.rollbackWarnings.warn({ topic, partition, fromOffset: first.baseOffset, code })
    this.#failDurableWaiters(first.baseOffset)
    this.#owner.listener().onFailed(first.baseOffset, errorCode.KAFKA_STORAGE_ERROR)
  }

  #onDurable(offset: number): void {
    assert(offset <= this.#state.writtenOffset, 'a record is written before it is durable')
    this.recoveryTracker.onDurable()
    this.#owner.listener().onDurable(offset)
    if (this.#durableWaiters.length === 0) return
    const ready = this.#durableWaiters.filter((waiter) => waiter.offset <= offset)
    this.#durableWaiters = this.#durableWaiters.filter((waiter) => waiter.offset > offset)
    for (const waiter of ready) waiter.done(true)
  }

  #failDurableWaiters(endOffset: number): void {
    const failed = this.#durableWaiters.filter((waiter) => waiter.offset > endOffset)
    this.#durableWaiters = this.#durableWaiters.filter((waiter) => waiter.offset <= endOffset)
    for (const waiter of failed) waiter.done(false)
  }
}
