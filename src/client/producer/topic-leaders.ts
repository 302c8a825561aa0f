/** Keeps the partition count and the leaders of one topic current, with one metadata lookup at a time. */

import { bestEffort } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { MetadataResponse } from '../../protocol/messages/metadata.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { repeat } from '../../runtime/scheduling/waiting.ts'
import { brokerError, ClientError, noLeaderError } from '../client-error.ts'
import type { Leadership, TopicMetadata } from '../cluster.ts'
import { toClientError } from './delivery-error.ts'
import { NO_LEADER, PartitionQueue } from './partition-queue.ts'
import { nextAttemptMs, type ProducerContext } from './producer-context.ts'

/**
 * How many lookups in a row must miss a topic or partition before it counts as absent: two to four seconds' worth.
 * Kafka reports a topic as unknown while it creates it, and an isolated broker does not know of new partitions.
 */
const MISSES_MAX = 8
/** How long a lookup waits for one broker before it also asks the next. */
const RESPONSE_WAIT_MS = 250

export class TopicLeaders {
  /** 0 while the topic is unknown. */
  partitionCount = 0
  /** The newest metadata that has all of those partitions. */
  layout: TopicMetadata | undefined
  /** How many lookups have ended. */
  lookUpCount = 0
  /** The error of the last lookup. */
  lastError: ClientError | null = null
  /** If set, the topic is never created, and a successor of the same name is never written to. */
  pinnedId: string | null = null
  readonly #context: ProducerContext
  readonly #name: string
  readonly #onUnavailable: (error: ClientError, waitedMs?: number) => void
  readonly #queues = new Map<number, PartitionQueue>()
  #metadata: TopicMetadata | undefined
  #loadedMs = 0
  #isLookingUp = false
  #lookUpAtMs = 0
  /** Lookups in a row that left something unresolved, and those that missed the topic or a partition. */
  #failures = 0
  #misses = 0

  /** `onUnavailable` is called when the sends that wait for metadata should fail: all, or those that have `waitedMs`. */
  constructor(
    context: ProducerContext,
    name: string,
    onUnavailable: (error: ClientError, waitedMs?: number) => void,
  ) {
    this.#context = context
    this.#name = name
    this.#onUnavailable = onUnavailable
  }

  get topicId(): string | undefined {
    return this.#metadata?.topicId
  }

  /** False after any connection of the client was lost, or another of its users found the metadata stale. */
  get isCurrent(): boolean {
    return this.#metadata !== undefined && this.#context.cluster.cachedTopic(this.#name) !== undefined
  }

  /** True if the metadata was too old at that time, and a lookup could start. */
  wasExpiredAt(timeMs: number): boolean {
    return timeMs - this.#loadedMs >= this.#context.config.metadataMaxAgeMs && timeMs >= this.#lookUpAtMs
  }

  queue(partition: number): PartitionQueue {
    let queue = this.#queues.get(partition)
    if (queue === undefined) {
      queue = new PartitionQueue(this.#context, this.#name, partition)
      this.#queues.set(partition, queue)
    }
    return queue
  }

  /** Returns whether the idle topic can be forgotten. New queues would start their sequence numbers at 0. */
  release(): boolean {
    return this.pinnedId === null && [...this.#queues.values()].every((queue) => queue.releaseEpoch())
  }

  /** Starts a lookup if one is needed. Returns the time at which to call again. */
  update(nowMs: number, isLeaderMissing: boolean): number {
    const { cluster, config } = this.#context
    const known = cluster.cachedTopic(this.#name)
    const cached = known !== undefined && this.#isOtherTopic(known) ? undefined : known
    if (cached !== undefined && cached !== this.#metadata) {
      this.#apply(cached)
      this.#context.wake()
      return Number.POSITIVE_INFINITY
    }
    const isStale =
      cached === undefined || isLeaderMissing || nowMs - this.#loadedMs >= config.metadataMaxAgeMs
    if (!isStale || this.#isLookingUp) return Number.POSITIVE_INFINITY
    if (nowMs < this.#lookUpAtMs) return this.#lookUpAtMs
    void this.#lookUp()
    return Number.POSITIVE_INFINITY
  }

  /** Follows a broker's hint at a newer leader (KIP-951). Without one, the queue waits for a lookup. */
  onLeaderFailed(queue: PartitionQueue, failedId: number, hint?: Leadership): void {
    if (hint !== undefined && hint.leaderId >= 0 && hint.leaderEpoch > queue.leaderEpoch) queue.follow(hint)
    else if (queue.leaderId === failedId) queue.leaderId = NO_LEADER
    // A lookup has already found the successor.
    else if (queue.leaderId !== NO_LEADER) queue.retryAtMs = 0
    this.#context.cluster.forget(this.#name)
  }

  async #lookUp(): Promise<void> {
    const { cluster } = this.#context
    this.#isLookingUp = true
    cluster.forget(this.#name)
    try {
      this.#apply(await this.#fetch())
      this.lastError = null
      this.#reportLeaderless()
    } catch (error) {
      this.#onLookUpFailed(toClientError(error, `topic ${this.#name}`))
    }
    this.#lookUpAtMs = nextAttemptMs(cluster, Math.max(1, this.#failures))
    this.#isLookingUp = false
    this.lookUpCount++
    this.#context.wake()
  }

  /** `Cluster.topic` alone would retry an outage by itself, also after the producer has closed. */
  async #fetch(): Promise<TopicMetadata> {
    const { cluster, config } = this.#context
    const mayCreate = config.allowAutoTopicCreation && this.pinnedId === null
    const { topics } = await this.#refresh(mayCreate)
    const code = topics[0]?.errorCode ?? 0
    if (code !== 0 && code !== errorCode.UNKNOWN_TOPIC_OR_PARTITION)
      throw brokerError(code, `topic ${this.#name}`)
    // Returns the cached response, or asks the other brokers for an unknown topic.
    const metadata = await cluster.topic(this.#name, mayCreate)
    if (!this.#isOtherTopic(metadata)) return metadata
    throw new ClientError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `topic ${this.#name} was deleted and created again`,
      false,
    )
  }

  /**
   * Sends wait for the lookup, so it must not depend on one broker. A frozen one keeps its connection open, and would
   * hold up the sends to all others until the request times out.
   */
  async #refresh(mayCreate: boolean): Promise<MetadataResponse> {
    const { cluster } = this.#context
    const fromAnother = Promise.withResolvers<MetadataResponse>()
    let askedCount = 0
    const timer = repeat(cluster.world.clock, RESPONSE_WAIT_MS, () => {
      const { nodes } = cluster
      const next = nodes.length > 1 ? nodes[askedCount++] : undefined
      if (next === undefined) timer.cancel()
      // Only the first request decides that the lookup has failed.
      else void bestEffort(cluster.refresh([this.#name], mayCreate, next.nodeId).then(fromAnother.resolve))
    })
    try {
      return await Promise.race([cluster.refresh([this.#name], mayCreate), fromAnother.promise])
    } finally {
      timer.cancel()
    }
  }

  #isOtherTopic({ topicId }: TopicMetadata): boolean {
    return this.pinnedId !== null && topicId !== ZERO_UUID && topicId !== this.pinnedId
  }

  #apply(metadata: TopicMetadata): void {
    if (this.#metadata !== undefined && this.#metadata.topicId !== metadata.topicId) {
      this.partitionCount = 0
      for (const queue of this.#queues.values()) queue.onTopicReplaced()
    }
    this.#metadata = metadata
    this.#loadedMs = this.#context.cluster.world.clock.monotonicMs()
    // A topic never shrinks, so a lagging broker must not move keys back to their former partitions.
    this.partitionCount = Math.max(this.partitionCount, metadata.partitions.length)
    if (metadata.partitions.length === this.partitionCount) this.layout = metadata
    for (const partition of metadata.partitions) this.queue(partition.partitionIndex).follow(partition)
  }

  #reportLeaderless(): void {
    const blocked = [...this.#queues.values()].filter(
      ({ leaderId, batches }) => leaderId === NO_LEADER && batches.length > 0,
    )
    const isAbsent = ({ partition }: PartitionQueue): boolean => partition >= this.partitionCount
    this.#failures = blocked.length === 0 ? 0 : this.#failures + 1
    this.#misses = blocked.some(isAbsent) ? this.#misses + 1 : 0
    for (const queue of blocked) {
      const known = this.#metadata?.partitions.find(
        ({ partitionIndex }) => partitionIndex === queue.partition,
      )
      if (!isAbsent(queue)) queue.onBlocked(noLeaderError(queue.name, known))
      else if (this.#misses >= MISSES_MAX) {
        const message = `topic ${this.#name} has no partition ${queue.partition}`
        queue.onBlocked(new ClientError('UNKNOWN_TOPIC_OR_PARTITION', message, false))
      }
    }
  }

  #onLookUpFailed(error: ClientError): void {
    this.lastError = error
    this.#failures++
    const isAbsent = error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
    const { retries, retrySchedule } = this.#context.config
    const isScheduled = retrySchedule !== undefined && (isAbsent || error.retriable)
    if (isScheduled && this.partitionCount === 0)
      this.#onUnavailable(error, isAbsent ? retrySchedule.missingTopicMs : retrySchedule.outageMs)

    if (isAbsent && ++this.#misses < MISSES_MAX) return
    if (isAbsent) {
      this.#misses = 0
      this.#failures = 0
      this.partitionCount = 0
      this.#metadata = undefined
      for (const queue of this.#queues.values()) {
        queue.leaderId = NO_LEADER
        queue.onTopicReplaced()
      }
    }
    const isFinal = !isScheduled && (!error.retriable || this.#failures > retries)
    if (isFinal && this.partitionCount === 0) {
      this.#failures = 0
      this.#onUnavailable(error)
    }
    for (const queue of this.#queues.values())
      if (queue.leaderId === NO_LEADER || queue.needsCurrentLeader) queue.onBlocked(error)
  }
}
