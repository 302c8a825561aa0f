/**
 * Replicates partitions from one leader, with one Fetch request at a time on one connection.
 *
 * The next request does not wait for the sync of the previous response: it reports the fetch offset and the
 * persisted offset separately. After a small response the fetcher does wait briefly, so that a single request
 * carries the persisted offset that acknowledges it.
 *
 * While a request waits, the leader may push records, and the fetcher acknowledges them without a new Fetch. See
 * `follower-push.ts`.
 *
 * A partition error stops only that partition. A connection error is retried with exponential back-off.
 */

import { assert } from '../../common/assert.ts'
import { backoffMs } from '../../common/backoff.ts'
import { PartitionMap } from '../../common/collections/partition-map.ts'
import { RecurringSet } from '../../common/collections/recurring-set.ts'
import { messageOf } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type Push, replicaPush } from '../../protocol/extensions/replica-push.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { type FetchResponse, fetch } from '../../protocol/messages/fetch.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { RecordsMemory } from '../../storage/log/append/append-outcome.ts'
import {
  ACCEPTS_PUSHES,
  hasReachedEpoch,
  readArrivals,
  readPurgeMark,
  readRestart,
  writeFetchSequence,
} from '../fetch/follower-tags.ts'
import type { SlabPool } from '../network/slab-pool.ts'
import { PeerConnection } from '../peers/peer-connection.ts'
import { FetchSessionHandler } from './fetch-session-handler.ts'
import { FetchablePartitions } from './fetchable-partitions.ts'
import type { FetcherEnvironment } from './fetcher-environment.ts'
import type { FollowedPartition, FollowedResponse, FollowerPosition } from './followed-partition.ts'
import type { FollowerThrottle } from './follower-throttle.ts'
import { fetchLeaderOffsets } from './leader-offsets.ts'
import type { ReplicationMetrics } from './replication-metrics.ts'

/** How long a follower waits for its own sync before it fetches ahead of it. */
export const FOLLOWER_HOLD_MS_MAX = 8
/** Initial and maximum back-off of a follower that cannot reach its leader. */
const LEADER_RETRY_MS_MIN = 50
const LEADER_RETRY_MS_MAX = 1_000
/** A follower's connect timeout. */
const LEADER_CONNECT_MS = 1_500
/** A follower's timeout for data from its leader. It doubles after each failure. */
const LEADER_RESPONSE_TIMEOUT_MS_MIN = 1_500

/** The address and incarnation of a leader. */
export interface LeaderEndpoint {
  readonly host: string
  readonly port: number
  readonly brokerEpoch: bigint
}

/** `syncing` waits for a local sync, and `backing-off` waits to reconnect. */
type State = 'idle' | 'connecting' | 'fetching' | 'syncing' | 'backing-off' | 'stopped'

const FIRST_VERSION_WITH_REPLICA_STATE = 15
const NO_RECORDS = Buffer.alloc(0)

type FetchedPart = FetchResponse['responses'][number]['partitions'][number]

/** A push has neither an error nor a diverging epoch. */
type PartitionResponse = Partial<Pick<FetchedPart, 'errorCode' | 'divergingEpoch'>> &
  Pick<
    FetchedPart,
    'highWatermark' | 'lastStableOffset' | 'logStartOffset' | 'records' | '_unknownTaggedFields'
  >

/** Converts one partition of a Fetch response or of a push for the follower's state machine. */
function leaderResponseOf(part: PartitionResponse): FollowedResponse {
  const { errorCode = 0, divergingEpoch: diverging } = part
  const hasDiverged = diverging !== undefined && diverging.endOffset >= 0n
  return {
    errorCode,
    highWatermark: Number(part.highWatermark),
    isHighWatermarkCurrent: part.lastStableOffset >= 0n,
    logStartOffset: Number(part.logStartOffset),
    divergingEpoch: hasDiverged ? { epoch: diverging.epoch, endOffset: Number(diverging.endOffset) } : null,
    hasRecords: part.records !== null && part.records.length > 0,
    hasReachedEpoch: hasReachedEpoch(part._unknownTaggedFields),
    purgeMark: readPurgeMark(part._unknownTaggedFields),
    arrivals: readArrivals(part._unknownTaggedFields),
    restart: readRestart(part._unknownTaggedFields),
  }
}

export class ReplicaFetcher {
  readonly leader: number
  readonly #environment: FetcherEnvironment
  readonly #metrics: ReplicationMetrics
  readonly #clientId: string
  readonly #partitions = new PartitionMap<FollowedPartition>()
  readonly #fetchable: FetchablePartitions
  /** Partitions whose position may differ from the one last sent. */
  readonly #changed = new RecurringSet<FollowedPartition>()
  /** Partitions that need the leader's start and end offsets. */
  readonly #outOfRange = new Set<FollowedPartition>()
  readonly #unpersisted = new RecurringSet<FollowedPartition>()
  readonly #unacknowledged = new RecurringSet<FollowedPartition>()
  readonly #backOffTimers = new Map<FollowedPartition, Timer>()
  readonly #throttle: FollowerThrottle
  readonly #slabs: SlabPool
  readonly #nextSequence: () => number
  #throttleTimer: Timer | null = null
  readonly #session = new FetchSessionHandler()
  #state: State = 'idle'
  #endpoint: LeaderEndpoint | null = null
  #connection: PeerConnection | null = null
  /** Incremented on each disconnect, so that callbacks of an older connection are ignored. */
  #generation = 0
  #waitTimer: Timer | null = null
  #failures = 0
  /** When the first of the consecutive `#failures` occurred. */
  #firstFailureMs = 0
  /** Failures since the last timely response. Each doubles the response timeout. */
  #timeoutDoublings = 0
  #isLongPolling = false
  /** Whether the latest request allowed pushes. */
  #acceptsPushes = false
  #isHandlingResponse = false
  #isSendScheduled = false

  constructor(
    leader: number,
    slot: number,
    environment: FetcherEnvironment,
    metrics: ReplicationMetrics,
    throttle: FollowerThrottle,
    slabs: SlabPool,
    nextSequence: () => number,
  ) {
    this.leader = leader
    this.#throttle = throttle
    this.#fetchable = new FetchablePartitions(throttle, {
      onRemoved: (followed) => this.#session.remove(followed),
      onResumed: (followed) => this.#changed.add(followed),
    })
    this.#slabs = slabs
    this.#nextSequence = nextSequence
    this.#environment = environment
    this.#metrics = metrics
    this.#clientId = `broker-${environment.nodeId}-fetcher-${slot}`
  }

  get size(): number {
    return this.#partitions.size
  }

  get isConnected(): boolean {
    return this.#connection !== null && this.#failures === 0
  }

  /** Whether this fetcher has work, and every attempt has failed since `sinceMs` or earlier. */
  isFailingSince(sinceMs: number): boolean {
    return this.#failures > 0 && this.#fetchable.size > 0 && this.#firstFailureMs <= sinceMs
  }

  /** Adds the partition to the next request, and interrupts a long poll to send it. */
  add(followed: FollowedPartition): void {
    this.#partitions.set(followed.partition.topicId, followed.partition.index, followed)
    if (!followed.isPersisted) this.#unpersisted.add(followed)
    this.onStateChanged(followed)
  }

  remove(followed: FollowedPartition): void {
    this.#partitions.delete(followed.partition.topicId, followed.partition.index)
    this.#fetchable.delete(followed)
    this.#changed.forget(followed)
    this.#outOfRange.delete(followed)
    this.#unpersisted.forget(followed)
    this.#unacknowledged.forget(followed)
    this.#cancelBackOff(followed)
  }

  onImageApplied(): void {
    this.#fetchable.onImageApplied()
  }

  /** `endpoint` is null if unknown. A new broker epoch forces a new connection. */
  setEndpoint(endpoint: LeaderEndpoint | null): void {
    const known = this.#endpoint
    const isSame =
      known?.host === endpoint?.host &&
      known?.port === endpoint?.port &&
      known?.brokerEpoch === endpoint?.brokerEpoch
    if (!isSame) {
      this.#endpoint = endpoint
      this.#failures = 0
      this.#timeoutDoublings = 0
      this.#disconnect()
    }
    this.#scheduleSend()
  }

  onStateChanged(followed: FollowedPartition): void {
    const { nextRequest } = followed
    if (nextRequest === 'records') this.#fetchable.add(followed)
    else this.#fetchable.delete(followed)
    if (nextRequest === 'offsets') this.#outOfRange.add(followed)
    else this.#outOfRange.delete(followed)
    if (nextRequest === 'nothing') {
      this.#unpersisted.delete(followed)
      return
    }

    if (!followed.isPersisted) this.#unpersisted.add(followed)
    this.#cancelBackOff(followed)
    this.#changed.add(followed)
    // The fetcher sends its next request anyway once it has handled the response, which follows soon after a push.
    if (this.#isHandlingResponse) return
    if (this.#isLongPolling) this.#interruptLongPoll()
    this.#scheduleSend()
  }

  onBackOff(followed: FollowedPartition, untilMs: number): void {
    this.onStateChanged(followed)
    this.#cancelBackOff(followed)

    const { clock } = this.#environment.world
    const timer = clock.schedule(Math.max(0, untilMs - clock.monotonicMs()), () => {
      this.#backOffTimers.delete(followed)
      // Rounding can leave the clock just short of the deadline, and no other tick would follow.
      followed.tick(Math.max(untilMs, clock.monotonicMs()))
    })
    this.#backOffTimers.set(followed, timer)
  }

  onPersisted(followed: FollowedPartition): void {
    if (this.#partitions.get(followed.partition.topicId, followed.partition.index) === undefined) return
    this.#changed.add(followed)
    if (followed.isPersisted) this.#unpersisted.delete(followed)
    // End the wait for a sync only if the persisted offset has moved. A write alone does not move it, but a sync of
    // some of the records does.
    else if (followed.persistedOffset === this.#session.sentPositionOf(followed)?.persistedOffset) return
    if (this.#state === 'syncing') this.#scheduleSend()
    else if (this.#acceptsPushes) this.#scheduleAcknowledgement(followed)
  }

  #scheduleAcknowledgement(followed: FollowedPartition): void {
    if (this.#unacknowledged.size === 0) this.#environment.world.clock.endOfTurn(this.#acknowledge)
    this.#unacknowledged.add(followed)
  }

  readonly #acknowledge = (): void => {
    const persisted = this.#unacknowledged.toArray()
    this.#unacknowledged.clear()
    // Without an open Fetch that takes acknowledgements, the next Fetch reports the persisted offsets.
    if (!this.#isLongPolling || !this.#acceptsPushes) return
    const acknowledgement = this.#session.acknowledgement(persisted)
    if (acknowledgement !== null) this.#connection?.acknowledge(acknowledgement)
  }

  stop(): void {
    this.#disconnect()
    this.#state = 'stopped'
    for (const timer of this.#backOffTimers.values()) timer.cancel()
    this.#throttleTimer?.cancel()
  }

  #disconnect(): void {
    this.#generation++
    this.#waitTimer?.cancel()
    this.#connection?.close()
    this.#connection = null
    this.#session.reset()
    this.#isLongPolling = false
    if (this.#state !== 'stopped') this.#state = 'idle'
  }

  #scheduleSend(): void {
    if (this.#isSendScheduled) return
    this.#isSendScheduled = true
    this.#environment.world.clock.endOfTurn(() => {
      this.#isSendScheduled = false
      if (this.#state === 'syncing') this.#endSyncWait()
      else this.#maybeSend()
    })
  }

  /** Sends the next request unless one is in flight. */
  #maybeSend(): void {
    if (this.#state !== 'idle' || this.#endpoint === null) return
    if (this.#outOfRange.size === 0 && this.#fetchableNow().size === 0) return
    if (this.#environment.brokerEpoch() < 0n) {
      // Registration has no callback and takes only a moment, so poll.
      this.#retryAfter(LEADER_RETRY_MS_MIN)
      return
    }

    const connection = this.#connection
    const generation = this.#generation
    const fail = (error: unknown): void => this.#onConnectionError(generation, error)
    if (connection === null) {
      this.#state = 'connecting'
      this.#connect(generation, this.#endpoint).then(() => this.#scheduleSend(), fail)
      return
    }
    assert(!this.#isLongPolling, 'a fetcher has one Fetch request in flight')
    this.#state = 'fetching'
    this.#sendRequests(connection, generation).then(
      (fetchedBytes) => this.#onRequestsDone(generation, fetchedBytes),
      fail,
    )
  }

  async #connect(generation: number, { host, port }: LeaderEndpoint): Promise<void> {
    const timeoutMs = this.#environment.settings.number('replica.socket.timeout.ms')
    const responseTimeoutMs = (): number =>
      backoffMs({ initialMs: LEADER_RESPONSE_TIMEOUT_MS_MIN, maxMs: timeoutMs }, this.#timeoutDoublings)
    const options = {
      brokerId: this.leader,
      clusterId: this.#environment.clusterId(),
      clientId: this.#clientId,
      connectTimeoutMs: Math.min(LEADER_CONNECT_MS, timeoutMs),
      onPush: (push: Push, memory: RecordsMemory) => this.#onPush(push, memory),
      // A slow leader gets a growing timeout, because retries would only add to its load.
      get responseTimeoutMs() {
        return responseTimeoutMs()
      },
    }

    const { world, security } = this.#environment
    const connection = await PeerConnection.open(world, this.#slabs, host, port, options, security)
    if (generation !== this.#generation) {
      connection.close()
      return
    }

    const version = connection.versionOf(fetch)
    if (version === null || version < FIRST_VERSION_WITH_REPLICA_STATE) {
      connection.close()
      throw new Error(
        `broker ${this.leader} does not support Fetch version ${FIRST_VERSION_WITH_REPLICA_STATE} or later`,
      )
    }
    assert(this.#connection === null, 'a fetcher has one connection')
    this.#connection = connection
    this.#environment.suspectedLeaders.clear(this.leader)
    this.#state = 'idle'
  }

  /**
   * Requests offsets for the out-of-range partitions, then fetches. Returns the size of the fetched records.
   */
  async #sendRequests(connection: PeerConnection, generation: number): Promise<number> {
    const { settings, nodeId, brokerEpoch } = this.#environment
    if (this.#outOfRange.size > 0) {
      await fetchLeaderOffsets(connection, nodeId, [...this.#outOfRange])
      if (generation !== this.#generation) return 0
    }

    const fetchable = this.#fetchableNow()
    if (fetchable.size === 0) return 0
    const partitionBytesMax = settings.number('replica.fetch.max.bytes')
    const request = this.#session.request(fetchable, this.#changed.toArray(), partitionBytesMax)
    this.#changed.clear()

    this.#acceptsPushes =
      request.sessionEpoch > 0 &&
      connection.versionOf(replicaPush) !== null &&
      settings.boolean('replica.push.enable')
    const pollsForSync = !this.#acceptsPushes && (request.hasUnpersisted || this.#unpersisted.size > 0)
    const maxWaitMs = pollsForSync ? 0 : settings.number('replica.fetch.wait.max.ms')
    this.#metrics.requests.add()
    this.#isLongPolling = maxWaitMs > 0
    const tags = writeFetchSequence(this.#nextSequence())
    const body = {
      replicaState: { replicaId: nodeId, replicaEpoch: brokerEpoch() },
      maxWaitMs,
      minBytes: settings.number('replica.fetch.min.bytes'),
      maxBytes: settings.number('replica.fetch.response.max.bytes'),
      isolationLevel: 0,
      sessionId: request.sessionId,
      sessionEpoch: request.sessionEpoch,
      topics: request.topics,
      forgottenTopicsData: request.forgottenTopicsData,
      _unknownTaggedFields: this.#acceptsPushes ? [...tags, ACCEPTS_PUSHES] : tags,
    }

    const { clock } = this.#environment.world
    const inTimeMs = clock.monotonicMs() + maxWaitMs + LEADER_RESPONSE_TIMEOUT_MS_MIN
    const onResponse = (response: FetchResponse, memory: RecordsMemory): number => {
      if (generation !== this.#generation) return 0
      this.#isLongPolling = false
      this.#failures = 0
      if (clock.monotonicMs() < inTimeMs) this.#timeoutDoublings = 0
      return this.#onFetchResponse(response, memory)
    }
    return connection.request(fetch, body, onResponse, maxWaitMs)
  }

  /** The fetchable partitions minus the throttled ones, which return when the quota allows. */
  #fetchableNow(): ReadonlySet<FollowedPartition> {
    const delayMs = this.#fetchable.applyThrottle()
    const { ready, throttled } = this.#fetchable
    if (throttled.size === 0) return ready
    this.#throttleTimer?.cancel()
    this.#throttleTimer = this.#environment.world.clock.schedule(delayMs, () => {
      for (const followed of throttled) this.onStateChanged(followed)
    })
    return ready
  }

  #onFetchResponse(response: FetchResponse, memory: RecordsMemory): number {
    switch (response.errorCode) {
      case 0:
        break
      case errorCode.FETCH_SESSION_ID_NOT_FOUND:
      case errorCode.INVALID_FETCH_SESSION_EPOCH:
      case errorCode.FETCH_SESSION_TOPIC_ID_ERROR:
        this.#session.reset()
        return 0
      default:
        throw new Error(`Fetch from broker ${this.leader} failed with error ${response.errorCode}`)
    }

    let fetchedBytes = 0
    for (const topic of response.responses)
      for (const part of topic.partitions) {
        fetchedBytes += part.records?.length ?? 0
        const followed = this.#partitions.get(topic.topicId, part.partitionIndex)
        if (followed === undefined) continue
        this.#throttle.record(followed.partition, part.records?.length ?? 0, part.highWatermark)
        const sent = this.#session.sentPositionOf(followed)
        if (sent !== undefined) this.#onPartitionResponse(followed, sent, part, memory)
      }
    this.#session.onResponse(response.sessionId)
    return fetchedBytes
  }

  #onPush({ partitions }: Push, memory: RecordsMemory): void {
    for (const part of partitions) {
      const followed = this.#partitions.get(part.topicId, part.partitionIndex)
      if (followed === undefined) continue
      this.#throttle.record(followed.partition, part.records.length, part.highWatermark)
      // A push that follows an ignored one would leave a gap, which a compacted log cannot detect.
      const from = this.#session.agreedPositionOf(followed)
      if (from?.fetchOffset !== Number(part.fetchOffset)) continue
      this.#onPartitionResponse(followed, from, part, memory)
      this.#session.onPushed(followed, from, Number(part.nextOffset))
    }
  }

  #onPartitionResponse(
    followed: FollowedPartition,
    sent: FollowerPosition,
    part: PartitionResponse,
    memory: RecordsMemory,
  ): void {
    this.#isHandlingResponse = true
    try {
      followed.onFetchResponse(sent, leaderResponseOf(part), part.records ?? NO_RECORDS, memory)
      if (!followed.isPersisted) this.#unpersisted.add(followed)
      if (followed.nextRequest !== 'records') this.onStateChanged(followed)
      else if (followed.hasMovedFrom(sent)) this.#changed.add(followed)
    } finally {
      this.#isHandlingResponse = false
    }
  }

  #onRequestsDone(generation: number, fetchedBytes: number): void {
    if (generation !== this.#generation) return
    assert(this.#state === 'fetching', 'only a request in flight completes')
    this.#state = 'idle'
    // The leader ends its pushes with an empty response, and resumes them only after the next Fetch.
    const resumesPushes = this.#acceptsPushes && fetchedBytes === 0
    if (this.#unpersisted.size === 0 || resumesPushes || fetchedBytes >= limits.followerPipelineBytesMin) {
      this.#scheduleSend()
      return
    }

    this.#state = 'syncing'
    this.#waitTimer = this.#environment.world.clock.schedule(FOLLOWER_HOLD_MS_MAX, () => this.#endSyncWait())
  }

  #endSyncWait(): void {
    if (this.#state !== 'syncing') return
    this.#waitTimer?.cancel()
    this.#state = 'idle'
    this.#maybeSend()
  }

  /** The leader completes a long poll as soon as another request is queued behind it. */
  #interruptLongPoll(): void {
    this.#isLongPolling = false
    const generation = this.#generation
    this.#connection
      ?.request(apiVersions, {}, () => {})
      .catch((error: unknown) => this.#onConnectionError(generation, error))
  }

  #onConnectionError(generation: number, error: unknown): void {
    if (generation !== this.#generation || this.#state === 'stopped') return
    const { log, clock } = this.#environment.world
    if (this.#failures === 0) this.#firstFailureMs = clock.monotonicMs()
    if (this.#connection !== null) this.#environment.suspectedLeaders.suspect(this.leader)
    this.#disconnect()
    this.#metrics.failedRequests.add()

    const backoff = { initialMs: LEADER_RETRY_MS_MIN, maxMs: LEADER_RETRY_MS_MAX }
    const waitMs = backoffMs(backoff, this.#failures++)
    this.#timeoutDoublings++
    log.info(`Fetch from leader ${this.leader} failed; retrying in ${waitMs} ms`, {
      leader: this.leader,
      error: messageOf(error),
      waitMs,
    })
    this.#retryAfter(waitMs)
  }

  #retryAfter(waitMs: number): void {
    assert(this.#state === 'idle', 'a fetcher backs off only between requests')
    this.#state = 'backing-off'
    this.#waitTimer = this.#environment.world.clock.schedule(waitMs, () => {
      if (this.#state !== 'backing-off') return
      this.#state = 'idle'
      this.#maybeSend()
    })
  }

  #cancelBackOff(followed: FollowedPartition): void {
    this.#backOffTimers.get(followed)?.cancel()
    this.#backOffTimers.delete(followed)
  }
}
