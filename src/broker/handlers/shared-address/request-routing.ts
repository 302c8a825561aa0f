/**
 * Takes the requests of a shared address's clients to other nodes, and repeats them while a coordinator moves.
 *
 * A client's connection has one request in flight, and at most one connection to each other node. So a JoinGroup that waits for
 * minutes holds up no other client.
 */
import { assert } from '../../../common/assert.ts'
import { backoffMs } from '../../../common/backoff.ts'
import { coordinatorPartition } from '../../../coordination/coordinator-partition.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { compile, encodeToBuffer } from '../../../protocol/codec/compile.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { forwardRequest } from '../../../protocol/extensions/forward-request.ts'
import type { Tagged } from '../../../protocol/extensions/forwarding-tags.ts'
import { readNamedNode } from '../../../protocol/extensions/handshake-tags.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { BrokerConnection } from '../../peers/broker-channel.ts'
import { connectTo } from '../../peers/broker-request.ts'
import { clientOf } from '../../requests/call.ts'
import { type ErrorFinder, errorFinder } from '../../requests/response-errors.ts'
import { anyErrorResponse } from '../any-error-response.ts'
import { type Call, continueAfter, type Handler } from '../common/handler.ts'
import { serveHere } from './forwarded-requests.ts'
import { type CoordinatorRoute, isForwardable, type ListRoute, ROUTES } from './routes.ts'

const CONNECT_TIMEOUT_MS = 2_000
/** How long a coordinator may take to respond. */
const RESPONSE_WAIT_MS = 10_000
/** The same for JoinGroup, SyncGroup and requests to a named node. The client's own timeout normally ends these first. */
const LONG_WAIT_MS = 3_600_000
/** How often a request in flight checks that its node is still the coordinator. A dead host closes no connection. */
const MOVE_CHECK_MS = 250

const MOVING: ReadonlySet<number> = new Set([
  errorCode.NOT_COORDINATOR,
  errorCode.COORDINATOR_NOT_AVAILABLE,
  errorCode.COORDINATOR_LOAD_IN_PROGRESS,
])

type Body = Readonly<Record<string, unknown>>

/** `lost` means that the node may have served the request. */
type Attempt = Body | 'not-served' | 'lost'

/** By client connection, and then by node id. */
const peersByClient = new WeakMap<Call<never>['connection'], Map<number, BrokerConnection>>()

export function routedAtSharedAddress(handler: Handler): Handler {
  const route = ROUTES[handler.api.name]
  if (route === undefined || !isForwardable(handler.api.name)) return handler

  const findErrors = errorFinder(handler.api)
  const forward = (request: Body, call: Call<unknown>): Promise<unknown> | null => {
    const { namedNodeId } = call.connection
    const routed = new RoutedRequest(handler, findErrors, call)
    if (namedNodeId !== null && route.ifNamed === 'named node')
      return namedNodeId < 0 || isHandshake(handler, request) ? null : routed.toNode(namedNodeId, request)
    if (route.at === 'coordinator') return routed.toCoordinators(route, request)
    return route.at === 'all nodes' ? routed.toAll(route, request) : null
  }
  const handle: Handler['handle'] = (request, call) => {
    const pending = call.connection.sharedAddress ? forward(request as Body, call) : null
    if (pending === null) handler.handle(request, call)
    else
      continueAfter(call, pending, (response) =>
        response === null ? call.disconnect('the named node has not responded') : call.reply(response),
      )
  }
  return { ...handler, handle }
}

/** The handshake is never forwarded: it must list the versions that the shared address offers, not all those of the named node. */
function isHandshake({ api }: Handler, request: Tagged): boolean {
  return api.key === apiVersions.key && readNamedNode(request._unknownTaggedFields) !== null
}

class RoutedRequest {
  readonly #handler: Handler
  readonly #findErrors: ErrorFinder | null
  readonly #call: Call<unknown>
  /** Set by the first failure. All ids of a request share the wait. */
  #deadlineMs: number | null = null

  constructor(handler: Handler, findErrors: ErrorFinder | null, call: Call<unknown>) {
    this.#handler = handler
    this.#findErrors = findErrors
    this.#call = call
  }

  /** Resolves with null if the node has not responded. The client has its own timeout, as on a connection to that node. */
  async toNode(nodeId: number, request: Body): Promise<Body | null> {
    const isFenced = (): boolean => this.#call.broker.quorum.image.brokers.get(nodeId)?.fenced !== false
    // A node that was fenced all along may still respond, and say why.
    const wasFenced = isFenced()
    const outcome = await this.#attempt(nodeId, request, [], LONG_WAIT_MS, () => wasFenced || !isFenced())
    return typeof outcome === 'string' ? null : outcome
  }

  async toCoordinators(route: CoordinatorRoute, request: Body): Promise<unknown> {
    const { key, results } = route
    const ids = request[key]
    if (results === undefined || (ids as readonly string[]).length === 0)
      return await this.#toCoordinator(route, request, typeof ids === 'string' ? ids : null)

    const responses: Body[] = []
    for (const id of new Set(ids as readonly string[]))
      responses.push(await this.#toCoordinator(route, { ...request, [key]: [id] }, id))
    return { ...responses[0], [results]: responses.flatMap((response) => response[results]) }
  }

  /** Succeeds only if the leader of every partition of the coordinators' topic has responded as its leader. */
  toAll({ topic, results, key }: ListRoute, request: Body): Promise<unknown> {
    return this.#retrying(request, false, async () => {
      const { quorum, config } = this.#call.broker
      const partitions = topicByName(quorum.image, topic)?.partitions ?? []
      const byLeader = Map.groupBy(partitions, ([, { leader }]) => leader)
      if (byLeader.size === 0) byLeader.set(config.nodeId, [])

      const attempts = await Promise.all(
        [...byLeader].map(([nodeId, led]) => {
          const indexes = led.map(([index]) => index)
          const isCurrent = (): boolean => indexes.every((index) => this.#leaderOf(topic, index) === nodeId)
          return this.#attempt(nodeId, request, indexes, RESPONSE_WAIT_MS, isCurrent)
        }),
      )
      const failed = attempts.find((attempt) => typeof attempt === 'string' || attempt.errorCode !== 0)
      if (failed !== undefined) return failed
      const entries = (attempts as Body[]).flatMap((response) => response[results] as Body[])
      return {
        ...(attempts[0] as Body),
        [results]: [...new Map(entries.map((one) => [one[key], one])).values()],
      }
    })
  }

  #toCoordinator(
    { topic, isLongPoll, isSentOnce }: CoordinatorRoute,
    request: Body,
    id: string | null,
  ): Promise<Body> {
    const { quorum, config } = this.#call.broker
    const locate = (): number => {
      const count = topicByName(quorum.image, topic)?.partitions.size
      if (id === null || count === undefined) return config.nodeId
      return this.#leaderOf(topic, coordinatorPartition(id, count))
    }
    return this.#retrying(request, isSentOnce === true, () => {
      const nodeId = locate()
      const waitMs = isLongPoll ? LONG_WAIT_MS : RESPONSE_WAIT_MS
      return this.#attempt(nodeId, request, [], waitMs, () => locate() === nodeId)
    })
  }

  #leaderOf(topic: string, index: number): number {
    return topicByName(this.#call.broker.quorum.image, topic)?.partitions.get(index)?.leader ?? -1
  }

  async #retrying(request: Body, isSentOnce: boolean, attempt: () => Promise<Attempt>): Promise<Body> {
    const { broker, connection } = this.#call
    const { clock } = broker.world
    for (let retries = 0; ; retries++) {
      const outcome = connection.closed ? 'not-served' : await attempt()
      if (typeof outcome !== 'string' && !this.#isMoving(outcome)) return outcome

      this.#deadlineMs ??= clock.monotonicMs() + limits.forwardWaitMsMax
      if (connection.closed || clock.monotonicMs() >= this.#deadlineMs || (outcome === 'lost' && isSentOnce))
        return typeof outcome === 'string' ? this.#unavailable(request) : outcome
      await pause(clock, backoffMs(limits.forwardBackoff, retries))
    }
  }

  #unavailable(request: Body): Body {
    return anyErrorResponse(
      this.#handler.api,
      request,
      errorCode.COORDINATOR_NOT_AVAILABLE,
      this.#call.apiVersion,
    ) as Body
  }

  #isMoving(response: Body): boolean {
    let isMoving = false
    this.#findErrors?.(response, (code) => {
      isMoving ||= MOVING.has(code)
    })
    return isMoving
  }

  async #attempt(
    nodeId: number,
    request: Body,
    partitions: readonly number[],
    waitMs: number,
    isCurrent: () => boolean,
  ): Promise<Attempt> {
    const { broker, apiVersion, clientId } = this.#call
    const { api } = this.#handler
    if (nodeId === broker.config.nodeId)
      return (
        ((await serveHere(this.#handler, request, this.#call, partitions)) as Body | null) ?? 'not-served'
      )
    const peer = await this.#connect(nodeId)
    if (peer === null) return 'not-served'

    let timer: Timer
    const checkLater = (): void => {
      timer = broker.world.clock.schedule(MOVE_CHECK_MS, () => (isCurrent() ? checkLater() : peer.close()))
    }
    checkLater()
    const body = encodeToBuffer(api.request, apiVersion, request as never)
    const brokerId = broker.config.nodeId
    const sender = { brokerId, brokerEpoch: broker.quorum.image.brokers.get(brokerId)?.epoch ?? -1n }
    const envelope = {
      ...sender,
      ...clientOf(this.#call),
      clientId,
      apiKey: api.key,
      apiVersion,
      partitions,
      body,
    }
    const response = await peer
      .request(
        forwardRequest,
        envelope,
        (received) => ({ ...received, body: Buffer.from(received.body) }),
        waitMs,
      )
      .catch(() => null)
      .finally(() => timer.cancel())

    if (response === null) return 'lost'
    const decoded = response.errorCode === 0 ? compile(api.response, apiVersion).decode(response.body) : null
    return decoded?.ok ? decoded.value : 'not-served'
  }

  /** Resolves with null if the node cannot be reached, or the client has left. */
  async #connect(nodeId: number): Promise<BrokerConnection | null> {
    const { broker, connection } = this.#call
    assert(nodeId !== broker.config.nodeId, 'a node serves its own requests without a connection')
    const known = peersByClient.get(connection)
    const peers = known ?? new Map<number, BrokerConnection>()
    if (known === undefined) {
      peersByClient.set(connection, peers)
      connection.onClosed(() => {
        for (const peer of peers.values()) peer.close()
      })
    }

    const open = peers.get(nodeId)
    if (open?.isClosed === false) return open
    const peer = await connectTo(broker, nodeId, 'coordinator', CONNECT_TIMEOUT_MS).catch(
      (error: unknown) => {
        broker.world.log.debug('Cannot forward a request', { broker: nodeId, reason: String(error) })
        return null
      },
    )
    if (peer === null) return null
    peers.set(nodeId, peer)
    if (connection.closed) peer.close()
    return connection.closed ? null : peer
  }
}
