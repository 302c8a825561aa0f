/**
 * The partitions hosted on this broker, indexed by topic name and id and kept in step with the metadata
 * image.
 *
 * Only the registry opens and deletes logs, and starts and stops replica fetching. Request handlers only look
 * partitions up. The registry also passes clock ticks and broker changes to the partition leaders.
 */

import { type Hosts, NO_HOSTS } from '../../common/hosts.ts'
import type { PartitionWait } from '../../common/reports/leader-wait.ts'
import { backupStateOf, NO_BACKUP } from '../../coordination/backup/backup-state.ts'
import { impairmentsOf, NO_IMPAIRMENTS, replicaImpairment } from '../../coordination/health/impairments.ts'
import { TIERING_FEATURE } from '../../coordination/metadata/features.ts'
import { hostsOf } from '../../coordination/metadata/hosts.ts'
import type { MetadataDelta } from '../../coordination/metadata/image/delta.ts'
import {
  configsOf,
  type MetadataImage,
  type PartitionImage,
  topicByName,
} from '../../coordination/metadata/image/image.ts'
import { privateResourceType } from '../../coordination/metadata/private-resources.ts'
import { type LeaderSettings, mayBeElected } from '../../coordination/replication/partition-leader.ts'
import { tierStateOf } from '../../coordination/tiering/tier-state.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { FetchRequest } from '../../protocol/messages/fetch.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { type Log, silentLog } from '../../runtime/log.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { LogConfig } from '../../storage/log/log-config.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { AppendOrder } from './append-order.ts'
import { Candidacy, type LogLoss } from './candidacy.ts'
import type { DueClock } from './due-timer.ts'
import type { SyncedEpochStore } from './epoch-sync.ts'
import { LeaderReplication } from './leader-replication.ts'
import { readLogReport } from './log-report.ts'
import { type EpochOutcome, type EpochQuery, epochOutcomeAt, MovedAcks } from './moved-acks.ts'
import { Partition } from './partition.ts'
import { noController, type PartitionController } from './partition-controller.ts'
import { noFollowing, type ReplicaFollowing } from './replica-following.ts'
import { ReplicationGauges } from './replication-gauges.ts'
import type { RemoteRecords } from './tiered-log.ts'

/** Opens and deletes logs. Backed by the log manager. */
export interface LogStore {
  readonly syncedEpochs: SyncedEpochStore
  /**
   * Opens or creates the log. Returns null if no directory can hold it. A log that `existed` earlier is not
   * recreated while a directory is offline, because it may be in that directory.
   */
  open(
    topic: string,
    topicId: string,
    index: number,
    config: LogConfig,
    existed: boolean,
  ): PartitionLog | null
  lossOf(log: PartitionLog): LogLoss
  /** The replica has caught up, or leads despite the loss. */
  forgetLoss(topic: string, index: number): void
  delete(topic: string, index: number): void
  /** Renames the log to `-stray`, so that `open` creates an empty one. `hasCommitted`: the leader lacks some of its committed records. */
  moveToStray(topic: string, index: number, hasCommitted: boolean, done: () => void): void
  /** Whether any log directory is offline. */
  readonly hasOfflineDirectory: boolean
}

/** Connects replicated partitions to the rest of the cluster. */
export interface PartitionReplication {
  readonly controller: PartitionController
  readonly following: ReplicaFollowing
}

/** The current topic and broker configs. */
export interface PartitionSettings {
  number(name: string): number
  logConfig(topic: string): LogConfig
  leaderSettings(topic: string): LeaderSettings
}

/** A replica assigned to this broker whose log could not be opened or created. */
interface ReplicaWithoutLog {
  readonly topicName: string
  readonly topicId: string
  readonly index: number
}

const PLACEMENT_RETRY_MS = 5_000

interface HostedTopic {
  readonly name: string
  readonly id: string
  readonly partitions: Map<number, Partition>
}

export class PartitionRegistry {
  readonly appendOrder: AppendOrder = new AppendOrder()
  /** Set on a broker with tiered storage. */
  remote: RemoteRecords | null = null
  onOpened: (partition: Partition) => void = () => {}
  awaitsVoters: () => boolean = () => false
  readonly #byName = new Map<string, HostedTopic>()
  readonly #byId = new Map<string, HostedTopic>()
  readonly #store: LogStore
  readonly #settings: PartitionSettings
  readonly #clock: Clock
  readonly #dueClock: DueClock
  readonly #events: Log
  readonly replication: LeaderReplication
  readonly #nodeId: number
  readonly #cluster: PartitionReplication
  /** Keyed by topic name and partition index. */
  readonly #unplaced = new Map<string, ReplicaWithoutLog>()
  /** The replicas whose old log is still being synced, by topic id and index. They are opened again afterwards. */
  readonly #movingToStray = new Set<string>()
  #placementRetryMs = 0
  #image: MetadataImage | null = null
  #impairments = NO_IMPAIRMENTS
  #restores = NO_BACKUP.restores
  /** The epochs of brokers that are neither fenced nor in controlled shutdown. */
  #brokerEpochs: ReadonlyMap<number, bigint> = new Map()
  #hosts: Hosts = NO_HOSTS
  /** Partitions with more than one replica. Only these need ticks. */
  readonly #replicated = new Set<Partition>()
  /** Those that waited for another replica at the last tick. */
  #waiting: Partition[] = []
  #tick: Timer | null = null
  #stopped = false
  readonly #gauges: ReplicationGauges
  readonly #movedAcks: MovedAcks
  readonly #remoteRecords = (): RemoteRecords | null => this.remote

  constructor(
    nodeId: number,
    store: LogStore,
    settings: PartitionSettings,
    clock: Clock,
    metrics: MetricsRegistry,
    replication: PartitionReplication = { controller: noController, following: noFollowing },
    events: Log = silentLog,
    dueClock: DueClock = clock,
  ) {
    this.#dueClock = dueClock
    this.#events = events
    this.#cluster = replication
    this.replication = new LeaderReplication(nodeId, clock, metrics)
    this.#nodeId = nodeId
    this.#store = store
    this.#settings = settings
    this.#clock = clock
    this.#gauges = new ReplicationGauges(metrics, this)
    this.#movedAcks = new MovedAcks(clock, {
      assignmentOf: (topicId, index) => this.#image?.topics.get(topicId)?.partitions.get(index),
      query: (leader, query) => this.#queryEpoch(leader, query),
    })
  }

  async #queryEpoch(leader: number, query: EpochQuery): Promise<EpochOutcome> {
    if (leader !== this.#nodeId) return await this.#cluster.following.queryEpoch(leader, query)
    const partition = this.byName(query.topic, query.partition)
    return typeof partition === 'number' ? { kind: 'unknown' } : epochOutcomeAt(partition, query)
  }

  /** Resolves when the writes that this broker has appended so far have their results. */
  async whenAcknowledged(): Promise<void> {
    const led = [...this.#replicated].filter(({ isLeader }) => isLeader)
    await Promise.all(led.map((partition) => partition.whenAcknowledged()))
    await this.#movedAcks.whenSettled()
  }

  /**
   * True if this broker leads and every electable follower has fetched recently, so no other broker can have
   * taken over.
   */
  isConfirmedLeader({ isLeader, assigned }: Partition): boolean {
    if (!isLeader) return false
    const sessionMs = this.#settings.number('broker.session.timeout.ms')
    const nowMs = this.#clock.monotonicMs()
    const { contact } = this.replication
    return assigned.replicas.every(
      (replica) =>
        replica === this.#nodeId ||
        !mayBeElected(assigned, replica) ||
        contact.hasFetchedRecently(replica, nowMs, sessionMs),
    )
  }

  get count(): number {
    let count = 0
    for (const topic of this.#byName.values()) count += topic.partitions.size
    return count
  }

  /** Returns the partition, or the error code for the client. */
  byName(name: string, index: number): Partition | number {
    const found = this.#byName.get(name)?.partitions.get(index)
    if (found !== undefined) return found
    const topic = this.#image === null ? undefined : topicByName(this.#image, name)
    if (topic?.partitions.get(index) === undefined) return errorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (!this.#unplaced.has(`${name}\0${index}`)) return errorCode.NOT_LEADER_OR_FOLLOWER
    this.#retryUnplaced()
    return this.#byName.get(name)?.partitions.get(index) ?? errorCode.KAFKA_STORAGE_ERROR
  }

  byTopicId(topicId: string, index: number): Partition | number {
    const topic = this.#byId.get(topicId)
    if (topic !== undefined) return this.byName(topic.name, index)
    return this.#image?.topics.get(topicId) === undefined
      ? errorCode.UNKNOWN_TOPIC_ID
      : errorCode.NOT_LEADER_OR_FOLLOWER
  }

  /** Whether the partition is assigned to this broker, even if it has no log. */
  isAssigned(name: string, index: number): boolean {
    return this.#unplaced.has(`${name}\0${index}`) || this.#byName.get(name)?.partitions.has(index) === true
  }

  /** Whether the partition exists and has no replica on this broker. */
  isAssignedElsewhere(topicId: string, index: number): boolean {
    const assigned = this.#image?.topics.get(topicId)?.partitions.get(index)
    return assigned !== undefined && !assigned.replicas.includes(this.#nodeId)
  }

  /** The last applied image, or null before the first. */
  get image(): MetadataImage | null {
    return this.#image
  }

  /** Active brokers and their epochs. */
  get brokerEpochs(): ReadonlyMap<number, bigint> {
    return this.#brokerEpochs
  }

  /** The partitions for which this broker is elected, but waits for another replica. */
  get leaderWaits(): PartitionWait[] {
    return this.#waiting.flatMap(({ topic, index, leaderWait, isElected }) =>
      leaderWait === null || !isElected ? [] : [{ topic, partition: index, ...leaderWait }],
    )
  }

  get unplacedCount(): number {
    return this.#unplaced.size
  }

  /** Stops the ticks, so that leaders propose no more ISR changes on their own. */
  stop(): void {
    this.#stopped = true
    this.#tick?.cancel()
  }

  *all(): Generator<Partition> {
    for (const topic of this.#byName.values()) yield* topic.partitions.values()
  }

  /** Passes the log reports in a follower's Fetch request to their partitions. */
  onFollowerFetch({ topics }: FetchRequest, replica: number): void {
    for (const { topicId, partitions } of topics)
      for (const { partition: index, currentLeaderEpoch, _unknownTaggedFields: fields } of partitions) {
        const report = readLogReport(fields)
        if (report === null) continue
        const partition = this.#byId.get(topicId)?.partitions.get(index)
        partition?.onLogReport(replica, currentLeaderEpoch, report, this.#clock.monotonicMs())
      }
  }

  /** Applies a metadata change. The broker serves the new state when this returns. */
  applyDelta(image: MetadataImage, delta: MetadataDelta): void {
    const before = this.#image
    const isStart = before === null
    this.#image = image
    this.#impairments = impairmentsOf(image)
    this.#restores = backupStateOf(image).restores
    this.replication.leaderThrottle.applyConfigs(image)
    if (isStart || delta.brokersChanged.length > 0) this.#updateBrokerEpochs(image)

    for (const topic of delta.topicsDeleted) this.#deleteTopic(topic.name)
    // Apply tier states before assignments: a replica must know what is uploaded before it becomes leader.
    if (image.configs !== before?.configs) this.#followTiers(before, image)
    for (const change of delta.partitionsChanged) {
      if (change.after === undefined) continue
      // A newly assigned replica cannot be in an offline directory.
      const existed = isStart || change.before?.replicas.includes(this.#nodeId) === true
      this.#applyAssignment(change.topicName, change.topicId, change.partition, change.after, existed)
    }

    for (const name of this.#topicsToConfigure(delta)) {
      const hosted = this.#byName.get(name)
      if (hosted === undefined) continue
      const config = this.#settings.logConfig(name)
      const leaderSettings = this.#settings.leaderSettings(name)
      for (const partition of hosted.partitions.values()) {
        partition.log.updateConfig(config)
        partition.onSettingsChanged(leaderSettings)
      }
    }

    this.#cluster.following.onImageApplied(image)
    this.#scheduleTick()
  }

  /** Compares the images instead of using the delta. When a delta is applied in slices, its config changes come last. */
  #followTiers(before: MetadataImage | null, image: MetadataImage): void {
    if (before === null || ![before, image].some(({ features }) => features.has(TIERING_FEATURE.name))) return
    for (const { id, partitions } of this.#byId.values()) {
      const resource = { type: privateResourceType.tiering, name: id }
      const [was, is] = [configsOf(before, resource), configsOf(image, resource)]
      if (was === is || was.size + is.size === 0) continue
      for (const [index, partition] of partitions)
        if (was.get(String(index)) !== is.get(String(index)))
          partition.onTierChanged(tierStateOf(image, id, index), this.#clock.monotonicMs())
    }
  }

  #updateBrokerEpochs(image: MetadataImage): void {
    const epochs = new Map<number, bigint>()
    for (const broker of image.brokers.values())
      if (!broker.fenced && !broker.inControlledShutdown) epochs.set(broker.id, broker.epoch)
    this.#brokerEpochs = epochs
    this.#hosts = hostsOf(image)
    for (const partition of this.#replicated) partition.onBrokersChanged(epochs)
  }

  #scheduleTick(): void {
    if (this.#tick !== null || this.#stopped) return
    if (this.#replicated.size === 0 && this.#unplaced.size === 0) return
    this.#tick = this.#clock.schedule(limits.isrTickMs, () => {
      this.#tick = null
      const nowMs = this.#clock.monotonicMs()
      this.#waiting = []
      for (const partition of this.#replicated) {
        partition.tick(nowMs)
        if (partition.leaderWait !== null) this.#waiting.push(partition)
      }
      // Clients do not send requests to followers, so a lookup would never trigger the retry.
      this.#retryUnplaced()
      this.#scheduleTick()
    })
  }

  #topicsToConfigure(delta: MetadataDelta): Iterable<string> {
    const names = new Set<string>()
    for (const resource of delta.configsChanged) {
      // A broker config is the default for every topic.
      if (resource.type === 4) return this.#byName.keys()
      if (resource.type === 2) names.add(resource.name)
    }
    return names
  }

  /** Retries the replicas that have no log, since a full disk may have space again. */
  #retryUnplaced(): void {
    const nowMs = this.#clock.monotonicMs()
    if (this.#image === null || this.#unplaced.size === 0 || nowMs < this.#placementRetryMs) return
    if (this.#store.hasOfflineDirectory) return
    this.#placementRetryMs = nowMs + PLACEMENT_RETRY_MS
    let isFull = false
    for (const [key, replica] of [...this.#unplaced].slice(0, limits.newPartitionsAtOnce)) {
      const { topicName, topicId, index } = replica
      const assigned = this.#image.topics.get(topicId)?.partitions.get(index)
      if (assigned !== undefined) this.#applyAssignment(topicName, topicId, index, assigned, true)
      if (!this.#unplaced.delete(key)) continue
      // The remaining replicas would fail too. Move this replica to the back, so that the next retry starts with
      // another.
      this.#unplaced.set(key, replica)
      isFull = true
      break
    }

    // Leave the rest for the next tick, so that other work can run.
    if (!isFull) this.#placementRetryMs = nowMs + limits.isrTickMs
    // New fetchers need their leaders' endpoints.
    this.#cluster.following.onImageApplied(this.#image)
  }

  #applyAssignment(
    topicName: string,
    topicId: string,
    index: number,
    assigned: PartitionImage,
    existed: boolean,
  ): void {
    const known = this.#byId.get(topicId)?.partitions.get(index)
    if (known?.isLeader && assigned.leaderEpoch > known.leaderEpoch) this.#maybeMoveAcks(known, assigned)
    if (!assigned.replicas.includes(this.#nodeId)) {
      this.#unplaced.delete(`${topicName}\0${index}`)
      if (known === undefined) return
      this.#close(known)
      this.#store.delete(topicName, index)
      return
    }

    if (known === undefined && this.#movingToStray.has(`${topicId}\0${index}`)) return
    const partition = known ?? this.#open(topicName, topicId, index, assigned, existed)
    if (partition === null) return
    if (assigned.replicas.length === 1) this.#replicated.delete(partition)
    else if (!this.#replicated.has(partition)) {
      this.#replicated.add(partition)
      // The partition received no broker changes while it had a single replica.
      partition.onBrokersChanged(this.#brokerEpochs)
    }

    const { following } = this.#cluster
    if (assigned.leader === this.#nodeId) following.unfollow(partition)
    const isrBefore = partition.assigned.isr
    const settings = this.#settings.leaderSettings(topicName)
    partition.onAssignmentChanged(assigned, settings, this.#clock.monotonicMs())
    if (known !== undefined && partition.isLeader) this.#gauges.recordIsrChange(isrBefore, assigned.isr)
    if (assigned.leader !== this.#nodeId) following.follow(partition, assigned.leader, assigned.leaderEpoch)
  }

  /** Call when a leader's epoch ends. A leader that was deposed for a fault may not reach its successor, and its clients must turn to that one at once. */
  #maybeMoveAcks(partition: Partition, after: PartitionImage): void {
    const broker = this.#image?.brokers.get(this.#nodeId)
    const isServing = broker !== undefined && (!broker.fenced || broker.inControlledShutdown)
    if (after.leader < 0) this.#movedAcks.completeAlone(partition, after)
    else if (isServing && replicaImpairment(this.#impairments, after, this.#nodeId) === undefined)
      this.#movedAcks.add(partition, partition.takeMovableAcks())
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
      this.#unplaced.set(key, { topicName, topicId, index })
      const { isr, leaderEpoch, replicas } = assigned
      // The replica may have no log for days. Leave the ISR now, so that the others need not wait for it.
      if (isr.includes(this.#nodeId) && replicas.length > 1) {
        const reason = 'no log directory can hold the log'
        const { controller } = this.#cluster
        controller.resign({ topic: topicName, topicId, partition: index, leaderEpoch, reason })
      }
      return null
    }

    this.#unplaced.delete(key)
    const forgetLoss = (): void => this.#store.forgetLoss(topicName, index)
    const partition = new Partition(log, {
      nodeId: this.#nodeId,
      topicId,
      assigned,
      settings: this.#settings.leaderSettings(topicName),
      brokerEpochs: this.#brokerEpochs,
      controller: this.#cluster.controller,
      nowMs: this.#clock.monotonicMs(),
      dueClock: this.#dueClock,
      candidacy: existed
        ? new Candidacy(this.#nodeId, this.#store.lossOf(log), this.#events, forgetLoss)
        : null,
      syncedEpochs: this.#store.syncedEpochs,
      moveToStray: (replaced, hasCommitted) => this.#moveToStray(replaced, hasCommitted),
      hosts: () => this.#hosts,
      impairments: () => this.#impairments,
      awaitsVoters: () => this.awaitsVoters(),
      isRestoring: () => this.#restores.some((restore) => restore.topicId === topicId),
      tier: {
        state: this.#image && tierStateOf(this.#image, topicId, index),
        clock: this.#clock,
        events: this.#events,
        remote: this.#remoteRecords,
      },
    })

    this.#getOrAddTopic(topicName, topicId).partitions.set(index, partition)
    this.onOpened(partition)
    return partition
  }

  /**
   * Switches to the log that was recovered after a repair. A follower gets a new state machine, so it stops reporting
   * corruption to the leader.
   */
  onLogRepaired(partition: Partition, log: PartitionLog): void {
    const { following } = this.#cluster
    following.unfollow(partition)
    partition.onLogRepaired(log, this.#clock.monotonicMs())
    if (!partition.isElected) following.follow(partition, partition.assigned.leader, partition.leaderEpoch)
  }

  #moveToStray(partition: Partition, hasCommitted: boolean): void {
    const { topic, topicId, index } = partition
    const key = `${topicId}\0${index}`
    this.#close(partition)
    this.#movingToStray.add(key)
    this.#store.moveToStray(topic, index, hasCommitted, () => {
      this.#movingToStray.delete(key)
      const assigned = this.#image?.topics.get(topicId)?.partitions.get(index)
      if (this.#image === null || assigned === undefined) return
      this.#applyAssignment(topic, topicId, index, assigned, true)
      this.#cluster.following.onImageApplied(this.#image)
    })
  }

  #close(partition: Partition): void {
    this.#byId.get(partition.topicId)?.partitions.delete(partition.index)
    this.#replicated.delete(partition)
    this.#cluster.following.unfollow(partition)
    partition.remove(errorCode.NOT_LEADER_OR_FOLLOWER)
  }

  #getOrAddTopic(name: string, id: string): HostedTopic {
    const known = this.#byId.get(id)
    if (known !== undefined) return known
    const hosted = { name, id, partitions: new Map<number, Partition>() }
    this.#byId.set(id, hosted)
    this.#byName.set(name, hosted)
    return hosted
  }

  #deleteTopic(name: string): void {
    for (const [key, { topicName }] of this.#unplaced) if (topicName === name) this.#unplaced.delete(key)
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
