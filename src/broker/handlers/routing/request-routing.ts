/** Serves a request on its coordinator, or on the node that its client has named, and repeats it while a coordinator moves. */

import { type ProfiledApi, requestNeeds } from '../../../coordination/client-profile.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Tagged } from '../../../protocol/extensions/forwarding-tags.ts'
import { readNamedNode } from '../../../protocol/extensions/handshake-tags.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { limits } from '../../../runtime/limits.ts'
import { type ErrorFinder, errorFinder } from '../../requests/response-errors.ts'
import { anyErrorResponse } from '../any-error-response.ts'
import { withOverrides } from '../common/call-overrides.ts'
import { type Call, continueAfter, type Handler } from '../common/handler.ts'
import { serveAtLogDirs } from './log-dirs.ts'
import { type Body, coordinatingPartition, producerNameOf, requestNode } from './node-requests.ts'
import {
  type CoordinatorRoute,
  destinationOf,
  isForwardable,
  type ListRoute,
  ROUTES,
  type Route,
} from './routes.ts'

/** The coordinator is moving, or is completing the producer's previous transaction. kafkajs would fail the transaction. */
const RETRIABLE: ReadonlySet<number> = new Set([
  errorCode.NOT_COORDINATOR,
  errorCode.COORDINATOR_NOT_AVAILABLE,
  errorCode.COORDINATOR_LOAD_IN_PROGRESS,
  errorCode.CONCURRENT_TRANSACTIONS,
])

export function routed(handler: Handler): Handler {
  const route = ROUTES[handler.api.name]
  if (route === undefined || !isForwardable(handler.api.name)) return handler

  const findErrors = errorFinder(handler.api)
  const forward = (request: Body, call: Call<unknown>): Promise<unknown> | null => {
    const destination = destinationOf(route, call)
    if (destination === 'named node')
      return isHandshake(handler, request) ? null : toNamedNode(handler, request, call)
    if (destination === 'here' || destination === 'leaders') return null
    // A fenced broker keeps the connections of the producers that it knows, and a stopping one waits for their transactions.
    const producer =
      call.connection.view === 'gateway' ? call.broker.producerConnections.admit(call.connection) : null
    if (producer !== null && route.at === 'coordinator' && route.producer !== undefined)
      producer.transactionMs = call.broker.world.clock.monotonicMs()
    if (route.at === 'log dirs') return serveAtLogDirs(handler, request, call)
    if (route.at === 'coordinator')
      return new CoordinatorRequest(handler, findErrors, call).toEach(route, request)
    return route.at === 'all coordinators'
      ? new CoordinatorRequest(handler, findErrors, call).toAll(route, request)
      : null
  }
  const handle: Handler['handle'] = (request, call) => {
    const producerName = call.forwardedFor ? null : producerNameOf(handler.api.name, request as Body, call)
    if (producerName !== null) call.broker.lateCopies.onClientRequest(producerName)

    const pending = forward(request as Body, call)
    if (pending === null)
      handler.handle(request, followingMove(handler, findErrors, route, request as Body, call))
    else
      continueAfter(call, pending, (response) =>
        response === null ? call.disconnect('the named node has not responded') : call.reply(response),
      )
  }
  return { ...handler, handle }
}

/** Returns a call whose response, if it is NOT_COORDINATOR, is replaced by that of the group's new coordinator. */
function followingMove(
  handler: Handler,
  findErrors: ErrorFinder | null,
  route: Route,
  request: Body,
  call: Call<unknown>,
): Call<unknown> {
  if (route.at !== 'coordinator' || !route.followsMove || call.forwardedFor !== undefined) return call
  const { gateway, router } = call.broker
  if (!requestNeeds(handler.api.name as ProfiledApi, call).rejoinHelp || !gateway.isForwarding) return call

  const reply = (refusal: unknown): void => {
    let hasMoved = false
    findErrors?.(refusal, (code) => {
      hasMoved ||= code === errorCode.NOT_COORDINATOR
    })
    if (!hasMoved || router.isMetadataStale) {
      call.reply(refusal)
      return
    }
    // If the new coordinator fails too, only NOT_COORDINATOR makes the member look for it.
    const forwarded = new CoordinatorRequest(handler, findErrors, call, limits.forwardWaitMsShort)
    continueAfter(call, forwarded.toEach(route, request), (response) =>
      call.reply(forwarded.hasGivenUp ? refusal : response),
    )
  }
  return withOverrides(call, { reply })
}

/** The handshake is never forwarded: it must list the versions that the shared address offers, not all those of the named node. */
function isHandshake({ api }: Handler, request: Tagged): boolean {
  return api.key === apiVersions.key && readNamedNode(request._unknownTaggedFields) !== null
}

/** Resolves with null if the node has not responded. The client has its own timeout, as on a connection to that node. */
function toNamedNode(handler: Handler, request: Body, call: Call<unknown>): Promise<Body | null> {
  const nodeId = call.connection.namedNodeId as number
  const isFenced = (): boolean => call.broker.quorum.image.brokers.get(nodeId)?.fenced !== false
  // A node that was fenced all along may still respond, and say why.
  const wasFenced = isFenced()
  return requestNode(handler, request, call, nodeId, {
    isLongPoll: true,
    isCurrent: () => wasFenced || !isFenced(),
  })
}

class CoordinatorRequest {
  readonly #handler: Handler
  readonly #findErrors: ErrorFinder | null
  readonly #call: Call<unknown>
  readonly #waitMs: number | undefined
  /** The ids of a request share the wait, so those after one that has used it up get a single attempt. */
  #hasGivenUp = false

  constructor(handler: Handler, findErrors: ErrorFinder | null, call: Call<unknown>, waitMs?: number) {
    this.#waitMs = waitMs
    this.#handler = handler
    this.#findErrors = findErrors
    this.#call = call
  }

  get hasGivenUp(): boolean {
    return this.#hasGivenUp
  }

  async toEach(route: CoordinatorRoute, request: Body): Promise<unknown> {
    const { key, results } = route
    const ids = request[key]
    if (results === undefined || (ids as readonly string[]).length === 0)
      return await this.#toOne(route, request, typeof ids === 'string' ? ids : null)

    const responses: Body[] = []
    for (const id of new Set(ids as readonly string[]))
      responses.push(await this.#toOne(route, { ...request, [key]: [id] }, id))
    return { ...responses[0], [results]: responses.flatMap((response) => response[results]) }
  }

  /** Succeeds only if the leader of every partition of the coordinators' topic has responded as its leader. */
  toAll({ topic, results, key }: ListRoute, request: Body): Promise<unknown> {
    const { quorum, config } = this.#call.broker
    const partitionsNow = () => topicByName(quorum.image, topic)?.partitions
    return this.#repeat(request, false, async () => {
      const byLeader = Map.groupBy(partitionsNow() ?? [], ([, { leader }]) => leader)
      if (byLeader.size === 0) byLeader.set(config.nodeId, [])

      const responses = await Promise.all(
        [...byLeader].map(([nodeId, led]) => {
          const partitions = led.map(([index]) => index)
          const isCurrent = (): boolean =>
            partitions.every((index) => partitionsNow()?.get(index)?.leader === nodeId)
          return requestNode(this.#handler, request, this.#call, nodeId, { partitions, isCurrent })
        }),
      )
      const failed = responses.find((response) => response?.errorCode !== 0)
      if (failed !== undefined) return failed
      const entries = (responses as Body[]).flatMap((response) => response[results] as Body[])
      return { ...responses[0], [results]: [...new Map(entries.map((one) => [one[key], one])).values()] }
    })
  }

  #toOne(
    { topic, isLongPoll = false, outlivesClient = false }: CoordinatorRoute,
    request: Body,
    id: string | null,
  ): Promise<Body> {
    const { quorum, config, router, world } = this.#call.broker
    const arrivedMs = world.clock.monotonicMs()
    const onLate = (): void => {
      this.#hasGivenUp = true
    }
    return this.#repeat(request, isLongPoll, (count) => {
      const locate = (): number => {
        const partition = id === null ? undefined : coordinatingPartition(quorum.image, topic, id)
        return partition === undefined ? config.nodeId : router.locate(partition, count)
      }
      const nodeId = locate()
      const options = { isLongPoll, outlivesClient, arrivedMs, onLate, isCurrent: () => locate() === nodeId }
      return requestNode(this.#handler, request, this.#call, nodeId, options)
    })
  }

  async #repeat(
    request: Body,
    isLongPoll: boolean,
    attempt: (count: number) => Promise<Body | null>,
  ): Promise<Body> {
    const { broker, connection, apiVersion } = this.#call
    const response = await broker.router.repeat(
      connection,
      async (count) => {
        const result = await attempt(count)
        return { result, isFinal: this.#hasGivenUp || this.#isFinal(result) }
      },
      { isLongPoll, waitMs: this.#waitMs },
    )
    this.#hasGivenUp ||= !this.#isFinal(response)
    return (
      response ??
      (anyErrorResponse(this.#handler.api, request, errorCode.COORDINATOR_NOT_AVAILABLE, apiVersion) as Body)
    )
  }

  #isFinal(response: Body | null): boolean {
    let isFinal = response !== null
    this.#findErrors?.(response, (code) => {
      isFinal &&= !RETRIABLE.has(code)
    })
    return isFinal
  }
}
