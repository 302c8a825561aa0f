/**
 * Applies metadata and the brokers' responses to the assigned partitions.
 *
 * Every request carries the expected leader epoch (KIP-320). Without it, a deposed leader would keep serving as a
 * follower, from a log that may start later and end earlier than the leader's. Every fetch also carries the epoch of
 * the last fetched record, so that the broker reports where a truncated log diverges.
 */
import { errorCode } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import type { ListOffsetsResponse } from '../../protocol/messages/list-offsets.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { Leadership } from '../cluster.ts'
import { isRetriableError } from '../group/condition.ts'
import type { ConsumerContext, ResetReason } from './consumer-context.ts'
import { PartitionError, type PositionReset } from './consumer-record.ts'
import type { SessionPartition } from './fetch-session.ts'
import { NO_NODE, type PartitionState } from './partition-state.ts'
import { RecordSet } from './record-set.ts'

type FetchedPartition = FetchResponse['responses'][number]['partitions'][number]
type ListedOffset = ListOffsetsResponse['topics'][number]['partitions'][number]

export interface UpdateListener {
  /** A partition needs another broker. */
  onMoved(): void
  /** The reset policy has chosen a position. */
  onReset(state: PartitionState): void
}

export class PartitionUpdates {
  readonly #context: ConsumerContext
  readonly #listener: UpdateListener

  constructor(context: ConsumerContext, listener: UpdateListener) {
    this.#context = context
    this.#listener = listener
  }

  onMetadata(state: PartitionState, topicId: string, { leaderId, leaderEpoch }: Leadership): void {
    state.hasMetadata = true
    if (topicId !== ZERO_UUID && topicId !== state.topicId) {
      if (state.topicId !== null) {
        // A stale broker may report a deleted predecessor, so wait until the current id has failed.
        if (state.leaderId !== NO_NODE) return
        state.leaderEpoch = -1
        state.committedOffset = -1
        // Without a position in the old topic, the group's offset for the new one applies.
        if (state.lookup !== 'committed') {
          const offset = state.deliveredOffset
          this.#context.assignment.seek(state, 'earliest')
          this.reset(state, 'recreated', 'the topic was deleted and created again')
          if (offset >= 0) state.replaced = { offset, isRecreated: true, version: state.version }
        }
      }
      state.topicId = topicId
    }
    // A leader older than the last record lacks that record, and would report the position as out of range.
    if (leaderEpoch >= 0 && leaderEpoch < Math.max(state.leaderEpoch, state.fetched.leaderEpoch)) {
      if (state.leaderEpoch < state.fetched.leaderEpoch) state.leaderId = NO_NODE
      return
    }
    if (leaderEpoch !== state.leaderEpoch) state.readReplica = null
    state.leaderId = leaderId
    state.leaderEpoch = leaderEpoch
  }

  /** Applies the reset policy to a partition without a valid position. */
  reset(state: PartitionState, reason: ResetReason, problem: string): void {
    const { assignment, config, cluster } = this.#context
    const { topic, partition, deliveredOffset: offset } = state
    if (config.offsetReset === 'none') {
      if (offset < 0) state.lookup = 'committed'
      assignment.fail(
        state,
        new PartitionError('OFFSET_OUT_OF_RANGE', state, offset, `${problem}, and offsetReset is 'none'`),
      )
      return
    }
    cluster.world.publish?.('consumer:reset', () => ({ topic, partition, offset, reason: problem }))
    const { chooseStart, continuesAtLogStart } = this.#context
    const hasStart = reason === 'no-offset' && config.offsetReset === 'latest' && state.startOffset >= 0
    const target = chooseStart?.(state, reason) ?? (hasStart ? state.startOffset : config.offsetReset)
    const fallsBackToEnd = continuesAtLogStart === true && reason === 'out-of-range' && target === 'latest'
    assignment.seek(state, fallsBackToEnd ? 'earliest' : target)
    if (offset >= 0) state.replaced = { offset, isRecreated: false, version: state.version, fallsBackToEnd }
    if (hasStart && chooseStart === undefined) this.#listener.onReset(state)
  }

  onListedOffset(state: PartitionState, { errorCode: code, offset }: ListedOffset): void {
    if (code !== 0) {
      this.onError(state, brokerError(code, state.name))
      return
    }
    this.#onSuccess(state)
    // A `seek` by the application changes the version, and is no reset.
    const replaced = state.replaced?.version === state.version ? state.replaced : null
    state.replaced = null
    if (replaced?.fallsBackToEnd && offset <= replaced.offset) {
      this.#context.assignment.seek(state, 'latest')
      state.replaced = { ...replaced, version: state.version, fallsBackToEnd: false }
      return
    }
    // No record is as recent as the timestamp.
    if (offset < 0n) this.#context.assignment.seek(state, 'latest')
    else this.#context.assignment.seek(state, { offset: Number(offset), leaderEpoch: -1 })
    this.#listener.onReset(state)

    if (replaced === null || this.#context.config.offsetReset === 'none') return
    const cause = offset > replaced.offset ? 'deleted' : 'truncated'
    this.#report(state, replaced.isRecreated ? 'recreated' : cause, replaced.offset)
  }

  onFetched({ state, from, version }: SessionPartition, part: FetchedPartition): void {
    const { assignment, config } = this.#context
    const isCurrent = state.version === version
    if (part.errorCode !== 0) {
      if (isCurrent) this.#onFetchError(state, part)
      return
    }
    if (part.divergingEpoch.endOffset >= 0n) {
      if (isCurrent) this.#onDiverged(state, part.divergingEpoch)
      return
    }
    this.#onSuccess(state)
    if (part.highWatermark >= 0n) state.highWatermark = Number(part.highWatermark)
    if (part.lastStableOffset >= 0n) state.lastStableOffset = Number(part.lastStableOffset)
    if (!isCurrent) return
    if (part.preferredReadReplica >= 0 && part.preferredReadReplica !== state.nodeId) {
      state.readReplica = {
        nodeId: part.preferredReadReplica,
        untilMs: this.#nowMs() + config.metadataMaxAgeMs,
      }
      this.#listener.onMoved()
    }
    if (part.records === null || part.records.length === 0) return
    const aborted = config.isolation === 'read_committed' ? (part.abortedTransactions ?? []) : []
    const records = new RecordSet(state, part.records, from, aborted)
    if (records.sizeBytes > 0) assignment.append(state, records)
  }

  /** After a retriable error, the partition waits for fresh metadata. */
  onError(state: PartitionState, error: unknown): void {
    const { assignment, cluster, errors } = this.#context
    state.retryAtMs = this.#nowMs() + this.#context.cluster.retryDelayMs(++state.failures)
    if (!isRetriableError(error)) {
      assignment.fail(state, error)
      return
    }
    errors.onFailure(state, error)
    cluster.forget(state.topic)
    state.readReplica = null
    state.leaderId = NO_NODE
    this.#listener.onMoved()
  }

  #onSuccess(state: PartitionState): void {
    state.failures = 0
    this.#context.errors.onSuccess(state)
  }

  #onFetchError(state: PartitionState, { errorCode: code, currentLeader }: FetchedPartition): void {
    if (code === errorCode.OFFSET_OUT_OF_RANGE) {
      if (this.#returnsToLeader(state)) return
      // Deliver the buffered records first. The fetch then fails again.
      if (state.hasUndelivered)
        state.retryAtMs = this.#nowMs() + this.#context.cluster.retryDelayMs(++state.failures)
      else this.reset(state, 'out-of-range', 'the offset is outside the log')
    } else if (currentLeader.leaderId >= 0 && currentLeader.leaderEpoch > state.leaderEpoch) {
      // The response names the new leader, which saves a Metadata request (KIP-951).
      state.leaderId = currentLeader.leaderId
      state.leaderEpoch = currentLeader.leaderEpoch
      state.readReplica = null
      this.#listener.onMoved()
    } else if (code === errorCode.TOPIC_AUTHORIZATION_FAILED)
      this.onError(
        state,
        new PartitionError('TOPIC_AUTHORIZATION_FAILED', state, -1, 'not authorized to access the topic'),
      )
    else if (code === errorCode.UNKNOWN_SERVER_ERROR)
      this.onError(state, new ClientError('UNKNOWN_SERVER_ERROR', `${state.name}: the fetch failed`, true))
    else this.onError(state, brokerError(code, state.name))
  }

  #onDiverged(state: PartitionState, { epoch, endOffset }: FetchedPartition['divergingEpoch']): void {
    const { assignment, config, cluster } = this.#context
    if (this.#returnsToLeader(state)) return
    // The buffered records may be among the truncated ones. The next fetch checks the delivered position.
    if (state.hasUndelivered) {
      assignment.discard(state)
      return
    }
    const { topic, partition, deliveredOffset: offset } = state
    const end = Math.min(Number(endOffset), offset)
    const reason = `the log was truncated, and diverges at offset ${end}`
    if (config.offsetReset === 'none') this.reset(state, 'out-of-range', reason)
    else {
      cluster.world.publish?.('consumer:reset', () => ({ topic, partition, offset, reason }))
      if (end < offset) {
        assignment.seek(state, { offset: end, leaderEpoch: epoch })
        this.#report(state, 'truncated', offset)
      } else {
        state.deliveredEpoch = epoch
        assignment.discard(state)
      }
    }
  }

  #report(
    { topic, partition, deliveredOffset: nextOffset }: PartitionState,
    cause: PositionReset['cause'],
    offset: number,
  ): void {
    try {
      this.#context.config.onReset?.({ topic, partition, cause, offset, nextOffset })
    } catch (error) {
      this.#context.errors.report(error)
    }
  }

  /** A follower may simply lag, so only the leader can declare a position invalid. */
  #returnsToLeader(state: PartitionState): boolean {
    if (state.readReplica === null) return false
    state.readReplica = null
    state.retryAtMs = this.#nowMs() + this.#context.cluster.retryDelayMs(++state.failures)
    this.#listener.onMoved()
    return true
  }

  #nowMs(): number {
    return this.#context.cluster.world.clock.monotonicMs()
  }
}
