/**
 * A follower's Fetch request, from arrival to response.
 *
 * The leader responds at once when it has records or an error, or when another request is queued behind this
 * one. It responds after a short delay when only the high watermark or log start offset has moved, and
 * otherwise at the deadline. A follower that is caught up gets its records by `FollowerPush` instead.
 *
 * It records the follower's progress before reading, so the response carries the high watermark that this
 * fetch advanced.
 */
import { assert } from '../../common/assert.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { PushAcknowledgement } from '../../protocol/extensions/replica-push.ts'
import type { FetchRequest, FetchResponseInput } from '../../protocol/messages/fetch.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Call } from '../requests/call.ts'
import { followerResponseTopics, mustSyncEpoch } from './fetch-response.ts'
import {
  type FetchSession,
  type FetchTarget,
  FIRST_VERSION_WITH_TOPIC_IDS,
  NO_SESSION,
} from './fetch-sessions.ts'
import { FollowerPush } from './follower-push.ts'
import type { FollowerFetchServices, FollowerSession, ParkedFollowerFetch } from './follower-session.ts'
import { acceptsPushes, readFetchSequence } from './follower-tags.ts'
import {
  type FetchedPartition,
  type FetchOutcome,
  type FetchParams,
  fetchPartitions,
} from './partition-fetch.ts'
import { isFollowerFetchingEnabled } from './preferred-replica.ts'

/** A Fetch ends this long after the first push, because the leader detects a silent follower only between two fetches. */
export const PUSH_MS_MAX = 100
/**
 * Longest delay before a follower learns a new high watermark: when consumers may fetch from followers, and
 * otherwise.
 */
const HIGH_WATERMARK_DELAY_MS_FOLLOWER_FETCHING = 5
export const HIGH_WATERMARK_DELAY_MS = 100

export interface FetchingReplica {
  readonly id: number
  /** -1 if the request version has no broker epoch. */
  readonly brokerEpoch: bigint
}

/** The follower cannot continue from its position. */
function isRefused(part: FetchedPartition): boolean {
  return part.errorCode !== 0 || part.divergingEpoch !== null
}

/** The high watermark of a new leader waits for this response. */
function awaitsEpochStart(part: FetchedPartition): boolean {
  return part.target.mustRespond && mustSyncEpoch(part)
}

function hasChanged(part: FetchedPartition): boolean {
  const { target } = part
  return (
    target.mustRespond ||
    part.sizeBytes > 0 ||
    isRefused(part) ||
    BigInt(part.highWatermark) !== target.lastHighWatermark ||
    BigInt(part.logStartOffset) !== target.lastLogStartOffset
  )
}

export class FollowerFetch implements ParkedFollowerFetch {
  readonly #call: Call<FetchResponseInput, FollowerFetchServices>
  readonly #replica: FetchingReplica
  readonly #session: FetchSession | null
  readonly #follower: FollowerSession
  /** Null unless the follower accepts pushes. */
  readonly #push: FollowerPush | null
  readonly #sessionEpoch: number
  readonly #bounds: FetchParams
  readonly #maxBytes: number
  readonly #minBytes: number
  readonly #sequence: number
  readonly #offsetsDelayMs: number
  readonly #unsubscribers: Array<() => void> = []
  #deadlineMs: number
  #timer: Timer | null = null
  #timerMs = Number.POSITIVE_INFINITY
  #mustRespond = false
  #isWakeScheduled = false
  #isReading = false
  #wasWokenWhileReading = false
  #isDone = false

  constructor(
    call: Call<FetchResponseInput, FollowerFetchServices>,
    request: FetchRequest,
    replica: FetchingReplica,
    session: FetchSession | null,
    follower: FollowerSession,
  ) {
    this.#call = call
    this.#replica = replica
    this.#session = session
    this.#follower = follower
    this.#sessionEpoch = request.sessionEpoch
    // The follower needs the session id for its acknowledgements, and gets it with the first response.
    const mayPush = request.sessionEpoch > 0 && acceptsPushes(request._unknownTaggedFields)
    this.#push = mayPush ? new FollowerPush(call, replica.id) : null
    this.#sequence = readFetchSequence(request._unknownTaggedFields)
    this.#minBytes = request.minBytes
    this.#maxBytes = Math.min(Math.max(0, request.maxBytes), limits.fetchResponseBytesMax)

    const { replication, image } = call.broker.partitions
    this.#bounds = {
      maxBytes: this.#maxBytes,
      readCommitted: false,
      byTopicId: call.apiVersion >= FIRST_VERSION_WITH_TOPIC_IDS,
      acceptsRegions: call.connection.sendsRegions,
      reader: {
        kind: 'replica',
        replicaError: (partition, target) => this.#replicaError(partition, target),
        onPosition: (partition, target) => this.#recordPosition(partition, target),
        isThrottled: (partition) => replication.leaderThrottle.mustWait(partition, replica.id),
        skipsUploaded: call.broker.settings.boolean('follower.fetch.last.tiered.offset.enable'),
      },
    }

    const nowMs = this.#nowMs()
    this.#deadlineMs = nowMs + Math.max(0, request.maxWaitMs)
    if (image?.brokers.has(replica.id) === true) replication.contact.onFetch(replica.id, nowMs)
    this.#offsetsDelayMs = isFollowerFetchingEnabled(call.broker.settings)
      ? HIGH_WATERMARK_DELAY_MS_FOLLOWER_FETCHING
      : HIGH_WATERMARK_DELAY_MS
  }

  read(): void {
    assert(!this.#isReading && !this.#isDone, 'a fetch has one read in flight, and none after its response')
    this.#isReading = true
    this.#wasWokenWhileReading = false
    const { connection, broker } = this.#call
    const reservedBytes = connection.reserveMemory(this.#maxBytes)
    this.#bounds.maxBytes = reservedBytes
    fetchPartitions(broker.partitions, this.#follower.dirtyPartitions, this.#bounds, (outcome) => {
      this.#isReading = false
      connection.releaseMemory(reservedBytes)
      this.#onRead(outcome, Math.max(1, Math.min(this.#minBytes, reservedBytes)))
    })
  }

  #onRead(outcome: FetchOutcome, minBytes: number): void {
    const isDue =
      outcome.mustRespondNow ||
      outcome.parts.some(awaitsEpochStart) ||
      this.#mustRespond ||
      this.#nowMs() >= this.#deadlineMs ||
      this.#call.connection.closed
    const push = this.#push
    const hasPushed = push !== null && push.sentBytes > 0
    if (!isDue && outcome.sizeBytes < (hasPushed ? 1 : minBytes)) this.#park(outcome)
    else if (!isDue && push?.mayContinueAfter(outcome)) this.#pushAndWait(push, outcome)
    else if (hasPushed) this.#pushAndRespond(push, outcome)
    else this.#respond(outcome)
  }

  acknowledge(request: PushAcknowledgement, { connection }: Pick<Call<unknown>, 'connection'>): void {
    if (connection !== this.#call.connection || request.sessionEpoch !== this.#sessionEpoch) return
    this.#follower.onAcknowledged(request)
    this.wake()
  }

  wake(): void {
    if (this.#isReading) this.#wasWokenWhileReading = true
    if (this.#isWakeScheduled || this.#isReading || this.#isDone) return
    this.#isWakeScheduled = true
    this.#call.broker.world.clock.endOfTurn(() => {
      this.#isWakeScheduled = false
      if (!this.#isDone) this.read()
    })
  }

  wakeSoon(): void {
    if (!this.#isDone) this.#respondAt(this.#nowMs() + this.#offsetsDelayMs)
  }

  #nowMs(): number {
    return this.#call.broker.world.clock.monotonicMs()
  }

  /**
   * Kafka's errors for a fetcher that is not a replica, or that is an earlier incarnation of its broker
   * (KIP-903).
   */
  #replicaError(partition: Partition, target: FetchTarget): number {
    const { id, brokerEpoch } = this.#replica
    if (!partition.assigned.replicas.includes(id))
      return target.currentLeaderEpoch >= 0
        ? errorCode.UNKNOWN_LEADER_EPOCH
        : errorCode.NOT_LEADER_OR_FOLLOWER
    const registered = this.#call.broker.partitions.image?.brokers.get(id)?.epoch ?? -1n
    return brokerEpoch >= 0n && brokerEpoch < registered ? errorCode.NOT_LEADER_OR_FOLLOWER : 0
  }

  #recordPosition(partition: Partition, target: FetchTarget): number {
    const { id, brokerEpoch } = this.#replica
    const logEndOffset = Number(target.fetchOffset)
    if (this.#follower.takeUpdated(target))
      partition.onFollowerFetched({
        replica: id,
        brokerEpoch,
        persistedOffset: Number(target.persistedOffset),
        awaitsEpochSync: target.awaitsEpochSync,
        logEndOffset,
        logStartOffset: Number(target.logStartOffset),
        nowMs: this.#nowMs(),
        sequence: this.#sequence,
      })
    return partition.leader?.isElectableDespiteLoss(id, logEndOffset) === true
      ? errorCode.INELIGIBLE_REPLICA
      : 0
  }

  #park(outcome: FetchOutcome): void {
    outcome.release()
    const hasChanges = outcome.parts.some(hasChanged)
    this.#follower.onRead(outcome.parts, hasChanged)
    this.#wait()

    if (hasChanges) this.wakeSoon()
    const throttledMs = this.#call.broker.partitions.replication.leaderThrottle.delayMs
    if (throttledMs > 0 && outcome.parts.some((part) => part.isWithheld))
      this.#schedule(this.#nowMs() + throttledMs, () => this.wake())
  }

  #wait(): void {
    if (this.#unsubscribers.length === 0) {
      const { connection } = this.#call
      const respondNow = (): void => {
        this.#mustRespond = true
        this.wake()
      }
      this.#follower.park(this)
      connection.setAdmitsInterim(this.#push !== null)
      this.#unsubscribers.push(connection.onClosed(respondNow), connection.onRequestWaiting(respondNow))
    }

    this.#respondAt(this.#deadlineMs)
    if (this.#wasWokenWhileReading) this.wake()
  }

  #pushAndWait(push: FollowerPush, outcome: FetchOutcome): void {
    this.#deadlineMs = Math.min(this.#deadlineMs, this.#nowMs() + PUSH_MS_MAX)
    this.#sendPush(push, outcome)
    this.#wait()
    if (this.#follower.isDirty) this.wake()
  }

  #pushAndRespond(push: FollowerPush, outcome: FetchOutcome): void {
    this.#sendPush(push, outcome)
    this.#follower.onRewound(push.rewind())
    // The follower gets time to receive the pushed bytes before it counts as silent.
    this.#respond({ parts: [], sizeBytes: push.sentBytes, release() {} })
  }

  /** A refused partition stays dirty, and gets its error in the response to the next request. */
  #sendPush(push: FollowerPush, outcome: FetchOutcome): void {
    const parts = outcome.parts.filter((part) => hasChanged(part) && !isRefused(part))
    this.#recordSent(parts)
    push.send(parts, outcome.release)
    this.#follower.onRead(outcome.parts, isRefused)
  }

  #recordSent(parts: readonly FetchedPartition[]): void {
    for (const part of parts) {
      const { target } = part
      target.lastHighWatermark = BigInt(part.highWatermark)
      target.lastLogStartOffset = BigInt(part.logStartOffset)
      // A follower that must truncate ignores the offsets in this response, so the next one repeats them.
      target.mustRespond = isRefused(part)
    }
    this.#call.broker.partitions.replication.recordSent(this.#replica.id, parts)
  }

  #respondAt(dueMs: number): void {
    this.#schedule(dueMs, () => {
      this.#mustRespond = true
      this.wake()
    })
  }

  /** The fetch has one timer. Replaces it only if `dueMs` is earlier. */
  #schedule(dueMs: number, callback: () => void): void {
    if (dueMs >= this.#timerMs) return
    this.#timer?.cancel()
    this.#timerMs = dueMs
    this.#timer = this.#call.broker.world.clock.schedule(Math.max(0, dueMs - this.#nowMs()), () => {
      this.#timerMs = Number.POSITIVE_INFINITY
      callback()
    })
  }

  #respond(outcome: Omit<FetchOutcome, 'mustRespondNow'>): void {
    assert(!this.#isDone, 'a fetch gets one response')
    this.#isDone = true
    this.#timer?.cancel()
    this.#follower.park(null)
    this.#call.connection.setAdmitsInterim(false)
    for (const unsubscribe of this.#unsubscribers) unsubscribe()

    const isFull = this.#session === null
    const parts = outcome.parts.filter((part) => isFull || hasChanged(part))
    this.#recordSent(parts)
    this.#follower.onResponded(outcome)

    this.#call.reply(
      {
        throttleTimeMs: 0,
        errorCode: 0,
        sessionId: this.#session?.id ?? NO_SESSION,
        responses: followerResponseTopics(parts, this.#call.apiVersion),
      },
      outcome.release,
    )
    if (isFull) this.#follower.end()
  }
}
