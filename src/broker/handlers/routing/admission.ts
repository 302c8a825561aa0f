/**
 * Decides with a connection's first request whether its client sees the cluster as one broker, and turns such clients away while
 * this node cannot serve them. Their balancer then leads them to another node.
 */

import { assert } from '../../../common/assert.ts'
import { hasBrokenLink, listenerAddress } from '../../../coordination/metadata/describe/shared-address.ts'
import type { Tagged } from '../../../protocol/extensions/forwarding-tags.ts'
import { readNamedNode } from '../../../protocol/extensions/handshake-tags.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { type FetchRequest, fetch } from '../../../protocol/messages/fetch.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { type ProduceRequest, produce } from '../../../protocol/messages/produce.ts'
import { RateLimitedWarning } from '../../../runtime/rate-limited-warning.ts'
import { type Address, parseEndpoint } from '../../config/endpoints.ts'
import type { Call } from '../../requests/call.ts'
import type { RequestContext, RequestInterceptor } from '../../requests/interceptor.ts'
import type { BrokerServices } from '../common/services.ts'
import { maxSharedVersion, ROUTES } from './routes.ts'

type Services = Pick<BrokerServices, 'world' | 'config' | 'quorum' | 'gateway'>

/** The longest name in DNS. */
const HOST_LENGTH_MAX = 253
const HOST = /^[\w.:%-]+$/

function parseNamedAddress(text: string): Address | null {
  const parsed = parseEndpoint(text)
  if (!parsed.ok || text.includes('/')) return null
  const { host, port } = parsed.value
  return port > 0 && host.length <= HOST_LENGTH_MAX && HOST.test(host) ? { host, port } : null
}

/** kafkajs repeats these requests if their connection closes. At any other request, its transaction fails. */
function isRetriedInTransaction({ api, request }: RequestContext): boolean {
  return api.key === produce.key
    ? (request as ProduceRequest).transactionalId !== null
    : api.key === addPartitionsToTxn.key
}

export class SharedAdmission implements RequestInterceptor {
  readonly #services: Services
  readonly #isMetadataCurrent: () => boolean
  readonly #refusals: RateLimitedWarning

  constructor(services: Services, isMetadataCurrent: () => boolean) {
    const { clock, log } = services.world
    this.#services = services
    this.#isMetadataCurrent = isMetadataCurrent
    this.#refusals = new RateLimitedWarning(clock, log, 'Closed a connection to a shared address')
  }

  onRequest(request: unknown, call: RequestContext & Call<unknown>): boolean {
    const { connection, api, apiVersion } = call
    const isFirst = connection.sharedAddress === undefined
    const problem = isFirst ? this.#chooseView(connection) : null
    if (problem !== null) return this.#refuse(call, problem)
    if (connection.sharedAddress === null) {
      // The client connected before a second broker had registered.
      const isOutdated = api.key === metadata.key && this.#addressOf(connection.listenerName) !== null
      if (isOutdated) call.disconnect('the listener has become a shared address')
      return !isOutdated
    }

    if (isFirst && api.key === apiVersions.key)
      connection.namedNodeId = readNamedNode((request as Tagged)._unknownTaggedFields)
    if (apiVersion > maxSharedVersion(api.name, connection.namedNodeId !== null))
      return this.#refuse(call, `${api.name} version ${apiVersion} is not offered there`)
    if (!this.#serves(connection, isFirst)) {
      call.disconnect('this node does not serve a shared address now')
      return false
    }
    // A stopping node has kept this connection open to close it here (`send-away.ts`).
    if (this.#services.gateway.isStopping && connection.canRespond && isRetriedInTransaction(call)) {
      call.disconnect('this node is stopping')
      return false
    }

    const route = ROUTES[api.name]
    if (api.key === fetch.key) {
      if ((request as FetchRequest).replicaId >= 0)
        return this.#refuse(call, 'brokers cannot replicate through it')
      // A leader would name a replica in the client's rack, which this client does not know.
      Object.assign(request as FetchRequest, { rackId: '' })
    }
    // This view has no leader epochs, but sarama sends 0 for them.
    if (api.key === fetch.key || (route?.at === 'leaders' && connection.namedNodeId === null))
      for (const { partitions } of (request as FetchRequest).topics)
        for (const one of partitions) Object.assign(one, { currentLeaderEpoch: -1 })
    return true
  }

  #serves({ namedAddress }: RequestContext['connection'], isFirst: boolean): boolean {
    const { quorum, config, gateway } = this.#services
    if (!this.#isMetadataCurrent() || (isFirst && gateway.isStopping)) return false
    // A tunnel leads to no other node, so its clients keep what this one can reach.
    return namedAddress !== null || !hasBrokenLink(quorum.image, config.nodeId)
  }

  /** Returns why the client cannot have the view that it has requested, or null. */
  #chooseView(connection: RequestContext['connection']): string | null {
    assert(connection.sharedAddress === undefined, 'a connection never changes its view')
    const { listenerName, namedAddress } = connection
    if (namedAddress === null) {
      connection.sharedAddress = this.#addressOf(listenerName)
      return null
    }

    // The usual view is no fallback. Its addresses may lead to another cluster, or make kafkajs drop records.
    connection.sharedAddress = parseNamedAddress(namedAddress)
    return connection.sharedAddress === null
      ? `the client id must contain ;sluice.address=HOST:PORT, and has the address ${JSON.stringify(namedAddress.slice(0, 100))}`
      : null
  }

  #addressOf(listenerName: string): Address | null {
    const { config, quorum } = this.#services
    return listenerAddress(quorum.image, config, listenerName)
  }

  #refuse(call: RequestContext & Call<unknown>, reason: string): false {
    this.#refusals.warn({ peer: call.clientAddress, reason })
    call.disconnect(reason)
    return false
  }
}
