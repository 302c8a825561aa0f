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
import { type ForwardedResponse, forwardRequest } from '../../../protocol/extensions/forward-request.ts'
import { NO_NODE, type SendOptions } from '../../forwarding/router.ts'
import type { BrokerConnection } from '../../peers/broker-channel.ts'
import { clientOf } from '../../requests/call.ts'
import { requestBudget } from '../../requests/request-budgets.ts'
import { needsCluster } from '../common/access.ts'
import { withOverrides } from '../common/call-overrides.ts'
import { type Call, type Handler, replyAsync, serve } from '../common/handler.ts'
import { isForwardable, maxSharedVersion, ROUTES } from './routes.ts'

/** How long a node may take to serve a request. */
const RESPONSE_WAIT_MS = 10_000
/** The same for a long poll. The client's own timeout normally ends it first. */
const LONG_WAIT_MS = 3_600_000
const NO_BODY = Buffer.alloc(0)

export type Body = Readonly<Record<string, unknown>>
export type Served = Pick<Handler, 'api' | 'handle'>

interface NodeRequestOptions extends SendOptions {
  /** For a list: the partitions of the coordinators' topic that the response must cover. */
  readonly partitions?: readonly number[]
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
  const envelope = {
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
    const decoded = code === 0 ? compile(api.response, apiVersion).decode(Buffer.from(body)) : null
    return decoded?.ok ? decoded.value : null
  }
  const waitMs = options.isLongPoll
    ? LONG_WAIT_MS
    : RESPONSE_WAIT_MS + Math.max(0, Number(request.timeoutMs ?? 0))
  const exchange = (peer: BrokerConnection): Promise<Body | null> =>
    peer.request(forwardRequest, envelope, decode, Math.min(waitMs, LONG_WAIT_MS))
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

function mayBeLate(apiName: string, request: Body, { broker, connection }: Call<never>): boolean {
  const route = ROUTES[apiName]
  if (route?.at !== 'coordinator' || route.transactionalId === undefined) return false
  const partition = coordinatingPartition(broker.quorum.image, route.topic, request[route.key] as string)
  const claim = { connection, coordinatorEpoch: partition?.leaderEpoch ?? -1 }
  return !broker.lateCopies.admits(route.topic, request[route.transactionalId] as string, claim)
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

    if (mayBeLate(api.name, request.value, call)) {
      call.reply(forwardRequestError(null, errorCode.STALE_BROKER_EPOCH))
      return
    }

    const forwardedFor = { principal, address, softwareName }
    const asClient = { ...withOverrides(call as Call<unknown>, {}), apiVersion, clientId, forwardedFor }
    const serving = serveHere(handler, request.value, asClient, partitions).then((response) =>
      response === null
        ? forwardRequestError(null, errorCode.NOT_COORDINATOR)
        : { errorCode: 0, body: encodeToBuffer(api.response, apiVersion, response as never) },
    )
    replyAsync(call, serving)
  },
)
