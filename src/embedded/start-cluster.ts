/** Starts a cluster of real brokers in this process. Any Kafka client can connect to it over loopback. */

import {
  preloadTimerUsers,
  requireRealTicks,
  requireRealTimers,
  requireWorkingStreams,
} from '../runtime/node/timers/real-timers.ts'
import type { RunningService } from '../services/common/service.ts'
import type { StorageKind, TestClusterOptions } from './cluster-options.ts'
import { ControlledCluster } from './controlled-cluster.ts'
import { RealWorld } from './real-time/real-world.ts'
import type { ClientOptions, PasswordMechanism, SecurityOptions } from './security/security-options.ts'
import type { TestCluster } from './test-cluster.ts'
import { validateOptions } from './validate-options.ts'

preloadTimerUsers()

export interface StartOptions extends TestClusterOptions, SecurityOptions {
  /** Default: `'memory'`. */
  readonly storage?: StorageKind
  /** Also starts a Schema Registry, without authentication. */
  readonly registry?: boolean
}

/** A cluster that clients reach over loopback. */
export interface StartedCluster extends TestCluster {
  /** The `host:port` of every node. The addresses stay the same across restarts. */
  readonly bootstrap: string[]
  /** The URL of the Schema Registry. Throws unless the cluster was started with `registry: true`. */
  readonly registryUrl: string
  /**
   * The brokers, TLS and SASL options for a client of one of `users`. Without a user, they are those of a super user.
   * The default mechanism is `'scram-sha-512'`.
   */
  clientOptions(user?: string, mechanism?: PasswordMechanism): ClientOptions
}

class RealCluster extends ControlledCluster implements StartedCluster {
  readonly #real: RealWorld
  #registry: RunningService | null = null

  constructor(world: RealWorld) {
    super(world)
    this.#real = world
  }

  get bootstrap(): string[] {
    return this.#real.bootstrap
  }

  get registryUrl(): string {
    if (this.#registry === null)
      throw new Error('the cluster has no registry; start it with { registry: true }')
    return this.#registry.url
  }

  async startRegistry(): Promise<void> {
    const { startEmbeddedRegistry } = await import('./services/registry.ts')
    this.#registry = await startEmbeddedRegistry(this.clientOptions())
  }

  override async close(): Promise<void> {
    if (this.#registry !== null) requireRealTicks('Closing the registry')
    await this.#registry?.close()
    await super.close()
  }

  clientOptions(user?: string, mechanism: PasswordMechanism = 'scram-sha-512'): ClientOptions {
    return { brokers: this.bootstrap, ...this.#real.security.clientOptions(user, mechanism) }
  }
}

/** Resolves when all nodes are ready and the initial topics and records exist. */
export async function startCluster(options: StartOptions = {}): Promise<StartedCluster> {
  validateOptions(options)
  requireRealTimers('startCluster')
  if (options.registry) requireRealTicks('The registry')
  await requireWorkingStreams('startCluster')

  const world = new RealWorld(options, options.storage ?? 'memory')
  const cluster = new RealCluster(world)
  try {
    await world.start(options)
    if (options.registry) await cluster.startRegistry()
  } catch (error) {
    await world.close()
    throw error
  }
  const count = world.nodes.length
  world.history.record(count === 1 ? 'one node serves' : `${count} nodes serve`)
  return cluster
}
