/**
 * The follower state machine of one partition: where to fetch, where to truncate, and the high watermark.
 *
 * It reads the log through a view and changes it only through effects. It ignores responses for another epoch or
 * offset.
 *
 * The follower truncates a diverged log by leader epoch, in as many rounds as needed (KIP-101, KIP-279, KIP-595). It
 * never truncates to the high watermark, which lags and would drop committed records. It always reports a truncation
 * below the high watermark.
 *
 * `broker/repair` repairs corruption. While corruption makes the log unusable, the replica must not stay electable. The
 * follower drops committed records only once it is no longer electable. Otherwise it could become leader, and the other
 * replicas would truncate to its shortened log. The order is:
 *
 * 1. The follower fetches from the end of the valid prefix, or from the divergence point if that is lower.
 * 2. The leader sees the loss and has the controller remove the replica from the ISR and the eligible leader replicas.
 *    It rejects the fetch while it still counts on the replica.
 * 3. The follower sees the change in the metadata. It truncates if the repair has failed and the leader has verified
 *    its own log.
 *
 * A compacted log that ends below the leader's purge mark may have missed a tombstone or transaction marker. The
 * follower empties it and copies it again. The part below the mark must come from one leader, with no purge in between.
 *
 * An offline log cannot be repaired. The follower reports it as missing for as long as the replica is electable.
 */
import { assert } from '../../common/assert.ts'
import { backoffMs } from '../../common/backoff.ts'
import { errorCode } from '../../protocol/errors.ts'
import type {
  FollowedLog,
  FollowerEffect,
  FollowerEvent,
  FollowerRequest,
  LeaderPurgeMark,
} from './follower-events.ts'
import { replicationLimits } from './limits.ts'

type Phase =
  | { readonly name: 'leaderless' }
  | { readonly name: 'fetching' }
  /** The fetch offset was out of range, so the follower requests the leader's start and end offsets. */
  | { readonly name: 'listing-offsets' }
  /** The log is corrupt. The follower reports its valid prefix until it is no longer electable. */
  | { readonly name: 'reporting-corruption'; readonly offset: number }
  | { readonly name: 'appending' }
  | { readonly name: 'truncating'; readonly thenAppend: boolean }
  | { readonly name: 'backing-off'; readonly untilMs: number }
  /** The leader has a newer epoch. The follower waits for the metadata. */
  | { readonly name: 'fenced' }
  /** The follower reports its log as missing until it is no longer electable. */
  | { readonly name: 'offline' }

const NO_EFFECTS: readonly FollowerEffect[] = []
const READY: readonly FollowerEffect[] = [{ type: 'ready' }]
const NO_LEADER = -1
/** The fetch offset that reports a missing log. */
const NO_LOG = -1

export class PartitionFollower {
  readonly #log: FollowedLog
  readonly #backOffMsMax: number
  #leader = NO_LEADER
  #leaderEpoch = -1
  #phase: Phase = { name: 'leaderless' }
  #failures = 0
  #isOffline = false
  /**
   * The offset at which an append last failed. Receiving the same records again does not reset the back-off.
   */
  #rejectedOffset = -1
  /**
   * The current leader has confirmed the record before the fetch offset, and so all earlier ones. It cannot
   * confirm records below its log start offset. Those may have diverged, and must not reappear when this
   * replica leads.
   */
  #isPrefixConfirmed = false
  /** The current leader's purge mark for which the follower last emptied its log. */
  #copiedMark: LeaderPurgeMark | null = null
  /** The offsets from the response that is being appended. */
  #leaderHighWatermark = -1
  #leaderLogStart = -1

  constructor(options: {
    readonly log: FollowedLog
    /** `replica.fetch.backoff.ms` */
    readonly backOffMsMax: number
  }) {
    this.#log = options.log
    this.#backOffMsMax = options.backOffMsMax
  }

  get leader(): number {
    return this.#leader
  }

  get leaderEpoch(): number {
    return this.#leaderEpoch
  }

  get phase(): Phase['name'] {
    return this.#phase.name
  }

  /** Whether the current leader has confirmed that this log is a prefix of its own. */
  get isPrefixConfirmed(): boolean {
    return this.#isPrefixConfirmed
  }

  get nextRequest(): FollowerRequest {
    const { name } = this.#phase
    if (name === 'offline') return this.#log.isElectable ? 'records' : 'nothing'
    if (name === 'fetching' || name === 'reporting-corruption') return 'records'
    return name === 'listing-offsets' ? 'offsets' : 'nothing'
  }

  get fetchOffset(): number {
    if (this.#phase.name === 'offline') return NO_LOG
    return this.#phase.name === 'reporting-corruption' ? this.#phase.offset : this.#log.logEndOffset
  }

  /**
   * The epoch by which the leader checks for divergence. The latest epoch may be empty and unknown to the
   * leader, which then requests a truncation that removes it. A corrupt log cannot be truncated before the
   * leader accepts its fetch, so it sends the epoch of its last valid record.
   */
  get lastFetchedEpoch(): number {
    return this.#phase.name === 'reporting-corruption'
      ? this.#log.leaderEpochOf(this.#phase.offset - 1)
      : this.#log.latestLeaderEpoch
  }

  receive(event: FollowerEvent): readonly FollowerEffect[] {
    switch (event.type) {
      case 'leader-known':
        return this.#onLeaderKnown(event.leader, event.leaderEpoch)
      case 'fetch-response':
        return this.#onFetchResponse(event)
      case 'appended':
        return this.#onAppended()
      case 'append-rejected':
        return this.#onAppendRejected(event)
      case 'append-rolled-back':
        if (this.#phase.name !== 'fetching') return NO_EFFECTS
        this.#rejectedOffset = this.#log.logEndOffset
        return this.#backOff(errorCode.KAFKA_STORAGE_ERROR, event.nowMs)
      case 'truncated':
        return this.#onTruncated()
      case 'leader-offsets':
        return this.#onLeaderOffsets(event)
      case 'leader-failed':
        if (this.nextRequest === 'nothing' || event.leaderEpoch !== this.#leaderEpoch) return NO_EFFECTS
        return this.#onError(event.errorCode, event.nowMs)
      case 'log-corrupt':
        return this.#onLogCorrupt()
      case 'log-offline':
        this.#isOffline = true
        return this.#resume()
      case 'tick':
        if (this.#phase.name !== 'backing-off' || event.nowMs < this.#phase.untilMs) return NO_EFFECTS
        return this.#resume()
    }
  }

  #onLeaderKnown(leader: number, leaderEpoch: number): readonly FollowerEffect[] {
    if (leaderEpoch < this.#leaderEpoch) return NO_EFFECTS
    if (leaderEpoch === this.#leaderEpoch && leader === this.#leader) return NO_EFFECTS
    this.#leader = leader
    this.#leaderEpoch = leaderEpoch
    this.#isPrefixConfirmed = false
    this.#copiedMark = null
    this.#failures = 0
    switch (this.#phase.name) {
      case 'truncating':
        // The truncation continues under the new leader, but the retained records came from the old one.
        this.#phase = { name: 'truncating', thenAppend: false }
        return NO_EFFECTS
      case 'leaderless':
      case 'fetching':
      case 'listing-offsets':
      case 'reporting-corruption':
      case 'appending':
      case 'backing-off':
      case 'fenced':
      case 'offline':
        return this.#resume()
    }
  }

  /** Enters the phase that fits the log's state and the current leader. */
  #resume(): readonly FollowerEffect[] {
    if (this.#leader === NO_LEADER) {
      this.#phase = { name: 'leaderless' }
      return NO_EFFECTS
    }
    if (this.#isOffline) {
      this.#phase = { name: 'offline' }
      return READY
    }
    return this.#log.corruption === null ? this.#fetch() : this.#reportCorruption(this.#log.corruption.offset)
  }

  /**
   * The leader must learn of the corruption before the follower truncates. The local metadata may be stale,
   * and the leader may still count on what an earlier incarnation of this broker fetched.
   */
  #reportCorruption(offset: number): readonly FollowerEffect[] {
    this.#phase = { name: 'reporting-corruption', offset }
    return READY
  }

  #fetch(): readonly FollowerEffect[] {
    this.#phase = { name: 'fetching' }
    return READY
  }

  #onFetchResponse(event: Extract<FollowerEvent, { type: 'fetch-response' }>): readonly FollowerEffect[] {
    if (event.leaderEpoch !== this.#leaderEpoch) return NO_EFFECTS
    if (this.#phase.name === 'reporting-corruption') return this.#onCorruptionReportResponse(event)
    if (this.#phase.name === 'offline') return this.#backOff(errorCode.KAFKA_STORAGE_ERROR, event.nowMs)
    if (this.#phase.name !== 'fetching') return NO_EFFECTS
    if (event.fetchOffset !== this.#log.logEndOffset) return NO_EFFECTS
    const { response } = event
    const restartOffset = response.restart?.offset ?? -1
    if (response.errorCode === errorCode.OFFSET_MOVED_TO_TIERED_STORAGE && restartOffset > event.fetchOffset)
      return this.#restartAt(restartOffset, false)
    if (response.errorCode !== 0) return this.#onError(response.errorCode, event.nowMs)
    if (!response.hasRecords || event.fetchOffset !== this.#rejectedOffset) this.#failures = 0

    const common =
      response.divergingEpoch === null ? event.fetchOffset : this.#divergencePoint(response.divergingEpoch)
    if (!this.#isPrefixConfirmed && this.#log.logStartOffset < common && common <= response.logStartOffset)
      return this.#restartAt(response.logStartOffset, false)
    if (response.divergingEpoch !== null) return this.#truncateDiverged(common, response.logStartOffset)

    const { purgeMark = null } = response
    if (purgeMark !== null && !this.#wasRestartedFor(purgeMark))
      return this.#copyAgain(purgeMark, response.logStartOffset, event.nowMs)

    this.#isPrefixConfirmed = true
    this.#leaderHighWatermark = response.highWatermark
    this.#leaderLogStart = response.logStartOffset
    if (!response.hasRecords) return this.#followLeaderOffsets()
    this.#phase = { name: 'appending' }
    return [{ type: 'append' }]
  }

  #wasRestartedFor({ offset, count }: LeaderPurgeMark): boolean {
    return offset === this.#copiedMark?.offset && count === this.#copiedMark.count
  }

  /**
   * Empties a log that may have missed a purge. An electable replica backs off instead. Its log lacks committed
   * records, so the leader will have it removed from the ISR and the eligible leader replicas.
   */
  #copyAgain(mark: LeaderPurgeMark, leaderLogStart: number, nowMs: number): readonly FollowerEffect[] {
    if (this.#log.isElectable) return this.#backOff(errorCode.INELIGIBLE_REPLICA, nowMs)
    this.#copiedMark = mark
    return [{ type: 'missed-purge', purgedOffset: mark.offset }, ...this.#restartAt(leaderLogStart, false)]
  }

  /**
   * After an unclean election, the truncation may drop committed records. Compaction may already have removed the older
   * values of their keys. So a replica that is not electable copies a compacted log again in full.
   */
  #truncateDiverged(offset: number, leaderLogStart: number): readonly FollowerEffect[] {
    const { isCompacted, isElectable, highWatermark } = this.#log
    if (!isCompacted || isElectable || offset >= highWatermark) return this.#truncateTo(offset)
    return [
      { type: 'truncation-below-high-watermark', offset, highWatermark },
      ...this.#restartAt(leaderLogStart, false),
    ]
  }

  /**
   * Truncates once the leader knows of the corruption, if the corrupt records are uncommitted or the replica may drop
   * them. Otherwise the follower reports again.
   */
  #onCorruptionReportResponse(
    event: Extract<FollowerEvent, { type: 'fetch-response' }>,
  ): readonly FollowerEffect[] {
    if (event.fetchOffset !== this.fetchOffset) return NO_EFFECTS
    const { response, nowMs } = event
    if (response.errorCode !== 0) return this.#onError(response.errorCode, nowMs)

    // The logs have diverged, so the leader has not accepted the report yet.
    if (response.divergingEpoch !== null) {
      const offset = this.#divergencePoint(response.divergingEpoch)
      return offset < event.fetchOffset
        ? this.#reportCorruption(offset)
        : this.#backOff(errorCode.KAFKA_STORAGE_ERROR, nowMs)
    }

    // No corrupt record is committed, so the leader will not remove this replica from the ISR.
    if (response.isHighWatermarkCurrent && response.highWatermark <= event.fetchOffset)
      return this.#truncateTo(event.fetchOffset)
    return this.#truncateUnlessElectable(event.fetchOffset, nowMs)
  }

  /** Call only once the leader knows of the corruption at `offset`. */
  #truncateUnlessElectable(offset: number, nowMs: number): readonly FollowerEffect[] {
    const { isElectable, corruption } = this.#log
    // This log may have the last copy of a batch that is corrupt on the leader.
    const isNeeded =
      corruption !== null && offset >= corruption.offset && corruption.replaceableEpoch !== this.#leaderEpoch
    return isElectable || isNeeded
      ? this.#backOff(errorCode.KAFKA_STORAGE_ERROR, nowMs)
      : this.#truncateTo(offset)
  }

  /**
   * The highest offset up to which both logs can match. If this log lacks the leader's epoch, the next fetch
   * checks the preceding epoch (KIP-279).
   */
  #divergencePoint(diverging: { readonly epoch: number; readonly endOffset: number }): number {
    const own = this.#log.endOffsetForLeaderEpoch(diverging.epoch)
    const end = this.#log.logEndOffset
    if (own.leaderEpoch < 0) return Math.min(diverging.endOffset, end)
    if (own.leaderEpoch !== diverging.epoch) return Math.min(own.endOffset, end)
    return Math.min(own.endOffset, diverging.endOffset, end)
  }

  #onAppended(): readonly FollowerEffect[] {
    if (this.#phase.name !== 'appending') return NO_EFFECTS
    this.#phase = { name: 'fetching' }
    return [...this.#followLeaderOffsets(), { type: 'ready' }]
  }

  /**
   * Follows the leader's high watermark and log start offset, capped by this log. Neither moves backwards.
   */
  #followLeaderOffsets(): readonly FollowerEffect[] {
    assert(
      this.#isPrefixConfirmed,
      "a follower takes the high watermark only if its log is a prefix of the leader's",
    )
    const { highWatermark, logEndOffset, logStartOffset } = this.#log
    const effects: FollowerEffect[] = []
    const committed = Math.min(this.#leaderHighWatermark, logEndOffset)
    if (committed > highWatermark) effects.push({ type: 'follow-high-watermark', offset: committed })
    const start = Math.min(this.#leaderLogStart, Math.max(committed, highWatermark))
    if (start > logStartOffset) effects.push({ type: 'follow-log-start', offset: start })
    return effects
  }

  #onAppendRejected(event: Extract<FollowerEvent, { type: 'append-rejected' }>): readonly FollowerEffect[] {
    if (this.#phase.name !== 'appending') return NO_EFFECTS
    if (this.#log.corruption !== null) return this.#resume()
    const { logStartOffset, logEndOffset } = this.#log
    const isEmpty = logStartOffset === logEndOffset
    const isInsideBatch = event.firstOffset < logEndOffset && event.nextOffset > logEndOffset
    // DeleteRecords put the leader's log start inside a batch. The batch arrives whole, so start the log at
    // its base.
    if (
      event.errorCode === errorCode.OFFSET_OUT_OF_RANGE &&
      isEmpty &&
      event.firstOffset >= 0 &&
      isInsideBatch
    )
      return this.#restartAt(event.firstOffset, true)

    this.#rejectedOffset = logEndOffset
    // A follower on a full disk frees space only by following the leader's log start offset.
    const followed = event.errorCode === errorCode.KAFKA_STORAGE_ERROR ? this.#followLeaderOffsets() : []
    return [...followed, ...this.#onError(event.errorCode, event.nowMs)]
  }

  #onLeaderOffsets(event: Extract<FollowerEvent, { type: 'leader-offsets' }>): readonly FollowerEffect[] {
    if (this.#phase.name !== 'listing-offsets' || event.leaderEpoch !== this.#leaderEpoch) return NO_EFFECTS
    const { logEndOffset, corruption } = this.#log
    if (event.endOffset < (corruption?.offset ?? logEndOffset)) return this.#truncateTo(event.endOffset)
    // The leader has deleted the corrupt range but not what follows it. Keep the log while this replica is
    // electable.
    if (corruption !== null) return this.#truncateUnlessElectable(corruption.offset, event.nowMs)
    if (event.startOffset > logEndOffset) return this.#restartAt(event.startOffset, false)
    // The offset is in range after all. Back off, so that a persistent disagreement cannot spin.
    return this.#backOff(errorCode.OFFSET_OUT_OF_RANGE, event.nowMs)
  }

  #onError(code: number, nowMs: number): readonly FollowerEffect[] {
    switch (code) {
      case errorCode.OFFSET_OUT_OF_RANGE:
      case errorCode.OFFSET_MOVED_TO_TIERED_STORAGE:
        if (this.#phase.name !== 'fetching' && this.#phase.name !== 'reporting-corruption')
          return this.#backOff(code, nowMs)
        this.#phase = { name: 'listing-offsets' }
        return READY
      case errorCode.FENCED_LEADER_EPOCH:
        this.#phase = { name: 'fenced' }
        return NO_EFFECTS
      default:
        return this.#backOff(code, nowMs)
    }
  }

  #backOff(code: number, nowMs: number): readonly FollowerEffect[] {
    const backoff = { initialMs: replicationLimits.followerBackOffMsMin, maxMs: this.#backOffMsMax }
    const waitMs = backoffMs(backoff, this.#failures++)
    this.#phase = { name: 'backing-off', untilMs: nowMs + waitMs }
    return [{ type: 'back-off', untilMs: nowMs + waitMs, errorCode: code }]
  }

  #onLogCorrupt(): readonly FollowerEffect[] {
    const { corruption } = this.#log
    if (corruption === null) return NO_EFFECTS
    switch (this.#phase.name) {
      case 'offline':
      case 'leaderless':
      case 'truncating':
      // The report is repeated after the back-off, not as fast as the leader responds.
      case 'backing-off':
        return NO_EFFECTS
      case 'reporting-corruption':
        return corruption.offset < this.#phase.offset ? this.#resume() : NO_EFFECTS
      case 'fetching':
      case 'listing-offsets':
      case 'appending':
      case 'fenced':
        return this.#resume()
    }
  }

  #truncateTo(offset: number): readonly FollowerEffect[] {
    assert(this.#phase.name !== 'truncating', 'a follower runs one truncation at a time')
    const { highWatermark } = this.#log
    this.#phase = { name: 'truncating', thenAppend: false }
    const truncation: FollowerEffect = { type: 'truncate-to', offset }
    return offset < highWatermark
      ? [{ type: 'truncation-below-high-watermark', offset, highWatermark }, truncation]
      : [truncation]
  }

  /** Empties the log without reporting a loss. The leader has deleted the dropped records too, or never had them. */
  #restartAt(offset: number, thenAppend: boolean): readonly FollowerEffect[] {
    assert(this.#phase.name !== 'truncating', 'a follower runs one truncation at a time')
    this.#phase = { name: 'truncating', thenAppend }
    return [{ type: 'restart-at', offset, thenAppend }]
  }

  #onTruncated(): readonly FollowerEffect[] {
    if (this.#phase.name !== 'truncating') return NO_EFFECTS
    if (this.#phase.thenAppend) {
      this.#phase = { name: 'appending' }
      return [{ type: 'append' }]
    }
    return this.#resume()
  }
}
