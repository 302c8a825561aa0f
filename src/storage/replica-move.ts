/**
 * Moves a partition between two directories of this broker (AlterReplicaLogDirs, KIP-113): copies batch for
 * batch into a future log while the old one goes on serving, and swaps when nothing is missing.
 *
 * It gives way when either log fails or is cut; the swap happens within one turn, so no append falls between.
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
  /** Another one is that of another move: the partition was deleted meanwhile, and there is a new one of its name. */
  readonly #copy: Log | null
  #isOver = false

  /** `createFuture` has been called, now or before a restart. `done` is told of the end, once. */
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

  /** Ends the move and drops the copy. */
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

  /** Other work goes first: a move has no hurry. */
  #later(delayMs = 0): void {
    this.#clock.schedule(delayMs, () => this.#step())
  }

  #step(): void {
    // After a stop the directories may be another process's. The next start goes on with the copy.
    if (this.#isOver || !this.#manager.isRunning) return
    const source = this.#manager.log(this.#topic, this.#partition)
    const copy = this.#manager.futureLog(this.#topic, this.#partition)
    const isThere = source !== null && copy !== null && copy === this.#copy
    if (!isThere || source.isOffline || copy.isOffline || source.damage !== null) {
      this.#end({ kind: 'given-up', reason: 'a log or its directory is gone' })
      return
    }
    if (copy.topicId === null && source.topicId !== null) {
      this.#nameTopic(source.topicId, source.logStartOffset, copy)
      return
    }
    const isOfEarlierTopic = copy.topicId !== null && copy.topicId !== source.topicId
    // Where the original was lost, the log that was made anew may stand where the copy would go.
    if (isOfEarlierTopic || copy.directoryPath === source.directoryPath) {
      this.#manager.abandonFuture(this.#topic, this.#partition)
      this.#end({ kind: 'given-up', reason: 'the copy is of an earlier log of that name' })
      return
    }
    const { logStartOffset: startOffset } = source
    const commonEnd = Math.min(this.#commonEnd(source, copy), source.logEndOffset)
    const hasMore = copy.sizeBytes > 0 || copy.logEndOffset !== startOffset
    // Of what the source has none of any more (retention, or a cut of all) the copy keeps nothing, producers neither.
    if (commonEnd <= startOffset && hasMore) copy.truncateFullyAndStartAt(startOffset, () => this.#later())
    else if (commonEnd < copy.logEndOffset) copy.truncateTo(commonEnd, () => this.#later())
    else if (copy.logEndOffset < source.writtenOffset) this.#copyNext(source, copy)
    else this.#finish(source, copy)
  }

  /**
   * A power cut has taken the topic id of the copy, which may be of an earlier topic of that name: it begins anew. Were the id
   * missing still when the original is gone, the next start might take the partition for nobody's.
   */
  #nameTopic(topicId: string, startOffset: number, copy: Log): void {
    copy.truncateFullyAndStartAt(startOffset, () => {
      if (copy.isOffline) this.#later()
      else if (this.#attempt(copy, () => copy.assignTopicId(topicId))) this.#later()
      else this.#later(limits.replicaMoveRetryMs)
    })
  }

  /** Want of room or descriptors passes; any other failure is that of the log's directory. */
  #attempt(log: Log, work: () => void): boolean {
    const failure = attempt(work)
    if (failure !== null && !isPassing(failure)) log.state.environment.directoryFailed(failure)
    return failure === null
  }

  /**
   * Up to where both can hold the same: the last epoch that both know ends there for both (the source may have been cut and
   * written on since, also by a leader of records that are older than the copy's). The next step looks at the epoch before.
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
      // What does not pass (a directory that failed, damage) ends the move at the next step. A log that is cut in part has nothing.
      if (!outcome.ok || outcome.sizeBytes === 0) return this.#later(limits.replicaMoveRetryMs)
      // The log owns what it appends until it is written; the read buffers are needed back at once.
      const bytes = Buffer.concat(outcome.buffers)
      outcome.release()
      const isEmpty = copy.logStartOffset === copy.logEndOffset
      // The source begins inside a batch (DeleteRecords), which comes whole: the empty copy begins with it.
      if (isEmpty && outcome.baseOffset < copy.logEndOffset)
        copy.truncateFullyAndStartAt(outcome.baseOffset, () => this.#append(source, copy, bytes))
      else this.#append(source, copy, bytes)
    })
  }

  /** Of producers whose batches the original holds no longer the batches tell a copy nothing. False: it is tried again. */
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
    // Either may be deleted by now, and its folder gone.
    if (source.isOffline || copy.isOffline) {
      this.#later()
      return
    }
    if (!this.#hasProducers(source, copy)) return
    const nowMs = this.#clock.wallMs()
    const appended = copy.append(bytes, { origin: 'replica', leaderEpoch: Number.MAX_SAFE_INTEGER, nowMs })
    if (!appended.ok) this.#later(limits.replicaMoveRetryMs)
    // What found no room finds none right after that either.
    else copy.whenDurable((durable) => this.#later(durable ? 0 : limits.replicaMoveRetryMs))
  }

  /** The copy has everything that is written; when nothing more is on its way, it takes over. */
  #finish(source: Log, copy: Log): void {
    // What is being cut from the original would be back with the copy.
    const isSettled = !source.isCutting && source.logEndOffset === copy.logEndOffset
    if (!isSettled || copy.durableOffset !== copy.logEndOffset) {
      copy.whenDurable(() => this.#later(1))
      return
    }
    if (copy.logStartOffset < source.logStartOffset) {
      // On the disk before the original goes, which alone tells what is deleted.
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
