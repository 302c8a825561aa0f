/**
 * One partition on this broker: its log, its part in replication, and everybody who waits on either.
 *
 * It ties storage's events to the high watermark and to parked requests. It never decides who leads: the metadata
 * image does. Each leader epoch has its own leader machine, and its end fails what was parked under it (trap 11).
 */
import { isOutdated } from '../../coordination/replication/follower-progress.ts'
import type { LogSummary } from '../../coordination/replication/log-verification.ts'
import {
  type LeaderEffect,
  type LeaderEvent,
  type LeaderPartition,
  type LeaderSettings,
  mayBeElected,
  PartitionLeader,
} from '../../coordination/replication/partition-leader.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type AppendOptions, type AppendOutcome, appendFailure } from '../../storage/log/append-outcome.ts'
import type { LogListener } from '../../storage/log/log-listener.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { ControllerRequests } from './controller-requests.ts'
import { FollowerMarks } from './follower-marks.ts'
import { type ParkedAck, ParkedAcks } from './parked-acks.ts'
import type { PartitionController } from './partition-controller.ts'
import { type PartitionCopier, PartitionWatchers } from './partition-watchers.ts'
import type { UnverifiedLog } from './unverified-log.ts'

/** What a partition must know beside its log. */
export interface PartitionFacts {
  readonly nodeId: number
  readonly topicId: string
  readonly assigned: LeaderPartition
  readonly settings: LeaderSettings
  /** Active brokers and their epochs. */
  readonly brokerEpochs: ReadonlyMap<number, bigint>
  readonly controller: PartitionController
  readonly nowMs: number
  /** Set for a log that existed before this process. */
  readonly unverified?: UnverifiedLog | null
  /** Keeps the log as a stray directory and replaces this partition with an empty one. */
  readonly setAside?: (partition: Partition) => void
}

/** One fetch of a follower, as far as the leader believes it. */
export interface FollowerFetched {
  readonly replica: number
  readonly brokerEpoch: bigint
  /** It has persisted everything before. */
  readonly persistedOffset: number
  readonly logEndOffset: number
  /** -1 when it does not say. */
  readonly logStartOffset: number
  readonly nowMs: number
  /** Which of its fetches this is; 0 when it does not say. */
  readonly order: number
}

export class Partition implements LogListener {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly watchers = new PartitionWatchers<Partition>(this)
  #log: PartitionLog
  #assigned: LeaderPartition
  #settings: LeaderSettings
  #brokerEpochs: ReadonlyMap<number, bigint>
  #gone = false
  readonly #nodeId: number
  readonly #requests: ControllerRequests
  /** Set while this node leads and the log is ready for it. */
  #leader: PartitionLeader | null = null
  #isCutting = false
  /** Verification has found a fuller log, but a pending ISR proposal keeps the leader from resigning. */
  #isYielding = false
  #unverified: UnverifiedLog | null
  readonly #setAside: PartitionFacts['setAside']
  #copier: PartitionCopier | null = null
  readonly #followerMarks = new FollowerMarks()
  readonly #writtenAcks = new ParkedAcks()
  readonly #committedAcks = new ParkedAcks()

  constructor(log: PartitionLog, facts: PartitionFacts) {
    this.topic = log.topic
    this.topicId = facts.topicId
    this.index = log.partition
    this.#log = log
    this.#nodeId = facts.nodeId
    const id = { topic: this.topic, topicId: this.topicId, partition: this.index }
    this.#requests = new ControllerRequests(facts.controller, id, () =>
      this.#receive({ type: 'isr-refused' }),
    )
    this.#assigned = facts.assigned
    this.#settings = facts.settings
    this.#brokerEpochs = facts.brokerEpochs
    this.#unverified = facts.unverified ?? null
    this.#setAside = facts.setAside
    log.setListener(this)
    this.#lead(facts.nowMs)
    if (this.#leader === null) this.#persistAll()
  }

  get log(): PartitionLog {
    return this.#log
  }

  get leaderEpoch(): number {
    return this.#assigned.leaderEpoch
  }

  /** As the committed metadata has it. */
  get assigned(): LeaderPartition {
    return this.#assigned
  }

  /** Whether this replica may be elected, as the committed metadata has it. */
  get isTrusted(): boolean {
    return mayBeElected(this.#assigned, this.#nodeId)
  }

  get isLeader(): boolean {
    return this.#leader !== null
  }

  /** The leader machine; null while another node leads. */
  get leader(): PartitionLeader | null {
    return this.#leader
  }

  /** 0, or the code with which an acks=all append is refused before it is made: too few replicas are in sync. */
  get acksAllError(): number {
    return this.#leader === null ? errorCode.NOT_LEADER_OR_FOLLOWER : this.#leader.appendRefusal
  }

  /**
   * True while the high watermark is not known to have reached what earlier leaders committed: what is latest cannot
   * be told yet.
   */
  get isHighWatermarkBehind(): boolean {
    return this.#leader !== null && this.#leader.epochStartOffset > this.#log.highWatermark
  }

  /** 0, or why a client's request for the current leader cannot be served here. */
  leaderError(currentLeaderEpoch: number): number {
    const code = this.replicaError(currentLeaderEpoch)
    if (code === 0 && (this.#leader === null || this.#isYielding)) return errorCode.NOT_LEADER_OR_FOLLOWER
    return code
  }

  /** 0, or why a request that any replica may serve cannot be served here (KIP-392). */
  replicaError(currentLeaderEpoch: number): number {
    if (this.#gone) return errorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (this.#log.isOffline || this.#lacksItsEnd()) return errorCode.KAFKA_STORAGE_ERROR
    if (currentLeaderEpoch >= 0 && currentLeaderEpoch < this.leaderEpoch) return errorCode.FENCED_LEADER_EPOCH
    if (currentLeaderEpoch > this.leaderEpoch) return errorCode.UNKNOWN_LEADER_EPOCH
    return 0
  }

  /** Nobody may take the end of a damaged log for that of the partition, and cut his own to it. */
  #lacksItsEnd(): boolean {
    return this.#log.corruption?.isEndUnknown === true && this.#assigned.replicas.length > 1
  }

  append(records: Buffer, options: Omit<AppendOptions, 'leaderEpoch'>): AppendOutcome {
    // A deposed leader appends nothing, whatever was checked before.
    if (this.#leader === null)
      return appendFailure(errorCode.NOT_LEADER_OR_FOLLOWER, 'this broker does not lead the partition')
    return this.#log.append(records, { ...options, leaderEpoch: this.leaderEpoch })
  }

  /**
   * acks=1 succeeds below this offset. A write is enough, unless `flush.messages` demands a sync or the leader is alone
   * in the ISR. In that case Kafka's clients expect to read their record at once, so the high watermark must cover it.
   */
  get #leaderAckOffset(): number {
    const log = this.#log
    const mustPersist = log.config.durability.kind !== 'group-commit' || this.#assigned.isr.length === 1
    return mustPersist ? log.persistedOffset : log.writtenOffset
  }

  /** Settles when the leader has stored everything below `endOffset` (acks=1). */
  whenWritten(ack: ParkedAck): void {
    if (this.#leader === null) ack.settle(errorCode.NOT_LEADER_OR_FOLLOWER)
    else if (this.#leaderAckOffset >= ack.endOffset) ack.settle(0)
    else this.#writtenAcks.park(ack)
  }

  /** Settles when the high watermark reaches `endOffset` (acks=all). */
  whenCommitted(ack: ParkedAck): void {
    if (this.#leader === null) ack.settle(errorCode.NOT_LEADER_OR_FOLLOWER)
    else if (this.#log.highWatermark >= ack.endOffset) ack.settle(0)
    // Who waited when the replicas became too few was told so; it may stay so for days.
    else if (this.acksAllError !== 0) ack.settle(errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
    else this.#committedAcks.park(ack)
  }

  /** The image says something new of the partition; what was parked under an older epoch is turned away. */
  assignmentChanged(assigned: LeaderPartition, settings: LeaderSettings, nowMs: number): void {
    const before = this.#assigned
    if (assigned.partitionEpoch <= before.partitionEpoch) return
    const isNewEpoch = assigned.leaderEpoch !== before.leaderEpoch
    this.#assigned = assigned
    this.#settings = settings
    this.#requests.onNewPartitionEpoch()
    this.#receive({ type: 'partition-committed', partition: assigned, settings, nowMs })
    this.#followerMarks.keepOnly(assigned.replicas)
    if (isNewEpoch) this.#unverified?.onNewEpoch()
    if (assigned.leader === this.#nodeId) this.#lead(nowMs)
    else if (isNewEpoch) this.#persistAll()
    if (isNewEpoch || assigned.replicas !== before.replicas) this.watchers.notifyChanged()
    if (isNewEpoch) this.watchers.notifyAdvanced()
  }

  settingsChanged(settings: LeaderSettings): void {
    this.#settings = settings
    this.#receive({ type: 'settings-changed', settings })
    // Where flushing was relaxed until now it counted before it was on the disk.
    this.#persistAll()
  }

  /** Active brokers and their epochs; only these may come into the in-sync set. */
  brokersChanged(epochs: ReadonlyMap<number, bigint>): void {
    this.#brokerEpochs = epochs
    this.#receive({ type: 'brokers-changed', epochs })
  }

  /** Some part of the lag time has passed. */
  tick(nowMs: number): void {
    if (this.#unverified !== null) this.#lead(nowMs)
    if (this.#leader === null) return
    this.#giveUpIfUnfit(nowMs)
    this.#receive({ type: 'tick', nowMs })
  }

  /** A follower has fetched from this leader, of an epoch and from an offset that fit this log. */
  followerFetched(fetched: FollowerFetched): void {
    const { replica, persistedOffset, logStartOffset, ...told } = fetched
    const fetch = { ...told, fetchOffset: persistedOffset, isLogDamaged: this.#log.corruption !== null }
    const before = this.#leader?.progressOf(replica)
    if (before !== undefined && isOutdated(before, fetch)) return
    this.#followerMarks.note(replica, logStartOffset)
    this.#receive({ type: 'follower-fetched', replica, ...fetch })
  }

  /** Must be called before the fetch that carries the summary is served, which would make the follower truncate. */
  onLogSummary(
    replica: number,
    brokerEpoch: bigint,
    leaderEpoch: number,
    summary: LogSummary,
    nowMs: number,
  ): void {
    if (this.#unverified === null || leaderEpoch !== this.leaderEpoch) return
    this.#unverified.onSummary(replica, brokerEpoch, summary, nowMs)
    this.#lead(nowMs)
  }

  /** As a follower: the log has everything that the leader has committed. */
  markVerified(): void {
    this.#unverified = null
  }

  /** As a follower: keeps committed records that the leader lacks. Returns false if the topic accepts their loss. */
  setAside(): boolean {
    if (this.#settings.allowsUnclean === true || this.#setAside === undefined) return false
    this.#setAside(this)
    return true
  }

  /** A follower owes this leader its next fetch for too long, or is heard again. */
  followerSilent(replica: number, isSilent: boolean): void {
    this.#receive({ type: 'follower-silent', replica, isSilent })
  }

  /** The first offset that any replica of `alive` may still hold, as far as the leader knows (DeleteRecords). */
  lowWatermark(alive: ReadonlyMap<number, bigint>): number {
    const others = this.#assigned.replicas.filter((replica) => replica !== this.#nodeId && alive.has(replica))
    return this.#followerMarks.lowest(others, this.#log.logStartOffset)
  }

  /** Where a follower's log begins, as it last told; 0 when it told nothing. */
  logStartOf(replica: number): number {
    return this.#followerMarks.lowest([replica], Number.POSITIVE_INFINITY)
  }

  /** From now on `copier` keeps this partition's log equal to its leader's; null: nobody does. */
  setCopier(copier: PartitionCopier | null): void {
    this.#copier = copier
  }

  /** Appends what a leader of that epoch has sent. */
  appendFromLeader(
    records: Buffer,
    leaderEpoch: number,
    nowMs: number,
    released?: () => void,
  ): AppendOutcome {
    if (this.#leader !== null || leaderEpoch !== this.leaderEpoch) {
      released?.()
      return appendFailure(errorCode.FENCED_LEADER_EPOCH, 'the records are of another leader epoch')
    }
    const options = { origin: 'replica', leaderEpoch, nowMs } as const
    return this.#log.append(records, released === undefined ? options : { ...options, released })
  }

  /** As a follower: consumers may read up to here. */
  followHighWatermark(offset: number): void {
    if (this.#leader !== null) return
    this.#log.setHighWatermark(offset)
    this.watchers.notifyAdvanced()
  }

  /** As a follower: what the leader has deleted goes here too. */
  followLogStart(offset: number): void {
    if (this.#leader === null) this.#log.deleteRecordsBefore(offset)
  }

  /** A cut is under way, perhaps for a leader that is one no more: the log still ends where it soon will not. */
  get isCutting(): boolean {
    return this.#isCutting
  }

  /** As a follower: runs `cut` on the log, which calls back when it is over. Until then this node does not lead. */
  cut(cut: (log: PartitionLog, done: () => void) => void, nowMs: () => number, done: () => void): void {
    this.#isCutting = true
    cut(this.#log, () => {
      this.#isCutting = false
      this.#lead(nowMs())
      this.#copier?.cutEnded()
      done()
    })
  }

  /** The log moved to another directory; the same records, another owner of files. */
  replaceLog(log: PartitionLog): void {
    // The copy still has those of the time when it was begun, perhaps hours ago.
    log.updateConfig(this.#log.config)
    this.#log = log
    log.setListener(this)
    this.#beginEpoch()
    this.#advance()
  }

  /** The replica is deleted: nothing that waits will ever be. */
  remove(code: number = errorCode.UNKNOWN_TOPIC_OR_PARTITION): void {
    this.#gone = true
    this.#leader = null
    this.#copier = null
    this.#failAll(code)
    this.watchers.notifyChanged()
  }

  written(endOffset: number): void {
    this.#advance()
    // Nobody may read what is not durable, whatever its producer waits for, so it is made so at once.
    if (this.#log.persistedOffset < endOffset) this.#log.requestDurable()
    this.watchers.notifyAppended()
  }

  durable(): void {
    this.#advance()
  }

  failed(fromOffset: number, code: number): void {
    this.#beginEpoch()
    this.#receive({ type: 'taken-back', endOffset: this.#log.logEndOffset })
    // All are taken first: a refusal lets its client's next request begin, whose records are at these offsets and count.
    const failed = [...this.#writtenAcks.takeFrom(fromOffset), ...this.#committedAcks.takeFrom(fromOffset)]
    for (const ack of failed) ack.settle(code)
    this.#copier?.appendTakenBack()
  }

  logStartOffsetMoved(): void {
    this.watchers.notifyAdvanced()
  }

  offline(): void {
    this.#failAll(errorCode.KAFKA_STORAGE_ERROR)
    this.#copier?.logOffline()
    this.watchers.notifyChanged()
  }

  /** Starts leading if this broker is elected and its log is ready. Stops again if verification finds a fuller log. */
  #lead(nowMs: number): void {
    if (this.#assigned.leader !== this.#nodeId || this.#isCutting || this.#gone) return
    if (!this.#verify(nowMs) || this.#leader !== null) return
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
    })
    this.#beginEpoch()
    this.#requests.onBecameLeader()
    this.#giveUpIfUnfit(nowMs)
    this.#advance()
    this.#persistAll()
  }

  /** Returns whether this replica may lead. */
  #verify(nowMs: number): boolean {
    const log = this.#log
    this.#isYielding = false
    // A leader with a corrupt or offline log resigns in any case.
    if (this.#unverified === null || log.corruption !== null || log.isOffline)
      return !this.#requests.hasPendingProposal
    const verdict = this.#unverified.decide(log, {
      partition: this.#assigned,
      brokerEpochs: this.#brokerEpochs,
      allowsUnclean: this.#settings.allowsUnclean === true,
      nowMs,
    })
    this.#isYielding = verdict.kind !== 'lead'
    // A proposal that may still commit decides who is in the ISR, so neither side may change roles before it.
    if (this.#requests.hasPendingProposal) return false
    if (verdict.kind === 'lead') {
      if (verdict.isVerified) this.#unverified = null
      return true
    }
    if (this.#leader !== null)
      this.#carryOut({ type: 'fail-acks', errorCode: errorCode.NOT_LEADER_OR_FOLLOWER })
    if (verdict.kind === 'transfer') {
      const isr = verdict.isr.map((brokerId) => ({
        brokerId,
        brokerEpoch: this.#brokerEpochs.get(brokerId) ?? -1n,
      }))
      this.#requests.proposeIsr({
        leaderEpoch: this.leaderEpoch,
        partitionEpoch: this.#assigned.partitionEpoch,
        isr,
        lost: [],
      })
    }
    return false
  }

  /**
   * As a leader: the log knows this epoch also before it has a record of it. Followers with records of an epoch that is later
   * than all that the log knows would not be told where to cut theirs.
   */
  #beginEpoch(): void {
    if (this.#leader !== null) this.#log.assignLeaderEpoch(this.leaderEpoch)
  }

  /** What a crash left in the file was perhaps never synced, and no append may come to have it synced. */
  #persistAll(): void {
    if (this.#log.persistedOffset < this.#log.writtenOffset) this.#log.requestDurable()
  }

  /**
   * A damaged log must not be built upon: another replica may lead, and this one then fetch what is bad again. Where the
   * directory has failed nothing can be served at all.
   */
  #giveUpIfUnfit(nowMs: number): void {
    const { corruption, isOffline } = this.#log
    const reason = isOffline ? 'the log directory is offline' : (corruption?.reason ?? null)
    if (reason === null || this.#assigned.replicas.length === 1) return
    this.#requests.resign(this.leaderEpoch, reason, nowMs)
  }

  #advance(): void {
    if (this.#leader !== null) this.#receive({ type: 'persisted', endOffset: this.#log.persistedOffset })
    else this.#copier?.persistedMoved()
    // After the high watermark has moved, because a response lets the client's next request begin.
    this.#writtenAcks.reached(this.#leaderAckOffset)
  }

  #receive(event: LeaderEvent): void {
    if (this.#leader === null) return
    for (const effect of this.#leader.receive(event)) this.#carryOut(effect)
  }

  #carryOut(effect: LeaderEffect): void {
    switch (effect.type) {
      case 'advance-high-watermark':
        this.#log.setHighWatermark(effect.offset)
        this.watchers.notifyAdvanced()
        return
      case 'complete-acks':
        this.#committedAcks.reached(effect.offset, effect.errorCode)
        return
      case 'fail-acks':
        // First of all: a refusal lets its client's next request begin, which would append under the successor's epoch.
        this.#leader = null
        this.#failAll(effect.errorCode)
        return
      case 'propose-isr': {
        const { type: _, ...change } = effect
        this.#requests.proposeIsr(change)
      }
    }
  }

  #failAll(code: number): void {
    this.#writtenAcks.failFrom(-1, code)
    this.#committedAcks.failFrom(-1, code)
    this.watchers.notifyAdvanced()
  }
}
