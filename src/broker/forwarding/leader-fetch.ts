/**
 * A gateway's requests to one leader for one consumer. There are two kinds:
 *
 * - A read returns at once with what the leader has. The consumer's fetch waits for it.
 * - A poll waits at the leader for new records, and wakes the consumer's fetch. It outlives that fetch if another leader has
 *   records first. The leader ends it when the next request arrives.
 *
 * Each request names the memory that the gateway has for its response. A poll may wait for long, so it gets only the minimum that
 * every connection may use. If a batch is larger, the leader returns its size, and a read follows once there is memory for it.
 */

import { assert } from '../../common/assert.ts'
import { backoffMs } from '../../common/backoff.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  allowedBytesTag,
  neededBytesTag,
  writeForwardedClient,
  writeForwardedRead,
} from '../../protocol/extensions/forwarding-tags.ts'
import { type FetchRequest, type FetchResponse, fetch } from '../../protocol/messages/fetch.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import { NEARLY_FULL_SHARE } from '../fetch/partition-fetch.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import { atMostVersion, type BrokerConnection, type ChannelServices } from '../peers/broker-channel.ts'
import { PEER_DENIAL } from './forwarded-write.ts'
import type { RemotePartition } from './remote-partition.ts'
import type { Router } from './router.ts'

/** The pause after a failure. */
const FORWARDED_FETCH_BACKOFF = { initialMs: 5, maxMs: 500 }
/** How long a consumer's fetch waits for a read. It then goes on without that leader, until the leader responds. */
export const FORWARDED_READ_WAIT_MS = 1_000

/** The first version with topic ids. */
const forwardedFetch = atMostVersion(fetch, 13)
/** A poll, and the request that ends it. */
const REQUESTS_IN_FLIGHT_MAX = 2

/** The two brokers' metadata differ, or the leader is not ready or cannot read. */
const NOT_SERVED: ReadonlySet<number> = new Set([
  errorCode.NOT_LEADER_OR_FOLLOWER,
  errorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorCode.UNKNOWN_TOPIC_ID,
  errorCode.OFFSET_NOT_AVAILABLE,
  errorCode.KAFKA_STORAGE_ERROR,
  PEER_DENIAL,
])

export interface LeaderFetchServices extends ChannelServices {
  readonly router: Router
}

/** A `minBytes` of 0 makes the request a read. */
interface Bounds
  extends Pick<
    FetchRequest,
    'minBytes' | 'maxBytes' | 'maxWaitMs' | 'isolationLevel' | 'rackId' | 'replicaId'
  > {
  readonly atLeastOneBatch: boolean
  /** The memory that the consumer's fetch has reserved for the response. Without it, a read reserves its own. */
  readonly reservedBytes?: number | undefined
}

/** The size limit of each partition, in the order of the consumer's fetch. */
export type PartitionLimits = ReadonlyMap<RemotePartition, number>

interface Request extends Bounds {
  readonly reservedBytes: number
  readonly positions: ReadonlyMap<RemotePartition, { readonly offset: bigint; readonly sizeBytesMax: number }>
}

export class LeaderFetch {
  readonly #services: LeaderFetchServices
  readonly #client: ClientConnection
  readonly #leaderId: number
  readonly #onResponse: () => void
  /** In send order. */
  readonly #inFlight: Request[] = []
  #waiter: { readonly resume: () => void; readonly timer: Timer } | null = null
  #isLate = false

  constructor(
    services: LeaderFetchServices,
    client: ClientConnection,
    leaderId: number,
    onResponse: () => void,
  ) {
    this.#services = services
    this.#client = client
    this.#leaderId = leaderId
    this.#onResponse = onResponse
  }

  /** Whether the consumer's fetch must not wait for this leader. */
  get isSilent(): boolean {
    return this.#isLate || this.#client.closed
  }

  /** Whether a poll is in flight that returns when the leader has `minBytes` more, counting this partition. */
  isPolling(partition: RemotePartition, minBytes: number): boolean {
    const last = this.#inFlight.at(-1)
    if (last === undefined || last.minBytes === 0 || last.minBytes > minBytes) return false
    return last.positions.get(partition)?.offset === partition.nextOffset
  }

  /** Sends nothing while a read is in flight, because its response may make this request unnecessary. */
  send(partitions: PartitionLimits, bounds: Bounds): void {
    const isBusy = this.#inFlight.length === REQUESTS_IN_FLIGHT_MAX || this.#inFlight.at(-1)?.minBytes === 0
    if (isBusy || partitions.size === 0 || this.#client.closed) return
    const positions = new Map(
      [...partitions].map(([partition, sizeBytesMax]) => [
        partition,
        { offset: partition.nextOffset, sizeBytesMax },
      ]),
    )
    const isReserving = bounds.minBytes === 0 && bounds.reservedBytes === undefined
    const ownBytes = isReserving ? this.#client.reserveMemory(bounds.maxBytes) : 0
    const reservedBytes = Math.max(bounds.reservedBytes ?? ownBytes, limits.memoryShareBytesMin)
    const maxBytes = Math.min(bounds.maxBytes, reservedBytes)
    void this.#exchange({ ...bounds, maxBytes, reservedBytes, positions }, ownBytes)
  }

  /** Calls `resume` after the next response or failure, or when the leader has become silent. */
  awaitResponse(resume: () => void): void {
    assert(this.#inFlight.length > 0 && this.#waiter === null, 'one fetch waits, for a request in flight')
    const timer = this.#services.world.clock.schedule(FORWARDED_READ_WAIT_MS, () => {
      this.#isLate = true
      this.#resumeWaiter()
    })
    this.#waiter = { resume, timer }
  }

  #resumeWaiter(): void {
    const waiter = this.#waiter
    this.#waiter = null
    waiter?.timer.cancel()
    waiter?.resume()
  }

  async #exchange(request: Request, ownBytes: number): Promise<void> {
    const { positions, atLeastOneBatch, reservedBytes, ...bounds } = request
    const topics = [...Map.groupBy(positions, ([{ topicId }]) => topicId)].map(([topicId, ofTopic]) => ({
      topicId,
      partitions: ofTopic.map(([{ index }, { offset, sizeBytesMax }]) => ({
        partition: index,
        fetchOffset: offset,
        partitionMaxBytes: sizeBytesMax,
      })),
    }))
    const { principal, socket } = this.#client
    const tags = [
      ...writeForwardedClient('Fetch', { principal, address: socket.remoteAddress }),
      ...writeForwardedRead(bounds.minBytes === 0 ? { atLeastOneBatch } : null),
      ...(allowedBytesTag.write(reservedBytes)._unknownTaggedFields ?? []),
    ]

    assert(this.#inFlight.length < REQUESTS_IN_FLIGHT_MAX, 'at most a poll is in flight before a request')
    this.#inFlight.push(request)
    const body = { ...bounds, topics, _unknownTaggedFields: tags }
    const exchange = (peer: BrokerConnection): Promise<void> =>
      peer.request(forwardedFetch, body, (response) => this.#apply(request, response), bounds.maxWaitMs)
    const outcome = await this.#services.router.send(this.#client, this.#leaderId, exchange, {
      isLongPoll: true,
    })
    if (outcome === null)
      for (const partition of positions.keys()) this.#fail(partition, errorCode.NETWORK_EXCEPTION)
    this.#inFlight.splice(this.#inFlight.indexOf(request), 1)
    this.#client.releaseMemory(ownBytes)

    this.#isLate = false
    this.#onResponse()
    this.#resumeWaiter()
  }

  #apply({ positions, minBytes, maxBytes, atLeastOneBatch }: Request, fetched: FetchResponse): void {
    const nowMs = this.#services.world.clock.monotonicMs()
    const unanswered = new Map(
      [...positions].map((entry) => [`${entry[0].topicId}-${entry[0].index}`, entry]),
    )
    let usedBytes = 0
    for (const { topicId, partitions } of fetched.responses)
      for (const response of partitions) {
        const key = `${topicId}-${response.partitionIndex}`
        const [partition, position] = unanswered.get(key) ?? []
        if (partition === undefined || position === undefined) continue
        unanswered.delete(key)

        // The leader may skip a partition once its response is nearly full. A poll may be old when the consumer returns.
        const freeBytes = maxBytes - usedBytes
        const isComplete = minBytes === 0 && freeBytes >= maxBytes * NEARLY_FULL_SHARE
        const granted = {
          sizeBytesMax: isComplete ? Math.min(position.sizeBytesMax, freeBytes) : 0,
          atLeastOneBatch: atLeastOneBatch && usedBytes === 0,
        }
        usedBytes += response.records?.length ?? 0
        const { errorCode: code } = response
        if (NOT_SERVED.has(code)) this.#fail(partition, code)
        // The response to an earlier request may have had these batches.
        else if (position.offset === partition.nextOffset)
          partition.onResponse(response, granted, neededBytesTag.read(fetched), nowMs)
      }
    for (const [partition] of unanswered.values()) this.#fail(partition, errorCode.UNKNOWN_SERVER_ERROR)
  }

  #fail(partition: RemotePartition, code: number): void {
    const nowMs = this.#services.world.clock.monotonicMs()
    const { count = 0, sinceMs = nowMs } = partition.failure ?? {}
    const delayMs = backoffMs(FORWARDED_FETCH_BACKOFF, count + 1)
    partition.failure = { code, count: count + 1, sinceMs, retryMs: nowMs + delayMs }
  }
}
