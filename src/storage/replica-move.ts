/**
 * Moves a replica to another log directory of this broker (AlterReplicaLogDirs, KIP-113).
 *
 * It copies batches into a future log while the current log keeps serving, and promotes the future log once
 * it has caught up. It follows truncations, and aborts if either log fails. The promotion takes one turn of
 * the event loop, so no append can fall in between.
 */

import type { Clock } from '../runtime/clock.ts'
import { limits } from '../runtime/limits.ts'
import type { LogManager } from './directories/log-manager.ts'
import { attempt, isPassing } from './disk-failures.ts'
import type { Log } from './log.ts'
import type { ProducerEntry } from './producer-entry.ts'
import { producersAsOf } from './producer-replay.ts'
import { inheritProducers } from './removed-producers.ts'

export type MoveOutcome =
  | { readonly kind: 'moved'; readonly log: Log }
  | { readonly kind: 'given-up'; readonly reason: string }

export class ReplicaMove {
  readonly #manager: LogManager
  readonly #clock: Clock
  readonly #topic: string
  readonly #partition: number
  readonly #done: (outcome: MoveOutcome) => void
  /** The future log of this move. A different one belongs to a recreated partition and its own move. */
  readonly #copy: Log | null
  #isOver = false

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
    this.#copy = manager.futureLog(topic, partition)
  }

  start(): void {
    this.#step()
  }

  /** Ends the move and deletes the future log. */
  cancel(): void {
    if (this.#isOver) return
    this.#manager.abandonFuture(this.#topic, this.#partition)
    this.#end({ kind: 'given-up', reason: 'cancelled' })
  }

  #end(outcome: MoveOutcome): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#done(outcome)
  }

  /** Yields to other work, because a move has low priority. */
  #later(delayMs = 0): void {
    this.#clock.schedule(delayMs, () => this.#step())
  }

  #step(): void {
    // After shutdown, another process may own the directories. The next startup resumes the move.
    if (this.#isOver || !this.#manager.isRunning) return
    const source = this.#manager.log(this.#topic, this.#partition)
    const copy = this.#manager.futureLog(this.#topic, this.#partition)
    const isThere = source !== null && copy !== null && copy === this.#copy
    if (!isThere || source.isOffline || copy.isOffline || source.damage !== null) {
      this.#end({ kind: 'given-up', reason: 'a log is deleted, offline or corrupt' })
      return
    }
    if (copy.topicId === null && source.topicId !== null) {
      this.#nameTopic(source.topicId, source.logStartOffset, copy)
      return
    }
    const isOfEarlierTopic = copy.topicId !== null && copy.topicId !== source.topicId
    // If the current log was lost, its replacement may have been created in the target directory.
    if (isOfEarlierTopic || copy.directoryPath === source.directoryPath) {
      this.#manager.abandonFuture(this.#topic, this.#partition)
      this.#end({ kind: 'given-up', reason: 'the future log belongs to an earlier log with the same name' })
      return
    }
    const { logStartOffset: startOffset } = source
    const commonEnd = Math.min(this.#commonEnd(source, copy), source.logEndOffset)
    const hasMore = copy.sizeBytes > 0 || copy.logEndOffset !== startOffset
    // The logs no longer overlap, after retention or a full truncation. Reset the future log and its producer
    // state.
    if (commonEnd <= startOffset && hasMore) copy.truncateFullyAndStartAt(startOffset, () => this.#later())
    else if (commonEnd < copy.logEndOffset) copy.truncateTo(commonEnd, () => this.#later())
    else if (copy.logEndOffset < source.writtenOffset) this.#copyNext(source, copy)
    else this.#finish(source, copy)
  }

  /**
   * Restarts a future log that lost its topic id in a power loss, since its data may belong to an earlier
   * topic. The id must be restored before the promotion, or the next startup might treat the partition as
   * stray.
   */
  #nameTopic(topicId: string, startOffset: number, copy: Log): void {
    copy.truncateFullyAndStartAt(startOffset, () => {
      if (copy.isOffline) this.#later()
      else if (this.#attempt(copy, () => copy.assignTopicId(topicId))) this.#later()
      else this.#later(limits.replicaMoveRetryMs)
    })
  }

  /** Returns whether `work` succeeded. A fatal disk error fails the log's directory. */
  #attempt(log: Log, work: () => void): boolean {
    const failure = attempt(work)
    if (failure !== null && !isPassing(failure)) log.state.environment.directoryFailed(failure)
    return failure === null
  }

  /**
   * An upper bound for the divergence point: the end of the last epoch that both logs know. The source may
   * have been truncated and appended to, even with records of an older epoch. The next step checks the epoch
   * before.
   */
  #commonEnd(source: Log, copy: Log): number {
    const epoch = Math.min(source.latestLeaderEpoch, copy.latestLeaderEpoch)
    if (epoch < 0) return copy.logEndOffset
    const end = source.endOffsetForLeaderEpoch(epoch)
    const own = copy.endOffsetForLeaderEpoch(end.leaderEpoch)
    return Math.min(copy.logEndOffset, own.endOffset, end.endOffset)
  }

  #copyNext(source: Log, copy: Log): void {
    const options = {
      sizeBytesMax: limits.readChunkBytes,
      upperBoundOffset: source.writtenOffset,
      atLeastOneBatch: true,
      skipsEmptyBatches: false,
    }
    source.read(copy.logEndOffset, options, (outcome) => {
      if (outcome.ok && this.#isOver) return outcome.release()
      // Retry. After a permanent failure the next step ends the move. A partly truncated log returns no data.
      if (!outcome.ok || outcome.sizeBytes === 0) return this.#later(limits.replicaMoveRetryMs)
      // Copy the bytes: the future log holds them until they are written, and the read buffers must be
      // released now.
      const bytes = Buffer.concat(outcome.buffers)
      outcome.release()
      const isEmpty = copy.logStartOffset === copy.logEndOffset
      // After DeleteRecords, the source can start inside a batch. The future log must start at that batch's
      // base offset.
      if (isEmpty && outcome.baseOffset < copy.logEndOffset)
        copy.truncateFullyAndStartAt(outcome.baseOffset, () => this.#append(source, copy, bytes))
      else this.#append(source, copy, bytes)
    })
  }

  /** Copies the state of producers whose batches were deleted. Returns false after scheduling a retry. */
  #hasProducers(source: Log, copy: Log): boolean {
    if (copy.sizeBytes > 0) return true
    let known: readonly ProducerEntry[] = []
    const isDone =
      this.#attempt(source, () => {
        known = producersAsOf(source.state, copy.logEndOffset)
      }) && this.#attempt(copy, () => inheritProducers(copy.state, known))
    if (!isDone) this.#later(limits.replicaMoveRetryMs)
    return isDone
  }

  #append(source: Log, copy: Log, bytes: Buffer): void {
    // Either log may have been deleted meanwhile.
    if (source.isOffline || copy.isOffline) {
      this.#later()
      return
    }
    if (!this.#hasProducers(source, copy)) return
    const nowMs = this.#clock.wallMs()
    const appended = copy.append(bytes, { origin: 'replica', leaderEpoch: Number.MAX_SAFE_INTEGER, nowMs })
    if (!appended.ok) this.#later(limits.replicaMoveRetryMs)
    // Back off after a failed write, because the disk is probably still full.
    else copy.whenDurable((durable) => this.#later(durable ? 0 : limits.replicaMoveRetryMs))
  }

  /** Promotes the future log once it has caught up and no append is in flight. */
  #finish(source: Log, copy: Log): void {
    // Promoting during a truncation would restore the truncated records.
    const isSettled = !source.isCutting && source.logEndOffset === copy.logEndOffset
    if (!isSettled || copy.durableOffset !== copy.logEndOffset) {
      copy.whenDurable(() => this.#later(1))
      return
    }
    if (copy.logStartOffset < source.logStartOffset) {
      // Checkpoint the log start offset first, because only the source records which offsets are deleted.
      copy.setLogStart(source.logStartOffset)
      copy.state.environment.saveLogStarts(() => this.#later())
      return
    }
    if (!this.#hasProducers(source, copy)) return
    const log = this.#manager.promoteFuture(this.#topic, this.#partition)
    if (log === null) this.#later(limits.replicaMoveRetryMs)
    else this.#end({ kind: 'moved', log })
  }
}
