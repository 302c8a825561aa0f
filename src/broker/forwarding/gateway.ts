/** This broker's part in the gateway view, which `coordination/metadata/describe/gateway.ts` defines. */
import {
  chooseGateway,
  gatewayCandidates,
  NO_GATEWAY,
  placedTopics,
  withDistinctAddresses,
  withGateway,
  withoutPartitionErrors,
} from '../../coordination/metadata/describe/gateway.ts'
import { isActive } from '../../coordination/metadata/partitions/new-partition.ts'
import type { MetadataRequest, MetadataResponseInput } from '../../protocol/messages/metadata.ts'
import { type ProfiledApi, requestNeeds } from '../clients/client-profile.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import type { FetchForwarder } from './fetch-forwarder.ts'

/**
 * A new client keeps its first gateway for this long, although each further topic could give it another. A send that is still
 * connecting to that gateway would otherwise be overtaken, and no broker could know of it.
 */
export const FIRST_GATEWAY_MS = 2_000

export function topicsOf({ topics }: MetadataRequest): string[] {
  return topics?.flatMap(({ name }) => name ?? []) ?? []
}

/** What the gateway needs of a request. */
export interface GatewayCall {
  readonly clientId: string | null
  readonly connection: Pick<ClientConnection, 'listenerName' | 'view' | 'isDirect' | 'softwareName'>
}

export interface GatewayMove {
  /** The brokers that may be the client's gateway now, and those of them that it should leave. */
  readonly brokerIds: readonly number[]
  readonly leavingIds: readonly number[]
  /** Where a new client would go. */
  readonly chosenId: number
  /** The gateway that this connection was last given. */
  readonly lastId: number
}

export class Gateway {
  readonly forwarders = new Map<ClientConnection, FetchForwarder>()
  /** A broker that is cut off does not learn that the others have fenced it, and would keep choosing itself. */
  isCutOff = false
  /** The broker takes no new clients at a shared address, and sends its consumers to other gateways. */
  isStopping = false
  /** Fails the waiting fetches of the consumers that have another gateway by now. */
  sendConsumersAway: () => void = () => {}
  /** How often the brokers in Metadata responses have changed, and the monotonic time of the last change. */
  brokerChanges = { count: 0, lastMs: Number.NEGATIVE_INFINITY }
  #listedIds = ''
  /** The gateway that each connection was last given for topics that the balancer places, and when it was first given one. */
  readonly #named = new WeakMap<
    GatewayCall['connection'],
    { readonly id: number; readonly firstMs: number }
  >()
  readonly #services: () => Pick<ChannelServices, 'quorum' | 'config' | 'world'>

  constructor(services: () => Pick<ChannelServices, 'quorum' | 'config' | 'world'>) {
    this.#services = services
  }

  /** With one broker a send is one request, and its retry is complete. */
  get isForwarding(): boolean {
    return this.#services().quorum.image.brokers.size > 1
  }

  /** Whether the client may take this broker for the leader of every partition. */
  serves({ view }: GatewayCall['connection']): boolean {
    return view === 'shared' || (view === 'gateway' && this.isForwarding)
  }

  /** Returns `response` unchanged unless the client needs a single leader. `usedId` is the broker at which it must stay. */
  applyView(
    request: MetadataRequest,
    call: GatewayCall & { readonly apiVersion: number },
    response: MetadataResponseInput,
    usedId: number | null,
  ): MetadataResponseInput {
    if (!requestNeeds('Metadata', call).singleLeader) return response
    // Applications request all topics to find the controller or to match a pattern. A topic that they do not use must not stop them.
    const isForAllTopics = request.topics === null
    const usable = isForAllTopics ? withoutPartitionErrors(response) : response
    if (!this.serves(call.connection)) return usable

    const { quorum, config } = this.#services()
    // Monitoring tools request all topics too. A producer names its topics before it sends.
    const view =
      call.connection.isDirect || isForAllTopics
        ? usable
        : withGateway(usable, this.#nameGateway(call, topicsOf(request), usedId))
    // An idempotent producer first requests all topics, and keeps the connections that it makes from that response.
    return withDistinctAddresses(view, quorum.image, config.nodeId)
  }

  /** Whether the client sends all its requests to this broker, whichever brokers lead. */
  hidesLeadersFrom(api: ProfiledApi, call: GatewayCall & { readonly apiVersion: number }): boolean {
    const { connection } = call
    if (connection.view === 'shared') return true
    return this.serves(connection) && !connection.isDirect && requestNeeds(api, call).singleLeader
  }

  /**
   * Null if the client's id alone decides its gateway.
   *
   * Only the balancer makes a running client move. It stays at a broker that is the gateway of any of its topics.
   */
  findMove(
    request: MetadataRequest,
    call: GatewayCall & { readonly apiVersion: number },
  ): GatewayMove | null {
    if (call.connection.view !== 'gateway' || !this.hidesLeadersFrom('Metadata', call)) return null
    const topics = topicsOf(request)
    const placed = placedTopics(this.#services().quorum.image, topics)
    if (placed.length === 0) return null

    const brokerIds = this.#candidatesFor(call)
    const chosen = this.#choose(call, topics)
    const marks = placed.flatMap(({ mark }) => mark ?? [])
    const isSpread = marks.some(({ kind }) => kind === 'spread')
    const isRight = (id: number): boolean =>
      id === chosen || (!isSpread && marks.some((mark) => mark.kind === 'broker' && mark.id === id))
    // Any connection at another broker then belongs to another client with this id.
    const lastId = this.#named.get(call.connection)?.id ?? NO_GATEWAY
    const hasArrived = isRight(lastId)
    return {
      brokerIds,
      chosenId: chosen,
      lastId,
      leavingIds: marks.length === 0 || hasArrived ? [] : brokerIds.filter((id) => !isRight(id)),
    }
  }

  /**
   * Whether a client that uses the topic would be sent here again if it refreshed its metadata. If the balancer places that topic,
   * a running client stays at any broker that can be a gateway.
   */
  isChosenFor(call: GatewayCall, topic: string | undefined): boolean {
    if (call.connection.view === 'shared') return true
    if (!this.isForwarding) return false
    const { quorum, config } = this.#services()
    if (placedTopics(quorum.image, topic === undefined ? [] : [topic]).length === 0)
      return this.#choose(call) === config.nodeId
    return this.#candidatesFor(call).includes(config.nodeId)
  }

  hasSuccessorFor(call: GatewayCall): boolean {
    return ![NO_GATEWAY, this.#services().config.nodeId].includes(this.#choose(call))
  }

  onMetadataChanged(): void {
    const { quorum, world } = this.#services()
    const listedIds = [...quorum.image.brokers.values()]
      .filter(isActive)
      .map(({ id }) => id)
      .join()
    if (listedIds === this.#listedIds) return
    this.#listedIds = listedIds
    this.brokerChanges = { count: this.brokerChanges.count + 1, lastMs: world.clock.monotonicMs() }
  }

  #candidatesFor({ connection }: GatewayCall): number[] {
    return gatewayCandidates(this.#services().quorum.image, connection.listenerName, this.#avoidedId)
  }

  #nameGateway(call: GatewayCall, topics: readonly string[], usedId: number | null): number {
    const { quorum, world } = this.#services()
    const chosen = this.#choose(call, topics)
    if (placedTopics(quorum.image, topics).length === 0) return chosen

    const nowMs = world.clock.monotonicMs()
    const { id: lastId = NO_GATEWAY, firstMs = nowMs } = this.#named.get(call.connection) ?? {}
    const kept = [nowMs - firstMs < FIRST_GATEWAY_MS ? lastId : NO_GATEWAY, usedId ?? NO_GATEWAY]
    const candidates = this.#candidatesFor(call)
    const id = kept.find((one) => candidates.includes(one)) ?? chosen
    this.#named.set(call.connection, { id, firstMs })
    return id
  }

  get #avoidedId(): number {
    return this.isCutOff ? this.#services().config.nodeId : NO_GATEWAY
  }

  #choose({ clientId, connection: { listenerName } }: GatewayCall, topics: readonly string[] = []): number {
    return chooseGateway(this.#services().quorum.image, { clientId, listenerName, topics }, this.#avoidedId)
  }
}
