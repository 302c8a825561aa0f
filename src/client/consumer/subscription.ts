/**
 * Turns a consumer's `topics` into an assignment: through its group, or by taking every partition. It runs the
 * rebalance callbacks, and leaves the group while the application exceeds `maxPollIntervalMs`.
 */
import { nameFrame, newFrameName } from '../../common/await-chain.ts'
import type { ClientError } from '../client-error.ts'
import { ClassicConsumerMembership } from '../group/classic-consumer-membership.ts'
import { Condition } from '../group/condition.ts'
import { ConsumerMembership } from '../group/consumer-membership.ts'
import type { Membership, PartitionOwner } from '../group/membership.ts'
import { topicPartition, without } from '../group/partitions.ts'
import type { TopicPartition } from '../types.ts'
import type { Committer } from './committer.ts'
import type { ConsumerContext } from './consumer-context.ts'
import type { Delivery } from './delivery.ts'
import type { PartitionState } from './partition-state.ts'
import type { TopicWatcher } from './topic-watcher.ts'

/** How long each step of closing or leaving waits for the coordinator. */
export const CLOSE_TIMEOUT_MS = 5_000

const EVENTS = { onAssigned: 'assigned', onRevoked: 'revoked', onLost: 'lost' } as const

export class Subscription {
  readonly #context: ConsumerContext
  readonly #topics: TopicWatcher
  readonly #delivery: Delivery
  readonly #committer: Committer | null
  readonly #changed: Condition
  /** The partitions that `onAssigned` has reported. Only they are reported as revoked or lost. */
  readonly #announced = new WeakSet<PartitionState>()
  #membership: Membership | null = null
  #isClosing = false
  #isInCallback = false

  constructor(
    context: ConsumerContext,
    topics: TopicWatcher,
    delivery: Delivery,
    committer: Committer | null,
  ) {
    this.#context = context
    this.#topics = topics
    this.#delivery = delivery
    this.#committer = committer
    this.#changed = new Condition(context.cluster.world.clock)
  }

  get membership(): Membership | null {
    return this.#membership
  }

  /** While a rebalance callback runs: the name of the function that awaits it. */
  get callbackFrame(): string | null {
    return this.#isInCallback ? this.#call.name : null
  }

  async run(): Promise<void> {
    const { groupId, topics, maxPollIntervalMs } = this.#context.config
    if (topics === undefined) return
    while (!this.#isClosing) {
      if (!this.#topics.hasLoaded || this.#delivery.absentMs >= maxPollIntervalMs) await this.#changed.wait()
      else if (groupId === undefined) await this.#followMetadata()
      else await this.#runMembership(groupId)
    }
  }

  onMetadata(): void {
    this.#membership?.onMetadata()
    this.#changed.notify()
  }

  onPoll(): void {
    if (this.#membership === null && this.#committer !== null) this.#changed.notify()
  }

  /** Revokes all partitions, which commits them, and leaves the group. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#changed.close()
    await this.#revoke(this.#context.assignment.states)
    await this.#membership?.leave(CLOSE_TIMEOUT_MS)
    this.#membership = null
  }

  async #followMetadata(): Promise<void> {
    const { assignment } = this.#context
    const all = this.#topics.names.flatMap((topic) =>
      Array.from({ length: this.#topics.partitionCount(topic) ?? 0 }, (_, partition) => ({
        topic,
        partition,
      })),
    )
    // Topics never shrink, so fewer partitions only mean stale metadata.
    const deleted = assignment.states.filter(({ topic }) => this.#topics.get(topic) === undefined)
    const added = without(all, assignment.states)
    if (deleted.length > 0) await this.#revoke(deleted)
    else if (added.length > 0) await this.#assign(added)
    else await this.#changed.wait()
  }

  /** Returns when the application has been absent for too long, or on `close`. */
  async #runMembership(groupId: string): Promise<void> {
    const { maxPollIntervalMs } = this.#context.config
    const membership = this.#createMembership(groupId)
    this.#membership = membership
    let failure: { readonly error: unknown } | undefined
    membership.run().catch((error: unknown) => {
      failure = { error }
      this.#changed.notify()
    })
    while (!this.#isClosing && failure === undefined && this.#delivery.absentMs < maxPollIntervalMs)
      await this.#changed.wait(maxPollIntervalMs - this.#delivery.absentMs)
    if (this.#isClosing) return
    this.#membership = null
    membership.stop()
    const losing = this.#lose()
    if (failure !== undefined) this.#context.errors.reportFatal(failure.error)
    await Promise.all([losing, membership.leave(CLOSE_TIMEOUT_MS)])
    if (failure !== undefined) throw failure.error
  }

  #createMembership(groupId: string): Membership {
    const { cluster, config, assignment } = this.#context
    const options = {
      groupId,
      instanceId: config.instanceId ?? null,
      rack: config.rack ?? null,
      sessionTimeoutMs: config.sessionTimeoutMs,
      heartbeatIntervalMs: config.heartbeatIntervalMs,
      rebalanceTimeoutMs: config.maxPollIntervalMs,
      usesStarts: config.offsetReset === 'latest',
      startsAtOnce: config.startsAtOnce,
      assignors: config.assignors,
      serverAssignor: config.serverAssignor ?? null,
    }
    const owner: PartitionOwner = {
      owned: () => assignment.states,
      assign: async (partitions) => {
        if (this.#membership === membership && !this.#isClosing) await this.#assign(partitions)
      },
      revoke: (partitions) => this.#revoke(partitions.flatMap((one) => assignment.get(one) ?? [])),
      lose: () => this.#lose(),
      onContact: (error) => this.#onContact(error),
    }
    const Protocol = config.protocol === 'consumer' ? ConsumerMembership : ClassicConsumerMembership
    const membership: Membership = new Protocol(cluster, options, this.#topics, owner)
    return membership
  }

  #onContact(error: ClientError | null): void {
    if (error !== null) this.#context.errors.onFailure(this, error)
    else this.#context.errors.onSuccess(this)
    this.#committer?.updateIdentity()
    // A renewed session resumes delivery.
    this.#delivery.notify()
  }

  #assign(partitions: readonly TopicPartition[]): Promise<void> {
    const states = partitions.map((partition) => this.#context.assignment.add(partition))
    return this.#delivery.whenIdle(async () => {
      if (this.#isClosing || states.some((state) => !state.isAssigned)) return
      for (const state of states) this.#announced.add(state)
      await this.#call('onAssigned', states)
    })
  }

  #revoke(states: readonly PartitionState[]): Promise<void> {
    const { assignment, config } = this.#context
    // Even without partitions, closing waits for a running callback.
    if (states.length === 0 && !this.#isClosing) return Promise.resolve()
    return this.#delivery.whenIdle(async () => {
      const reported = states.filter((state) => state.isAssigned && this.#announced.delete(state))
      if (reported.length > 0) await this.#call('onRevoked', reported)
      await this.#committer?.commitFinished(states, config.sessionTimeoutMs)
      for (const state of states) assignment.remove(state)
    })
  }

  #lose(): Promise<void> {
    const { assignment } = this.#context
    const { states } = assignment
    if (states.length === 0) return Promise.resolve()
    for (const state of states) assignment.remove(state)
    return this.#delivery.whenIdle(async () => {
      const reported = states.filter((state) => this.#announced.delete(state))
      if (reported.length > 0) await this.#call('onLost', reported)
    })
  }

  /** The rebalance continues if the callback throws, and the next `poll` rethrows the error. */
  readonly #call = nameFrame(
    async (callback: keyof typeof EVENTS, states: readonly PartitionState[]): Promise<void> => {
      const { cluster, config, errors } = this.#context
      const partitions = states.map(topicPartition)
      const groupId = config.groupId ?? null
      cluster.world.publish?.('consumer:rebalance', () => ({ groupId, change: EVENTS[callback], partitions }))
      this.#isInCallback = true
      try {
        await config[callback]?.(partitions)
      } catch (error) {
        errors.report(error)
      }
      this.#isInCallback = false
    },
    newFrameName(),
  )
}
