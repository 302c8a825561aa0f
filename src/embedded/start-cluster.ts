/** Starts a cluster of real brokers in this process. Any Kafka client can connect to it over loopback. */
import type { StorageKind, TestClusterOptions } from './cluster-options.ts'
import { ControlledCluster } from './controlled-cluster.ts'
import { RealWorld } from './real-world.ts'
import type { ClientOptions, PasswordMechanism, SecurityOptions } from './security/security-options.ts'
import type { TestCluster } from './test-cluster.ts'
import { validateOptions } from './validate-options.ts'

export interface StartOptions extends TestClusterOptions, SecurityOptions {
  /** Default: `'memory'`. */
  readonly storage?: StorageKind
}

/** A cluster that clients reach over loopback. */
export interface StartedCluster extends TestCluster {
  /** The `host:port` of every node. The addresses stay the same across restarts. */
  readonly bootstrap: string[]
  /**
   * The brokers, TLS and SASL options for a client of one of `users`. Without a user, they are those of a super user.
   * The default mechanism is `'scram-sha-512'`.
   */
  clientOptions(user?: string, mechanism?: PasswordMechanism): ClientOptions
}

class RealCluster extends ControlledCluster implements StartedCluster {
  readonly #real: RealWorld

  constructor(world: RealWorld) {
    super(world)
    this.#real = world
  }

  get bootstrap(): string[] {
    return this.#real.bootstrap
  }

  clientOptions(user?: string, mechanism: PasswordMechanism = 'scram-sha-512'): ClientOptions {
    return { brokers: this.bootstrap, ...this.#real.security.clientOptions(user, mechanism) }
  }
}

/** Resolves when all nodes are ready and the initial topics and records exist. */
export async function startCluster(options: StartOptions = {}): Promise<StartedCluster> {
  validateOptions(options)
  const world = new RealWorld(options, options.storage ?? 'memory')
  try {
    await world.start(options)
  } catch (error) {
    await world.close()
    throw error
  }
  const count = world.nodes.length
  world.history.record(count === 1 ? 'one node serves' : `${count} nodes serve`)
  return new RealCluster(world)
}
