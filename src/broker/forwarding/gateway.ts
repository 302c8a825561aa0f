/** This broker's part in the gateway view, which `coordination/metadata/describe/gateway.ts` defines. */

import { type ProfiledApi, requestNeeds } from '../../coordination/client-profile.ts'
import {
  chooseGateway,
  withDistinctAddresses,
  withGateway,
  withoutPartitionErrors,
} from '../../coordination/metadata/describe/gateway.ts'
import { type GatewayTable, NO_GATEWAY, recordedTable } from '../../coordination/metadata/gateway-table.ts'
import { isActive } from '../../coordination/metadata/partitions/new-partition.ts'
import type { MetadataRequest, MetadataResponseInput } from '../../protocol/messages/metadata.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import type { FetchForwarder } from './fetch-forwarder.ts'

/** The default of kafkajs's `metadataMaxAge`, after which a client has refreshed its metadata by itself. */
export const METADATA_AGE_MS_MAX = 300_000

/** What the gateway needs of a request. */
export interface GatewayCall {
  readonly clientId: string | null
  readonly connection: Pick<ClientConnection, 'listenerName' | 'view' | 'isDirect' | 'softwareName'>
}

type VersionedCall = GatewayCall & { readonly apiVersion: number }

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
  /** Undefined before the first image. */
  #table: GatewayTable | null | undefined
  /** When this broker last lost slots. After a start, it may have lost any. */
  #lostSlotsMs = Number.NEGATIVE_INFINITY
  /** How many requests of each connection it has failed since then. */
  #refusalCounts = new WeakMap<GatewayCall['connection'], number>()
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

  /** Returns `response` unchanged unless the client needs a single leader. */
  applyView(
    request: MetadataRequest,
    call: VersionedCall,
    response: MetadataResponseInput,
  ): MetadataResponseInput {
    if (!requestNeeds('Metadata', call).singleLeader) return response
    // Applications request all topics to find the controller or to match a pattern. A topic that they do not use must not stop them.
    const usable = request.topics === null ? withoutPartitionErrors(response) : response
    if (!this.serves(call.connection)) return usable

    const { quorum, config } = this.#services()
    // Admins and monitoring tools want the true leaders. Unlike a producer with default options, they forbid the creation of topics.
    const isInspection = request.topics === null && !request.allowAutoTopicCreation
    const view = call.connection.isDirect || isInspection ? usable : withGateway(usable, this.#choose(call))
    // An idempotent producer first requests all topics, and keeps the connections that it makes from that response.
    return withDistinctAddresses(view, quorum.image, config.nodeId)
  }

  /** Whether the client sends all its requests to this broker, whichever brokers lead. */
  hidesLeadersFrom(api: ProfiledApi, call: VersionedCall): boolean {
    const { connection } = call
    if (connection.view === 'shared') return true
    return this.serves(connection) && !connection.isDirect && requestNeeds(api, call).singleLeader
  }

  /** Whether the client would be sent here again if it refreshed its metadata. */
  isChosenFor(call: GatewayCall): boolean {
    if (call.connection.view === 'shared') return true
    return this.isForwarding && this.#choose(call) === this.#services().config.nodeId
  }

  hasSuccessorFor(call: GatewayCall): boolean {
    return ![NO_GATEWAY, this.#services().config.nodeId].includes(this.#choose(call))
  }

  /**
   * Sends a client to its new gateway, also one that was idle while this broker restarted. Returns the error with which its request must fail, or 0.
   *
   * Each of `codes` is returned once on a connection. A client that only resembles kafkajs may be here because this broker leads its
   * partitions, and must be served when it comes back.
   */
  takeRefusal(api: ProfiledApi, call: VersionedCall, codes: readonly number[]): number {
    const { connection } = call
    if (this.#services().world.clock.monotonicMs() - this.#lostSlotsMs > METADATA_AGE_MS_MAX) return 0
    const count = this.#refusalCounts.get(connection) ?? 0
    if (count >= codes.length || connection.view !== 'gateway' || !this.hidesLeadersFrom(api, call)) return 0

    const isLeaving = this.hasSuccessorFor(call)
    this.#refusalCounts.set(connection, isLeaving ? count + 1 : codes.length)
    return isLeaving ? (codes[count] as number) : 0
  }

  onMetadataChanged(): void {
    const { quorum, config, world } = this.#services()
    const listedIds = [...quorum.image.brokers.values()]
      .filter(isActive)
      .map(({ id }) => id)
      .join()
    if (listedIds !== this.#listedIds)
      this.brokerChanges = { count: this.brokerChanges.count + 1, lastMs: world.clock.monotonicMs() }
    this.#listedIds = listedIds

    const table = recordedTable(quorum.image)
    const hasLostSlots =
      this.#table === undefined
        ? table !== null
        : this.#table?.some((id, slot) => id === config.nodeId && table?.[slot] !== id)
    this.#table = table
    // A stopping broker closes its connections instead (`send-away.ts`).
    if (!hasLostSlots || this.isStopping) return
    this.#lostSlotsMs = world.clock.monotonicMs()
    this.#refusalCounts = new WeakMap()
    this.sendConsumersAway()
  }

  #choose({ clientId, connection: { listenerName } }: GatewayCall): number {
    const { quorum, config } = this.#services()
    return chooseGateway(quorum.image, { clientId, listenerName }, this.isCutOff ? config.nodeId : NO_GATEWAY)
  }
}
