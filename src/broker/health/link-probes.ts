/**
 * Finds the brokers to whose Kafka port this one cannot connect.
 *
 * A broker is probed after it starts and after a connection to it has failed, until a probe succeeds. The ends of a broken link are
 * probed as long as its impairment lasts. A demoted broker leads nothing, so no fetch would show that the link is still broken, and
 * it would take back its partitions and stall them again and again.
 */

import { formatAddress } from '../../common/address.ts'
import { assert } from '../../common/assert.ts'
import { messageOf } from '../../common/errors.ts'
import type { BrokenLinkReport } from '../../common/reports/broken-link.ts'
import { impairmentsOf } from '../../coordination/health/impairments.ts'
import { healthLimits } from '../../coordination/health/limits.ts'
import type { BrokerImage } from '../../coordination/metadata/image/image.ts'
import { isActive } from '../../coordination/metadata/partitions/new-partition.ts'
import type { World } from '../../runtime/world.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import { interBrokerEndpoint } from '../peers/inter-broker-endpoint.ts'

interface ProbeServices extends ChannelServices {
  readonly world: Pick<World, 'clock' | 'log' | 'network'>
  isFetchingFrom(brokerId: number): boolean
}

interface Link {
  readonly brokerId: number
  readonly brokerEpoch: bigint
  readonly host: string
  readonly port: number
  isSuspect: boolean
  /** Null if the last probe succeeded. */
  failure: { readonly sinceMs: number; readonly reason: string } | null
  /** Infinity while a probe is in flight. */
  nextProbeMs: number
}

export class LinkProbes {
  readonly #services: ProbeServices
  /** By the active broker at the other end. */
  readonly #links = new Map<number, Link>()

  constructor(services: ProbeServices) {
    this.#services = services
  }

  /** The brokers whose probes have failed for `unreachableMs`. */
  get unreachable(): BrokenLinkReport[] {
    const { world, config } = this.#services
    const limitMs = world.clock.monotonicMs() - healthLimits.unreachableMs
    return [...this.#links].flatMap(([toNodeId, { failure, ...endpoint }]) => {
      if (failure === null || failure.sinceMs > limitMs) return []
      return {
        fromNodeId: config.nodeId,
        toNodeId,
        port: 'Kafka',
        address: formatAddress(endpoint),
        reason: failure.reason,
      }
    })
  }

  /** A firewall rule may spare the connections that replication has, and block only new ones. */
  onConnectFailed(host: string, port: number): void {
    for (const link of this.#links.values())
      if (link.host === host && link.port === port) link.isSuspect = true
  }

  /** Call regularly. Starts the probes that are due. */
  check(): void {
    const { quorum, config, world } = this.#services
    const { brokers } = quorum.image
    // What has fenced this broker may have broken its links too, so all are probed when it returns.
    if (!isActive(brokers.get(config.nodeId))) {
      this.#links.clear()
      return
    }
    for (const [id, { brokerEpoch }] of this.#links)
      if (!isActive(brokers.get(id)) || brokers.get(id)?.epoch !== brokerEpoch) this.#links.delete(id)

    const ends = this.#endsOfBrokenLinks()
    for (const broker of brokers.values()) {
      if (broker.id === config.nodeId || !isActive(broker)) continue
      const link = this.#links.get(broker.id) ?? this.#addLink(broker)
      const isInDoubt = link?.isSuspect === true || ends.includes(broker.id) || ends.includes(config.nodeId)
      if (link !== null && isInDoubt && link.nextProbeMs <= world.clock.monotonicMs()) void this.#probe(link)
    }
  }

  /** If broker 1 is demoted for its link to broker 2 alone, broker 2 may be the one with more broken links. So both are probed. */
  #endsOfBrokenLinks(): number[] {
    const { image } = this.#services.quorum
    return [...impairmentsOf(image)].flatMap(([id, impairments]) => {
      const peers = impairments.flatMap((impairment) => impairment.peers ?? [])
      if (peers.length === 0 || !isActive(image.brokers.get(id))) return []
      return peers.length === 1 ? [id, ...peers] : id
    })
  }

  #addLink({ id, epoch, endPoints }: BrokerImage): Link | null {
    const endpoint = interBrokerEndpoint(endPoints, this.#services.config.interBrokerListener)
    if (endpoint === undefined) return null
    const { host, port } = endpoint
    const link = {
      brokerId: id,
      brokerEpoch: epoch,
      host,
      port,
      isSuspect: true,
      failure: null,
      nextProbeMs: 0,
    }
    this.#links.set(id, link)
    return link
  }

  async #probe(link: Link): Promise<void> {
    const { world } = this.#services
    const startMs = world.clock.monotonicMs()
    assert(link.nextProbeMs <= startMs, 'a link has one probe in flight, and only when it is due')
    link.nextProbeMs = Number.POSITIVE_INFINITY
    try {
      await this.#connect(link)
      link.failure = null
    } catch (error) {
      link.failure = { sinceMs: link.failure?.sinceMs ?? startMs, reason: messageOf(error) }
    }
    link.isSuspect = link.failure !== null
    link.nextProbeMs = world.clock.monotonicMs() + healthLimits.probeIntervalMs
  }

  /**
   * While fetches succeed, only a firewall that blocks new connections is in doubt, so a TCP connection is enough. A broker at
   * `max.connections` accepts that and closes it. It is merely busy, and must keep its roles.
   */
  async #connect({ brokerId, host, port }: Link): Promise<void> {
    const { connectToBroker, isFetchingFrom, config, world } = this.#services
    const connectTimeoutMs = healthLimits.unreachableMs
    if (isFetchingFrom(brokerId)) {
      const socket = await world.network.connect(host, port, connectTimeoutMs)
      socket.destroy()
      return
    }

    const connection = await connectToBroker(host, port, {
      brokerId,
      clientId: `broker-${config.nodeId}-probe`,
      connectTimeoutMs,
      responseTimeoutMs: healthLimits.probeResponseMs,
    })
    connection.close()
  }
}
