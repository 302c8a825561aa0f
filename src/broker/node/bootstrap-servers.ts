/**
 * Turns `controller.quorum.bootstrap.servers` into a list of voters, by asking each server for its node id.
 *
 * A blank node waits until one server has a cluster to join, or until all have responded. In the second case they are the
 * initial voters. Starting with fewer could form two clusters, because their ids do not show whether they are a majority.
 */

import { formatAddress } from '../../common/address.ts'
import { EMPTY_CLAIM } from '../../coordination/cluster-history.ts'
import type { PeerAddress, PeerTls } from '../../runtime/peers.ts'
import { randomUuid } from '../../runtime/random.ts'
import type { World } from '../../runtime/world.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { clusterIdOf, type VoterEntry } from '../config/quorum-config.ts'
import { type DiscoveredPeer, discoverPeer, serveDiscovery } from '../quorum/transport/peer-discovery.ts'

const RETRY_MS = 200
const WARNING_INTERVAL_MS = 5_000

/** `needsVoters` is false if the node's metadata log names them. `checkRunning` throws once the node is stopped. */
export async function resolveBootstrapServers(
  config: BrokerConfig,
  world: World,
  tls: PeerTls | null,
  needsVoters: boolean,
  checkRunning: () => void,
): Promise<BrokerConfig> {
  const { bootstrapServers, listener } = config.quorum
  if (bootstrapServers.length === 0) return config
  const { peerCodec: codec } = await import('../quorum/transport/peer-codec.ts')
  const transport = { codec, tls }

  // The random directory id lets this node recognize itself behind any address.
  const self = { clusterId: '', sender: { id: config.nodeId, directoryId: randomUuid(world.random) } }
  const server =
    needsVoters && listener !== null ? await serveDiscovery(world, transport, listener, self) : null
  const discover = async (address: PeerAddress): Promise<DiscoveredPeer | null> =>
    address.host === listener?.host && address.port === listener.port
      ? { hello: self, claim: EMPTY_CLAIM }
      : await discoverPeer(world, transport, address)

  try {
    for (let warnAtMs = world.clock.monotonicMs() + WARNING_INTERVAL_MS; ;) {
      const found = await Promise.all(bootstrapServers.map(discover))
      checkRunning()
      if (
        found.some(
          (peer) =>
            peer?.hello.sender.id === config.nodeId &&
            peer.hello.sender.directoryId !== self.sender.directoryId,
        )
      )
        throw new Error(`Another node at controller.quorum.bootstrap.servers has node.id ${config.nodeId}`)
      const missing = bootstrapServers.filter((_, index) => found[index] === null)
      if (!needsVoters || missing.length === 0 || found.some((peer) => peer?.claim.isCommitted))
        return withVoters(config, found)
      if (world.clock.monotonicMs() >= warnAtMs) {
        warnAtMs += WARNING_INTERVAL_MS
        world.log.warn(
          `Waiting for the controllers at ${missing.map(formatAddress).join(', ')} (controller.quorum.bootstrap.servers)`,
        )
      }
      await new Promise<void>((resolve) => world.clock.schedule(RETRY_MS, resolve))
    }
  } finally {
    await server?.close()
  }
}

function withVoters(config: BrokerConfig, found: readonly (DiscoveredPeer | null)[]): BrokerConfig {
  const byId = new Map<number, VoterEntry>()
  for (const [index, address] of config.quorum.bootstrapServers.entries()) {
    const id = found[index]?.hello.sender.id
    if (id !== undefined && !byId.has(id)) byId.set(id, { id, ...address })
  }
  const voters = [...byId.values()].sort((a, b) => a.id - b.id)
  const clusterId = found.find((peer) => peer?.claim.isCommitted)?.hello.clusterId ?? clusterIdOf(voters)
  return { ...config, quorum: { ...config.quorum, voters, clusterId } }
}
