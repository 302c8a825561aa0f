/**
 * Decides with a connection's first request whether its client sees the cluster as one broker, and turns such clients away while
 * this node cannot serve them. Their balancer then leads them to another node.
 */
import { SHARED_ADDRESS_FEATURE } from '../../../coordination/metadata/features.ts'
import { type FetchRequest, fetch } from '../../../protocol/messages/fetch.ts'
import { RateLimitedWarning } from '../../../runtime/rate-limited-warning.ts'
import { type Address, parseEndpoint } from '../../config/endpoints.ts'
import type { Call } from '../../requests/call.ts'
import type { RequestContext, RequestInterceptor } from '../../requests/interceptor.ts'
import type { BrokerServices } from '../common/services.ts'
import { maxSharedVersion } from './routes.ts'

type Services = Pick<BrokerServices, 'world' | 'config' | 'quorum' | 'legacyProducers'>

/** The longest name in DNS. */
const HOST_LENGTH_MAX = 253
const HOST = /^[\w.:%-]+$/

function parseNamedAddress(text: string): Address | null {
  const parsed = parseEndpoint(text)
  if (!parsed.ok || text.includes('/')) return null
  const { host, port } = parsed.value
  return port > 0 && host.length <= HOST_LENGTH_MAX && HOST.test(host) ? { host, port } : null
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
    if (connection.sharedAddress === null) return true

    if (apiVersion > maxSharedVersion(api.name))
      return this.#refuse(call, `${api.name} version ${apiVersion} is not offered there`)
    if (!this.#isMetadataCurrent() || (isFirst && this.#services.legacyProducers.gateway.isStopping)) {
      call.disconnect('this node does not serve a shared address now')
      return false
    }
    if (api.key !== fetch.key) return true

    const { replicaId, topics } = request as FetchRequest
    if (replicaId >= 0) return this.#refuse(call, 'brokers cannot replicate through it')
    // A leader would name a replica in the client's rack, which this client does not know.
    Object.assign(request as FetchRequest, { rackId: '' })
    // This view has no leader epochs, but sarama sends 0 for them.
    for (const { partitions } of topics)
      for (const one of partitions) Object.assign(one, { currentLeaderEpoch: -1 })
    return true
  }

  /** Returns why the client cannot have the view that it has requested, or null. */
  #chooseView(connection: RequestContext['connection']): string | null {
    const { config, quorum, legacyProducers } = this.#services
    const { listenerName, namedAddress } = connection
    if (namedAddress === null)
      connection.sharedAddress = config.sharedListener?.name === listenerName ? config.sharedListener : null
    else {
      connection.sharedAddress = parseNamedAddress(namedAddress)
      if (connection.sharedAddress === null)
        return `the client id must end in ;sluice.address=HOST:PORT, and has the address ${JSON.stringify(namedAddress.slice(0, 100))}`
    }

    // The usual view is no fallback. Its addresses may lead to another cluster, or make kafkajs drop records.
    if (connection.sharedAddress === null) return null
    if (!quorum.image.features.has(SHARED_ADDRESS_FEATURE))
      return 'the upgrade is not finalized; run: sluice cluster upgrade'
    return legacyProducers.isEnabled ? null : 'it needs produce.forwarding.enable=true'
  }

  #refuse(call: RequestContext & Call<unknown>, reason: string): false {
    this.#refusals.warn({ peer: call.clientAddress, reason })
    call.disconnect(reason)
    return false
  }
}
