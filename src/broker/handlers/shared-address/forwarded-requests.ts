/** Serves a request of a shared address's client on its coordinator, or on the node that the client has named. That may be the node that received it. */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { OFFSETS_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import { compile, encodeToBuffer } from '../../../protocol/codec/compile.ts'
import { Reader } from '../../../protocol/codec/reader.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { type ForwardedResponse, forwardRequest } from '../../../protocol/extensions/forward-request.ts'
import { requestBudget } from '../../requests/request-budgets.ts'
import { needsCluster } from '../common/access.ts'
import { withOverrides } from '../common/call-overrides.ts'
import { type Call, type Handler, replyAsync, serve } from '../common/handler.ts'
import { isForwardable, maxSharedVersion, ROUTES } from './routes.ts'

const NO_BODY = Buffer.alloc(0)

export function forwardRequestError(_request: unknown, code: number): ForwardedResponse {
  return { errorCode: code, body: NO_BODY }
}

/** Resolves with null unless this node coordinates `partitions`, which a list needs to be complete. */
export function serveHere(
  { api, handle }: Handler,
  request: unknown,
  call: Call<unknown>,
  partitions: readonly number[],
): Promise<unknown> {
  const route = ROUTES[api.name]
  if (route?.at === 'all nodes') {
    const coordinators = route.topic === OFFSETS_TOPIC ? call.broker.groups : call.broker.transactions
    if (partitions.some((index) => typeof coordinators.at(index) === 'number')) return Promise.resolve(null)
  }
  return new Promise((reply) => handle(request, withOverrides(call, { reply })))
}

/**
 * The kernel of a killed node delivers its last requests when a cut link heals. By then the client has gone on through another node,
 * and the end of one transaction would end the next.
 */
function isLate(
  apiName: string,
  sender: { readonly brokerId: number; readonly brokerEpoch: bigint },
  image: MetadataImage,
): boolean {
  const route = ROUTES[apiName]
  if (route?.at !== 'coordinator' || !route.isSentOnce) return false
  const broker = image.brokers.get(sender.brokerId)
  return broker?.epoch !== sender.brokerEpoch || broker.fenced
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

    if (isLate(api.name, envelope, call.broker.quorum.image)) {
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
