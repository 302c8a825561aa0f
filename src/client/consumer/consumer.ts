/** The public consumer. It checks arguments, and connects the parts that fetch, deliver, commit and rebalance. */

import { Readable } from 'node:stream'
import { waitUnlessBlocked } from '../../common/await-chain.ts'
import { rule } from '../../common/options.ts'
import { partitionName } from '../../common/partitions.ts'
import type { CompressionCodec } from '../../protocol/compression/compression.ts'
import type { Tracer } from '../../runtime/tracing/tracer.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { Condition, closedError, isRetriableError } from '../group/condition.ts'
import { committedOffsets } from '../group/offsets.ts'
import { topicPartition, without } from '../group/partitions.ts'
import { warnOfIgnoredFields, warnOfIgnoredOptions } from '../ignored-options.ts'
import { checkOptions, invalidOption } from '../options.ts'
import type { Topic } from '../topic.ts'
import { ConsumerSpans } from '../tracing/consumer-spans.ts'
import type { GroupMetadata, OffsetToCommit, PartitionOffset, TopicPartition } from '../types.ts'
import { Assignment } from './assignment.ts'
import { BackgroundErrors } from './background-errors.ts'
import { Committer } from './committer.ts'
import type { ConsumerContext } from './consumer-context.ts'
import { type ConsumerOptions, consumerConfig, isTopic } from './consumer-options.ts'
import type { ConsumerBatch, ConsumerRecord, PartitionProgress } from './consumer-record.ts'
import { Delivery } from './delivery.ts'
import { Fetcher } from './fetcher.ts'
import { BatchIterator, RecordIterator } from './iterators.ts'
import type { PartitionState, SeekTarget } from './partition-state.ts'
import { CLOSE_TIMEOUT_MS, Subscription } from './subscription.ts'
import { TopicWatcher } from './topic-watcher.ts'

export interface SeekPosition extends TopicPartition {
  readonly offset: SeekTarget
  /** The leader epoch of the record before a numeric offset. With it, the consumer detects a truncated log. */
  readonly leaderEpoch?: number | undefined
  /** With the id of a topic that has since been deleted and created again, the seek is ignored. */
  readonly topicId?: string | undefined
}

export interface ManualAssignment<Key = Buffer, Value = Buffer> {
  readonly topic: string | Topic<Key, Value>
  readonly partition: number
  /** The default is the current position, then the committed offset, and then `offsetReset`. */
  readonly offset?: SeekTarget | undefined
  readonly leaderEpoch?: number | undefined
}

interface Abortable {
  readonly signal?: AbortSignal | undefined
}

const INDEX = rule.integer(0)
const OFFSET = rule.integer(0, Number.MAX_SAFE_INTEGER)

function checkSeekTarget(target: unknown): void {
  const timestampMs = (target as { timestampMs?: unknown } | null | undefined)?.timestampMs
  if (!OFFSET.accepts(target) && target !== 'earliest' && target !== 'latest' && !OFFSET.accepts(timestampMs))
    throw invalidOption(`an offset must be ${OFFSET.expected}, 'earliest', 'latest' or { timestampMs }`)
}

/**
 * Reads records, alone or in a group. It connects and joins when it is first read.
 *
 * A record is finished when the application asks for the next one, or calls `commit()`. Automatic commits cover only
 * finished records, and a rebalance waits until the records in hand are finished.
 */
export class Consumer<Key = Buffer, Value = Buffer> implements AsyncIterable<ConsumerRecord<Key, Value>> {
  readonly #context: ConsumerContext
  readonly #topics: TopicWatcher
  readonly #fetcher: Fetcher
  readonly #delivery: Delivery
  readonly #committer: Committer | null
  readonly #subscription: Subscription
  readonly #lifetime: Condition
  readonly #spans: ConsumerSpans
  #isStarted = false
  #closing: Promise<void> | null = null

  constructor(cluster: Cluster, options: ConsumerOptions<Key, Value> = {}, tracer?: Tracer) {
    const config = consumerConfig(options)
    const errors = new BackgroundErrors(cluster.world, config, () => this.#delivery.notify())
    const assignment = new Assignment(config.prefetchBytes, {
      onDeliverable: () => this.#delivery.notify(),
      onRoom: () => this.#fetcher.onRoom(),
      onChanged: () => this.#fetcher.onChanged(),
    })
    const context = { cluster, config, assignment, errors }
    const { groupId, topics } = config
    this.#context = context
    this.#spans = new ConsumerSpans(tracer, groupId)
    this.#lifetime = new Condition(cluster.world.clock)
    this.#topics = new TopicWatcher(context, () => {
      this.#subscription.onMetadata()
      this.#fetcher.onMetadata()
    })
    // Commit a reset position at once. Otherwise the next owner would reset to a later end, and skip records.
    this.#fetcher = new Fetcher(context, this.#topics, () => this.#committer?.requestCommit())
    this.#delivery = new Delivery(context, {
      onPoll: () => this.#onPoll(),
      sessionEndMs: () => this.#subscription.membership?.sessionEndMs ?? Number.POSITIVE_INFINITY,
    })
    this.#committer =
      groupId === undefined ? null : new Committer(context, groupId, () => this.#subscription.membership)
    this.#subscription = new Subscription(context, this.#topics, this.#delivery, this.#committer)
    if (Array.isArray(topics)) for (const topic of topics) this.#register(topic)
  }

  /** The partitions that this consumer owns. */
  get assignment(): TopicPartition[] {
    return this.#context.assignment.states.map(topicPartition)
  }

  /** For `transaction.sendOffsets`. After `onLost` it is stale until the member rejoins, so that commits fail. */
  get groupMetadata(): GroupMetadata {
    const topicIds = this.#context.assignment.states.map((state) => [state.name, state.assumedTopicId])
    return { ...this.#requireGroup('groupMetadata').groupMetadata, topicIds: Object.fromEntries(topicIds) }
  }

  /** False once the coordinator may have expired this member, and given its partitions to others. */
  get isSessionLive(): boolean {
    const endMs = this.#subscription.membership?.sessionEndMs ?? Number.POSITIVE_INFINITY
    return this.#context.cluster.world.clock.monotonicMs() < endMs
  }

  /** @internal The subscribed topics that do not exist. A pattern that matches none stands for itself. */
  get missingTopics(): string[] {
    const { hasLoaded, names, pattern } = this.#topics
    if (!hasLoaded) return []
    if (pattern !== null) return names.length === 0 ? [pattern.source] : []
    return names.filter((name) => this.#topics.get(name) === undefined)
  }

  /** @internal The assignment is changing, or waits for the records in hand to do so. */
  get isRebalancing(): boolean {
    return this.#delivery.hasPendingTask
  }

  /**
   * Finishes the previous batches and waits for more: at most one per partition, and `maxPollRecords` in total.
   * Returns none after `timeoutMs`, or if the consumer closes meanwhile.
   */
  async poll(
    options: { readonly timeoutMs?: number | undefined } & Abortable = {},
  ): Promise<ConsumerBatch<Key, Value>[]> {
    checkOptions('poll', options, { timeoutMs: rule.duration, signal: rule.object })
    if (this.#closing !== null) throw closedError()
    const { timeoutMs = Number.POSITIVE_INFINITY, signal } = options
    const { maxPollRecords } = this.#context.config
    const startMs = this.#spans.startPoll()
    const batches = await this.#delivery.poll(maxPollRecords, maxPollRecords, timeoutMs, signal)
    if (batches.length === 0) signal?.throwIfAborted()
    this.#spans.onBatches(batches, startMs)
    return batches as ConsumerBatch<Key, Value>[]
  }

  /** The same as `records()`. */
  [Symbol.asyncIterator](): AsyncIterableIterator<ConsumerRecord<Key, Value>> {
    return this.records()
  }

  /**
   * Iterates until the signal aborts or the consumer closes. After a `break` or an exception, the current record is
   * delivered again, unless `commit()` has finished it.
   */
  records(options: Abortable = {}): AsyncIterableIterator<ConsumerRecord<Key, Value>> {
    checkOptions('records', options, { signal: rule.object })
    return new RecordIterator(this.#delivery, this.#spans, options.signal) as AsyncIterableIterator<
      ConsumerRecord<Key, Value>
    >
  }

  /** Like `records`, by batch. */
  batches(options: Abortable = {}): AsyncIterableIterator<ConsumerBatch<Key, Value>> {
    checkOptions('batches', options, { signal: rule.object })
    const { maxPollRecords } = this.#context.config
    const iterator = new BatchIterator(this.#delivery, this.#spans, options.signal, maxPollRecords)
    return iterator as AsyncIterableIterator<ConsumerBatch<Key, Value>>
  }

  /**
   * The records as a stream in object mode. A record is finished when the next one is read, although a later stage
   * may still buffer it. To be safe from that, set `autoCommit: false` and commit offsets in the last stage.
   */
  readable(options: Abortable = {}): Readable {
    const records = this.records(options)
    return new Readable({
      objectMode: true,
      // Reading ahead would finish records that the application has not seen.
      highWaterMark: 0,
      read() {
        records.next().then(
          ({ done, value }) => this.push(done ? null : value),
          (error: Error) => this.destroy(error),
        )
      },
      destroy(error, callback) {
        void records.return?.().then(() => callback(error))
      },
    })
  }

  /** Replaces the assignment of a consumer without `topics`. Partitions that stay keep their position and buffer. */
  assign(partitions: readonly ManualAssignment<Key, Value>[]): void {
    warnOfIgnoredFields(this.#context.cluster.world, 'position', partitions)
    const { assignment, config } = this.#context
    if (this.#closing !== null) throw closedError()
    if (config.topics !== undefined) throw invalidOption('assign needs a consumer without the topics option')
    if (
      !Array.isArray(partitions) ||
      !partitions.every((one) => isTopic(one?.topic) && INDEX.accepts(one.partition))
    )
      throw invalidOption('assign needs an array of { topic, partition }')
    for (const { offset } of partitions) if (offset !== undefined) checkSeekTarget(offset)
    const wanted = partitions.map((one) => ({ ...one, topic: this.#register(one.topic) }))
    for (const state of without(assignment.states, wanted)) assignment.remove(state)
    for (const one of wanted) {
      assignment.add(one)
      if (one.offset !== undefined) this.seek({ ...one, offset: one.offset })
    }
  }

  /** Moves the position of an assigned partition, and discards its undelivered records. */
  seek(position: SeekPosition): void {
    warnOfIgnoredFields(this.#context.cluster.world, 'position', [position])
    const state = this.#requireAssigned(position)
    const { offset, leaderEpoch = -1 } = position
    checkSeekTarget(offset)
    if (state.isReplaced(position.topicId)) return
    state.deliveredTopicId = null
    this.#context.assignment.seek(state, typeof offset === 'number' ? { offset, leaderEpoch } : offset)
  }

  /** Stops delivering the partitions, by default all assigned ones, until `resume` or their revocation. */
  pause(partitions: readonly TopicPartition[] = this.assignment): void {
    this.#setPaused(partitions, true)
  }

  /** Undoes `pause`, by default for the whole assignment. */
  resume(partitions: readonly TopicPartition[] = this.assignment): void {
    this.#setPaused(partitions, false)
  }

  /** The offset of the next record to deliver. Null until the consumer has looked it up. */
  position(partition: TopicPartition): number | null {
    const { deliveredOffset } = this.#requireAssigned(partition)
    return deliveredOffset < 0 ? null : deliveredOffset
  }

  /** @internal The codec that the producer of a partition's last delivered records used, for a copy of them. */
  compressionOf(partition: TopicPartition): CompressionCodec {
    return this.#context.assignment.get(partition)?.compression ?? 'none'
  }

  /** The position and lag of every assigned partition, as of its last fetch. It sends no request. */
  progress(): PartitionProgress[] {
    const { assignment, config } = this.#context
    const known = (offset: number): number | null => (offset < 0 ? null : offset)
    return assignment.states.map((state) => {
      const position = known(state.deliveredOffset)
      const highWatermark = known(state.highWatermark)
      const lastStableOffset = known(state.lastStableOffset)
      const end = config.isolation === 'read_committed' ? lastStableOffset : highWatermark
      const lag = position === null || end === null ? null : Math.max(0, end - position)
      return {
        ...topicPartition(state),
        position,
        highWatermark,
        lastStableOffset,
        lag,
        paused: state.isPaused,
      }
    })
  }

  /**
   * The group's offsets for the partitions, by default the assigned ones. Partitions without an offset are omitted.
   * Waits for open transactions that have offsets for them.
   */
  async committed(
    partitions: readonly TopicPartition[] = this.assignment,
    options: Abortable = {},
  ): Promise<Required<PartitionOffset>[]> {
    warnOfIgnoredOptions(this.#context.cluster.world, 'committed', options)
    const { groupId } = this.#requireGroup('committed').groupMetadata
    if (this.#lifetime.isClosed) throw closedError()
    if (partitions.length === 0) return []
    const fetching = committedOffsets(this.#context.cluster, groupId, partitions, true)
    return (await this.#lifetime.race(fetching, undefined, options.signal)).filter(
      ({ offset }) => offset >= 0,
    )
  }

  /**
   * Commits the offsets of the next records to read. Without offsets, it finishes and commits everything delivered so
   * far, including the records in hand. Throws ILLEGAL_GENERATION if the member no longer owns a partition. An offset
   * of a deleted topic is never committed for a new topic of the same name.
   */
  async commit(offsets?: readonly OffsetToCommit[], options: Abortable = {}): Promise<void> {
    warnOfIgnoredOptions(this.#context.cluster.world, 'commit', options)
    warnOfIgnoredFields(this.#context.cluster.world, 'position', offsets)
    const { signal } = options
    const committer = this.#requireGroup('commit')
    if (offsets === undefined) {
      const states = this.#context.assignment.states.filter(({ deliveredOffset }) => deliveredOffset >= 0)
      for (const state of states) state.finish()
      return committer.commit(
        states.map((state) => state.committable),
        signal,
      )
    }

    const isValid = (one: OffsetToCommit): boolean =>
      rule.text.accepts(one?.topic) && INDEX.accepts(one.partition) && OFFSET.accepts(one.offset)
    if (!Array.isArray(offsets) || !offsets.every(isValid))
      throw invalidOption('commit needs an array of { topic, partition, offset }, with numbers as offsets')

    const identified = offsets.map((offset) => ({
      ...offset,
      topicId: offset.topicId ?? this.#context.assignment.get(offset)?.assumedTopicId,
    }))
    for (const offset of identified) {
      const state = this.#context.assignment.get(offset)
      // Otherwise the next automatic commit would move the offset back.
      if (
        state !== undefined &&
        !state.isReplaced(offset.topicId) &&
        offset.offset > state.finishedOffset &&
        offset.offset <= state.deliveredOffset
      ) {
        state.finishedOffset = offset.offset
        state.finishedEpoch = offset.leaderEpoch ?? -1
      }
    }
    return committer.commit(identified, signal)
  }

  /** Requests a rebalance of a classic group, for example because an assignor's user data has changed. */
  rejoin(): void {
    this.#subscription.membership?.requestRejoin()
  }

  /**
   * Ends the loops, runs `onRevoked`, commits the finished records and leaves the group. It does not wait for a record
   * in hand. To finish that first, end the loop with its signal. If a rebalance callback awaits it, it resolves at once, and
   * the consumer closes when the callback has returned.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    const frame = this.#subscription.callbackFrame
    if (frame === null) return this.#closing
    return waitUnlessBlocked(this.#closing, this.#context.cluster.world.clock, (frames) =>
      frames.includes(frame),
    )
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    const { errors } = this.#context
    errors.clear()
    this.#delivery.close()
    this.#topics.close()
    this.#committer?.beginClose(CLOSE_TIMEOUT_MS)
    await Promise.all([this.#fetcher.close(), this.#subscription.close()])
    this.#committer?.close()
    this.#lifetime.close()
    try {
      errors.throwPending()
    } catch (error) {
      // An unreachable coordinator only means that records are delivered again.
      if (!isRetriableError(error) && !(error instanceof ClientError && error.code === 'CLOSED')) throw error
    }
  }

  #onPoll(): void {
    this.#subscription.onPoll()
    if (this.#isStarted) return
    this.#isStarted = true
    const { config, errors } = this.#context
    for (const part of [
      this.#topics,
      this.#fetcher,
      this.#subscription,
      config.autoCommit || this.#committer?.reportsPositions ? this.#committer : null,
    ])
      part?.run().catch((error: unknown) => errors.reportFatal(error))
  }

  /** Returns the topic's name. */
  #register(topic: string | Topic<unknown, unknown>): string {
    if (typeof topic === 'string') return topic
    this.#delivery.topicSerializers.set(topic.name, topic)
    return topic.name
  }

  /** Ignores partitions that are not assigned, because a rebalance may just have taken them. */
  #setPaused(partitions: readonly TopicPartition[], isPaused: boolean): void {
    const { assignment } = this.#context
    if (!Array.isArray(partitions) || !partitions.every((one) => INDEX.accepts(one?.partition)))
      throw invalidOption('pause and resume need an array of { topic, partition }')
    for (const partition of partitions) {
      const state = assignment.get(partition)
      if (state !== undefined) assignment.setPaused(state, isPaused)
    }
  }

  #requireAssigned(partition: TopicPartition): PartitionState {
    const state = this.#context.assignment.get(partition)
    if (state !== undefined) return state
    throw invalidOption(
      `${partitionName(partition)} is not assigned to this consumer; in a group, wait for onAssigned`,
    )
  }

  #requireGroup(call: string): Committer {
    if (this.#committer === null) throw invalidOption(`${call} needs a consumer with a groupId`)
    return this.#committer
  }
}
