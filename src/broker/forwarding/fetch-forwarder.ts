/**
 * Reads the partitions that other brokers lead, for the fetches of one consumer connection at a gateway.
 *
 * The fetch goes through its partitions in order, as on a leader, so the same limits give the same response. When it reaches a
 * partition of which the gateway knows too little, it sends every leader a read for the rest of the fetch, and waits.
 *
 * The gateway's own replica serves only a backlog, because its high watermark may be old. Redirecting does not work: kafkajs keeps a
 * preferred replica for five minutes after that broker has died, and reads nothing from it meanwhile.
 *
 * A partition is empty while its leader cannot be reached, because kafkajs would discard the whole response and rebalance.
 */

import { assert } from '../../common/assert.ts'
import { LAST_FORWARDED_FETCH_VERSION } from '../../coordination/client-profile.ts'
import { topicByName } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Settings } from '../config/settings.ts'
import type { GatewayReader, WaitingFetch } from '../fetch/consumer-fetch.ts'
import type { FetchTarget } from '../fetch/fetch-sessions.ts'
import {
  emptyPart,
  type FetchedPartition,
  type FetchOutcome,
  type FetchParams,
  fetchPartitions,
  type RemoteReader,
} from '../fetch/partition-fetch.ts'
import { isFollowerFetchingEnabled } from '../fetch/preferred-replica.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import { FORWARDED_READ_WAIT_MS, LeaderFetch, type LeaderFetchServices } from './leader-fetch.ts'
import { LocalBacklog } from './local-backlog.ts'
import { type ReadLimit, RemotePartition } from './remote-partition.ts'

/** How long a leader's report that it has nothing more stays valid. A consumer that keeps up returns within this time. */
const REPORT_VALID_MS = 10
/** A fetch with a shorter wait could end before a poll returns, so it relies on neither polls nor earlier reports. */
const POLL_WAIT_MS_MIN = 100
const ESTIMATED_ROUNDS_MAX = 3
/** How long a gateway keeps batches for the consumer's next fetch. */
export const FORWARDED_FETCH_HOLD_MS = 1_000

interface LastResponse {
  readonly sentMs: number
  readonly partitions: readonly {
    readonly topic: string
    readonly partition: number
    readonly nextOffset: number
    readonly hasRecords: boolean
  }[]
}

interface Route {
  readonly leader: LeaderFetch
  readonly partition: RemotePartition
}

type NeedsRead = (route: Route, target: FetchTarget, limit: ReadLimit) => boolean

interface ForwardingGateway {
  serves(connection: ClientConnection): boolean
  readonly forwarders: Map<ClientConnection, FetchForwarder>
  isChosenFor(call: Pick<FetchCall, 'clientId' | 'connection'>): boolean
}

interface ForwarderServices extends LeaderFetchServices {
  readonly partitions: PartitionRegistry
  readonly settings: Pick<Settings, 'text'>
  readonly gateway: ForwardingGateway
}

interface FetchCall {
  readonly apiVersion: number
  readonly clientId: string | null
  readonly connection: ClientConnection
  readonly broker: ForwarderServices
}

/** Returns null if the consumer sees the true leaders. */
export function fetchForwarderFor(call: FetchCall): FetchForwarder | null {
  const { apiVersion, connection, broker } = call
  if (connection.closed || apiVersion > LAST_FORWARDED_FETCH_VERSION || !broker.gateway.serves(connection))
    return null

  const { forwarders } = broker.gateway
  const forwarder = forwarders.get(connection) ?? new FetchForwarder(call)
  forwarders.set(connection, forwarder)
  return forwarder
}

export class FetchForwarder implements GatewayReader {
  /** Null while a fetch is in flight, and if this broker leads all the consumer's partitions. */
  lastResponse: LastResponse | null = null
  readonly #services: ForwarderServices
  readonly #connection: ClientConnection
  readonly #clientId: string | null
  /** By leader id. The entry for -1 fails and retries like that of an unreachable leader. */
  readonly #leaders = new Map<number, LeaderFetch>()
  /** Those of the latest read, in its order. */
  #routes = new Map<FetchTarget, Route>()
  /** The same, by leader, topic id and partition. */
  #routesByKey = new Map<string, Route>()
  #waiting: WaitingFetch | null = null
  /** The average in the last response with records. It tells how many partitions with a backlog fill the next one. */
  #bytesPerOffset = 0
  #reservedBytes = 0
  #holdTimer: Timer | null = null
  #isHoldOver = false
  #retryTimer: Timer | null = null

  constructor({ broker, connection, clientId }: FetchCall) {
    this.#services = broker
    this.#connection = connection
    this.#clientId = clientId
    connection.onClosed(() => {
      this.#retryTimer?.cancel()
      this.#dropBatches()
      broker.gateway.forwarders.delete(connection)
    })
  }

  /**
   * How many more bytes a leader, or this broker's own logs, may collect before the fetch must be read again. If 900 bytes are
   * missing and two other brokers lead, the share is 300: while all three have less, the fetch cannot have enough.
   */
  shareOf(missingBytes: number): number {
    const leaders = new Set([...this.#routes.values()].map(({ leader }) => leader))
    return Math.ceil(missingBytes / (leaders.size + 1))
  }

  /** Like `fetchPartitions`. Wakes `fetch` when a leader responds. */
  read(
    fetch: WaitingFetch,
    targets: readonly FetchTarget[],
    params: FetchParams,
    done: (outcome: FetchOutcome) => void,
  ): void {
    const startMs = this.#services.world.clock.monotonicMs()
    assert(this.#waiting === null || this.#waiting === fetch, 'a connection has one fetch in flight')
    this.#waiting = fetch
    this.lastResponse = null
    this.#route(targets, fetch, params)

    const isPatient = fetch.request.maxWaitMs >= POLL_WAIT_MS_MIN
    const validSinceMs = isPatient ? startMs - REPORT_VALID_MS : fetch.startMs
    const isKnown = ({ leader, partition }: Route, limit: ReadLimit): boolean => {
      if (partition.fills(limit) || partition.failure !== null || leader.isSilent) return true
      const isCurrent = partition.reportedMs >= validSinceMs || (isPatient && leader.isPolling(partition, 1))
      return partition.isExhausted && isCurrent
    }

    const backlog = new LocalBacklog(this.#services, params, fetch.request.rackId)
    const needsRead: NeedsRead = (route, target, limit) =>
      !isKnown(route, limit) && !backlog.mayFill(target, route.partition, limit)

    // As on a leader, a first batch above the limit needs the gate's memory. After one refusal, the fetch waits for that.
    let isRefused = false
    const lacksMemory = ({ heldBytes, neededBytes }: RemotePartition, limit: ReadLimit): boolean => {
      if (heldBytes > 0 || !limit.atLeastOneBatch || neededBytes <= limit.sizeBytesMax) return false
      isRefused ||= params.gate?.admitsOversized(neededBytes) === false
      return isRefused
    }

    let roundCount = 0
    const countsWhenRead = new Map<RemotePartition, number>()
    const readRemote: RemoteReader = (target, freeBytes, atLeastOneBatch, onRead) => {
      const route = this.#routes.get(target)
      if (route === undefined) return false
      const limit = {
        sizeBytesMax: Math.max(0, Math.min(target.partitionMaxBytes, freeBytes)),
        atLeastOneBatch,
      }
      const readAgain = (): boolean => readRemote(target, freeBytes, atLeastOneBatch, onRead)
      if (backlog.mayFill(target, route.partition, limit)) {
        backlog.read(target, route.partition, limit, (part) => (part === null ? readAgain() : onRead(part)))
        return true
      }
      if (isKnown(route, limit) || lacksMemory(route.partition, limit)) {
        countsWhenRead.set(route.partition, route.partition.responseCount)
        onRead(this.#partOf(target, route.partition, limit))
        return true
      }

      const rest = targets.slice(targets.indexOf(target))
      // If the estimate keeps proving too high, a last round requests everything that may still fit.
      const bytesPerOffset = roundCount++ < ESTIMATED_ROUNDS_MAX ? this.#bytesPerOffset : 0
      this.#sendReads(fetch, rest, { sizeBytesMax: freeBytes, atLeastOneBatch }, bytesPerOffset, needsRead)
      route.leader.awaitResponse(readAgain)
      return true
    }

    fetchPartitions(this.#services.partitions, targets, { ...params, readRemote }, (outcome) => {
      const missingBytes = Math.max(1, fetch.request.minBytes) - outcome.sizeBytes
      this.#sendPolls(fetch, params.maxBytes, missingBytes, backlog)
      // A fetch ignores wake-ups while it reads, also those for a partition that it has already passed.
      if ([...countsWhenRead].some(([{ responseCount }, count]) => responseCount !== count))
        this.#services.world.clock.endOfTurn(() => fetch.wake())
      const release = (): void => {
        outcome.release()
        backlog.release()
      }
      done({ ...outcome, release })
    })
  }

  /** Call with each response to the consumer. */
  onResponded({ parts }: FetchOutcome): void {
    this.#waiting = null
    let sizeBytes = 0
    let offsetCount = 0
    for (const part of parts) {
      this.#routes.get(part.target)?.partition.onDelivered(part)
      sizeBytes += part.sizeBytes
      if (part.sizeBytes > 0) offsetCount += part.nextOffset - Number(part.target.fetchOffset)
    }
    if (offsetCount > 0) this.#bytesPerOffset = sizeBytes / offsetCount
    this.#holdBatches()

    if (this.#routes.size === 0) return
    this.lastResponse = {
      sentMs: this.#services.world.clock.monotonicMs(),
      partitions: parts.map(({ target, nextOffset, sizeBytes }) => ({
        topic: target.topic,
        partition: target.index,
        nextOffset,
        hasRecords: sizeBytes > 0,
      })),
    }
  }

  /** Keeps what the gateway knows of a partition if the consumer continues where its last response has ended. */
  #route(
    targets: readonly FetchTarget[],
    { request }: WaitingFetch,
    { reader, readCommitted }: FetchParams,
  ): void {
    const { partitions, config } = this.#services
    const earlier = this.#routesByKey
    this.#routes = new Map()
    this.#routesByKey = new Map()
    for (const target of targets) {
      // A client that knows leader epochs has the true leaders.
      if (partitions.image === null || target.currentLeaderEpoch >= 0) continue
      const topic = topicByName(partitions.image, target.topic)
      const leaderId = topic?.partitions.get(target.index)?.leader ?? config.nodeId
      if (topic === undefined || leaderId === config.nodeId) continue
      if (reader.kind === 'consumer' && reader.topicError?.(target)) continue
      if (this.#isNearestReplica(target, request.rackId)) continue

      // The id keeps the batches of a deleted topic from a new one with its name.
      const key = `${leaderId} ${topic.id} ${target.index} ${readCommitted}`
      const known = earlier.get(key)
      // A fetch may name a partition twice, and its second entry must not share the batches of the first.
      earlier.delete(key)
      const route =
        known?.partition.fetchOffset === target.fetchOffset
          ? known
          : {
              leader: this.#leaderOf(leaderId),
              partition: new RemotePartition(topic.id, target, readCommitted),
            }
      this.#routes.set(target, route)
      this.#routesByKey.set(key, route)
    }
  }

  /** A consumer in this broker's rack wants the local replica (KIP-392). */
  #isNearestReplica({ topic, index, fetchOffset }: FetchTarget, rackId: string): boolean {
    const { quorum, config, settings, partitions } = this.#services
    if (rackId !== quorum.image.brokers.get(config.nodeId)?.rack || !isFollowerFetchingEnabled(settings))
      return false
    const replica = partitions.byName(topic, index)
    if (typeof replica === 'number' || !replica.assigned.isr.includes(config.nodeId)) return false
    return replica.log.logStartOffset <= fetchOffset && fetchOffset <= replica.log.logEndOffset
  }

  #leaderOf(leaderId: number): LeaderFetch {
    const onResponse = (): void => {
      this.#holdBatches()
      this.#waiting?.wake()
    }
    const leader =
      this.#leaders.get(leaderId) ?? new LeaderFetch(this.#services, this.#connection, leaderId, onResponse)
    this.#leaders.set(leaderId, leader)
    return leader
  }

  /**
   * Requests what `targets` can still add to a response with this much space. If 1 MB is free and the first partition has a backlog
   * of about 0.8 MB, the next gets a limit of 0.2 MB. Without that estimate each leader would send 1 MB, and most would be dropped.
   */
  #sendReads(
    { request: { isolationLevel, rackId, replicaId } }: WaitingFetch,
    targets: readonly FetchTarget[],
    space: ReadLimit,
    bytesPerOffset: number,
    needsRead: NeedsRead,
  ): void {
    const reads = new Map<LeaderFetch, Map<RemotePartition, number>>()
    let freeBytes = space.sizeBytesMax
    for (const target of targets) {
      const route = this.#routes.get(target)
      const sizeBytesMax = Math.max(0, Math.min(target.partitionMaxBytes, Math.floor(freeBytes)))
      const heldBytes = route?.partition.heldBytes ?? 0
      const lag = Math.max(route?.partition.lag ?? 0, heldBytes === 0 ? this.#localLagOf(target) : 0)
      freeBytes -= Math.min(sizeBytesMax, heldBytes + lag * bytesPerOffset)

      const atLeastOneBatch = space.atLeastOneBatch && target === targets[0]
      if (route === undefined || !needsRead(route, target, { sizeBytesMax, atLeastOneBatch })) continue
      const ofLeader = reads.get(route.leader) ?? new Map<RemotePartition, number>()
      reads.set(route.leader, ofLeader.set(route.partition, Math.max(0, sizeBytesMax - heldBytes)))
    }

    const bounds = {
      replicaId,
      isolationLevel,
      rackId,
      minBytes: 0,
      maxWaitMs: 0,
      maxBytes: Math.max(0, space.sizeBytesMax),
      atLeastOneBatch: false,
    }
    const first = this.#routes.get(targets[0] as FetchTarget)
    assert(first !== undefined, 'the reads begin at a partition that another broker leads')
    const neededBytes = space.atLeastOneBatch ? first.partition.neededBytes : 0
    // The fetch's own memory goes to the first leader. That leader may have to wait for its memory too.
    const firstBounds = {
      ...bounds,
      maxWaitMs: neededBytes > 0 ? FORWARDED_READ_WAIT_MS / 2 : 0,
      atLeastOneBatch: space.atLeastOneBatch,
      reservedBytes: Math.max(bounds.maxBytes, neededBytes),
    }
    for (const [leader, partitions] of reads)
      leader.send(partitions, leader === first.leader ? firstBounds : bounds)
  }

  #localLagOf({ topic, index, fetchOffset }: FetchTarget): number {
    const partition = this.#services.partitions.byName(topic, index)
    return typeof partition === 'number'
      ? 0
      : Math.max(0, partition.readableOffset(false) - Number(fetchOffset))
  }

  /** `missingBytes` is 0 or less if the fetch has enough, and the polls are for the next one. */
  #sendPolls({ request }: WaitingFetch, maxBytes: number, missingBytes: number, backlog: LocalBacklog): void {
    const { clock } = this.#services.world
    const nowMs = clock.monotonicMs()
    const minBytes = Math.max(1, this.shareOf(missingBytes))
    const maxWaitMs = Math.max(request.maxWaitMs, POLL_WAIT_MS_MIN)
    const bounds = {
      replicaId: request.replicaId,
      isolationLevel: request.isolationLevel,
      rackId: request.rackId,
      minBytes,
      maxBytes,
      maxWaitMs,
      atLeastOneBatch: true,
    }
    let retryMs = Number.POSITIVE_INFINITY

    for (const [leader, led] of Map.groupBy(this.#routes, ([, route]) => route.leader)) {
      const polls = new Map<RemotePartition, number>()
      const retries = new Map<RemotePartition, number>()
      let heldBytes = 0
      for (const [{ partitionMaxBytes }, { partition }] of led) {
        const { failure, isExhausted, isRejected, neededBytes } = partition
        const hasSpace = partition.heldBytes < Math.max(1, partitionMaxBytes) && !backlog.hasFilled(partition)
        heldBytes += partition.heldBytes
        if (failure === null) {
          if (hasSpace && !isRejected && neededBytes === 0 && (isExhausted || missingBytes > 0))
            polls.set(partition, partitionMaxBytes)
        } else if (failure.retryMs > nowMs) retryMs = Math.min(retryMs, failure.retryMs)
        else retries.set(partition, partitionMaxBytes)
      }

      // A poll of an idle partition would not show that the leader serves it again.
      if (retries.size > 0) leader.send(retries, { ...bounds, minBytes: 0, maxWaitMs: 0 })
      else if (heldBytes <= maxBytes && [...polls.keys()].some((one) => !leader.isPolling(one, minBytes)))
        leader.send(polls, bounds)
    }

    this.#retryTimer?.cancel()
    if (Number.isFinite(retryMs))
      this.#retryTimer = clock.schedule(Math.ceil(retryMs - nowMs), () => this.#waiting?.wake())
  }

  /** A lasting failure is reported only if a metadata refresh would send the consumer to another broker. */
  #partOf(target: FetchTarget, partition: RemotePartition, limit: ReadLimit): FetchedPartition {
    const { world, gateway } = this.#services
    const failingMs = world.clock.monotonicMs() - (partition.failure?.sinceMs ?? Number.POSITIVE_INFINITY)
    const call = { clientId: this.#clientId, connection: this.#connection }
    return failingMs >= limits.forwardWaitMsShort && !gateway.isChosenFor(call)
      ? emptyPart(target, errorCode.NOT_LEADER_OR_FOLLOWER)
      : partition.read(target, limit)
  }

  /** Accounts for the held batches, and drops them between two fetches if they are old or lack memory. */
  #holdBatches(): void {
    const heldBytes = [...this.#routes.values()].reduce((sum, { partition }) => sum + partition.heldBytes, 0)
    this.#connection.releaseMemory(this.#reservedBytes)
    this.#reservedBytes = this.#connection.reserveMemory(heldBytes)

    // A waiting fetch keeps them, because it had the memory when it requested them. Otherwise bulk sends would starve consumers.
    const mustDrop = this.#waiting === null && (this.#isHoldOver || this.#reservedBytes < heldBytes)
    if (heldBytes === 0 || mustDrop || this.#connection.closed) this.#dropBatches()
    else
      this.#holdTimer ??= this.#services.world.clock.schedule(FORWARDED_FETCH_HOLD_MS, () => {
        this.#isHoldOver = true
        this.#holdBatches()
      })
  }

  #dropBatches(): void {
    for (const { partition } of this.#routes.values()) if (partition.heldBytes > 0) partition.rewind()
    this.#connection.releaseMemory(this.#reservedBytes)
    this.#reservedBytes = 0
    this.#holdTimer?.cancel()
    this.#holdTimer = null
    this.#isHoldOver = false
  }
}
