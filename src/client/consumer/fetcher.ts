/** Routes each assigned partition to the fetch loop of its broker, and loads the committed offsets to start from. */
import { partitionName } from '../../common/partitions.ts'
import { errorCode } from '../../protocol/errors.ts'
import { brokerError, ClientError } from '../client-error.ts'
import { Condition } from '../group/condition.ts'
import { fetchOffsetsById } from '../group/offsets.ts'
import { byTopic } from '../group/partitions.ts'
import { BrokerFetcher } from './broker-fetcher.ts'
import type { ConsumerContext } from './consumer-context.ts'
import { NO_NODE, type PartitionState } from './partition-state.ts'
import { PartitionUpdates } from './partition-updates.ts'
import type { TopicWatcher } from './topic-watcher.ts'

export class Fetcher {
  readonly #context: ConsumerContext
  readonly #topics: TopicWatcher
  readonly #updates: PartitionUpdates
  readonly #brokers = new Map<number, BrokerFetcher>()
  readonly #changed: Condition
  #mustRoute = true

  /** `onReset` is called when ListOffsets or the group's start offset has supplied a position. */
  constructor(context: ConsumerContext, topics: TopicWatcher, onReset: (state: PartitionState) => void) {
    this.#context = context
    this.#topics = topics
    this.#updates = new PartitionUpdates(context, { onMoved: () => this.onChanged(), onReset })
    this.#changed = new Condition(context.cluster.world.clock)
  }

  async run(): Promise<void> {
    await Promise.all([this.#routeLoop(), this.#committedLoop()])
  }

  /** Changes within one turn are routed together. */
  onChanged(): void {
    this.#mustRoute = true
    this.#changed.notify()
  }

  onRoom(): void {
    for (const broker of this.#brokers.values()) broker.notify()
  }

  onMetadata(): void {
    const { assignment, errors, config, cluster } = this.#context
    this.#applyMetadata(assignment.states)
    for (const state of assignment.states) {
      const count = this.#topics.partitionCount(state.topic)
      if (state.leaderId !== NO_NODE || count === undefined) continue
      cluster.forget(state.topic)
      // Stale metadata may lack a partition that the group has assigned, but a manual assignment may be wrong.
      const isUnknown = config.topics === undefined && !config.waitForTopics && state.partition >= count
      if (isUnknown && ++state.failures > cluster.nodes.length + 2) {
        const message = `topic ${state.topic} has no partition ${state.partition}`
        errors.report(new ClientError('UNKNOWN_TOPIC_OR_PARTITION', message, false))
      } else errors.onFailure(state, brokerError(errorCode.LEADER_NOT_AVAILABLE, state.name))
    }
    this.onChanged()
  }

  async close(): Promise<void> {
    this.#changed.close()
    await Promise.all([...this.#brokers.values()].map((broker) => broker.close()))
  }

  #applyMetadata(states: readonly PartitionState[]): void {
    for (const [name, group] of byTopic(states)) {
      const topic = this.#topics.get(name)
      if (topic === undefined) continue
      const partitions = new Map(topic.partitions.map((partition) => [partition.partitionIndex, partition]))
      for (const state of group) {
        const leadership = partitions.get(state.partition)
        if (leadership !== undefined) this.#updates.onMetadata(state, topic.topicId, leadership)
      }
    }
  }

  async #routeLoop(): Promise<void> {
    while (!this.#changed.isClosed) {
      if (this.#mustRoute) this.#route()
      if (!this.#mustRoute) await this.#changed.wait()
    }
  }

  #route(): void {
    const { assignment, cluster } = this.#context
    const { states } = assignment
    const nowMs = cluster.world.clock.monotonicMs()
    this.#mustRoute = false
    for (const state of states) {
      // The committed offset comes from a later leader than the metadata knows.
      if (state.leaderEpoch >= 0 && state.leaderEpoch < state.fetched.leaderEpoch) state.leaderId = NO_NODE
      if (state.readReplica !== null && state.readReplica.untilMs <= nowMs) state.readReplica = null
      // A new partition waits for fresh metadata too: the cached one may describe a deleted topic of the same name.
      if (state.nodeId === NO_NODE) this.#topics.requestRefresh()
      else this.#broker(state.nodeId).add(state)
    }
    this.onRoom()
  }

  #broker(nodeId: number): BrokerFetcher {
    const known = this.#brokers.get(nodeId)
    if (known !== undefined) return known
    const broker = new BrokerFetcher(this.#context, this.#updates, nodeId)
    this.#brokers.set(nodeId, broker)
    broker.run().catch((error: unknown) => this.#context.errors.reportFatal(error))
    return broker
  }

  async #committedLoop(): Promise<void> {
    const { assignment, errors } = this.#context
    let failures = 0
    while (!this.#changed.isClosed) {
      // The topic id must be known first. Otherwise an offset of a deleted topic could be applied to its successor.
      const states = assignment.states.filter(
        ({ lookup, error, hasMetadata }) => lookup === 'committed' && error === null && hasMetadata,
      )
      if (states.length === 0) {
        await this.#changed.wait()
        continue
      }
      try {
        await this.#loadCommitted(states)
        failures = 0
      } catch (error) {
        if (this.#changed.isClosed) return
        errors.onFailure(this, error)
        await this.#changed.sleep(this.#context.cluster.retryDelayMs(++failures))
      }
    }
  }

  async #loadCommitted(states: readonly PartitionState[]): Promise<void> {
    const { cluster, config, assignment, errors } = this.#context
    const { groupId } = config
    const topicIds = new Map(states.map((state) => [state, state.topicId]))
    // The previous owner's transaction may still commit offsets, whatever this consumer's isolation level.
    const offsets =
      groupId === undefined ? [] : await this.#changed.race(fetchOffsetsById(cluster, groupId, states))
    if (groupId !== undefined) errors.onSuccess(this)
    const found = new Map(offsets.map((offset) => [partitionName(offset), offset]))

    let failure: ClientError | null = null
    for (const state of states) {
      if (state.topicId !== topicIds.get(state)) continue
      const committed = found.get(state.name)
      if (committed === undefined && groupId !== undefined) {
        failure = brokerError(errorCode.UNKNOWN_TOPIC_ID, state.name)
        this.#updates.onError(state, failure)
        continue
      }
      state.committedOffset = committed?.offset ?? -1
      state.startOffset = committed?.startOffset ?? -1
      if (!state.isAssigned || state.lookup !== 'committed') continue
      if (committed !== undefined && committed.offset >= 0) assignment.seek(state, committed)
      else this.#updates.reset(state, 'no-offset', 'there is no committed offset')
    }
    if (failure !== null) throw failure
  }
}
