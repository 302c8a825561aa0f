/**
 * Every partition that this broker holds, found by name or topic id, kept as the metadata image says.
 *
 * It alone opens, moves and deletes logs in answer to image changes, and tells who is followed; requests only look
 * partitions up. The leader machines learn of time and of brokers here.
 */
import type { MetadataDelta } from '../../coordination/metadata/delta.ts'
import { type MetadataImage, type PartitionImage, topicByName } from '../../coordination/metadata/image.ts'
import { type LeaderSettings, mayBeElected } from '../../coordination/replication/partition-leader.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { FetchRequest } from '../../protocol/messages/fetch.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { type Log, silentLog } from '../../runtime/log.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics.ts'
import type { AppendSuccess } from '../../storage/log/append-outcome.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { AppendOrder } from './append-order.ts'
import { LeaderReplication } from './leader-replication.ts'
import { decodeLogSummary } from './log-summary.ts'
import { Partition } from './partition.ts'
import { noController, type PartitionController } from './partition-controller.ts'
import { noFollowing, type ReplicaFollowing } from './replica-following.ts'
import { ReplicationGauges } from './replication-gauges.ts'
import { UnverifiedLog } from './unverified-log.ts'

/** Where logs come from; storage's log manager fills it. */
export interface LogStore {
  /**
   * The log of that partition, made when it is missing; null when no directory can hold it. One that `existed`
   * before this start is not made anew while a directory is offline, which may hold it.
   */
  open(
    topic: string,
    topicId: string,
    index: number,
    config: LogConfig,
    existed: boolean,
  ): PartitionLog | null
  /** Whether the log is missing records that this broker once had. */
  lostRecords(log: PartitionLog): boolean
  delete(topic: string, index: number): void
  /** Renames the log to `-stray`, so that `open` creates an empty one. */
  setAside(topic: string, index: number): void
  /** A directory has failed: while it is away nothing that existed is made anew. */
  readonly hasFailed: boolean
}

/** How partitions with several replicas reach the rest of the cluster. */
export interface PartitionReplication {
  readonly controller: PartitionController
  readonly following: ReplicaFollowing
}

/** Settings as they hold now: a topic's, and the broker's own. */
export interface PartitionSettings {
  number(name: string): number
  logConfig(topic: string): LogConfig
  leaderSettings(topic: string): LeaderSettings
}

/** A partition of ours for which no directory had a place. */
interface Homeless {
  readonly topicName: string
  readonly topicId: string
  readonly index: number
}

/** How often a place is looked for. */
const HOMELESS_RETRY_MS = 5_000

interface HostedTopic {
  readonly name: string
  readonly id: string
  readonly partitions: Map<number, Partition>
}

export class PartitionRegistry {
  readonly appendOrder: AppendOrder = new AppendOrder()
  readonly #byName = new Map<string, HostedTopic>()
  readonly #byId = new Map<string, HostedTopic>()
  readonly #store: LogStore
  readonly #settings: PartitionSettings
  readonly #clock: Clock
  readonly #events: Log
  /** What followers copy from here. */
  readonly replication: LeaderReplication
  readonly #nodeId: number
  readonly #cluster: PartitionReplication
  readonly #messagesIn: Counter
  readonly #bytesIn: Counter
  /** Partitions without a log, by topic and index. */
  readonly #homeless = new Map<string, Homeless>()
  #homelessRetryMs = 0
  #image: MetadataImage | null = null
  /** Brokers that are neither fenced nor stopping, and their epochs. */
  #brokerEpochs: ReadonlyMap<number, bigint> = new Map()
  /** Partitions with several replicas, whose leaders have to be told the time. */
  readonly #replicated = new Set<Partition>()
  #tick: Timer | null = null
  #stopped = false
  readonly #gauges: ReplicationGauges

  constructor(
    nodeId: number,
    store: LogStore,
    settings: PartitionSettings,
    clock: Clock,
    metrics: MetricsRegistry,
    replication: PartitionReplication = { controller: noController, following: noFollowing },
    events: Log = silentLog,
  ) {
    this.#events = events
    this.#cluster = replication
    this.replication = new LeaderReplication(nodeId, clock, metrics)
    this.#nodeId = nodeId
    this.#store = store
    this.#settings = settings
    this.#clock = clock
    this.#messagesIn = metrics.counter(
      'kafka_server_brokertopicmetrics_messagesin_total',
      'Records appended by producers.',
    )
    this.#bytesIn = metrics.counter(
      'kafka_server_brokertopicmetrics_bytesin_total',
      'Bytes of records appended by producers.',
    )
    this.#gauges = new ReplicationGauges(metrics, this)
  }

  /** False when another node may lead it by now without this one knowing: not all who may be elected keep asking. */
  surelyLeads({ isLeader, assigned }: Partition): boolean {
    if (!isLeader) return false
    const sessionMs = this.#settings.number('broker.session.timeout.ms')
    const nowMs = this.#clock.monotonicMs()
    const { contact } = this.replication
    return assigned.replicas.every(
      (replica) =>
        replica === this.#nodeId ||
        !mayBeElected(assigned, replica) ||
        contact.isSteady(replica, nowMs, sessionMs),
    )
  }

  get count(): number {
    let count = 0
    for (const topic of this.#byName.values()) count += topic.partitions.size
    return count
  }

  /** The partition, or the error code that a client is told. */
  byName(name: string, index: number): Partition | number {
    const found = this.#byName.get(name)?.partitions.get(index)
    if (found !== undefined) return found
    const topic = this.#image === null ? undefined : topicByName(this.#image, name)
    if (topic?.partitions.get(index) === undefined) return errorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (!this.#homeless.has(`${name}\0${index}`)) return errorCode.NOT_LEADER_OR_FOLLOWER
    this.#lookForHomes()
    return this.#byName.get(name)?.partitions.get(index) ?? errorCode.KAFKA_STORAGE_ERROR
  }

  byTopicId(topicId: string, index: number): Partition | number {
    const topic = this.#byId.get(topicId)
    if (topic !== undefined) return this.byName(topic.name, index)
    return this.#image?.topics.get(topicId) === undefined
      ? errorCode.UNKNOWN_TOPIC_ID
      : errorCode.NOT_LEADER_OR_FOLLOWER
  }

  /** Whether a log of that name belongs to a partition of ours, also while that has to do without it. */
  claims(name: string, index: number): boolean {
    return this.#homeless.has(`${name}\0${index}`) || this.#byName.get(name)?.partitions.has(index) === true
  }

  /** Whether others have the partition. */
  isElsewhere(topicId: string, index: number): boolean {
    const assigned = this.#image?.topics.get(topicId)?.partitions.get(index)
    return assigned !== undefined && !assigned.replicas.includes(this.#nodeId)
  }

  /** The newest image that was followed; null before the first. */
  get image(): MetadataImage | null {
    return this.#image
  }

  /** Active brokers and their epochs. */
  get brokerEpochs(): ReadonlyMap<number, bigint> {
    return this.#brokerEpochs
  }

  /** Partitions of ours that no directory holds. */
  get homelessCount(): number {
    return this.#homeless.size
  }

  /** Tells no leader the time any more, so that none asks for anything. */
  stop(): void {
    this.#stopped = true
    this.#tick?.cancel()
  }

  *all(): Generator<Partition> {
    for (const topic of this.#byName.values()) yield* topic.partitions.values()
  }

  /** Passes the log summaries in a follower's Fetch request to their partitions. */
  onFollowerFetch({ topics }: FetchRequest, replica: number, brokerEpoch: bigint): void {
    for (const { topicId, partitions } of topics)
      for (const { partition: index, currentLeaderEpoch, _unknownTaggedFields: fields } of partitions) {
        const summary = decodeLogSummary(fields)
        if (summary === null) continue
        const partition = this.#byId.get(topicId)?.partitions.get(index)
        partition?.onLogSummary(replica, brokerEpoch, currentLeaderEpoch, summary, this.#clock.monotonicMs())
      }
  }

  produced(_partition: Partition, outcome: AppendSuccess): void {
    this.#messagesIn.add(outcome.recordCount)
    this.#bytesIn.add(outcome.sizeBytes)
  }

  /** Follows the image: after it, this broker serves the new state. */
  follow(image: MetadataImage, delta: MetadataDelta): void {
    const isStart = this.#image === null
    this.#image = image
    this.replication.leaderThrottle.follow(image)
    if (isStart || delta.brokersChanged.length > 0) this.#followBrokers(image)
    for (const topic of delta.topicsDeleted) this.#delete(topic.name)
    for (const change of delta.partitionsChanged) {
      if (change.after === undefined) continue
      // A replica that is new on this broker is in no directory, whichever has failed.
      const existed = isStart || change.before?.replicas.includes(this.#nodeId) === true
      this.#host(change.topicName, change.topicId, change.partition, change.after, existed)
    }
    for (const name of this.#topicsToConfigure(delta)) {
      const hosted = this.#byName.get(name)
      if (hosted === undefined) continue
      const config = this.#settings.logConfig(name)
      const leaderSettings = this.#settings.leaderSettings(name)
      for (const partition of hosted.partitions.values()) {
        partition.log.updateConfig(config)
        partition.settingsChanged(leaderSettings)
      }
    }
    this.#cluster.following.followed(image)
    this.#scheduleTick()
  }

  #followBrokers(image: MetadataImage): void {
    const epochs = new Map<number, bigint>()
    for (const broker of image.brokers.values())
      if (!broker.fenced && !broker.inControlledShutdown) epochs.set(broker.id, broker.epoch)
    this.#brokerEpochs = epochs
    for (const partition of this.#replicated) partition.brokersChanged(epochs)
  }

  #scheduleTick(): void {
    if (this.#tick !== null || this.#stopped) return
    if (this.#replicated.size === 0 && this.#homeless.size === 0) return
    this.#tick = this.#clock.schedule(limits.isrTickMs, () => {
      this.#tick = null
      const nowMs = this.#clock.monotonicMs()
      for (const partition of this.#replicated) partition.tick(nowMs)
      // Nobody asks a follower for what it does not have.
      this.#lookForHomes()
      this.#scheduleTick()
    })
  }

  #topicsToConfigure(delta: MetadataDelta): Iterable<string> {
    const names = new Set<string>()
    for (const resource of delta.configsChanged) {
      // A broker's setting is the default of every topic.
      if (resource.type === 4) return this.#byName.keys()
      if (resource.type === 2) names.add(resource.name)
    }
    return names
  }

  /** A disk that was full may have room now. */
  #lookForHomes(): void {
    const nowMs = this.#clock.monotonicMs()
    if (this.#image === null || this.#homeless.size === 0 || nowMs < this.#homelessRetryMs) return
    if (this.#store.hasFailed) return
    this.#homelessRetryMs = nowMs + HOMELESS_RETRY_MS
    let isFull = false
    for (const [key, homeless] of [...this.#homeless].slice(0, limits.newPartitionsAtOnce)) {
      const { topicName, topicId, index } = homeless
      const assigned = this.#image.topics.get(topicId)?.partitions.get(index)
      if (assigned !== undefined) this.#host(topicName, topicId, index, assigned, true)
      if (!this.#homeless.delete(key)) continue
      // Where there is no room for one there is none for the others. Another one is the first next time.
      this.#homeless.set(key, homeless)
      isFull = true
      break
    }
    // Everything else that waits has its turn.
    if (!isFull) this.#homelessRetryMs = nowMs + limits.isrTickMs
    // Their leaders may have been of no interest before.
    this.#cluster.following.followed(this.#image)
  }

  #host(topicName: string, topicId: string, index: number, assigned: PartitionImage, existed: boolean): void {
    const known = this.#byId.get(topicId)?.partitions.get(index)
    if (!assigned.replicas.includes(this.#nodeId)) {
      this.#homeless.delete(`${topicName}\0${index}`)
      if (known === undefined) return
      this.#close(known)
      this.#store.delete(topicName, index)
      return
    }
    const partition = known ?? this.#open(topicName, topicId, index, assigned, existed)
    if (partition === null) return
    if (assigned.replicas.length === 1) this.#replicated.delete(partition)
    else if (!this.#replicated.has(partition)) {
      this.#replicated.add(partition)
      // While it had one replica nobody told it who came.
      partition.brokersChanged(this.#brokerEpochs)
    }
    const { following } = this.#cluster
    if (assigned.leader === this.#nodeId) following.unfollow(partition)
    const isrBefore = partition.assigned.isr
    const settings = this.#settings.leaderSettings(topicName)
    partition.assignmentChanged(assigned, settings, this.#clock.monotonicMs())
    if (known !== undefined && partition.isLeader) this.#gauges.isrChanged(isrBefore, assigned.isr)
    if (assigned.leader !== this.#nodeId) following.follow(partition, assigned.leader, assigned.leaderEpoch)
  }

  #open(
    topicName: string,
    topicId: string,
    index: number,
    assigned: PartitionImage,
    existed: boolean,
  ): Partition | null {
    const key = `${topicName}\0${index}`
    const log = this.#store.open(topicName, topicId, index, this.#settings.logConfig(topicName), existed)
    if (log === null) {
      this.#homeless.set(key, { topicName, topicId, index })
      const { isr, leaderEpoch, replicas } = assigned
      // It has nothing to lead with, or to copy to, perhaps for days; others may, and need not wait for it.
      if (isr.includes(this.#nodeId) && replicas.length > 1) {
        const reason = 'no log directory has a place for it'
        const { controller } = this.#cluster
        controller.giveUp({ topic: topicName, topicId, partition: index, leaderEpoch, reason })
      }
      return null
    }
    this.#homeless.delete(key)
    const partition = new Partition(log, {
      nodeId: this.#nodeId,
      topicId,
      assigned,
      settings: this.#settings.leaderSettings(topicName),
      brokerEpochs: this.#brokerEpochs,
      controller: this.#cluster.controller,
      nowMs: this.#clock.monotonicMs(),
      unverified: existed
        ? new UnverifiedLog(this.#nodeId, this.#store.lostRecords(log), this.#events)
        : null,
      setAside: (replaced) => this.#setAside(replaced),
    })
    this.#topic(topicName, topicId).partitions.set(index, partition)
    return partition
  }

  #setAside(partition: Partition): void {
    const { topic, topicId, index } = partition
    const assigned = this.#image?.topics.get(topicId)?.partitions.get(index)
    this.#close(partition)
    this.#store.setAside(topic, index)
    if (assigned !== undefined) this.#host(topic, topicId, index, assigned, true)
  }

  #close(partition: Partition): void {
    this.#byId.get(partition.topicId)?.partitions.delete(partition.index)
    this.#replicated.delete(partition)
    this.#cluster.following.unfollow(partition)
    partition.remove(errorCode.NOT_LEADER_OR_FOLLOWER)
  }

  #topic(name: string, id: string): HostedTopic {
    const known = this.#byId.get(id)
    if (known !== undefined) return known
    const hosted = { name, id, partitions: new Map<number, Partition>() }
    this.#byId.set(id, hosted)
    this.#byName.set(name, hosted)
    return hosted
  }

  #delete(name: string): void {
    for (const [key, { topicName }] of this.#homeless) if (topicName === name) this.#homeless.delete(key)
    const hosted = this.#byName.get(name)
    if (hosted === undefined) return
    this.#byName.delete(name)
    this.#byId.delete(hosted.id)
    for (const partition of hosted.partitions.values()) {
      this.#replicated.delete(partition)
      this.#cluster.following.unfollow(partition)
      partition.remove()
      this.#store.delete(name, partition.index)
    }
  }
}
