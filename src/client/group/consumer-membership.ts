/**
 * Membership under the consumer group protocol (KIP-848), in which the coordinator assigns the partitions.
 *
 * One loop sends heartbeats and receives the target assignment. Another reconciles the owned partitions with it.
 */

import { bestEffort } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import { usesStartsTag } from '../../protocol/extensions/groups/group-tags.ts'
import {
  type ConsumerGroupHeartbeatRequestInput,
  type ConsumerGroupHeartbeatResponse,
  consumerGroupHeartbeat,
} from '../../protocol/messages/consumer-group-heartbeat.ts'
import { randomUuid } from '../../runtime/random.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { GroupMetadata, TopicPartition } from '../types.ts'
import { Condition, isRetriableError } from './condition.ts'
import { CoordinatorLink, coordinatorError } from './coordinator-link.ts'
import type { Membership, MembershipOptions, PartitionOwner, SubscribedTopics } from './membership.ts'

interface PartitionId {
  readonly topicId: string
  readonly partition: number
}

const JOIN_EPOCH = 0
const LEAVE_EPOCH = -1
const STATIC_LEAVE_EPOCH = -2
const FENCED: readonly number[] = [
  errorCode.FENCED_MEMBER_EPOCH,
  errorCode.UNKNOWN_MEMBER_ID,
  errorCode.GROUP_ID_NOT_FOUND,
]

/** The coordinator matches whole names in RE2 syntax, while a RegExp matches any part of a name. */
function toRe2({ source, ignoreCase }: RegExp): string {
  return `${ignoreCase ? '(?i)' : ''}.*(?:${source}).*`
}

export class ConsumerMembership implements Membership {
  readonly #cluster: Cluster
  readonly #options: MembershipOptions
  readonly #topics: SubscribedTopics
  readonly #owner: PartitionOwner
  readonly #link: CoordinatorLink
  readonly #changed: Condition
  readonly #memberId: string
  readonly #startedMs: number
  #epoch = JOIN_EPOCH
  #sessionEndMs = Number.NEGATIVE_INFINITY
  #heartbeatDueMs = 0
  /** Both maps are keyed by topic id and partition. Null until the first assignment. */
  #target: Map<string, PartitionId> | null = null
  readonly #owned = new Map<string, PartitionId & TopicPartition>()
  #mustReconcile = false
  #hasAssigned = false
  /** The partitions that the coordinator has acknowledged. Null if the next heartbeat must carry every field. */
  #reported: string | null = null

  constructor(cluster: Cluster, options: MembershipOptions, topics: SubscribedTopics, owner: PartitionOwner) {
    this.#cluster = cluster
    this.#options = options
    this.#topics = topics
    this.#owner = owner
    this.#link = new CoordinatorLink(cluster, options.groupId)
    this.#changed = new Condition(cluster.world.clock)
    this.#memberId = randomUuid(cluster.world.random)
    this.#startedMs = this.#nowMs()
  }

  get metadata(): GroupMetadata {
    const { groupId, instanceId } = this.#options
    return { groupId, memberId: this.#memberId, generation: this.#epoch > 0 ? this.#epoch : -1, instanceId }
  }

  get sessionEndMs(): number {
    return this.#sessionEndMs
  }

  async run(): Promise<void> {
    try {
      await Promise.all([this.#heartbeatLoop(), this.#reconcileLoop()])
    } catch (error) {
      if (!this.#changed.isClosed) throw error
    } finally {
      this.stop()
    }
  }

  /** The target may contain a topic id whose name was unknown. */
  onMetadata(): void {
    this.#mustReconcile = true
    this.#changed.notify()
  }

  requestHeartbeat(): void {
    this.#heartbeatDueMs = 0
    this.#changed.notify()
  }

  /** Only the coordinator starts a rebalance. */
  requestRejoin(): void {}

  stop(): void {
    this.#changed.close()
  }

  async leave(timeoutMs: number): Promise<void> {
    this.stop()
    const { groupId, instanceId } = this.#options
    const memberEpoch = instanceId === null ? LEAVE_EPOCH : STATIC_LEAVE_EPOCH
    const body = { groupId, memberId: this.#memberId, memberEpoch, instanceId }
    const leaving = this.#link.request(consumerGroupHeartbeat, body, { timeoutMs })
    // Otherwise the session timeout removes the member.
    await bestEffort(new Condition(this.#cluster.world.clock).race(leaving, timeoutMs))
    this.#link.close()
  }

  async #heartbeatLoop(): Promise<void> {
    let failures = 0
    while (!this.#changed.isClosed) {
      const waitMs = this.#heartbeatDueMs - this.#nowMs()
      if (waitMs > 0) {
        await this.#changed.wait(waitMs)
        continue
      }
      try {
        if (await this.#heartbeat()) {
          failures = 0
          continue
        }
      } catch (error) {
        if (!isRetriableError(error)) throw this.#explain(error)
        this.#owner.onContact(error)
      }
      // The lost response may have carried an assignment. The coordinator repeats it for a full request.
      this.#reported = null
      this.#heartbeatDueMs = 0
      await this.#changed.sleep(this.#cluster.retryDelayMs(++failures))
    }
  }

  /** Returns false if the member was fenced. */
  async #heartbeat(): Promise<boolean> {
    const { groupId, sessionTimeoutMs } = this.#options
    const sentMs = this.#nowMs()
    const claimed = this.#claimed()
    const report = JSON.stringify(claimed)
    this.#heartbeatDueMs = Number.POSITIVE_INFINITY
    const body = {
      groupId,
      memberId: this.#memberId,
      memberEpoch: this.#epoch,
      instanceId: this.#options.instanceId,
      ...(this.#reported === null ? this.#subscription() : {}),
      topicPartitions: report === this.#reported ? null : claimed,
      ...usesStartsTag.write(this.#options.usesStarts ? 1 : 0),
    }
    const response = await this.#changed.race(
      this.#link.request(consumerGroupHeartbeat, body, { timeoutMs: sessionTimeoutMs / 2 }),
    )
    if (this.#epoch !== JOIN_EPOCH && FENCED.includes(response.errorCode)) {
      await this.#onFenced()
      return false
    }
    if (response.errorCode !== 0) throw this.#errorOf(response)
    this.#reported = report
    this.#epoch = response.memberEpoch
    this.#sessionEndMs = sentMs + sessionTimeoutMs
    const intervalMs = Math.min(response.heartbeatIntervalMs, sessionTimeoutMs / 2)
    this.#heartbeatDueMs = Math.min(this.#heartbeatDueMs, this.#nowMs() + intervalMs)
    if (response.assignment !== null) this.#setTarget(response.assignment.topicPartitions)
    this.#owner.onContact(null)
    return true
  }

  #subscription(): Partial<ConsumerGroupHeartbeatRequestInput> {
    const { rack, rebalanceTimeoutMs, serverAssignor } = this.#options
    const { pattern, names } = this.#topics
    return {
      rackId: rack,
      rebalanceTimeoutMs,
      serverAssignor,
      subscribedTopicNames: pattern === null ? names : [],
      subscribedTopicRegex: pattern && toRe2(pattern),
    }
  }

  /**
   * Includes the target, which may be applied while the heartbeat is in flight. The coordinator takes an omitted
   * partition as revoked, and could give it to another member at once.
   */
  #claimed(): { topicId: string; partitions: number[] }[] {
    const topics = new Map<string, number[]>()
    for (const { topicId, partition } of new Map([...(this.#target ?? []), ...this.#owned]).values()) {
      const partitions = topics.get(topicId)
      if (partitions === undefined) topics.set(topicId, [partition])
      else partitions.push(partition)
    }
    return [...topics].map(([topicId, partitions]) => ({ topicId, partitions }))
  }

  #setTarget(topics: readonly { readonly topicId: string; readonly partitions: readonly number[] }[]): void {
    this.#target = new Map(
      topics.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => [`${topicId} ${partition}`, { topicId, partition }] as const),
      ),
    )
    this.#mustReconcile = true
    this.#changed.notify()
  }

  async #onFenced(): Promise<void> {
    this.#epoch = JOIN_EPOCH
    this.#target = null
    this.#hasAssigned = false
    this.#owned.clear()
    await this.#owner.lose()
  }

  #errorOf({ errorCode: code, errorMessage }: ConsumerGroupHeartbeatResponse): ClientError {
    const error = coordinatorError(this.#cluster, this.#options.groupId, code, errorMessage)
    // A crashed predecessor holds the instance id until its session expires.
    const isHeld = code === errorCode.UNRELEASED_INSTANCE_ID
    // Kafka 4.3 fails to convert a classic group that is in its first rebalance.
    const isConverting = code === errorCode.UNKNOWN_SERVER_ERROR && this.#epoch === JOIN_EPOCH
    const isEarly = this.#nowMs() - this.#startedMs < this.#options.sessionTimeoutMs
    return (isHeld || isConverting) && isEarly ? new ClientError(error.code, error.message, true) : error
  }

  #explain(error: unknown): unknown {
    if (
      error instanceof ClientError &&
      (error.code === 'UNSUPPORTED' || error.code === 'UNSUPPORTED_VERSION')
    )
      error.message += `; use protocol: 'classic', or enable the consumer group protocol (group.version 1)`
    return error
  }

  async #reconcileLoop(): Promise<void> {
    while (!this.#changed.isClosed) {
      if (!this.#mustReconcile) {
        await this.#changed.wait()
        continue
      }
      this.#mustReconcile = false
      await this.#revokeSurplus()
      // Start over if the target has changed meanwhile.
      if (this.#mustReconcile || this.#changed.isClosed) continue
      const assigning = this.#assignMissing()
      if (this.#epoch !== JOIN_EPOCH && JSON.stringify(this.#claimed()) !== this.#reported)
        this.requestHeartbeat()
      await assigning
    }
  }

  async #revokeSurplus(): Promise<void> {
    const surplus = [...this.#owned].filter(([key]) => !this.#target?.has(key))
    if (surplus.length === 0) return
    await this.#owner.revoke(surplus.map(([, partition]) => partition))
    for (const [key] of surplus) this.#owned.delete(key)
  }

  async #assignMissing(): Promise<void> {
    if (this.#target === null) return
    const added: TopicPartition[] = []
    for (const [key, { topicId, partition }] of this.#target) {
      if (this.#owned.has(key)) continue
      const topic = this.#topics.nameOf(topicId)
      if (topic === undefined) this.#topics.requestRefresh()
      // The coordinator also matches a pattern against internal topics.
      if (topic === undefined || !this.#topics.includes(topic)) continue
      this.#owned.set(key, { topicId, topic, partition })
      added.push({ topic, partition })
    }
    if (added.length === 0 && (this.#hasAssigned || this.#target.size > 0)) return
    this.#hasAssigned = true
    await this.#owner.assign(added)
  }

  #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}
