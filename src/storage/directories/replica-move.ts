/**
 * Moves a replica to another log directory of this broker (AlterReplicaLogDirs, KIP-113), as Kafka's
 * ReplicaAlterLogDirsThread does.
 *
 * It copies batches into a future log while the current log keeps serving, and promotes the future log once
 * it has caught up. It follows truncations, and aborts if either log fails. The future log first gets the
 * partition's directory name. The last comparison and the promotion then take one turn of the event loop, so no
 * append can fall in between.
 */

import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { catchDiskError, isTransient } from '../disk-errors.ts'
import type { Log } from '../log/log.ts'
import type { PurgeMark } from '../log/log-state.ts'
import { failDirectoryOnError } from '../log/log-state.ts'
import { adoptProducers, storeInheritedProducers } from '../producers/log-start-snapshot.ts'
import type { ProducerEntry } from '../producers/producer-entry.ts'
import { producersAsOf } from '../producers/producer-replay.ts'
import type { LogManager } from './log-manager.ts'

/** Back-off of a move between log directories after a full disk. */
const REPLICA_MOVE_RETRY_MS = 1_000

export type MoveOutcome =
  { readonly kind: 'moved'; readonly log: Log } | { readonly kind: 'given-up'; readonly reason: string }

export class ReplicaMove {
  readonly #manager: LogManager
  readonly #clock: Clock
  readonly #topic: string
  readonly #partition: number
  readonly #done: (outcome: MoveOutcome) => void
  /** The future log of this move. A different one belongs to a recreated partition and its own move. */
  readonly #future: Log | null
  /** The source's purge mark when the future log was last empty. */
  #copiedMark: PurgeMark | null = null
  #isEnded = false
  #isPrepared = false
  /** The future log's `truncationCount` when it got the source's producer state. */
  #inheritedAt = -1

  /** The future log must exist, possibly from before a restart. `done` is called once. */
  constructor(
    manager: LogManager,
    clock: Clock,
    topic: string,
    partition: number,
    done: (outcome: MoveOutcome) => void,
  ) {
    this.#manager = manager
    this.#clock = clock
    this.#topic = topic
    this.#partition = partition
    this.#done = done
    this.#future = manager.futureLog(topic, partition)
  }

  start(): void {
    this.#step()
  }

  /** Ends the move and deletes the future log. */
  cancel(): void {
    if (this.#isEnded) return
    this.#manager.abandonFuture(this.#topic, this.#partition)
    this.#end({ kind: 'given-up', reason: 'cancelled' })
  }

  #end(outcome: MoveOutcome): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#done(outcome)
  }

  /** Yields to other work, because a move has low priority. */
  #scheduleStep(delayMs = 0): void {
    this.#clock.schedule(delayMs, () => this.#step())
  }

  #step(): void {
    // After shutdown, another process may own the directories. The next startup resumes the move.
    if (this.#isEnded || !this.#manager.isRunning) return
    const source = this.#manager.log(this.#topic, this.#partition)
    const future = this.#manager.futureLog(this.#topic, this.#partition)
    const hasBothLogs = source !== null && future !== null && future === this.#future
    if (!hasBothLogs || source.isOffline || future.isOffline || source.corruption !== null) {
      this.#end({ kind: 'given-up', reason: 'a log is deleted, offline or corrupt' })
      return
    }

    if (future.topicId === null && source.topicId !== null) {
      this.#restoreTopicId(source.topicId, source.logStartOffset, future)
      return
    }
    const isOfEarlierTopic = future.topicId !== null && future.topicId !== source.topicId
    // If the current log was lost, its replacement may have been created in the target directory.
    if (isOfEarlierTopic || future.directoryPath === source.directoryPath) {
      this.#manager.abandonFuture(this.#topic, this.#partition)
      this.#end({ kind: 'given-up', reason: 'the future log belongs to an earlier log with the same name' })
      return
    }

    const { logStartOffset: startOffset } = source
    const commonEnd = Math.min(this.#commonEnd(source, future), source.logEndOffset)
    const hasMore = future.sizeBytes > 0 || future.logEndOffset !== startOffset
    // The logs no longer overlap, after retention or a full truncation. Reset the future log and its producer
    // state.
    if (commonEnd <= startOffset && hasMore)
      future.truncateFullyAndStartAt(startOffset, () => this.#scheduleStep())
    else if (commonEnd < future.logEndOffset) future.truncateTo(commonEnd, () => this.#scheduleStep())
    else if (future.logEndOffset < source.writtenOffset) this.#copyNext(source, future)
    else this.#finish(source, future)
  }

  /**
   * Restarts a future log that lost its topic id in a power loss, since its data may belong to an earlier
   * topic. The id must be restored before the promotion, or the next startup might treat the partition as
   * stray.
   */
  #restoreTopicId(topicId: string, startOffset: number, future: Log): void {
    future.truncateFullyAndStartAt(startOffset, () => {
      if (future.isOffline) this.#scheduleStep()
      else if (this.#tryRun(future, () => future.assignTopicId(topicId))) this.#scheduleStep()
      else this.#scheduleStep(REPLICA_MOVE_RETRY_MS)
    })
  }

  /** Returns whether `work` succeeded. A fatal disk error fails the log's directory. */
  #tryRun(log: Log, work: () => void): boolean {
    const failure = catchDiskError(work)
    if (failure !== null && !isTransient(failure)) log.state.environment.directoryFailed(failure)
    return failure === null
  }

  /**
   * An upper bound for the divergence point: the end of the last epoch that both logs know. The source may
   * have been truncated and appended to, even with records of an older epoch. The next step checks the epoch
   * before.
   */
  #commonEnd(source: Log, future: Log): number {
    const epoch = Math.min(source.latestLeaderEpoch, future.latestLeaderEpoch)
    if (epoch < 0) return future.logEndOffset
    const end = source.endOffsetForLeaderEpoch(epoch)
    const own = future.endOffsetForLeaderEpoch(end.leaderEpoch)
    return Math.min(future.logEndOffset, own.endOffset, end.endOffset)
  }

  #copyNext(source: Log, future: Log): void {
    const options = {
      sizeBytesMax: limits.readChunkBytes,
      upperBoundOffset: source.writtenOffset,
      atLeastOneBatch: true,
      skipsEmptyBatches: false,
    }
    source.read(future.logEndOffset, options, (outcome) => {
      if (outcome.ok && this.#isEnded) return outcome.release()
      // Retry. After a permanent failure the next step ends the move. A partly truncated log returns no data.
      if (!outcome.ok || outcome.sizeBytes === 0) return this.#scheduleStep(REPLICA_MOVE_RETRY_MS)
      // Copy the bytes: the future log holds them until they are written, and the read buffers must be
      // released now.
      const bytes = Buffer.concat(outcome.buffers)
      outcome.release()
      const isEmpty = future.logStartOffset === future.logEndOffset
      // After DeleteRecords, the source can start inside a batch. The future log must start at that batch's
      // base offset.
      if (isEmpty && outcome.baseOffset < future.logEndOffset)
        future.truncateFullyAndStartAt(outcome.baseOffset, () => this.#append(source, future, bytes))
      else this.#append(source, future, bytes)
    })
  }

  /** Copies the state of producers whose batches were deleted. Returns false if that is pending. `next` or a retry then follows. */
  #copyProducerState(source: Log, future: Log, next: () => void): boolean {
    const { state, logEndOffset: offset } = future
    if (future.sizeBytes > 0 || this.#inheritedAt === state.truncationCount) return true
    let known: readonly ProducerEntry[] = []
    const isRead = this.#tryRun(source, () => {
      known = producersAsOf(source.state, offset)
    })
    if (isRead && known.length === 0) return true

    if (!isRead) this.#scheduleStep(REPLICA_MOVE_RETRY_MS)
    else
      storeInheritedProducers(state, known, offset, (error) => {
        failDirectoryOnError(state)(error)
        if (error !== null) return this.#scheduleStep(REPLICA_MOVE_RETRY_MS)
        adoptProducers(state, known, offset)
        this.#inheritedAt = state.truncationCount
        next()
      })
    return false
  }

  /** Restarts a copy that may have missed a purged tombstone or marker. Returns false after scheduling the next step. */
  #followPurgeMark({ purgeMark, logStartOffset }: Log, future: Log): boolean {
    if (future.sizeBytes === 0) this.#copiedMark = purgeMark
    if (future.logEndOffset < purgeMark.offset && purgeMark !== this.#copiedMark) {
      future.truncateFullyAndStartAt(logStartOffset, () => this.#scheduleStep())
      return false
    }
    future.inheritPurgeMark(purgeMark.offset)
    return true
  }

  #append(source: Log, future: Log, bytes: Buffer): void {
    // Either log may have been deleted meanwhile.
    if (source.isOffline || future.isOffline) {
      this.#scheduleStep()
      return
    }
    if (!this.#followPurgeMark(source, future)) return
    if (!this.#copyProducerState(source, future, () => this.#append(source, future, bytes))) return
    const nowMs = this.#clock.wallMs()
    const arrivals = source.arrivals.between(future.logEndOffset, source.writtenOffset)
    const leaderEpoch = Number.MAX_SAFE_INTEGER
    const appended = future.append(bytes, { origin: 'replica', leaderEpoch, nowMs, arrivals })
    if (!appended.ok) this.#scheduleStep(REPLICA_MOVE_RETRY_MS)
    // Back off after a failed write, because the disk is probably still full.
    else future.whenDurable((durable) => this.#scheduleStep(durable ? 0 : REPLICA_MOVE_RETRY_MS))
  }

  /** Promotes the future log once it has caught up and no append is in flight. */
  #finish(source: Log, future: Log): void {
    // Promoting during a truncation would restore the truncated records.
    const isCaughtUp = !source.isTruncating && source.logEndOffset === future.logEndOffset
    if (!isCaughtUp || future.durableOffset !== future.logEndOffset) {
      future.whenDurable(() => this.#scheduleStep(1))
      return
    }
    if (future.logStartOffset < source.logStartOffset) {
      // Checkpoint the log start offset first, because only the source records which offsets are deleted.
      future.setLogStart(source.logStartOffset)
      future.state.environment.saveLogStarts(() => this.#scheduleStep())
      return
    }
    if (!this.#copyProducerState(source, future, () => this.#scheduleStep())) return
    if (this.#isPrepared) this.#end({ kind: 'moved', log: this.#manager.promote(future) })
    // The source goes on during that sync, so the next step compares the logs again.
    else
      this.#manager.preparePromotion(future, (isPrepared) => {
        this.#isPrepared = isPrepared
        this.#scheduleStep(isPrepared ? 0 : REPLICA_MOVE_RETRY_MS)
      })
  }
}
