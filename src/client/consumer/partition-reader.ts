/**
 * Fetches for a caller that runs its own group membership and commits, and works on several partitions side by side.
 *
 * The caller takes all that was fetched for a partition, reports how far it has finished, and releases the partition.
 * The next fetch starts at the finished offset, so nothing is fetched ahead.
 */
import { assert } from '../../common/assert.ts'
import type { Cluster } from '../cluster.ts'
import type { TopicPartition } from '../types.ts'
import { Assignment } from './assignment.ts'
import { BackgroundErrors } from './background-errors.ts'
import type { BatchSummary } from './batch-summary.ts'
import type { ConsumerContext, ResetReason } from './consumer-context.ts'
import { type ConsumerOptions, consumerConfig } from './consumer-options.ts'
import type { ConsumerRecord } from './consumer-record.ts'
import { Fetcher } from './fetcher.ts'
import type { PartitionState, SeekTarget } from './partition-state.ts'
import { TopicWatcher } from './topic-watcher.ts'

export interface ReaderListener {
  /** `next` may have a partition or an error, or a position may have changed. */
  onChanged(): void
  onMetadata(): void
  chooseStart(state: PartitionState, reason: ResetReason): SeekTarget
  /** The partition's leader has supplied the position that `chooseStart` or `seek` asked for. */
  onLookedUp(state: PartitionState): void
}

export interface ReadBatch {
  readonly fromOffset: number
  /** It skips trailing transaction markers, and aborted and compacted records. */
  readonly nextOffset: number
  /** Empty if there were only such. */
  readonly records: readonly ConsumerRecord[]
  readonly summaries: readonly BatchSummary[]
}

/** Limits the memory for a response that compresses very well. Its rest is the next batch. */
const UNCOMPRESSED_BYTES_MAX = 32 * 1024 * 1024

export class PartitionReader {
  readonly topics: TopicWatcher
  readonly #context: ConsumerContext
  readonly #fetcher: Fetcher
  #isStarted = false

  /** It waits for missing topics, and retries without a limit. The group only supplies the offsets to start from. */
  constructor(
    cluster: Cluster,
    topics: readonly string[],
    options: ConsumerOptions,
    listener: ReaderListener,
  ) {
    const config = {
      ...consumerConfig(options),
      topics,
      waitForTopics: true,
      retryTimeoutMs: Number.POSITIVE_INFINITY,
    }
    const assignment = new Assignment(0, {
      onDeliverable: listener.onChanged,
      onRoom: () => this.#fetcher.onRoom(),
      onChanged: () => {
        this.#fetcher.onChanged()
        listener.onChanged()
      },
    })
    const errors = new BackgroundErrors(cluster.world, config, listener.onChanged)
    this.#context = {
      cluster,
      config,
      assignment,
      errors,
      chooseStart: listener.chooseStart,
      continuesAtLogStart: true,
    }
    this.topics = new TopicWatcher(this.#context, () => {
      listener.onMetadata()
      this.#fetcher.onMetadata()
    })
    this.#fetcher = new Fetcher(this.#context, this.topics, listener.onLookedUp)
  }

  /** Replaces all partitions, which start from their committed offsets. */
  assign(partitions: readonly TopicPartition[]): PartitionState[] {
    const { assignment, errors } = this.#context
    for (const state of assignment.states) assignment.remove(state)
    for (const partition of partitions) assignment.add(partition)
    if (!this.#isStarted)
      for (const part of [this.#fetcher, this.topics])
        part.run().catch((error: unknown) => errors.reportFatal(error))
    this.#isStarted = true
    return assignment.states
  }

  /** The next partition in turn with something for `take`. Throws an error that concerns all partitions. */
  next(isWanted: (state: PartitionState) => boolean): PartitionState | undefined {
    const { assignment, errors } = this.#context
    errors.throwPending()
    for (const state of assignment.deliverable) {
      if (state.isPaused || (!state.hasUndelivered && state.error === null))
        assignment.deliverable.delete(state)
      else if (!state.isHeld && isWanted(state)) return state
    }
    return undefined
  }

  /** Holds the partition until `release`, also if it throws the partition's error. */
  take(state: PartitionState): ReadBatch {
    assert(state.finishedOffset === state.deliveredOffset, 'a batch starts at the finished offset')
    const { assignment } = this.#context
    const [fetched] = state.buffer
    state.isHeld = true
    assignment.deliverable.delete(state)
    if (fetched === undefined) throw state.error

    const fromOffset = state.deliveredOffset
    const summaries: BatchSummary[] = []
    const { records, next, error } = fetched.decode(
      Number.POSITIVE_INFINITY,
      UNCOMPRESSED_BYTES_MAX,
      summaries,
    )
    // The records before a corrupt batch come first.
    if (error !== null && next.offset === fromOffset) throw error
    if (fetched.isExhausted) assignment.shift(state)
    state.deliveredOffset = next.offset
    state.deliveredEpoch = next.leaderEpoch
    state.deliveredTopicId = state.topicId
    state.firstRecordOffset ??= records[0]?.offset ?? null
    return { fromOffset, nextOffset: next.offset, records, summaries }
  }

  /** Sets the offset of the next record to work on. */
  finish(state: PartitionState, offset: number): void {
    state.finishedOffset = offset
    state.finishedEpoch = offset === state.deliveredOffset ? state.deliveredEpoch : -1
    if (!state.isHeld) this.#returnToFinished(state)
  }

  /** With a delay, the partition's records are fetched again after it, and the other partitions go on meanwhile. */
  release(state: PartitionState, delayMs?: number): void {
    const { assignment, cluster } = this.#context
    state.isHeld = false
    this.#returnToFinished(state)
    if (delayMs !== undefined) {
      assignment.discard(state)
      state.retryAtMs = cluster.world.clock.monotonicMs() + delayMs
    } else if (state.hasUndelivered || state.error !== null) assignment.offer(state)
    this.#fetcher.onRoom()
  }

  seek(state: PartitionState, target: SeekTarget): void {
    this.#context.assignment.seek(state, target)
  }

  setPaused(state: PartitionState, isPaused: boolean): void {
    this.#context.assignment.setPaused(state, isPaused)
  }

  close(): Promise<void> {
    this.topics.close()
    return this.#fetcher.close()
  }

  #returnToFinished(state: PartitionState): void {
    if (state.finishedOffset !== state.deliveredOffset) this.#context.assignment.seek(state, state.finished)
  }
}
