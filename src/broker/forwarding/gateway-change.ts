/**
 * Keeps a running client at its gateway, unless that broker can tell that a change is safe. These would go wrong:
 *
 * 1. A producer has sends in flight or queued for broker 1. Its refresh names broker 2, where later sends overtake them.
 * 2. A consumer is fetching or handling records of broker 1. Its refresh names broker 2, which returns the same records.
 * 3. A consumer's fetcher for broker 1 refreshes and then joins. Its fetcher for broker 2 handles records meanwhile, and cannot commit them.
 *
 * A Metadata request does not show the client's gateway, so the responder queries the others for connections with its id, host and
 * topics. kafkajs starts no request during a refresh. So a client that is to move goes quiet, and its gateway then releases it.
 *
 * The producers and consumers of one application share an id, and may be at several brokers. The refresh can then be that of any.
 */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import {
  type ClientUse,
  type ReleasedClient,
  releaseClients,
} from '../../protocol/extensions/forward-request.ts'
import type { ClientIdentity } from '../../protocol/extensions/groups/read-positions.ts'
import { pause, settleWithin } from '../../runtime/scheduling/waiting.ts'
import type { ClientReads } from '../fetch/reads/client-reads.ts'
import type { ConnectionReads } from '../fetch/reads/connection-reads.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import { BrokerChannel, type ChannelServices } from '../peers/broker-channel.ts'
import type { GatewayMove } from './gateway.ts'
import type { LegacyProducer } from './legacy-producer.ts'
import type { LegacyProducers } from './legacy-producers.ts'

/** A client with work left for this broker would have sent a request within this time. */
export const QUIET_MS = 250
/** A handler is taken to have returned after this many times its longest recent run. */
const HANDLER_MARGIN = 5
const RELEASE_WAIT_MS = 750
/** A broker that has not responded by then counts as dead. */
const RESPONSE_WAIT_MS = 1_000
/** The back-off after a failed release that has delayed a Metadata response. It is a little below kafkajs's `metadataMaxAge`. */
const RELEASE_INTERVAL_MS = 240_000
/** A producer that has paused for this long has nothing queued, and a consumer is no longer in a handler. */
const ACTIVE_MS = { producer: 5_000, consumer: 300_000 }
/** The default rebalance timeout of kafkajs. A member that gets no partitions never fetches again. */
const JOIN_MS_MAX = 60_000
/** Each client refreshes within kafkajs's `metadataMaxAge`, which shows a split that lasts. */
const SPLIT_MS = 330_000
const POLL_MS = 5

interface Services extends ChannelServices {
  readonly clientReads: Pick<ClientReads, 'connectionsOf'>
  readonly legacyProducers: Pick<LegacyProducers, 'find'>
}

type Client = Omit<ReleasedClient, 'mayLeave' | 'endsFetches' | 'isSplit'>

/** A connection on which a client writes or fetches. */
interface Use {
  readonly connection: ClientConnection
  /** When its last request arrived. */
  requestedMs(): number
  /** When it may be released if no further request arrives. Infinity while one is in flight, and null if that cannot be known. */
  quietMs(nowMs: number): number | null
  /** Whether a further request may come from a queue of the client that is waiting for its metadata. */
  readonly hasQueue: boolean
  /** Its last fetch has failed so that it joins its group. */
  readonly isJoining: boolean
}

function keyOf({ clientHost, clientId }: ClientIdentity): string {
  return `${clientHost} ${clientId}`
}

function producing(producer: LegacyProducer): Use {
  return {
    connection: producer.connection,
    requestedMs: () => producer.producedMs,
    quietMs(nowMs) {
      const idleMs = producer.idleMs(nowMs)
      return idleMs > 0 ? nowMs - idleMs + QUIET_MS : Number.POSITIVE_INFINITY
    },
    hasQueue: true,
    isJoining: false,
  }
}

/**
 * A consumer does not fetch here again once it has its new gateway, so no request shows that its handler has returned. Null unless the
 * handler has always been quick, and has not taken longer this time.
 */
function handlerEndMs({ handlingSinceMs, longestHandlingMs }: ConnectionReads, nowMs: number): number | null {
  if (!Number.isFinite(handlingSinceMs)) return nowMs
  const durationMs = Math.max(QUIET_MS, HANDLER_MARGIN * longestHandlingMs)
  const endMs = handlingSinceMs + durationMs
  return durationMs < RELEASE_WAIT_MS && endMs >= nowMs ? endMs : null
}

function fetching(connection: ClientConnection, reads: ConnectionReads, sinceMs: number): Use {
  return {
    connection,
    requestedMs: () => reads.fetchedMs,
    quietMs() {
      if (connection.longPoll !== null) return Number.POSITIVE_INFINITY
      const endMs = handlerEndMs(reads, sinceMs)
      return endMs === null ? null : Math.max(endMs, sinceMs + QUIET_MS)
    },
    hasQueue: false,
    isJoining: reads.isRedirected && sinceMs - reads.fetchedMs < JOIN_MS_MAX,
  }
}

export class GatewayChanges {
  readonly #services: () => Services
  readonly #channel: BrokerChannel<ReleasedClient, ClientUse>
  /** When each connection was last released, or last failed to go quiet. */
  readonly #releasedMs = new WeakMap<ClientConnection, number>()
  readonly #failedMs = new WeakMap<ClientConnection, number>()
  /** When each client was last found at several brokers, oldest first. */
  readonly #splitMs = new Map<string, number>()

  constructor(services: () => Services) {
    this.#services = services
    this.#channel = new BrokerChannel(
      services,
      'release-clients',
      // A node of the previous release lacks the API.
      async (connection, clients) =>
        connection.versionOf(releaseClients) === null
          ? []
          : await connection.request(releaseClients, { clients }, ({ results }) => results),
      ({ topics }) => 1 + topics.length,
    )
  }

  /** Resolves with the broker at which the client stays, or with null if it uses none. */
  async findGateway(
    client: Client,
    { brokerIds, leavingIds, chosenId, lastId }: GatewayMove,
  ): Promise<number | null> {
    const { clock } = this.#services().world
    const uses = new Map<number, ClientUse | null>()
    const queries = brokerIds.map(async (id) =>
      uses.set(
        id,
        await this.#query(id, {
          ...client,
          mayLeave: leavingIds.includes(id),
          endsFetches: false,
          isSplit: false,
        }),
      ),
    )
    await settleWithin(clock, RESPONSE_WAIT_MS, Promise.all(queries))
    const usedIds = brokerIds.filter((id) => uses.get(id)?.isStaying)

    // Every responder ranks the brokers alike, so a client that has been given this one is there. A joining member cannot move at all.
    const ranked = [chosenId, ...usedIds].filter((id) => usedIds.includes(id))
    const gatewayId = ranked.find((id) => uses.get(id)?.isJoining) ?? ranked[0] ?? null
    if (usedIds.length <= 1) return gatewayId

    // The client may be one of those at the other brokers, where its requests must end first.
    const mayMove = gatewayId !== lastId
    for (const id of usedIds)
      void this.#query(id, {
        ...client,
        mayLeave: false,
        endsFetches: mayMove && id !== gatewayId,
        isSplit: true,
      })
    if (mayMove) await pause(clock, RELEASE_WAIT_MS)
    return gatewayId
  }

  /** Whether the client's next refresh may name another gateway, whatever it is doing. */
  isSplit(client: ClientIdentity): boolean {
    const splitMs = this.#splitMs.get(keyOf(client)) ?? Number.NEGATIVE_INFINITY
    return this.#services().world.clock.monotonicMs() - splitMs < SPLIT_MS
  }

  #noteSplit(client: ClientIdentity, nowMs: number): void {
    for (const [key, splitMs] of this.#splitMs) {
      if (nowMs - splitMs < SPLIT_MS) break
      this.#splitMs.delete(key)
    }
    this.#splitMs.delete(keyOf(client))
    this.#splitMs.set(keyOf(client), nowMs)
  }

  #query(brokerId: number, client: ReleasedClient): Promise<ClientUse | null> {
    return brokerId === this.#services().config.nodeId
      ? this.findUse(client)
      : this.#channel.send(brokerId, client)
  }

  /** Whether the client uses this broker, and must go on doing so. */
  async findUse(client: ReleasedClient): Promise<ClientUse> {
    const nowMs = this.#services().world.clock.monotonicMs()
    const uses = this.#usesOf(client, nowMs)
    if (client.isSplit) this.#noteSplit(client, nowMs)
    if (client.endsFetches) for (const { connection } of uses) connection.longPoll?.end()
    const [use] = uses
    const isJoining = uses.some((one) => one.isJoining)
    // Of several clients, only the one that is refreshing would leave.
    const mayRelease = client.mayLeave && uses.length === 1 && !isJoining
    return { isStaying: use !== undefined && !(mayRelease && (await this.#release(use))), isJoining }
  }

  async #release(use: Use): Promise<boolean> {
    const { clock } = this.#services().world
    const startMs = clock.monotonicMs()
    if (startMs - (this.#failedMs.get(use.connection) ?? Number.NEGATIVE_INFINITY) < RELEASE_INTERVAL_MS)
      return false

    const isQuiet = await this.#awaitQuiet(use, startMs)
    const endMs = clock.monotonicMs()
    if (isQuiet) this.#releasedMs.set(use.connection, endMs)
    else if (endMs - startMs >= QUIET_MS) this.#failedMs.set(use.connection, endMs)
    return isQuiet
  }

  follow(image: MetadataImage): void {
    this.#channel.follow(image)
  }

  close(): void {
    this.#channel.close()
  }

  #usesOf(client: ReleasedClient, nowMs: number): Use[] {
    const { clientReads, legacyProducers, quorum } = this.#services()
    const topicIds = client.topics.flatMap((name) => quorum.image.topicIds.get(name) ?? [])
    const uses = clientReads.connectionsOf(client).flatMap(({ connection, reads }): Use | [] => {
      if (connection.view !== 'gateway' || connection.isDirect) return []
      const producer = legacyProducers.find(connection)
      if (producer !== undefined && client.topics.includes(producer.lastTopic))
        return producer.idleMs(nowMs) < ACTIVE_MS.producer ? producing(producer) : []
      const isReading = reads.isOnDemand && nowMs - reads.fetchedMs < ACTIVE_MS.consumer
      return isReading && topicIds.some((id) => reads.hasTopic(id)) ? fetching(connection, reads, nowMs) : []
    })
    return uses.filter(
      (use) => use.requestedMs() > (this.#releasedMs.get(use.connection) ?? Number.NEGATIVE_INFINITY),
    )
  }

  async #awaitQuiet(use: Use, startMs: number): Promise<boolean> {
    const { clock } = this.#services().world
    const endMs = startMs + RELEASE_WAIT_MS
    use.connection.longPoll?.end()

    for (let nowMs = startMs; nowMs < endMs; nowMs = clock.monotonicMs()) {
      // A consumer that fetches again is not the client that waits for its metadata.
      if (!use.hasQueue && use.requestedMs() > startMs) return false
      const quietMs = use.quietMs(nowMs)
      if (quietMs === null) return false
      if (quietMs <= nowMs) return true
      await pause(clock, POLL_MS)
    }
    return false
  }
}
