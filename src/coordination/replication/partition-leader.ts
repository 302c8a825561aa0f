/**
 * The leader state machine of one partition in one leader epoch: the ISR, the high watermark and acks=all.
 *
 * An ISR shrink takes effect only when the controller has committed it. An expansion counts the new member
 * from the proposal on (KIP-497). Acks complete only by the high watermark of their own epoch, and fail when
 * that epoch ends. The high watermark does not advance while the ISR is below its minimum (KIP-966). With one
 * replica it equals the persisted offset.
 *
 * Every electable replica has every acknowledged record. So an ISR below its minimum acknowledges acks=1 only after the controller has
 * removed the eligible leader replicas, which would lack those records.
 */

import { assert } from '../../common/assert.ts'
import { countHosts, type Hosts, NO_HOSTS } from '../../common/hosts.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  applyFetch,
  type FollowerProgress,
  isLagging,
  isOutdated,
  markCaughtUp,
  unknownFollower,
} from './follower-progress.ts'
import { isrSurplus } from './insync-replicas.ts'
import { replicationLimits } from './limits.ts'

/** A partition in the committed metadata. */
export interface LeaderPartition {
  readonly leader: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly replicas: readonly number[]
  /** The replicas that a reassignment is adding. */
  readonly addingReplicas?: readonly number[]
  readonly isr: readonly number[]
  /** Replicas outside the ISR that have every committed record. */
  readonly eligibleLeaderReplicas?: readonly number[]
  /** 1 after an unclean election. */
  readonly leaderRecoveryState?: number
}

/** Whether the replica is in the ISR or is an eligible leader replica (KIP-966). */
export function mayBeElected(
  { isr, eligibleLeaderReplicas = [] }: LeaderPartition,
  replica: number,
): boolean {
  return isr.includes(replica) || eligibleLeaderReplicas.includes(replica)
}

export interface LeaderSettings {
  /** `min.insync.replicas` */
  readonly insyncReplicasMin: number
  /** `replica.lag.time.max.ms` */
  readonly lagMsMax: number
  /** `unclean.leader.election.enable` */
  readonly allowsUnclean?: boolean
  /** `restarted.leader.wait.ms`, or -1 for no limit. */
  readonly restartWaitMs: number
}

export type LeaderEvent =
  /** The local log is persisted below `endOffset`: durable under group commit, otherwise written. */
  | { readonly type: 'persisted'; readonly endOffset: number }
  /** A failed write rolled the log back to `endOffset`, possibly below the epoch's start offset. */
  | { readonly type: 'rolled-back'; readonly endOffset: number }
  /** A follower fetched: it has persisted everything before `fetchOffset`, and its log ends at `logEndOffset`. */
  | {
      readonly type: 'follower-fetched'
      readonly replica: number
      readonly brokerEpoch: bigint
      readonly fetchOffset: number
      /** At or past `fetchOffset`, which is the default. */
      readonly logEndOffset?: number
      readonly nowMs: number
      /** The leader's own log is corrupt, which may be why the follower makes no progress. */
      readonly isLogCorrupt?: boolean
      /** The follower's fetch sequence number, if it sent one. */
      readonly sequence?: number
    }
  /** The follower's next fetch is long overdue, or has arrived after all. */
  | { readonly type: 'follower-silent'; readonly replica: number; readonly isSilent: boolean }
  /** The controller committed a change of leader, epoch or ISR. */
  | {
      readonly type: 'partition-committed'
      readonly partition: LeaderPartition
      /**
       * The configs from the same metadata image. An outdated `min.insync.replicas` could make the new ISR look large
       * enough.
       */
      readonly settings?: LeaderSettings
      readonly nowMs: number
    }
  /** An acks=1 write waits for `isrEndOffset`, and the ISR is below its minimum. */
  | { readonly type: 'acks-one-waiting' }
  /** The controller definitively rejected the proposed ISR. */
  | { readonly type: 'isr-rejected' }
  /** The epochs of the active brokers. Only these may join the ISR. */
  | { readonly type: 'brokers-changed'; readonly epochs: ReadonlyMap<number, bigint> }
  | { readonly type: 'settings-changed'; readonly settings: LeaderSettings }
  /** Sent several times per `replica.lag.time.max.ms`. */
  | { readonly type: 'tick'; readonly nowMs: number }

export interface IsrMember {
  readonly brokerId: number
  readonly brokerEpoch: bigint
}

export type IsrChangeReason = 'caught-up' | 'lagging' | 'silent' | 'lost-records' | 'acks-one'

export type LeaderEffect =
  | { readonly type: 'advance-high-watermark'; readonly offset: number }
  /** Complete every acks=all at or below `offset`, with 0 or NOT_ENOUGH_REPLICAS_AFTER_APPEND. */
  | { readonly type: 'complete-acks'; readonly offset: number; readonly errorCode: number }
  /** The epoch has ended. Fail every pending ack. */
  | { readonly type: 'fail-acks'; readonly errorCode: number }
  /** Send this ISR to the controller. The outcome arrives as an event. */
  | {
      readonly type: 'propose-isr'
      readonly leaderEpoch: number
      readonly partitionEpoch: number
      readonly isr: readonly IsrMember[]
      /** Followers that must not be elected, because they lack acknowledged records or are about to. */
      readonly lost: readonly number[]
      readonly reason: IsrChangeReason
    }

const NO_EFFECTS: readonly LeaderEffect[] = []

export class PartitionLeader {
  readonly #nodeId: number
  #partition: LeaderPartition
  #settings: LeaderSettings
  #endOffset: number
  #highWatermark: number
  #isrEndOffset = 0
  #epochStartOffset: number
  #hasEnded = false
  /** As of the last fetch. */
  #isLogCorrupt = false
  #followers = new Map<number, FollowerProgress>()
  #proposed: ReadonlySet<number> | null = null
  /** A follower outside the ISR that the high watermark waits for. See `#maybeAwaitJoin`. */
  #joining: { readonly replica: number; readonly untilMs: number } | null = null
  /** The last proposal was rejected. Expansions wait for the next tick or metadata change. */
  #wasRejected = false
  #brokerEpochs: ReadonlyMap<number, bigint> = new Map()
  readonly #silent = new Set<number>()
  readonly #isImpaired: (replica: number) => boolean
  readonly #hosts: () => Hosts

  constructor(options: {
    readonly nodeId: number
    readonly partition: LeaderPartition
    readonly settings: LeaderSettings
    readonly brokerEpochs: ReadonlyMap<number, bigint>
    /** A lower bound of the local log's persisted offset. `persisted` events raise it. */
    readonly endOffset: number
    /**
     * The log end offset, persisted or not, at the start of the epoch. Every record committed earlier lies
     * below it, so a follower must reach it to join the ISR.
     */
    readonly epochStartOffset: number
    /** From the checkpoint. It is a lower bound of what is committed. */
    readonly highWatermark: number
    readonly nowMs: number
    /** Whether the metadata says that the replica cannot work. The next tick notices a change. */
    readonly isImpaired?: (replica: number) => boolean
    /** The hosts in the current metadata. */
    readonly hosts?: (() => Hosts) | undefined
  }) {
    this.#hosts = options.hosts ?? (() => NO_HOSTS)
    this.#isImpaired = options.isImpaired ?? (() => false)
    this.#nodeId = options.nodeId
    this.#partition = options.partition
    this.#settings = options.settings
    this.#brokerEpochs = options.brokerEpochs
    this.#endOffset = options.endOffset
    this.#highWatermark = options.highWatermark
    this.#epochStartOffset = options.epochStartOffset
    for (const replica of options.partition.replicas) {
      if (replica !== this.#nodeId) this.#followers.set(replica, unknownFollower(options.nowMs))
    }
  }

  get highWatermark(): number {
    return this.#highWatermark
  }

  /** The committed ISR. */
  get isr(): readonly number[] {
    return this.#partition.isr
  }

  get isLeader(): boolean {
    return !this.#hasEnded
  }

  get epochStartOffset(): number {
    return this.#epochStartOffset
  }

  get isUnderReplicated(): boolean {
    return this.#partition.isr.length < this.#partition.replicas.length
  }

  get isrHostCount(): number {
    return countHosts(this.#hosts(), this.#partition.isr)
  }

  /** The ISR size minus its minimum. acks=all is rejected while this is negative. */
  get isrSurplus(): number {
    return this.#spareIn(this.#partition.isr)
  }

  #spareIn(members: readonly number[]): number {
    return isrSurplus(this.#partition, members, this.#settings.insyncReplicasMin, this.#hosts())
  }

  /** Undefined if the broker is not a follower. */
  progressOf(replica: number): FollowerProgress | undefined {
    return this.#followers.get(replica)
  }

  /**
   * Whether the replica lacks committed records but is electable, or will be once the pending proposal
   * commits. It must neither append nor truncate until the controller has decided.
   */
  isElectableDespiteLoss(replica: number, logEndOffset: number): boolean {
    if (this.#hasEnded || logEndOffset >= this.#requiredEndOffset(replica)) return false
    return this.#isInMaximalIsr(replica) || mayBeElected(this.#partition, replica)
  }

  /**
   * A follower whose log ends below this offset has lost records that may be committed.
   *
   * Until the high watermark reaches the epoch's start offset, the leader does not know what earlier leaders committed.
   * So the follower must also keep every record of earlier epochs that it has reported.
   */
  #requiredEndOffset(replica: number): number {
    const reachedOffset = this.#followers.get(replica)?.reachedOffset ?? 0
    return Math.max(this.#highWatermark, Math.min(reachedOffset, this.#epochStartOffset))
  }

  /** NOT_ENOUGH_REPLICAS if an acks=all append must be rejected, otherwise 0. */
  get appendError(): number {
    return this.#hasMinIsr() ? 0 : errorCode.NOT_ENOUGH_REPLICAS
  }

  /** Replicas that a reassignment adds do not count. */
  get lacksOneReplicaAtMost(): boolean {
    const { replicas, isr, addingReplicas = [] } = this.#partition
    return (
      replicas.filter((replica) => !isr.includes(replica) && !addingReplicas.includes(replica)).length <= 1
    )
  }

  get #eligibleReplicas(): readonly number[] {
    return this.#partition.eligibleLeaderReplicas ?? []
  }

  /** Every electable replica has the records below this offset. It exceeds the high watermark if too small an ISR accepts acks=1. */
  get isrEndOffset(): number {
    return Math.max(this.#highWatermark, this.#isrEndOffset)
  }

  receive(event: LeaderEvent): readonly LeaderEffect[] {
    switch (event.type) {
      case 'persisted':
        if (event.endOffset <= this.#endOffset) return NO_EFFECTS
        this.#endOffset = event.endOffset
        return this.#maybeAdvanceHighWatermark()
      case 'rolled-back':
        this.#onRolledBack(event.endOffset)
        return NO_EFFECTS
      case 'follower-fetched':
        return this.#onFollowerFetched(event)
      case 'follower-silent':
        if (event.isSilent) this.#silent.add(event.replica)
        else this.#silent.delete(event.replica)
        return this.#maybeAdvanceHighWatermark()
      case 'partition-committed':
        return this.#onPartitionCommitted(event)
      case 'acks-one-waiting':
        return this.#maybeRemoveEligible()
      case 'isr-rejected':
        this.#proposed = null
        this.#wasRejected = true
        return this.#maybeAdvanceHighWatermark()
      case 'brokers-changed':
        this.#brokerEpochs = event.epochs
        this.#wasRejected = false
        return this.#maybeExpandIsr()
      case 'settings-changed':
        this.#settings = event.settings
        return this.#maybeAdvanceHighWatermark()
      case 'tick':
        return this.#tick(event.nowMs)
    }
  }

  /**
   * The leader never persisted the rolled-back records. Followers cannot fetch them, so joining the ISR must not
   * require them.
   */
  #onRolledBack(endOffset: number): void {
    this.#epochStartOffset = Math.min(this.#epochStartOffset, endOffset)
    this.#highWatermark = Math.min(this.#highWatermark, endOffset)
    this.#isrEndOffset = Math.min(this.#isrEndOffset, endOffset)
    this.#endOffset = Math.min(this.#endOffset, endOffset)
  }

  #hasMinIsr(): boolean {
    return this.isrSurplus >= 0
  }

  /** The high watermark waits for the committed ISR and for proposed members (KIP-497). */
  #isInMaximalIsr(replica: number): boolean {
    return this.#partition.isr.includes(replica) || this.#proposed?.has(replica) === true
  }

  #maybeAdvanceHighWatermark(): readonly LeaderEffect[] {
    if (this.#hasEnded) return NO_EFFECTS
    let lowest = this.#endOffset
    for (const [replica, { endOffset }] of this.#followers) {
      if (!this.#isInMaximalIsr(replica) && replica !== this.#joining?.replica) continue
      if (endOffset === null) return this.#maybeRemoveSilent()
      lowest = Math.min(lowest, endOffset)
    }

    // A leader commits the records of earlier epochs all at once, when every member has synced this epoch (`log-position.ts`).
    if (lowest <= this.#highWatermark || lowest < this.#epochStartOffset) return this.#maybeRemoveSilent()
    if (!this.#hasMinIsr()) {
      if (this.lacksOneReplicaAtMost && this.#eligibleReplicas.length === 0)
        this.#isrEndOffset = Math.max(this.#isrEndOffset, lowest)
      // Consumers must not see records that the eligible leader replicas may lack (KIP-966). Producers get an
      // error.
      return [
        { type: 'complete-acks', offset: lowest, errorCode: errorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND },
      ]
    }

    this.#highWatermark = lowest
    return [
      { type: 'advance-high-watermark', offset: lowest },
      { type: 'complete-acks', offset: lowest, errorCode: 0 },
      ...this.#maybeRemoveSilent(),
    ]
  }

  /**
   * Without this, two planned stops lose records:
   *
   * 1. Of two replicas with a minimum ISR of 2, the follower stops. It stays eligible, because nothing commits without it.
   * 2. The leader acknowledges acks=1, and stops.
   * 3. The follower starts and is elected, and the old leader truncates to its log.
   *
   * It is done on demand, so that a topic which gets only acks=all keeps its second electable replica.
   */
  #maybeRemoveEligible(): readonly LeaderEffect[] {
    const mayPropose = this.#proposed === null && !this.#wasRejected && !this.#hasEnded
    if (!mayPropose || this.#eligibleReplicas.length === 0) return NO_EFFECTS
    return this.#propose(this.#partition.isr, 'acks-one', this.#eligibleReplicas)
  }

  /**
   * Removes silent followers early, if the rest satisfy the minimum ISR and are a majority of the replicas.
   * Without the majority, a short silence under `min.insync.replicas=1` would leave records on a single disk.
   */
  #maybeRemoveSilent(): readonly LeaderEffect[] {
    if (this.#silent.size === 0 || this.#proposed !== null || this.#wasRejected) return NO_EFFECTS
    const { isr, replicas, addingReplicas = [] } = this.#partition
    const kept = isr.filter((replica) => !this.#silent.has(replica) || !this.#isBehind(replica))
    const majority = Math.floor((replicas.length - addingReplicas.length) / 2) + 1
    const isEnough = countHosts(this.#hosts(), kept) >= majority && this.#spareIn(kept) >= 0
    if (kept.length === isr.length || !isEnough) return NO_EFFECTS
    return this.#propose(kept, 'silent')
  }

  #isBehind(replica: number): boolean {
    return (this.#followers.get(replica)?.endOffset ?? 0) < this.#endOffset
  }

  #onFollowerFetched(event: Extract<LeaderEvent, { type: 'follower-fetched' }>): readonly LeaderEffect[] {
    const before = this.#followers.get(event.replica)
    if (before === undefined || this.#hasEnded) return NO_EFFECTS
    // Ignore a delayed fetch from an earlier incarnation, whose data may be lost (KIP-903).
    if (event.brokerEpoch < before.brokerEpoch || isOutdated(before, event)) return NO_EFFECTS
    const after = applyFetch(before, event, this.#endOffset)
    this.#followers.set(event.replica, after)
    this.#silent.delete(event.replica)
    this.#isLogCorrupt = event.isLogCorrupt === true
    if (!this.#endOverdueJoin(event.nowMs) && after.caughtUpMs > before.caughtUpMs)
      this.#maybeAwaitJoin(event.replica, after)

    const { fetchOffset, logEndOffset = fetchOffset } = event
    // A follower that fetches again during a sync repeats its persisted offset.
    const isWaiting = this.#isLogCorrupt || fetchOffset < logEndOffset
    const isStalled = !isWaiting && before.endOffset !== null && fetchOffset <= before.endOffset
    const lost = this.#maybeRemoveForLoss(event.replica, logEndOffset, isStalled)
    return [...lost, ...this.#maybeExpandIsr(event.replica), ...this.#maybeAdvanceHighWatermark()]
  }

  /**
   * Removes an electable follower that has lost committed records. While the ISR is below its minimum, the
   * committed offset is unknown. An eligible replica that stalls before it may join the ISR may then have lost
   * records too, and waits for this removal.
   */
  #maybeRemoveForLoss(replica: number, logEndOffset: number, isStalled: boolean): readonly LeaderEffect[] {
    if (this.#proposed !== null || !mayBeElected(this.#partition, replica)) return NO_EFFECTS
    const mayHaveLostRecords = isStalled && !this.#hasMinIsr() && !this.#partition.isr.includes(replica)
    const requiredOffset = mayHaveLostRecords
      ? Math.max(this.#joinOffset, this.#epochStartOffset)
      : this.#requiredEndOffset(replica)
    if (logEndOffset >= requiredOffset) return NO_EFFECTS
    return this.#propose(
      this.#partition.isr.filter((member) => member !== replica),
      'lost-records',
      [replica],
    )
  }

  /**
   * Adds followers that have reached both the join offset and the epoch's start. The candidates are the
   * follower that is fetching now and those at the log end, whose next fetch may be far off.
   */
  #maybeExpandIsr(fetching: number | null = null): readonly LeaderEffect[] {
    if (!this.#mayExpandIsr()) return NO_EFFECTS
    const joining: number[] = []
    for (const [replica, follower] of this.#followers) {
      const hasAll = follower.endOffset !== null && follower.endOffset >= this.#endOffset
      if ((hasAll || replica === fetching) && this.#mayJoinIsr(replica, follower)) joining.push(replica)
    }
    if (joining.length === 0) return NO_EFFECTS
    if (joining.some((replica) => replica === this.#joining?.replica)) this.#joining = null
    return this.#propose([...this.#partition.isr, ...joining], 'caught-up')
  }

  /**
   * Under steady load, a follower that is a little slower than the ISR never reaches the high watermark. So the high watermark
   * waits for it, as in Kafka, but only briefly and only for a follower that is close behind. An ISR below its minimum waits longer,
   * because consumers get nothing until the follower has joined.
   */
  #maybeAwaitJoin(replica: number, follower: FollowerProgress): void {
    if (!this.#mayExpandIsr() || !this.#mayJoinIsr(replica, follower, 0)) return
    const waitMs = this.#hasMinIsr() ? replicationLimits.joinWaitMs : replicationLimits.neededJoinWaitMs
    if (follower.lastFetchMs - follower.caughtUpMs <= waitMs)
      this.#joining ??= { replica, untilMs: follower.lastFetchMs + waitMs }
  }

  /** Returns whether a wait has ended. */
  #endOverdueJoin(nowMs: number): boolean {
    if (this.#joining === null || nowMs < this.#joining.untilMs) return false
    this.#joining = null
    return true
  }

  #mayExpandIsr(): boolean {
    return this.#proposed === null && !this.#wasRejected && !this.#hasEnded && this.isUnderReplicated
  }

  /**
   * A new member needs what the whole ISR has, because an ISR below its minimum acknowledges acks=1 beyond the high watermark.
   * A corrupt leader may be unable to send those records, and needs a successor in the ISR.
   */
  get #joinOffset(): number {
    return this.#isLogCorrupt ? this.#highWatermark : this.isrEndOffset
  }

  #mayJoinIsr(
    replica: number,
    { endOffset, brokerEpoch }: FollowerProgress,
    requiredOffset = this.#joinOffset,
  ): boolean {
    if (endOffset === null || this.#partition.isr.includes(replica)) return false
    if (endOffset < Math.max(requiredOffset, this.#epochStartOffset)) return false
    // The controller would remove an impaired replica again, unless the ISR needs it to reach its minimum.
    if (this.#hasMinIsr() && this.#isImpaired(replica)) return false
    // The fetch must come from the broker's current incarnation (KIP-903).
    return this.#brokerEpochs.get(replica) === brokerEpoch
  }

  #tick(nowMs: number): readonly LeaderEffect[] {
    if (this.#hasEnded) return NO_EFFECTS
    this.#wasRejected = false
    for (const [replica, follower] of this.#followers)
      if (follower.endOffset !== null && follower.endOffset >= this.#endOffset)
        this.#followers.set(replica, markCaughtUp(follower, nowMs))
    const shrunk = [...this.#maybeShrinkIsr(nowMs), ...this.#maybeRemoveSilent()]
    const proposal = shrunk.length > 0 ? shrunk : this.#maybeExpandIsr()
    return this.#endOverdueJoin(nowMs) ? [...proposal, ...this.#maybeAdvanceHighWatermark()] : proposal
  }

  #maybeShrinkIsr(nowMs: number): readonly LeaderEffect[] {
    if (this.#proposed !== null) return NO_EFFECTS
    const kept = this.#partition.isr.filter((replica) => {
      const follower = this.#followers.get(replica)
      return follower === undefined || !isLagging(follower, this.#endOffset, nowMs, this.#settings.lagMsMax)
    })
    return kept.length === this.#partition.isr.length ? NO_EFFECTS : this.#propose(kept, 'lagging')
  }

  #propose(
    isr: readonly number[],
    reason: IsrChangeReason,
    lost: readonly number[] = [],
  ): readonly LeaderEffect[] {
    assert(this.#proposed === null, 'a leader has one ISR proposal in flight')
    assert(!this.#hasEnded, 'a deposed leader proposes no ISR')
    assert(
      isr.every((member) => this.#partition.isr.includes(member) || this.#followers.has(member)),
      'only a replica joins the ISR',
    )
    assert(
      isr.includes(this.#nodeId) || !this.#partition.isr.includes(this.#nodeId),
      'a leader does not remove itself from the ISR',
    )

    this.#proposed = new Set(isr)
    const { leaderEpoch, partitionEpoch } = this.#partition
    const members = isr.map((brokerId) => ({
      brokerId,
      brokerEpoch: this.#brokerEpochs.get(brokerId) ?? -1n,
    }))
    return [{ type: 'propose-isr', leaderEpoch, partitionEpoch, isr: members, lost, reason }]
  }

  #onPartitionCommitted({
    partition,
    settings = this.#settings,
    nowMs,
  }: Extract<LeaderEvent, { type: 'partition-committed' }>): readonly LeaderEffect[] {
    if (this.#hasEnded || partition.partitionEpoch <= this.#partition.partitionEpoch) return NO_EFFECTS
    const isNewEpoch = partition.leaderEpoch !== this.#partition.leaderEpoch
    this.#partition = partition
    this.#settings = settings
    this.#proposed = null
    this.#wasRejected = false
    if (isNewEpoch) {
      this.#hasEnded = true
      return [{ type: 'fail-acks', errorCode: errorCode.NOT_LEADER_OR_FOLLOWER }]
    }

    for (const replica of partition.replicas) {
      if (replica !== this.#nodeId && !this.#followers.has(replica)) {
        this.#followers.set(replica, unknownFollower(nowMs))
      }
    }
    for (const replica of this.#followers.keys()) {
      if (!partition.replicas.includes(replica)) this.#followers.delete(replica)
    }
    return [...this.#maybeAdvanceHighWatermark(), ...this.#maybeExpandIsr()]
  }
}
