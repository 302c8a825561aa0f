/** One attempt to have a client's request served by a given node, and the handler with which that node receives it. */

import { coordinatorPartition } from '../../../coordination/coordinator-partition.ts'
import {
  type MetadataImage,
  type PartitionImage,
  topicByName,
} from '../../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import { compile, encodeToBuffer } from '../../../protocol/codec/compile.ts'
import { Reader } from '../../../protocol/codec/reader.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type ForwardEnvelope,
  type ForwardedResponse,
  forwardRequest,
} from '../../../protocol/extensions/forward-request.ts'
import type { Verdict } from '../../forwarding/late-copies.ts'
import { NO_NODE, type SendOptions } from '../../forwarding/router.ts'
import type { BrokerConnection } from '../../peers/broker-channel.ts'
import { clientOf } from '../../requests/call.ts'
import { requestBudget } from '../../requests/request-budgets.ts'
import { needsCluster } from '../common/access.ts'
import { withOverrides } from '../common/call-overrides.ts'
import { type Call, type Handler, permissionsOf, replyAsync, serve } from '../common/handler.ts'
import { type CoordinatorRoute, isForwardable, maxSharedVersion, ROUTES } from './routes.ts'

/** How long a node may take to serve a request. */
const RESPONSE_WAIT_MS = 10_000
/** The same for a long poll. The client's own timeout normally ends it first. */
const LONG_WAIT_MS = 3_600_000
const NO_BODY = Buffer.alloc(0)
const REFUSALS: Readonly<Record<Verdict, number>> = {
  admitted: 0,
  unclaimed: errorCode.STALE_BROKER_EPOCH,
  late: errorCode.REQUEST_TIMED_OUT,
}

export type Body = Readonly<Record<string, unknown>>
export type Served = Pick<Handler, 'api' | 'handle'>

interface NodeRequestOptions extends SendOptions {
  /** For a list: the partitions of the coordinators' topic that the response must cover. */
  readonly partitions?: readonly number[]
  /** The monotonic time of the first attempt, if this is a later one. */
  readonly arrivedMs?: number
  /** The coordinator has refused the request as a late copy, and would refuse it again. */
  readonly onLate?: () => void
}

/** The partition whose leader coordinates `id`. Undefined until the topic exists. */
export function coordinatingPartition(
  image: MetadataImage,
  topic: string,
  id: string,
): PartitionImage | undefined {
  const partitions = topicByName(image, topic)?.partitions
  return partitions?.get(coordinatorPartition(id, partitions.size))
}

/** Resolves with null if the node has not served the request, or has not responded. `nodeId` may be this node. */
export function requestNode(
  served: Served,
  request: Body,
  call: Call<unknown>,
  nodeId: number,
  options: NodeRequestOptions,
): Promise<Body | null> {
  const { broker, connection, apiVersion, clientId } = call
  const { partitions = [] } = options
  if (nodeId === broker.config.nodeId) return serveHere(served, request, call, partitions)
  if (nodeId === NO_NODE) return Promise.resolve(null)

  const { api } = served
  const brokerId = broker.config.nodeId
  const { principal, address, softwareName } = clientOf(call)
  const { clock } = broker.world
  const { arrivedMs = clock.monotonicMs() } = options
  const envelope = {
    arrivedMs,
    brokerId,
    brokerEpoch: broker.quorum.image.brokers.get(brokerId)?.epoch ?? -1n,
    principal,
    address,
    softwareName,
    clientId,
    apiKey: api.key,
    apiVersion,
    partitions,
    body: encodeToBuffer(api.request, apiVersion, request as never),
  }
  // The body is copied, because the connection reuses its memory and a response may point into it.
  const decode = ({ errorCode: code, body }: ForwardedResponse): Body | null => {
    if (code === REFUSALS.late) options.onLate?.()
    const decoded = code === 0 ? compile(api.response, apiVersion).decode(Buffer.from(body)) : null
    return decoded?.ok ? decoded.value : null
  }
  const waitMs = options.isLongPoll
    ? LONG_WAIT_MS
    : RESPONSE_WAIT_MS + Math.max(0, Number(request.timeoutMs ?? 0))
  const exchange = (peer: BrokerConnection): Promise<Body | null> =>
    peer.request(
      forwardRequest,
      { ...envelope, waitedMs: clock.monotonicMs() - arrivedMs },
      decode,
      Math.min(waitMs, LONG_WAIT_MS),
    )
  return broker.router.send(connection, nodeId, exchange, options)
}

/** Resolves with null unless this node coordinates `partitions`, which a list needs to be complete. */
function serveHere(
  { api, handle }: Served,
  request: Body,
  call: Call<unknown>,
  partitions: readonly number[],
): Promise<Body | null> {
  const route = ROUTES[api.name]
  if (route?.at === 'all coordinators') {
    const coordinators = route.topic === OFFSETS_TOPIC ? call.broker.groups : call.broker.transactions
    if (partitions.some((index) => typeof coordinators.at(index) === 'number')) return Promise.resolve(null)
  }
  return new Promise((reply) =>
    handle(request, withOverrides(call, { reply: (body) => reply(body as Body) })),
  )
}

/**
 * Names the producer of a request within a transaction, for `LateCopies`. Null for other requests, and for a client without the right to
 * that transactional id, which must not make the producer's own requests look late.
 */
export function producerNameOf(apiName: string, request: Body, call: Call<never>): string | null {
  const route = ROUTES[apiName]
  if (route?.at !== 'coordinator' || route.producer === undefined) return null
  const id = request[route.producer.idKey] as string
  const isAllowed = permissionsOf(call, apiName).allows('WRITE', 'TransactionalId', id)
  return isAllowed ? `${route.topic} ${request[route.producer.epochKey]} ${id}` : null
}

/** Returns 0, or the error with which the envelope is refused. */
function checkLateCopy(apiName: string, request: Body, envelope: ForwardEnvelope, call: Call<never>): number {
  const producerName = producerNameOf(apiName, request, call)
  if (producerName === null) return 0

  const { broker, connection } = call
  const { topic, key } = ROUTES[apiName] as CoordinatorRoute
  const partition = coordinatingPartition(broker.quorum.image, topic, request[key] as string)
  const verdict = broker.lateCopies.judge(producerName, {
    requestId: `${envelope.brokerId} ${envelope.brokerEpoch} ${envelope.arrivedMs}`,
    waitedMs: envelope.waitedMs,
    claim: `${connection.id} ${partition?.leaderEpoch}`,
  })
  return REFUSALS[verdict]
}

export function forwardRequestError(_request: unknown, code: number): ForwardedResponse {
  return { errorCode: code, body: NO_BODY }
}

/** ForwardRequest (1021). The node that received the request counts it for quotas, metrics and the audit log of changes. */
export const forwardRequestHandler = serve(
  forwardRequest,
  needsCluster('CLUSTER_ACTION', forwardRequestError),
  (envelope, call) => {
    const { principal, address, softwareName, clientId, apiKey, apiVersion, partitions, body } = envelope
    const handler = call.broker.handlers.find(({ api }) => api.key === apiKey) as Handler | undefined
    const maxVersion =
      handler && isForwardable(handler.api.name)
        ? Math.min(handler.versions.max, maxSharedVersion(handler.api.name, true))
        : -1
    if (handler === undefined || apiVersion < handler.versions.min || apiVersion > maxVersion) {
      call.reply(forwardRequestError(null, errorCode.UNSUPPORTED_VERSION))
      return
    }

    const { api } = handler
    const request = compile(api.request, apiVersion).decodeFrom(
      new Reader(body, 0, body.length, requestBudget(api)),
    )
    if (!request.ok) {
      call.reply(forwardRequestError(null, errorCode.INVALID_REQUEST))
      return
    }

    const forwardedFor = { principal, address, softwareName }
    const asClient = { ...withOverrides(call as Call<unknown>, {}), apiVersion, clientId, forwardedFor }
    const refusal = checkLateCopy(api.name, request.value, envelope, asClient)
    if (refusal !== 0) {
      call.reply(forwardRequestError(null, refusal))
      return
    }

    const serving = serveHere(handler, request.value, asClient, partitions).then((response) =>
      response === null
        ? forwardRequestError(null, errorCode.NOT_COORDINATOR)
        : { errorCode: 0, body: encodeToBuffer(api.response, apiVersion, response as never) },
    )
    replyAsync(call, serving)
  },
)
