/**
 * Executes the follower state machine's effects on one partition's log, and notifies the fetcher when there
 * is a request to send.
 *
 * Fetched records go to the log unchanged. They are retained here only if the log must be restarted first.
 */

import { assert } from '../../common/assert.ts'
import type {
  FollowedLog,
  FollowerEffect,
  FollowerEvent,
  FollowerRequest,
  LeaderResponse,
} from '../../coordination/replication/follower-events.ts'
import { PartitionFollower } from '../../coordination/replication/partition-follower.ts'
import { errorCode } from '../../protocol/errors.ts'
import { BATCH_HEADER_BYTES, baseOffset, lastOffsetDelta } from '../../protocol/records/batch.ts'
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import type { World } from '../../runtime/world.ts'
import type { ArrivalMark } from '../../storage/arrival/arrival-times.ts'
import type { RecordsMemory } from '../../storage/log/append/append-outcome.ts'
import type { LogRestart } from '../fetch/follower-tags.ts'
import { EMPTY_LOG_REPORT, writeLogReport } from '../partitions/log-report.ts'
import type { Partition } from '../partitions/partition.ts'
import type { FollowerListener } from '../partitions/partition-watchers.ts'
import type { ReplicationMetrics } from './replication-metrics.ts'

/** The position that a follower reports in a fetch. */
export interface FollowerPosition {
  readonly leaderEpoch: number
  readonly fetchOffset: number
  readonly lastFetchedEpoch: number
  readonly logStartOffset: number
  /** At or below `fetchOffset`. The leader counts this offset towards the high watermark. */
  readonly persistedOffset: number
}

/** The fetcher of a partition. */
export interface FollowedPartitionListener {
  /** `nextRequest` or the position may have changed. */
  onStateChanged(followed: FollowedPartition): void
  onBackOff(followed: FollowedPartition, untilMs: number): void
  onPersisted(followed: FollowedPartition): void
}

/** Includes what only the log needs. */
export interface FollowedResponse extends LeaderResponse {
  readonly restart?: LogRestart | null
  readonly arrivals?: readonly ArrivalMark[] | undefined
}

interface FetchedRecords {
  readonly bytes: Buffer
  readonly memory: RecordsMemory
  readonly response: FollowedResponse
}

/** Reads the partition's current log, which a log directory move may replace. */
class LogView implements FollowedLog {
  readonly #partition: Partition
  constructor(partition: Partition) {
    this.#partition = partition
  }
  get logStartOffset(): number {
    return this.#partition.log.logStartOffset
  }
  get logEndOffset(): number {
    return this.#partition.log.logEndOffset
  }
  get highWatermark(): number {
    return this.#partition.log.highWatermark
  }
  get latestLeaderEpoch(): number {
    return this.#partition.log.latestLeaderEpoch
  }
  get corruption(): FollowedLog['corruption'] {
    return this.#partition.log.corruption
  }
  get isCompacted(): boolean {
    return this.#partition.log.config.compacts
  }
  get isElectable(): boolean {
    return this.#partition.isElectable
  }
  endOffsetForLeaderEpoch(leaderEpoch: number): { leaderEpoch: number; endOffset: number } {
    return this.#partition.log.endOffsetForLeaderEpoch(leaderEpoch)
  }
  leaderEpochOf(offset: number): number {
    return this.#partition.log.leaderEpochOf(offset)
  }
}

export class FollowedPartition implements FollowerListener {
  readonly partition: Partition
  readonly #machine: PartitionFollower
  readonly #owner: FollowedPartitionListener
  readonly #world: Pick<World, 'clock' | 'log'>
  readonly #metrics: ReplicationMetrics
  /** The records of the current response. */
  #records: FetchedRecords | null = null
  #isClosed = false
  /** The leader's last reported high watermark, or -1. Used for the lag metric. */
  leaderHighWatermark = -1

  constructor(
    partition: Partition,
    owner: FollowedPartitionListener,
    world: Pick<World, 'clock' | 'log'>,
    metrics: ReplicationMetrics,
    backOffMsMax: number,
  ) {
    this.partition = partition
    this.#owner = owner
    this.#world = world
    this.#metrics = metrics
    this.#machine = new PartitionFollower({ log: new LogView(partition), backOffMsMax })
    partition.setFollower(this)
    // The log may have failed while this broker was the leader.
    if (partition.log.isOffline) this.#receive({ type: 'log-offline' })
  }

  get nextRequest(): FollowerRequest {
    // A truncation for an earlier leader is in flight, so the log end offset is not final.
    return this.#isClosed || this.partition.isTruncating ? 'nothing' : this.#machine.nextRequest
  }

  get leader(): number {
    return this.#machine.leader
  }

  get isFailed(): boolean {
    return this.partition.log.isOffline
  }

  get position(): FollowerPosition {
    const { log } = this.partition
    const { leaderEpoch, fetchOffset, lastFetchedEpoch } = this.#machine
    return {
      leaderEpoch,
      fetchOffset,
      lastFetchedEpoch,
      logStartOffset: log.durableLogStartOffset,
      persistedOffset: this.persistedOffset,
    }
  }

  get persistedOffset(): number {
    return Math.min(this.partition.log.persistedOffset, this.#machine.fetchOffset)
  }

  /** Whether a fetch would now request this offset in this leader epoch. */
  isAt(leaderEpoch: number, fetchOffset: number): boolean {
    const machine = this.#machine
    return (
      this.nextRequest === 'records' &&
      machine.leaderEpoch === leaderEpoch &&
      machine.fetchOffset === fetchOffset
    )
  }

  /** Whether the log's start or end differs from an earlier position. */
  hasMovedFrom({ fetchOffset, logStartOffset }: FollowerPosition): boolean {
    return (
      this.#machine.fetchOffset !== fetchOffset || this.partition.log.durableLogStartOffset !== logStartOffset
    )
  }

  /**
   * The log's position, for a leader that may have to compare it with its own. An unusable log has none until it is repaired.
   * A log that cannot be repaired reports that it is empty. Otherwise a restarted leader would wait for this report, while this
   * follower waits to copy that leader's log.
   */
  get reportField(): UnknownTaggedField | null {
    const { epochSync, log } = this.partition
    const { phase, leaderEpoch } = this.#machine
    if (phase === 'reporting-corruption' && log.corruption?.replaceableEpoch === leaderEpoch)
      return writeLogReport(EMPTY_LOG_REPORT)
    if (phase !== 'fetching') return null
    return epochSync.hasSynced(leaderEpoch) ? null : writeLogReport(epochSync.report)
  }

  get isPersisted(): boolean {
    const { log } = this.partition
    return log.persistedOffset >= log.logEndOffset
  }

  onLeaderKnown(leader: number, leaderEpoch: number): void {
    this.#receive({ type: 'leader-known', leader, leaderEpoch })
  }

  /** Handles the response to a fetch from position `sent`. `memory` holds the records. */
  onFetchResponse(
    sent: FollowerPosition,
    response: FollowedResponse,
    records: Buffer,
    memory: RecordsMemory,
  ): void {
    if (response.errorCode === 0) this.leaderHighWatermark = response.highWatermark
    this.#releaseRecords()
    memory.retain()
    this.#records = { bytes: records, memory, response }

    const nowMs = this.#nowMs()
    const { leaderEpoch, fetchOffset } = sent
    this.#receive({ type: 'fetch-response', leaderEpoch, fetchOffset, response, nowMs })

    const isAccepted =
      response.errorCode === 0 &&
      response.divergingEpoch === null &&
      leaderEpoch === this.#machine.leaderEpoch
    if (isAccepted) this.#maybeEndCandidacy(response.isHighWatermarkCurrent)
    // Appended records would be of the leader's epoch, which then need not be stored.
    if (response.hasReachedEpoch && this.#machine.isPrefixConfirmed && this.isAt(leaderEpoch, fetchOffset))
      this.partition.epochSync.sync(leaderEpoch)
    if (this.#machine.phase !== 'truncating') this.#releaseRecords()
  }

  /** Handles the leader's start and end offsets, requested in `leaderEpoch`, or the error. */
  onLeaderOffsets(
    leaderEpoch: number,
    found: { readonly startOffset: number; readonly endOffset: number } | { readonly errorCode: number },
  ): void {
    const nowMs = this.#nowMs()
    if ('errorCode' in found)
      this.#receive({ type: 'leader-failed', leaderEpoch, errorCode: found.errorCode, nowMs })
    else this.#receive({ type: 'leader-offsets', leaderEpoch, ...found, nowMs })
  }

  /** Ends an expired back-off and checks for newly found corruption. */
  tick(nowMs: number): void {
    if (this.partition.log.corruption !== null) this.#receive({ type: 'log-corrupt' })
    this.#receive({ type: 'tick', nowMs })
  }

  close(): void {
    this.#isClosed = true
    this.#releaseRecords()
    this.partition.setFollower(null)
  }

  onPersisted(): void {
    this.#maybeEndCandidacy()
    if (!this.#isClosed) this.#owner.onPersisted(this)
  }

  onPositionChanged(): void {
    this.#maybeEndCandidacy()
    if (!this.#isClosed) this.#owner.onStateChanged(this)
  }

  onAppendRolledBack(): void {
    this.#receive({ type: 'append-rolled-back', nowMs: this.#nowMs() })
  }

  onLogOffline(): void {
    this.#receive({ type: 'log-offline' })
    if (!this.#isClosed) this.#owner.onStateChanged(this)
  }

  /**
   * Ends the candidacy once the log has every committed record. It must have reached the leader's high watermark. That value may
   * lag after an election, so it must be known to be current, or the log must have synced the leader's epoch.
   */
  #maybeEndCandidacy(isHighWatermarkCurrent = false): void {
    const { partition } = this
    const { isPrefixConfirmed, fetchOffset, leaderEpoch } = this.#machine
    if (!partition.isCandidate || !isPrefixConfirmed || fetchOffset < this.leaderHighWatermark) return
    if (isHighWatermarkCurrent || partition.epochSync.hasSynced(leaderEpoch)) partition.endCandidacy()
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs()
  }

  #receive(event: FollowerEvent): void {
    if (this.#isClosed) return
    for (const effect of this.#machine.receive(event)) if (!this.#isClosed) this.#execute(effect)
  }

  #execute(effect: FollowerEffect): void {
    switch (effect.type) {
      case 'append':
        this.#append()
        return
      case 'truncate-to':
        if (!this.#setCorruptLogAside())
          this.#truncate(effect.offset, (log, done) => log.truncateTo(effect.offset, done))
        return
      case 'restart-at':
        this.#restartAt(effect.offset)
        return
      case 'truncation-below-high-watermark':
        this.#onTruncationBelowHighWatermark(effect.offset, effect.highWatermark)
        return
      case 'missed-purge':
        this.#onMissedPurge(effect.purgedOffset)
        return
      case 'follow-high-watermark':
        this.partition.asFollower.followHighWatermark(effect.offset)
        return
      case 'follow-log-start':
        this.partition.asFollower.followLogStart(effect.offset)
        return
      case 'ready':
        this.#owner.onStateChanged(this)
        return
      case 'back-off':
        this.#world.log.debug('Follower partition is backing off', {
          ...this.#logFields,
          errorCode: effect.errorCode,
        })
        this.#owner.onBackOff(this, effect.untilMs)
        return
    }
  }

  /** The leader lacks committed records, so this replica may hold their last copy. */
  #onTruncationBelowHighWatermark(offset: number, highWatermark: number): void {
    if (this.#setCorruptLogAside()) return
    const { topic, index } = this.partition
    const fields = { ...this.#logFields, offset, highWatermark }
    const lacks = `The leader of ${topic}-${index} lacks committed records from offset ${offset}`
    this.#metrics.truncationsBelowHighWatermark.add()
    if (this.partition.asFollower.moveToStray(true))
      this.#world.log.error(
        `${lacks}. This replica keeps its log as a -stray directory and copies the leader's.`,
        fields,
      )
    else this.#world.log.warn(`${lacks}; truncating them`, fields)
  }

  #setCorruptLogAside(): boolean {
    const { topic, index, log, isElectable } = this.partition
    if (
      isElectable ||
      log.corruption?.replaceableEpoch !== this.#machine.leaderEpoch ||
      !this.partition.asFollower.moveToStray(false)
    )
      return false
    this.#world.log.warn(
      `Cannot repair ${topic}-${index}. This replica keeps its log as a -stray directory and copies the leader's.`,
      this.#logFields,
    )
    return true
  }

  #onMissedPurge(purgedOffset: number): void {
    const { topic, index, log } = this.partition
    if (log.sizeBytes === 0) return
    this.#metrics.recopiedLogs.add()
    const fields = { ...this.#logFields, logEndOffset: log.logEndOffset, purgedOffset }
    const copying = `Copying ${topic}-${index} again from its leader, which has removed tombstones or transaction markers that this replica may have missed`
    const kept = 'No other replica is in sync, so the old log is kept as a -stray directory.'
    this.#world.log.warn(
      this.partition.asFollower.moveOutdatedToStray() ? `${copying}. ${kept}` : copying,
      fields,
    )
  }

  get #logFields() {
    return { topic: this.partition.topic, partition: this.partition.index }
  }

  #releaseRecords(): void {
    this.#records?.memory.release()
    this.#records = null
  }

  #append(): void {
    assert(this.#records !== null, 'a follower appends only what it has fetched')
    const { bytes, memory, response } = this.#records
    const wallMs = this.#world.clock.wallMs()
    this.partition.log.inheritPurgeMark(response.purgeMark?.offset ?? 0)
    const outcome = this.partition.asFollower.append(
      bytes,
      this.#machine.leaderEpoch,
      wallMs,
      retain(memory),
      this.leaderHighWatermark,
      response.arrivals,
    )
    if (outcome.ok) {
      this.#releaseRecords()
      this.#metrics.bytesIn.add(outcome.sizeBytes)
      this.#receive({ type: 'appended' })
      return
    }

    const isBatch = bytes.length >= BATCH_HEADER_BYTES
    const firstOffset = isBatch ? baseOffset(bytes, 0) : -1
    const nextOffset = isBatch ? firstOffset + lastOffsetDelta(bytes, 0) + 1 : -1
    // The storage layer logs its own errors. On a full disk, this warning would repeat for every partition and fetch.
    if (
      outcome.errorCode !== errorCode.OFFSET_OUT_OF_RANGE &&
      outcome.errorCode !== errorCode.KAFKA_STORAGE_ERROR
    )
      this.#world.log.warn('Cannot append the records fetched from the leader', {
        ...this.#logFields,
        errorCode: outcome.errorCode,
        reason: outcome.message,
      })

    const nowMs = this.#nowMs()
    this.#receive({ type: 'append-rejected', errorCode: outcome.errorCode, firstOffset, nextOffset, nowMs })
    if (this.#machine.phase !== 'truncating') this.#releaseRecords()
  }

  #restartAt(offset: number): void {
    const restart = this.#records?.response.restart
    const producers = restart?.offset === offset ? restart.producers : []
    this.#truncate(offset, (log, done) => log.truncateFullyAndStartAt(offset, done, producers))
  }

  #truncate(offset: number, truncate: (log: Partition['log'], done: () => void) => void): void {
    this.partition.truncate(
      offset,
      truncate,
      () => this.#nowMs(),
      () => this.#receive({ type: 'truncated' }),
    )
  }
}

/** Returns the function that releases the memory again. */
function retain(memory: RecordsMemory): () => void {
  memory.retain()
  return () => memory.release()
}
