/**
 * Notices that a bootstrap address is a tunnel, such as `ssh -L`. The advertised addresses then lead nowhere, or to another cluster.
 * A client id that names the tunnel makes it a shared address, at which one node serves every request.
 */
import { formatAddress } from '../../common/address.ts'
import { ADDRESS_SUFFIX } from '../../protocol/extensions/index.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Network } from '../../runtime/network.ts'
import type { Address } from './address.ts'
import type { BrokerConnection, ConnectionOptions } from './connection.ts'
import { ConnectionPool } from './connection-pool.ts'

export interface Tunnel {
  readonly address: Address
  readonly clientId: string
  /** An advertised address that does not lead to the cluster. */
  readonly unusable: Address
}

export interface TunnelWorld {
  readonly network: Network
  readonly clock: Clock
}

/** A private address is often silent from outside, so every command through a tunnel may wait this long. */
const PROBE_TIMEOUT_MS = 1_500
const PROBES_MAX = 5
/** A tunnel has one port, so two advertised addresses that work rule it out. */
const ADDRESSES_NEEDED = 2

/** Resolves with null if the advertised addresses work, or if the cluster cannot serve a tunnel. Never rejects. */
export async function findTunnel(
  world: TunnelWorld,
  options: ConnectionOptions,
  bootstrap: BrokerConnection,
): Promise<Tunnel | null> {
  if (!bootstrap.offersSharedAddress) return null
  // The caller's own request reports a failure.
  const view = await bootstrap
    .request(metadata, { topics: [], allowAutoTopicCreation: false })
    .catch(() => null)
  const unusable = await findUnusable(world, options, bootstrap, view?.brokers ?? [])
  if (unusable === null) return null

  const address = { host: bootstrap.host, port: bootstrap.port }
  const clientId = `${options.clientId}${ADDRESS_SUFFIX}${formatAddress(address)}`
  const pool = new ConnectionPool(world, { ...options, clientId }, () => {})
  // A node that is cut off refuses the suffix. It can still report that through the plain connection.
  const isServed = await pool.connect(address.host, address.port).then(
    ({ isShared }) => isShared,
    () => false,
  )
  await pool.close()
  return isServed ? { address, clientId, unusable } : null
}

/** Resolves with null as soon as enough addresses work. The probes do not log in, because another cluster may respond. */
async function findUnusable(
  world: TunnelWorld,
  options: ConnectionOptions,
  bootstrap: BrokerConnection,
  brokers: readonly Address[],
): Promise<Address | null> {
  const unproven = new Map(brokers.map((broker) => [formatAddress(broker), broker]))
  const unprovenMax = Math.max(0, unproven.size - ADDRESSES_NEEDED)
  unproven.delete(formatAddress(bootstrap))
  if (unproven.size <= unprovenMax) return null

  const pool = new ConnectionPool(
    world,
    { ...options, sasl: undefined, connectTimeoutMs: PROBE_TIMEOUT_MS },
    () => {},
  )
  const { promise: decided, resolve: decide } = Promise.withResolvers<void>()
  const timer = world.clock.schedule(PROBE_TIMEOUT_MS, decide)
  const probes = [...unproven].slice(0, PROBES_MAX).map(async ([key, { host, port }]) => {
    if ((await pool.connect(host, port)).leadsToClusterOf(bootstrap)) unproven.delete(key)
    if (unproven.size <= unprovenMax) decide()
  })
  await Promise.race([decided, Promise.allSettled(probes)])
  timer.cancel()
  await pool.close()
  return unproven.size <= unprovenMax ? null : ([...unproven.values()][0] ?? null)
}
