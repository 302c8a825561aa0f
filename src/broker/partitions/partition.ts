/**
 * One partition on this broker: its log, its replication role and the requests that wait on it.
 *
 * The metadata image decides who leads. Each leader epoch gets its own `PartitionLeader`. Pending acks fail
 * when the epoch ends, because the next leader may truncate their records, unless `MovedAcks` has taken them over. `LeaderReadiness`
 * decides when an elected replica starts to lead, and a follower changes its log through `FollowerLog`.
 */

import { assert } from '../../common/assert.ts'
import type { LeaderWait } from '../../common/reports/leader-wait.ts'
import {
  fullReplicaRefusal,
  type Impairments,
  NO_IMPAIRMENTS,
  replicaImpairment,
} from '../../coordination/health/impairments.ts'
import { isOutdated } from '../../coordination/replication/follower-progress.ts'
import { insyncReplicasNeeded } from '../../coordination/replication/insync-replicas.ts'
import type { LogReport } from '../../coordination/replication/leader-candidacy.ts'
import { unsyncedOffset } from '../../coordination/replication/log-position.ts'
import {
  type LeaderEffect,
  type LeaderEvent,
  type LeaderPartition,
  type LeaderSettings,
  mayBeElected,
  PartitionLeader,
} from '../../coordination/replication/partition-leader.ts'
import type { TierState } from '../../coordination/tiering/tier-state.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type AppendOptions,
  type AppendOutcome,
  appendFailure,
} from '../../storage/log/append/append-outcome.ts'
import type { LogListener } from '../../storage/log/log-listener.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { ControllerRequests } from './controller-requests.ts'
import { type DueClock, DueTimer } from './due-timer.ts'
import { EpochSync } from './epoch-sync.ts'
import { FollowerLog } from './follower-log.ts'
import { LeaderReadiness } from './leader-readiness.ts'
import type { FollowerFetched, PartitionOptions } from './partition-inputs.ts'
import { type FollowerListener, PartitionWatchers } from './partition-watchers.ts'
import { type PendingAck, PendingAcks } from './pending-acks.ts'
import { TieredLog } from './tiered-log.ts'

/**
 * The log start offsets that followers last reported. DeleteRecords completes when every live replica has
 * passed the requested offset (KIP-107).
 */
class FollowerLogStarts {
  readonly #logStarts = new Map<number, number>()

  /** Ignores -1, which means unknown. */
  update(replica: number, logStartOffset: number): void {
    if (logStartOffset >= 0) this.#logStarts.set(replica, logStartOffset)
  }

  retainOnly(replicas: readonly number[]): void {
    for (const replica of this.#logStarts.keys()) {
      if (!replicas.includes(replica)) this.#logStarts.delete(replica)
    }
  }

  /** The minimum of `own` and the offsets of `replicas`. A replica that has not reported counts as 0. */
  lowest(replicas: readonly number[], own: number): number {
    let lowest = own
    for (const replica of replicas) lowest = Math.min(lowest, this.#logStarts.get(replica) ?? 0)
    return lowest
  }
}

export class Partition implements LogListener {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly watchers = new PartitionWatchers<Partition>(this)
  /** What clients read. It starts before `log` if the partition is tiered. */
  readonly records: TieredLog
  readonly epochSync: EpochSync
  readonly asFollower: FollowerLog
  readonly #readiness: LeaderReadiness
  #log: PartitionLog
  #assigned: LeaderPartition
  #settings: LeaderSettings
  #brokerEpochs: ReadonlyMap<number, bigint>
  readonly #hosts: PartitionOptions<Partition>['hosts']
  #isRemoved = false
  readonly #nodeId: number
  readonly #dueClock: DueClock
  readonly #requests: ControllerRequests
  #leader: PartitionLeader | null = null
  #isTruncating = false
  readonly #impairments: () => Impairments
  readonly #isRestoring: (() => boolean) | undefined
  readonly #awaitsVoters: (() => boolean) | undefined
  #follower: FollowerListener | null = null
  readonly #followerLogStarts = new FollowerLogStarts()
  readonly #writtenAcks = new PendingAcks()
  readonly #replicatedAcks = new PendingAcks()
  readonly #committedAcks = new PendingAcks()
  readonly #ackQueues = [this.#writtenAcks, this.#replicatedAcks, this.#committedAcks]

  constructor(log: PartitionLog, options: PartitionOptions<Partition>) {
    this.topic = log.topic
    this.topicId = options.topicId
    this.index = log.partition
    this.#log = log
    this.#nodeId = options.nodeId
    this.#dueClock = options.dueClock
    const id = { topic: this.topic, topicId: this.topicId, partition: this.index }
    this.#requests = new ControllerRequests(options.controller, id, () =>
      this.#receive({ type: 'isr-rejected' }),
    )
    this.#assigned = options.assigned
    this.#settings = options.settings
    this.#brokerEpochs = options.brokerEpochs
    this.#readiness = new LeaderReadiness(this, this.#requests, options)
    this.epochSync = new EpochSync(options.syncedEpochs, log, () => this.#onEpochSynced())
    const { moveToStray } = options
    this.asFollower = new FollowerLog(
      this,
      moveToStray && ((hasCommitted) => moveToStray(this, hasCommitted)),
    )
    this.#impairments = options.impairments ?? (() => NO_IMPAIRMENTS)
    this.#hosts = options.hosts
    this.#isRestoring = options.isRestoring
    this.#awaitsVoters = options.awaitsVoters

    this.records = new TieredLog(this, () => options.tier?.remote() ?? null)
    this.records.follow(options.tier?.state ?? null)
    log.setListener(this)
    this.#followDelay()
    this.#maybeBecomeLeader(options.nowMs)
    if (this.#leader === null) this.#persistAll()
  }

  get log(): PartitionLog {
    return this.#log
  }

  get leaderEpoch(): number {
    return this.#assigned.leaderEpoch
  }

  /** The assignment in the committed metadata. */
  get assigned(): LeaderPartition {
    return this.#assigned
  }

  get settings(): LeaderSettings {
    return this.#settings
  }

  /** By the committed ISR, so a follower knows it too. */
  get lacksMinIsr(): boolean {
    return this.#assigned.isr.length < insyncReplicasNeeded(this.#assigned, this.#settings.insyncReplicasMin)
  }

  /** Whether the committed metadata allows this replica to be elected. */
  get isElectable(): boolean {
    return mayBeElected(this.#assigned, this.#nodeId)
  }

  /** Whether the topic is being filled from a restore point. */
  get isRestoring(): boolean {
    return this.#isRestoring?.() === true
  }

  /** The metadata names this broker as the leader, even if its log is not ready. */
  get isElected(): boolean {
    return this.#assigned.leader === this.#nodeId && !this.#isRemoved
  }

  get isLeader(): boolean {
    return this.#leader !== null
  }

  /** Null unless this broker is elected and its log is ready. */
  get leader(): PartitionLeader | null {
    return this.#leader
  }

  get isCandidate(): boolean {
    return this.#readiness.candidacy !== null
  }

  /** Set while this broker is elected, but waits for another replica. */
  get leaderWait(): LeaderWait | null {
    return this.#readiness.candidacy?.wait ?? null
  }

  /** The error that rejects an acks=all request before the append, or 0. */
  get acksAllError(): number {
    return this.#leader === null ? errorCode.NOT_LEADER_OR_FOLLOWER : this.#leader.appendError
  }

  /**
   * Like `acksAllError`, for acks=1. Kafka accepts those at any size of the ISR, so one missing replica must not stop them, even in a
   * topic that has none to spare. With the defaults, an ISR that lacks one replica still has its minimum.
   */
  get acksOneError(): number {
    return this.#leader?.lacksOneReplicaAtMost === true ? 0 : this.acksAllError
  }

  /**
   * True while the high watermark may be below what earlier leaders committed, so the latest offset is
   * unknown.
   */
  get isHighWatermarkBehind(): boolean {
    return this.#leader !== null && this.#leader.epochStartOffset > this.#log.highWatermark
  }

  /** The first offset that `delivery.delay.ms` still holds back, or infinity without a delay. */
  get dueOffset(): number {
    const log = this.#log
    if (log.config.deliveryDelayMs === 0) return Number.POSITIVE_INFINITY
    return Math.max(this.records.logStartOffset, log.dueOffset(this.#dueClock.wallMs()))
  }

  /** Where the partition ends for a consumer: at the high watermark or the last stable offset, and before what is not due. */
  readableOffset(readCommitted: boolean, includesDelayed = false): number {
    const offset = readCommitted ? this.#log.lastStableOffset : this.#log.highWatermark
    return includesDelayed || this.#log.config.deliveryDelayMs === 0
      ? offset
      : Math.min(offset, this.dueOffset)
  }

  /** The error for a request that only the leader may serve, or 0. */
  leaderError(currentLeaderEpoch: number): number {
    const code = this.replicaError(currentLeaderEpoch)
    return code === 0 && this.#leader === null ? errorCode.NOT_LEADER_OR_FOLLOWER : code
  }

  /** The error for a request that any replica may serve (KIP-392), or 0. */
  replicaError(currentLeaderEpoch: number): number {
    if (this.#isRemoved) return errorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (this.#log.isOffline || this.#readiness.awaitsRepair) return errorCode.KAFKA_STORAGE_ERROR
    if (currentLeaderEpoch >= 0 && currentLeaderEpoch < this.leaderEpoch) return errorCode.FENCED_LEADER_EPOCH
    if (currentLeaderEpoch > this.leaderEpoch) return errorCode.UNKNOWN_LEADER_EPOCH
    // An elected replica serves nothing until it may lead. Clients treat it as the leader, and would trust a diverging
    // epoch computed from a log that may lack records.
    const isWaiting = this.#assigned.leader === this.#nodeId && this.#leader === null
    return isWaiting ? errorCode.NOT_LEADER_OR_FOLLOWER : 0
  }

  append(records: Buffer, options: Omit<AppendOptions, 'leaderEpoch'>): AppendOutcome {
    // Leadership may have changed since the caller checked.
    if (this.#leader === null) {
      options.released?.()
      return appendFailure(errorCode.NOT_LEADER_OR_FOLLOWER, 'this broker does not lead the partition')
    }
    const refusal = this.#appendRejectionReason(options.origin)
    if (refusal === null) return this.#log.append(records, { ...options, leaderEpoch: this.leaderEpoch })
    options.released?.()
    return appendFailure(errorCode.KAFKA_STORAGE_ERROR, refusal)
  }

  #appendRejectionReason(origin: AppendOptions['origin']): string | null {
    // An append would take offsets that belong to the records being restored.
    if (this.isRestoring) return 'the topic is being restored from a backup'
    if (origin !== 'client') return null
    if (this.#awaitsVoters?.()) return 'the cluster waits for its voters after a restore or recovery'
    return fullReplicaRefusal(this.#impairments(), this.#assigned)
  }

  /**
   * Under `leader.acks.enable`, acks=1 succeeds below this offset. A write is enough, with two exceptions:
   * - `flush.messages` demands a sync.
   * - The leader is alone in the ISR. Kafka's clients then expect to read their record at once, so the high watermark
   *   must cover it.
   */
  get #leaderAckOffset(): number {
    const log = this.#log
    const mustPersist = log.config.durability.kind !== 'group-commit' || this.#assigned.isr.length === 1
    return mustPersist ? log.persistedOffset : log.writtenOffset
  }

  /** Settles when the leader has stored everything below `endOffset`. */
  whenWritten(ack: PendingAck): void {
    if (this.#leader === null) ack.settle(errorCode.NOT_LEADER_OR_FOLLOWER)
    else if (this.#leaderAckOffset >= ack.endOffset) ack.settle(0)
    else this.#writtenAcks.add(ack)
  }

  /** Settles when the high watermark reaches `endOffset` (acks=all). */
  whenCommitted(ack: PendingAck): void {
    if (this.#leader === null) ack.settle(errorCode.NOT_LEADER_OR_FOLLOWER)
    else if (this.#log.highWatermark >= ack.endOffset) ack.settle(0)
    // Fail at once, like the acks that were pending when the ISR shrank. It may stay too small for days.
    else if (this.acksAllError !== 0) ack.settle(errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
    else this.#committedAcks.add(ack)
  }

  /** Settles when every electable replica has the records, in an ISR that `acksOneError` accepts (acks=1). */
  whenReplicated(ack: PendingAck): void {
    if (this.#leader === null) ack.settle(errorCode.NOT_LEADER_OR_FOLLOWER)
    else this.#replicatedAcks.add(ack)
    this.#settleReplicatedAcks()
  }

  #settleReplicatedAcks(): void {
    const leader = this.#leader
    if (leader === null || this.#replicatedAcks.size === 0) return
    this.#replicatedAcks.completeUpTo(leader.isrEndOffset)
    if (this.#replicatedAcks.size === 0 || leader.appendError === 0) return

    if (leader.lacksOneReplicaAtMost)
      for (const effect of leader.receive({ type: 'acks-one-waiting' })) this.#execute(effect)
    else this.#replicatedAcks.failFrom(-1, errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
  }

  /** Resolves when the writes that wait for followers now have their results. */
  async whenAcknowledged(): Promise<void> {
    const { promise: replicated, resolve: onReplicated } = Promise.withResolvers<number>()
    this.whenReplicated({ endOffset: this.#replicatedAcks.lastEndOffset, settle: onReplicated })
    await new Promise((settle) =>
      this.whenCommitted({ endOffset: this.#committedAcks.lastEndOffset, settle }),
    )
    await replicated
  }

  /** Removes the acks that can be completed after this leader epoch. An ack for records of an earlier epoch is a retry's, which repeats nothing. */
  takeMovableAcks({ includesAcksAll = true } = {}): PendingAck[] {
    const epochStartOffset = this.#leader?.epochStartOffset ?? Number.POSITIVE_INFINITY
    const queues = this.#ackQueues.filter((acks) => includesAcksAll || acks !== this.#committedAcks)
    return queues.flatMap((acks) =>
      acks.take(({ endOffset, outlivesEpoch }) => outlivesEpoch === true && endOffset > epochStartOffset),
    )
  }

  /** Applies a committed partition change. A new leader epoch fails the pending acks. */
  onAssignmentChanged(assigned: LeaderPartition, settings: LeaderSettings, nowMs: number): void {
    const before = this.#assigned
    if (assigned.partitionEpoch <= before.partitionEpoch) return
    const isNewEpoch = assigned.leaderEpoch !== before.leaderEpoch
    this.#assigned = assigned
    this.#settings = settings
    this.#requests.onNewPartitionEpoch()
    this.#receive({ type: 'partition-committed', partition: assigned, settings, nowMs })
    this.#followerLogStarts.retainOnly(assigned.replicas)
    if (isNewEpoch) this.#readiness.candidacy?.onNewEpoch(assigned.leader)

    if (assigned.leader === this.#nodeId) this.#maybeBecomeLeader(nowMs)
    else if (isNewEpoch) this.#persistAll()
    if (isNewEpoch || assigned.replicas !== before.replicas) this.watchers.notifyChanged()
    if (isNewEpoch) this.watchers.notifyAdvanced()
  }

  onTierChanged(state: TierState | null, nowMs: number): void {
    this.records.follow(state)
    if (this.#leader === null) this.#maybeBecomeLeader(nowMs)
    this.watchers.notifyAdvanced()
  }

  onSettingsChanged(settings: LeaderSettings): void {
    this.#settings = settings
    this.#receive({ type: 'settings-changed', settings })
    // Records written under relaxed flushing counted as persisted without a sync.
    this.#persistAll()
    this.#followDelay()
  }

  #followDelay(): void {
    const { watchers } = this
    const isDelayed = this.#log.config.deliveryDelayMs > 0
    watchers.setDueTimer(
      isDelayed ? new DueTimer(this, this.#dueClock, () => watchers.notifyConsumers()) : null,
    )
  }

  /** Only active brokers may join the ISR. */
  onBrokersChanged(epochs: ReadonlyMap<number, bigint>): void {
    this.#brokerEpochs = epochs
    this.#receive({ type: 'brokers-changed', epochs })
  }

  tick(nowMs: number): void {
    if (this.#leader === null) this.#maybeBecomeLeader(nowMs)
    if (this.#leader === null) return
    this.#readiness.resignIfLogUnusable(nowMs)
    this.#receive({ type: 'tick', nowMs })
  }

  /** The caller has already validated the fetch's epoch and offset against this log. */
  onFollowerFetched(fetched: FollowerFetched): void {
    const { replica, brokerEpoch, persistedOffset, logEndOffset, logStartOffset, nowMs, sequence } = fetched
    const epochStartOffset = this.#leader?.epochStartOffset ?? 0
    const fetch: LeaderEvent = {
      type: 'follower-fetched',
      replica,
      brokerEpoch,
      fetchOffset: fetched.awaitsEpochSync
        ? unsyncedOffset(persistedOffset, logStartOffset, epochStartOffset)
        : persistedOffset,
      logEndOffset,
      nowMs,
      isLogCorrupt: this.#log.corruption !== null,
      sequence,
    }
    const before = this.#leader?.progressOf(replica)
    if (before !== undefined && isOutdated(before, fetch)) return
    this.#followerLogStarts.update(replica, logStartOffset)
    this.#receive(fetch)
  }

  /** Call before serving the fetch that carries the report. The response could make the follower truncate. */
  onLogReport(replica: number, leaderEpoch: number, report: LogReport, nowMs: number): void {
    const { candidacy } = this.#readiness
    if (candidacy === null || leaderEpoch !== this.leaderEpoch) return
    candidacy.onReport(replica, report)
    this.#maybeBecomeLeader(nowMs)
  }

  /** Call when the log has everything that the leader has committed, or this replica is about to lead. */
  endCandidacy(): void {
    this.#readiness.endCandidacy()
  }

  /** The follower's next fetch is overdue, or has arrived after all. */
  setFollowerSilent(replica: number, isSilent: boolean): void {
    this.#receive({ type: 'follower-silent', replica, isSilent })
  }

  /** The lowest log start offset among the `alive` replicas, for DeleteRecords. */
  lowWatermark(alive: ReadonlyMap<number, bigint>): number {
    const others = this.#assigned.replicas.filter((replica) => replica !== this.#nodeId && alive.has(replica))
    return this.#followerLogStarts.lowest(others, this.records.durableLogStartOffset)
  }

  /** The log start offset that the follower last reported, or 0. */
  logStartOf(replica: number): number {
    return this.#followerLogStarts.lowest([replica], Number.POSITIVE_INFINITY)
  }

  setFollower(follower: FollowerListener | null): void {
    this.#follower = follower
  }

  /** While true, the log end offset is about to change. An earlier leader may have caused the truncation. */
  get isTruncating(): boolean {
    return this.#isTruncating
  }

  /**
   * As a follower: runs `truncate`, which removes the records from `offset` on. This broker cannot become leader until it
   * calls back.
   */
  truncate(
    offset: number,
    truncate: (log: PartitionLog, done: () => void) => void,
    nowMs: () => number,
    done: () => void,
  ): void {
    assert(this.#leader === null, 'a leader never truncates its log')
    this.#isTruncating = true
    // Drop an uncommitted DeleteRecords request: after the truncation, its offsets may hold other records.
    this.records.requestedStartOffset = 0
    const proceed = (): void =>
      truncate(this.#log, () => {
        this.#isTruncating = false
        this.#maybeBecomeLeader(nowMs())
        this.#follower?.onPositionChanged()
        done()
      })
    // Any other replica may drop committed records, and syncs an epoch again before it joins the ISR.
    if (this.isElectable) this.epochSync.prepareTruncation(offset, proceed)
    else proceed()
  }

  /** Switches to the copy of the log after a log directory move. */
  replaceLog(log: PartitionLog): void {
    // The copy still has the config from when the move began.
    log.updateConfig(this.#log.config)
    this.#log = log
    this.epochSync.onLogReplaced(log)
    log.setListener(this)
    this.#assignLeaderEpoch()
    this.#onLogAdvanced()
  }

  onLogRepaired(log: PartitionLog, nowMs: number): void {
    this.replaceLog(log)
    this.#maybeBecomeLeader(nowMs)
    this.#persistAll()
  }

  /** Marks the replica as deleted and fails everything that waits on it. */
  remove(code: number = errorCode.UNKNOWN_TOPIC_OR_PARTITION): void {
    this.#isRemoved = true
    this.#leader = null
    this.#follower = null
    this.#failAll(code)
    this.watchers.setDueTimer(null)
    this.watchers.notifyChanged()
  }

  onWritten(endOffset: number): void {
    this.#onLogAdvanced()
    // Consumers read only durable records, so sync at once whatever the producer's acks.
    if (this.#log.persistedOffset < endOffset) this.#log.requestDurable()
    this.watchers.notifyAppended()
  }

  onDurable(): void {
    this.#onLogAdvanced()
  }

  onFailed(fromOffset: number, code: number): void {
    this.#assignLeaderEpoch()
    this.#receive({ type: 'rolled-back', endOffset: this.#log.logEndOffset })
    // Remove all affected acks before failing any. An error response lets the client's next request append at the same
    // offsets.
    const failed = this.#takeAcksFrom(fromOffset)
    for (const ack of failed) ack.settle(code)
    this.#follower?.onAppendRolledBack()
    // The rolled-back records may have been the only ones of this epoch.
    if (this.#leader !== null) this.#countOwnLog(this.#leader)
  }

  onLogStartOffsetMoved(): void {
    this.watchers.notifyAdvanced()
  }

  onOffline(): void {
    this.#failAll(errorCode.KAFKA_STORAGE_ERROR)
    this.#follower?.onLogOffline()
    this.watchers.notifyChanged()
  }

  /** Starts leading if this broker is elected and its log is ready. */
  #maybeBecomeLeader(nowMs: number): void {
    if (!this.isElected || this.#leader !== null || this.#isTruncating) return
    if (!this.#readiness.prepare(this.#brokerEpochs, nowMs)) return

    assert(!this.#isTruncating, 'a leader epoch starts at a log end offset that stays')
    const log = this.#log
    this.#leader = new PartitionLeader({
      nodeId: this.#nodeId,
      partition: this.#assigned,
      settings: this.#settings,
      brokerEpochs: this.#brokerEpochs,
      endOffset: log.highWatermark,
      epochStartOffset: log.logEndOffset,
      highWatermark: log.highWatermark,
      nowMs,
      hosts: this.#hosts,
      isImpaired: (replica) => replicaImpairment(this.#impairments(), this.#assigned, replica) !== undefined,
    })

    this.#assignLeaderEpoch()
    this.#requests.onBecameLeader()
    this.#readiness.resignIfLogUnusable(nowMs)
    this.#onLogAdvanced()
    this.#persistAll()
  }

  /**
   * As the leader: adds the epoch to the epoch cache before it has a record. Otherwise a follower whose last
   * epoch is newer than every cached one would get no truncation point.
   */
  #assignLeaderEpoch(): void {
    if (this.#leader !== null) this.#log.assignLeaderEpoch(this.leaderEpoch)
  }

  /** Syncs data that a crash may have left unsynced. There may be no further append to trigger the sync. */
  #persistAll(): void {
    if (this.#log.persistedOffset < this.#log.writtenOffset) this.#log.requestDurable()
  }

  #onLogAdvanced(): void {
    if (this.#leader === null) this.#follower?.onPersisted()
    else this.#countOwnLog(this.#leader)
    // Complete acks=1 only after the high watermark has moved, because a response lets the client's next request begin.
    this.#writtenAcks.completeUpTo(this.#leaderAckOffset)
  }

  #countOwnLog({ epochStartOffset }: PartitionLeader): void {
    const endOffset = this.epochSync.syncAsLeader(this.leaderEpoch, epochStartOffset)
    this.#receive({ type: 'persisted', endOffset })
  }

  #onEpochSynced(): void {
    if (this.#leader === null) this.#follower?.onPositionChanged()
    else this.#onLogAdvanced()
  }

  #receive(event: LeaderEvent): void {
    if (this.#leader === null) return
    for (const effect of this.#leader.receive(event)) this.#execute(effect)
    this.#settleReplicatedAcks()
  }

  #execute(effect: LeaderEffect): void {
    switch (effect.type) {
      case 'advance-high-watermark':
        assert(effect.offset <= this.#log.logEndOffset, 'a leader commits only records that it has')
        this.#log.setHighWatermark(effect.offset)
        this.watchers.notifyAdvanced()
        return
      case 'complete-acks':
        this.#committedAcks.completeUpTo(effect.offset, effect.errorCode)
        return
      case 'fail-acks':
        // Step down first: an error response lets the client's next request append under the successor's
        // epoch.
        this.#leader = null
        this.#failAll(effect.errorCode)
        return
      case 'propose-isr': {
        const { type: _, ...change } = effect
        this.#requests.proposeIsr(change)
      }
    }
  }

  #takeAcksFrom(offset: number): PendingAck[] {
    return this.#ackQueues.flatMap((acks) => acks.takeFrom(offset))
  }

  #failAll(code: number): void {
    for (const ack of this.#takeAcksFrom(-1)) ack.settle(code)
    this.watchers.notifyAdvanced()
  }
}
