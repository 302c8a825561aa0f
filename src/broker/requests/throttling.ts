/**
 * Charges requests to their client's quotas. A client that exceeds one gets its response at once, with the throttle
 * time, and its connection is muted for that long (KIP-219).
 */

import { forwardRequest } from '../../protocol/extensions/forward-request.ts'
import { readForwardedClient, type Tagged } from '../../protocol/extensions/forwarding-tags.ts'
import { absentMembers } from '../../protocol/extensions/groups/absent-members.ts'
import { findReaders } from '../../protocol/extensions/groups/commitless-reads.ts'
import { readBacklog } from '../../protocol/extensions/groups/group-lag.ts'
import { startTicket } from '../../protocol/extensions/groups/start-ticket.ts'
import { readReplica } from '../../protocol/extensions/read-replica.ts'
import { replicaPush } from '../../protocol/extensions/replica-push.ts'
import { addPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { type FetchRequest, type FetchResponseInput, fetch } from '../../protocol/messages/fetch.ts'
import { listOffsets } from '../../protocol/messages/list-offsets.ts'
import { offsetForLeaderEpoch } from '../../protocol/messages/offset-for-leader-epoch.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { readShareGroupState } from '../../protocol/messages/read-share-group-state.ts'
import { saslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import { shareFetch } from '../../protocol/messages/share-fetch.ts'
import { writeShareGroupState } from '../../protocol/messages/write-share-group-state.ts'
import { writeTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { ClientQuotas } from '../quotas/client-quotas.ts'
import { wholeThrottleMs } from '../quotas/quota-settings.ts'
import type { RequestContext, RequestInterceptor } from './interceptor.ts'

const CONNECTION_SETUP: ReadonlySet<number> = new Set([
  apiVersions.key,
  saslHandshake.key,
  saslAuthenticate.key,
])
/** Their requests have the same limits, and their responses hold records in the same place. */
const FETCHES: ReadonlySet<number> = new Set([fetch.key, shareFetch.key])
const FORWARDED: ReadonlySet<number> = new Set([produce.key, fetch.key])
/** Those that a partition's leader calls for each acknowledgement, and to load its state. */
const SHARE_STATE_APIS: ReadonlySet<number> = new Set([readShareGroupState.key, writeShareGroupState.key])
/** From this version only brokers send AddPartitionsToTxn (KIP-890). */
const FIRST_BROKER_VERSION = 4

function claimsToBeBroker({ api, apiVersion, request }: RequestContext): boolean {
  // The forwarding broker has charged the client.
  if (FORWARDED.has(api.key) && readForwardedClient(api.name, request as Tagged) !== null) return true
  switch (api.key) {
    case fetch.key:
      return (request as FetchRequest).replicaId >= 0 || (request as FetchRequest).replicaState.replicaId >= 0
    case listOffsets.key:
    case offsetForLeaderEpoch.key:
      return (request as { readonly replicaId: number }).replicaId >= 0
    case forwardRequest.key:
    case readBacklog.key:
    case readReplica.key:
    case absentMembers.key:
    case findReaders.key:
    case startTicket.key:
    case replicaPush.key:
      return true
    case addPartitionsToTxn.key:
      return apiVersion >= FIRST_BROKER_VERSION
    default:
      return api.key === writeTxnMarkers.key || SHARE_STATE_APIS.has(api.key)
  }
}

function recordBytes({ responses }: FetchResponseInput): number {
  let sizeBytes = 0
  for (const { partitions } of responses)
    for (const { records } of partitions)
      for (const buffer of [records ?? []].flat()) sizeBytes += buffer.length
  return sizeBytes
}

export class Throttling implements RequestInterceptor {
  readonly #clock: Clock
  readonly #quotas: ClientQuotas
  readonly #mayActAsNode: (principal: string, address: string) => boolean
  /** The request whose handler is running, until its time is charged. */
  #running: RequestContext | null = null
  #runningSinceMs = 0

  constructor(
    clock: Clock,
    quotas: ClientQuotas,
    mayActAsNode: (principal: string, address: string) => boolean,
  ) {
    this.#clock = clock
    this.#quotas = quotas
    this.#mayActAsNode = mayActAsNode
  }

  onRequest(request: unknown, context: RequestContext): boolean {
    if (this.#isExempt(context)) return true
    this.#running = context
    this.#runningSinceMs = this.#clock.monotonicMs()
    // Charged on arrival, because Produce requests overlap: muting at the response would come too late for the next.
    if (context.api.key === produce.key)
      this.#mute(context, this.#quotas.chargeBytes('produce', context, context.requestSizeBytes))
    else if (FETCHES.has(context.api.key)) this.#shrinkFetch(request as FetchRequest, context)
    return true
  }

  onDispatched(context: RequestContext): void {
    if (this.#running !== context) return
    this.#running = null
    this.#mute(context, this.#quotas.chargeTime(context, this.#clock.monotonicMs() - this.#runningSinceMs))
  }

  onResponse(body: unknown, context: RequestContext): unknown {
    if (this.#isExempt(context)) return body
    this.onDispatched(context)
    if (FETCHES.has(context.api.key))
      this.#mute(context, this.#quotas.chargeBytes('fetch', context, recordBytes(body as FetchResponseInput)))
    const response = body as { readonly throttleTimeMs?: number }
    // The controller reports its mutation quota in the response.
    this.#mute(context, response.throttleTimeMs ?? 0)
    const throttleTimeMs = Math.ceil(context.connection.mutedMs)
    return throttleTimeMs > 0 && hasThrottleTime(context) ? { ...response, throttleTimeMs } : body
  }

  #isExempt(context: RequestContext): boolean {
    if (!this.#quotas.isActive || CONNECTION_SETUP.has(context.api.key)) return true
    return claimsToBeBroker(context) && this.#mayActAsNode(context.principal, context.clientAddress)
  }

  #shrinkFetch(request: FetchRequest, context: RequestContext): void {
    const bytesMax = this.#quotas.fetchBytesMax(context)
    if (bytesMax < request.maxBytes)
      Object.assign(request, { maxBytes: bytesMax, minBytes: Math.min(request.minBytes, bytesMax) })
  }

  #mute({ connection }: RequestContext, throttleMs: number): void {
    if (throttleMs > 0) connection.mute(wholeThrottleMs(throttleMs))
  }
}

/** Old versions of some responses lack the field. */
function hasThrottleTime({ api, apiVersion }: RequestContext): boolean {
  const field = api.response.fields.throttleTimeMs
  return field !== undefined && apiVersion >= (field.options.since ?? 0)
}
