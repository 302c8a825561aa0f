/** Sends forwarded writes through the router, and decides for how long to retry each after a failure. */
import type { PartitionImage } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { AppendAttempt } from '../../protocol/extensions/forwarding-tags.ts'
import { limits } from '../../runtime/limits.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { World } from '../../runtime/world.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { BrokerConnection, ChannelServices } from '../peers/broker-channel.ts'
import { type ForwardedWrite, type LeaderResponse, sendWrites } from './forwarded-write.ts'
import type { Router } from './router.ts'

/** How long a write is retried while its sequence is out of order. */
export const FORWARD_SEQUENCE_WAIT_MS = 2_000

export type Route = number | 'local' | 'no-leader' | 'deleted'

export interface WriteServices extends ChannelServices {
  readonly router: Router
  readonly world: Pick<World, 'clock' | 'log' | 'random'>
  readonly partitions: Pick<PartitionRegistry, 'byTopicId'>
}

type Responses = ReadonlyMap<ForwardedWrite, LeaderResponse>

const ACKS_ALL = -1

const RETRIABLE: ReadonlySet<number> = new Set([
  errorCode.NOT_LEADER_OR_FOLLOWER,
  // From a broker that has not applied the creation yet. A topic that this broker does not know fails at once.
  errorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorCode.NOT_ENOUGH_REPLICAS,
  errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  errorCode.KAFKA_STORAGE_ERROR,
  errorCode.REQUEST_TIMED_OUT,
  errorCode.CONCURRENT_TRANSACTIONS,
])

export function isRetriable(code: number): boolean {
  return RETRIABLE.has(code)
}

export class WriteForwarder {
  readonly #services: () => WriteServices
  readonly #forwarded: Counter
  /** These two maps are keyed by the partition's image, so any change to the partition drops its entries. */
  /** The offset of the last forwarded write that has committed. */
  readonly #committed = new WeakMap<PartitionImage, number>()
  readonly #outages = new WeakMap<PartitionImage, { readonly sinceMs: number; readonly lastMs: number }>()

  constructor(services: () => WriteServices, metrics: MetricsRegistry) {
    this.#services = services
    this.#forwarded = metrics.counter(
      'sluice_produce_forwarded_total',
      "Writes to a partition that this broker passed on, and that the partition's leader acknowledged.",
    )
  }

  /** `attempt` counts the failures since the partition's last success. */
  route(write: ForwardedWrite, attempt: number): Route {
    const partition = this.#partitionOf(write)
    if (partition === undefined) return 'deleted'
    const { config, router } = this.#services()
    const leaderId = router.locate(partition, attempt)
    if (leaderId < 0) return 'no-leader'
    return leaderId === config.nodeId ? 'local' : leaderId
  }

  /** A write without a response may have been stored all the same. */
  async send(brokerId: number, writes: readonly ForwardedWrite[]): Promise<Responses> {
    const { router, world } = this.#services()
    const exchange = (peer: BrokerConnection): Promise<Responses> => {
      const requestId = world.random.below(2 ** 21) * 2 ** 32 + world.random.below(2 ** 32)
      return sendWrites(peer, writes, world.clock.monotonicMs(), (write) =>
        this.#attemptFor(write, requestId),
      )
    }
    const responses: Responses = (await router.sendPooled(brokerId, exchange)) ?? new Map()
    for (const [write, { errorCode: code, baseOffset, currentLeader }] of responses) {
      const partition = this.#partitionOf(write)
      if (partition === undefined) continue
      if (code === 0) {
        this.#forwarded.add()
        if (write.origin.acks === ACKS_ALL) this.#committed.set(partition, baseOffset)
        this.onRecovered(write)
      } else router.onLeaderHint(partition, currentLeader)
    }
    return responses
  }

  /**
   * Whether a write whose attempt has just failed gets another one. Retries stop shortly before the deadline, so that the client
   * gets the real error instead of a timeout.
   */
  mayRetry(write: ForwardedWrite): boolean {
    const { world, router } = this.#services()
    const nowMs = world.clock.monotonicMs()
    if (write.origin.deadlineMs - nowMs < 2 * limits.forwardBackoff.maxMs && write.failedSinceMs !== null)
      return false

    // After a metadata refresh, a kafkajs batch can overtake its predecessor, which another broker is still forwarding.
    if (write.errorCode === errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER && write.reusesSequences) {
      write.outOfOrderSinceMs ??= nowMs
      return nowMs - write.outOfOrderSinceMs < Math.min(router.waitMsMax, FORWARD_SEQUENCE_WAIT_MS)
    }

    const partition = this.#partitionOf(write)
    if (!isRetriable(write.errorCode) || partition === undefined) return false
    write.failedSinceMs ??= nowMs
    // The wait counts per partition. In a lasting outage, writes fail at once and do not delay the connection's other partitions.
    const outage = this.#outages.get(partition)
    const isOngoing = outage !== undefined && nowMs - outage.lastMs < limits.forwardWaitMsMax
    const sinceMs = Math.min(write.failedSinceMs, isOngoing ? outage.sinceMs : nowMs)
    this.#outages.set(partition, { sinceMs, lastMs: nowMs })
    if (nowMs - sinceMs < Math.min(router.waitMsMax, limits.forwardWaitMsShort)) return true
    // Another gateway may reach the leader that this one cannot.
    return write.mustNotFailEarly && nowMs - sinceMs < router.waitMsMax && !write.origin.hasOtherGateway
  }

  /** Call when a retried write has succeeded. */
  onRecovered(write: ForwardedWrite): void {
    const partition = this.#partitionOf(write)
    if (partition !== undefined) this.#outages.delete(partition)
  }

  /**
   * The leader has yet to receive this attempt, so it cannot append it below an offset that this broker knows to be committed.
   */
  #attemptFor(write: ForwardedWrite, requestId: number): AppendAttempt {
    const partition = this.#partitionOf(write)
    const leaderEpoch = partition === undefined ? -1 : this.#services().router.leaderEpochOf(partition)
    const replica = this.#services().partitions.byTopicId(write.topicId, write.index)
    const highWatermark = typeof replica === 'number' ? 0 : replica.log.highWatermark
    const offset = Math.max(highWatermark, (partition && this.#committed.get(partition)) ?? 0)
    return { leaderEpoch, offset, isExact: false, requestId }
  }

  #partitionOf({ topicId, index }: ForwardedWrite): PartitionImage | undefined {
    return this.#services().quorum.image.topics.get(topicId)?.partitions.get(index)
  }
}
