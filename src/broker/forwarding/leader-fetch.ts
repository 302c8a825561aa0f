/**
 * The part of a consumer's fetches that a gateway forwards to one leader, on a connection of its own.
 *
 * A forwarded fetch outlives the consumer's fetch if another leader has records first. The consumer's next fetch then names the
 * same offsets for this leader, and takes over the request or its response.
 */
import { backoffMs } from '../../common/backoff.ts'
import { reportedElsewhere } from '../../common/errors.ts'
import { errorCode } from '../../protocol/errors.ts'
import { writeForwardedClient } from '../../protocol/extensions/forwarding-tags.ts'
import { type FetchRequest, type FetchResponse, fetch } from '../../protocol/messages/fetch.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { FetchTarget } from '../fetch/fetch-sessions.ts'
import { emptyPart, type FetchedPartition } from '../fetch/partition-fetch.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import { atMostVersion, type BrokerConnection, type ChannelServices } from '../peers/broker-channel.ts'
import { connectTo } from '../peers/broker-request.ts'
import { isPeerDenial } from './forwarded-write.ts'

/** How long a leader may be silent beyond the wait of a forwarded fetch, and the pause after a failure. */
const FORWARDED_FETCH_TIMEOUT_MS = 5_000
const FORWARDED_FETCH_BACKOFF = { initialMs: 5, maxMs: 500 }
/** How long a gateway keeps a leader's response for the consumer's next fetch. */
export const FORWARDED_FETCH_HOLD_MS = 1_000

/** A partition of the consumer's fetch. The id keeps a response from serving a recreated topic of the same name. */
export interface RemoteTarget {
  readonly target: FetchTarget
  readonly topicId: string
}

export type ForwardedResult = Omit<FetchedPartition, 'target'>

/** The consumer's fetch that is in flight. */
export interface WaitingFetch {
  readonly request: Pick<FetchRequest, 'minBytes' | 'isolationLevel' | 'rackId'>
  readonly deadlineMs: number
  wake(): void
}

interface Attempt {
  /** See `identityOf`. */
  readonly identity: string
  readonly deadlineMs: number
  /** By `partitionKey`. Null until the response. It omits the partitions that the broker did not serve. */
  results: ReadonlyMap<string, ForwardedResult> | null
  /** A result has records, an error or a preferred replica. */
  hasNews: boolean
  /** When to send again, if the broker did not serve every partition. */
  retryMs: number | null
  reservedBytes: number
}

/** The first version with topic ids. */
const forwardedFetch = atMostVersion(fetch, 13)
/** One that the next request ends, and that request. */
const REQUESTS_IN_FLIGHT_MAX = 2

/** The two brokers' metadata differ, or the leader is not ready. */
const NOT_SERVED: ReadonlySet<number> = new Set([
  errorCode.NOT_LEADER_OR_FOLLOWER,
  errorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorCode.UNKNOWN_TOPIC_ID,
  errorCode.OFFSET_NOT_AVAILABLE,
])

function partitionKey(topicId: string, index: number): string {
  return `${topicId}-${index}`
}

/** Equal for fetches that the same response serves. Clients shuffle their partitions, so the order does not count. */
function identityOf(targets: readonly RemoteTarget[], { request }: WaitingFetch): string {
  const positions = targets.map(
    ({ topicId, target }) => `${topicId}-${target.index}@${target.fetchOffset}+${target.partitionMaxBytes}`,
  )
  return `${request.isolationLevel} ${positions.sort().join()}`
}

function isNews({ sizeBytes, errorCode: code, preferredReadReplica }: ForwardedResult): boolean {
  return sizeBytes > 0 || code !== 0 || preferredReadReplica >= 0
}

/** Copies the records, because the connection reuses the response's memory. */
function resultsOf(peer: BrokerConnection, { responses }: FetchResponse): Map<string, ForwardedResult> {
  const results = new Map<string, ForwardedResult>()
  for (const { topicId, partitions } of responses)
    for (const partition of partitions) {
      const { errorCode: code, records, abortedTransactions } = partition
      if (NOT_SERVED.has(code) || isPeerDenial(peer, code)) continue
      const sizeBytes = records?.length ?? 0
      results.set(partitionKey(topicId, partition.partitionIndex), {
        partition: null,
        errorCode: code,
        highWatermark: Number(partition.highWatermark),
        lastStableOffset: Number(partition.lastStableOffset),
        logStartOffset: Number(partition.logStartOffset),
        abortedTransactions:
          abortedTransactions?.map(({ producerId, firstOffset }) => ({
            producerId,
            firstOffset: Number(firstOffset),
          })) ?? null,
        records: records === null || sizeBytes === 0 ? [] : [Buffer.from(records)],
        sizeBytes,
        nextOffset: -1,
        divergingEpoch: null,
        preferredReadReplica: partition.preferredReadReplica,
        isWithheld: false,
      })
    }
  return results
}

export class LeaderFetch {
  /** Since when the broker has failed to serve some partition, or null. */
  failingSinceMs: number | null = null
  readonly #services: ChannelServices
  readonly #client: ClientConnection
  readonly #leaderId: number
  #peer: Promise<BrokerConnection> | null = null
  #attempt: Attempt | null = null
  #waiting: WaitingFetch | null = null
  /** Wakes the fetch for a retry, or discards a response that the consumer does not collect. */
  #timer: Timer | null = null
  #requestsInFlight = 0
  #failures = 0
  #hasDiscardedNews = false

  constructor(services: ChannelServices, client: ClientConnection, leaderId: number) {
    this.#services = services
    this.#client = client
    this.#leaderId = leaderId
  }

  get hasNews(): boolean {
    return this.#attempt?.hasNews === true
  }

  get isPending(): boolean {
    return this.#attempt?.results == null
  }

  /**
   * The last response had news but was discarded. The consumer's fetch must wait for the next one, or a slow consumer would get
   * only the partitions that are read locally.
   */
  get isOverdue(): boolean {
    return this.#hasDiscardedNews && this.isPending
  }

  /** Sends a request unless the last one still serves `fetch`. */
  request(fetch: WaitingFetch, targets: readonly RemoteTarget[], maxBytes: number): void {
    this.#waiting = fetch
    const identity = identityOf(targets, fetch)
    if (this.#attempt?.identity === identity && this.#stillServes(this.#attempt, fetch)) return

    this.discard()
    if (this.#requestsInFlight === REQUESTS_IN_FLIGHT_MAX) return
    const { deadlineMs } = fetch
    const attempt = { identity, deadlineMs, results: null, hasNews: false, retryMs: null, reservedBytes: 0 }
    this.#attempt = attempt
    void this.#send(attempt, fetch, targets, maxBytes)
  }

  /** Without a result the partition is empty, or fails with `failureCode` if the broker did not serve it. */
  partFor({ target, topicId }: RemoteTarget, failureCode: number): FetchedPartition {
    const results = this.#attempt?.results
    const result = results?.get(partitionKey(topicId, target.index))
    return result === undefined ? emptyPart(target, results == null ? 0 : failureCode) : { ...result, target }
  }

  /** Call when the consumer has its response. */
  onResponded(): void {
    if (this.#waiting === null) return
    this.#waiting = null
    this.#hasDiscardedNews = false
    if (this.#attempt?.hasNews) this.#forget()
  }

  /** Gives up the last request or its response. */
  discard(): void {
    this.#hasDiscardedNews ||= this.hasNews
    this.#forget()
  }

  close(): void {
    this.#waiting = null
    this.#forget()
    this.#disconnect()
  }

  #stillServes({ results, hasNews, retryMs, deadlineMs }: Attempt, fetch: WaitingFetch): boolean {
    if (results === null || hasNews) return true
    if (retryMs === null) return deadlineMs >= fetch.deadlineMs
    return this.#services.world.clock.monotonicMs() < retryMs
  }

  #forget(): void {
    this.#timer?.cancel()
    this.#client.releaseMemory(this.#attempt?.reservedBytes ?? 0)
    this.#attempt = null
  }

  async #send(
    attempt: Attempt,
    fetch: WaitingFetch,
    targets: readonly RemoteTarget[],
    maxBytes: number,
  ): Promise<void> {
    this.#requestsInFlight++
    const results = await this.#exchange(attempt, fetch, targets, maxBytes).catch((error: unknown) => {
      const fields = { broker: this.#leaderId, reason: String(error) }
      this.#services.world.log.debug('Forwarded fetch failed', fields)
      this.#disconnect()
      return null
    })
    this.#requestsInFlight--

    if (this.#attempt === attempt) this.#onResponse(attempt, results ?? new Map(), targets.length)
    if (this.#attempt === attempt || this.#attempt === null) this.#waiting?.wake()
  }

  /** Resolves with null if the response is no longer wanted. */
  async #exchange(
    attempt: Attempt,
    { request: { minBytes, isolationLevel, rackId }, deadlineMs }: WaitingFetch,
    targets: readonly RemoteTarget[],
    maxBytes: number,
  ): Promise<ReadonlyMap<string, ForwardedResult> | null> {
    // Built before the first wait, because a fetch session updates its targets in place.
    const topics = [...Map.groupBy(targets, ({ topicId }) => topicId)].map(([topicId, ofTopic]) => ({
      topicId,
      partitions: ofTopic.map(({ target: { index, fetchOffset, partitionMaxBytes } }) => ({
        partition: index,
        fetchOffset,
        partitionMaxBytes,
      })),
    }))
    this.#peer ??= connectTo(this.#services, this.#leaderId, 'gateway', FORWARDED_FETCH_TIMEOUT_MS)
    const peer = await this.#peer

    const { principal, socket } = this.#client
    const maxWaitMs = Math.max(0, Math.ceil(deadlineMs - this.#services.world.clock.monotonicMs()))
    const request = {
      maxWaitMs,
      minBytes: Math.min(minBytes, maxBytes),
      maxBytes,
      isolationLevel,
      topics,
      rackId,
      _unknownTaggedFields: writeForwardedClient('Fetch', { principal, address: socket.remoteAddress }),
    }
    const take = (response: FetchResponse): ReadonlyMap<string, ForwardedResult> | null =>
      this.#attempt === attempt ? resultsOf(peer, response) : null
    return await peer.request(forwardedFetch, request, take, maxWaitMs)
  }

  #onResponse(attempt: Attempt, results: ReadonlyMap<string, ForwardedResult>, expectedCount: number): void {
    const { clock } = this.#services.world
    const isComplete = results.size === expectedCount
    attempt.results = results
    attempt.hasNews = [...results.values()].some(isNews)
    this.#failures = isComplete ? 0 : this.#failures + 1
    this.failingSinceMs = isComplete ? null : (this.failingSinceMs ?? clock.monotonicMs())

    if (attempt.hasNews) {
      const sizeBytes = [...results.values()].reduce((sum, result) => sum + result.sizeBytes, 0)
      attempt.reservedBytes = this.#client.reserveMemory(sizeBytes)
      // A waiting fetch gets the response even without memory, or bulk sends at this broker would starve its consumers.
      const holdMs = attempt.reservedBytes < sizeBytes ? 0 : FORWARDED_FETCH_HOLD_MS
      this.#timer = clock.schedule(holdMs, () => {
        if (this.#waiting === null) this.discard()
      })
    } else if (!isComplete) {
      const delayMs = backoffMs(FORWARDED_FETCH_BACKOFF, this.#failures)
      attempt.retryMs = clock.monotonicMs() + delayMs
      this.#timer = clock.schedule(delayMs, () => {
        attempt.retryMs = 0
        this.#waiting?.wake()
      })
    }
  }

  #disconnect(): void {
    // `#send` logs a failure to connect.
    if (this.#peer !== null) void reportedElsewhere(this.#peer.then((peer) => peer.close()))
    this.#peer = null
  }
}
