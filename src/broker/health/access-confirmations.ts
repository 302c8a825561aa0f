/**
 * Lets the other brokers confirm this one's users, tokens and ACLs while it has no contact with the controller.
 *
 * They are confirmed if a majority of the registered brokers, this one included, has nothing newer. Fenced brokers count too,
 * because a broker that is cut off does not learn of their return. One broker that has something newer is proof against it.
 */

import type { BrokerImage } from '../../coordination/metadata/image/image.ts'
import { describeHealth } from '../../protocol/extensions/describe-health.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import { interBrokerEndpoint } from '../peers/inter-broker-endpoint.ts'
import { type AccessState, accessStateOf, readAccessState } from '../security/access-state.ts'

const INTERVAL_MS = 1_000
const TIMEOUT_MS = 3_000

export interface ConfirmationServices extends ChannelServices {
  readonly quorum: ChannelServices['quorum'] & { readonly appliedOffset: number }
}

interface Peer {
  /** When the last request was sent that found nothing newer at this broker. */
  confirmedMs: number
  /** Infinity while a request is in flight. */
  nextRequestMs: number
}

export class AccessConfirmations {
  readonly #services: () => ConfirmationServices
  readonly #peers = new Map<number, Peer>()
  /** Another broker had other access at this offset, so this broker is stale until it has got there. */
  #neededOffset = 0

  constructor(services: () => ConfirmationServices) {
    this.#services = services
  }

  /** Starts the requests that are due. Returns whether the access was confirmed within `withinMs`. */
  check(nowMs: number, withinMs: number): boolean {
    const { quorum, config } = this.#services()
    const { brokers } = quorum.image
    for (const id of this.#peers.keys()) if (!brokers.has(id)) this.#peers.delete(id)

    let confirmingCount = 1
    for (const broker of brokers.values()) {
      if (broker.id === config.nodeId) continue
      const peer = this.#peers.getOrInsert(broker.id, {
        confirmedMs: Number.NEGATIVE_INFINITY,
        nextRequestMs: 0,
      })
      if (peer.nextRequestMs <= nowMs) void this.#compareWith(broker, peer, nowMs)
      if (nowMs - peer.confirmedMs < withinMs) confirmingCount++
    }
    return 2 * confirmingCount > brokers.size && quorum.appliedOffset >= this.#neededOffset
  }

  async #compareWith(broker: BrokerImage, peer: Peer, sentMs: number): Promise<void> {
    peer.nextRequestMs = Number.POSITIVE_INFINITY
    // A broker that does not respond confirms nothing. The lease reports it if too few do.
    const other = await this.#request(broker).catch(() => null)
    peer.nextRequestMs = sentMs + INTERVAL_MS
    if (other === null) return

    const own = accessStateOf(this.#services().quorum)
    if (other.checksum === own.checksum || other.appliedOffset <= own.appliedOffset) peer.confirmedMs = sentMs
    else this.#neededOffset = Math.max(this.#neededOffset, other.appliedOffset)
  }

  /** Uses a new connection, as the link probes do, so that nothing is left to close when the controller returns. */
  async #request({ id, endPoints }: BrokerImage): Promise<AccessState | null> {
    const { connectToBroker, config } = this.#services()
    const endpoint = interBrokerEndpoint(endPoints, config.interBrokerListener)
    if (endpoint === undefined) return null
    const connection = await connectToBroker(endpoint.host, endpoint.port, {
      brokerId: id,
      clientId: `broker-${config.nodeId}-access`,
      connectTimeoutMs: TIMEOUT_MS,
      responseTimeoutMs: TIMEOUT_MS,
    })
    try {
      return await connection.request(describeHealth, { isQuorumOnly: true }, (response) =>
        readAccessState(response._unknownTaggedFields),
      )
    } finally {
      connection.close()
    }
  }
}
