/**
 * A TCP load balancer with the manual's config: it takes the nodes in turn, tries the next if one does not accept, and resets the
 * connections of a node that has failed two checks. Its clients name its address in their ids, so any listener serves them.
 */
import { Cluster, type ClusterOptions } from '../../client/internal.ts'
import { hasBrokenLink } from '../../coordination/metadata/describe/shared-address.ts'
import { ADDRESS_SUFFIX } from '../../protocol/extensions/index.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import type { Connection, Network } from '../../runtime/network.ts'
import { pause, withTimeout } from '../../runtime/scheduling/waiting.ts'
import { CLIENT_PORT, type SimulatedNode } from '../simulated-node.ts'
import type { Simulation } from '../simulation.ts'
import { KafkajsConnection } from './kafkajs/connection.ts'
import type { Workload } from './workload.ts'

const HOST = 'balancer'
const CHECK_MS = 1_000
const CONNECT_TIMEOUT_MS = 1_000
/** Consecutive checks that change a node's state. */
const CHECKS_TO_CHANGE = 2

interface Backend {
  isUp: boolean
  contraryChecks: number
  connections: Connection[]
}

type World = Cluster['world']

/** How a client reaches the cluster. */
export interface ClientAccess {
  readonly world: World
  readonly clientId: string
  /** Null if the client lists the nodes. */
  readonly bootstrap: readonly { readonly host: string; readonly port: number }[] | null
}

export class Balancer implements Workload {
  readonly name = 'load balancer'
  readonly isConsumer = false
  readonly #simulation: Simulation
  readonly #world: World
  /** By host. */
  readonly #backends = new Map<string, Backend>()
  #turn = 0

  constructor(simulation: Simulation) {
    this.#simulation = simulation
    this.#world = simulation.client(HOST).world
  }

  /** The checks last as long as the simulation, because consumers outlive the other workloads. */
  async prepare(): Promise<void> {
    void this.#watch()
  }

  async run(): Promise<void> {}

  admit(name: string, world: World): ClientAccess {
    const network: Network = { ...world.network, connect: () => this.#connect(world.network) }
    return {
      world: { ...world, network },
      clientId: `${name}${ADDRESS_SUFFIX}${HOST}:${CLIENT_PORT}`,
      bootstrap: [{ host: HOST, port: CLIENT_PORT }],
    }
  }

  /** Creates one of Sluice's own clients behind the balancer. */
  client(name: string, options: Partial<ClusterOptions>): Cluster {
    const { world, clientId } = this.admit(name, this.#simulation.client(name).world)
    return new Cluster(world, { ...options, clientId, bootstrap: [`${HOST}:${CLIENT_PORT}`] })
  }

  async #connect(network: Network): Promise<Connection> {
    const hosts = this.#simulation.nodes.map(({ host }) => host).filter((host) => this.#backendOf(host).isUp)
    for (const _ of hosts) {
      const host = hosts[this.#turn++ % hosts.length] as string
      const connection = await network.connect(host, CLIENT_PORT, CONNECT_TIMEOUT_MS).catch(() => null)
      if (connection === null) continue
      this.#backendOf(host).connections.push(connection)
      return connection
    }
    throw Object.assign(new Error(`Connection refused by ${HOST}:${CLIENT_PORT}`), { code: 'ECONNREFUSED' })
  }

  async #watch(): Promise<void> {
    for (;;) {
      await pause(this.#world.clock, CHECK_MS)
      for (const node of this.#simulation.nodes) void this.#check(node)
    }
  }

  /** Stands in for `/health/shared-address`, because the virtual network has no HTTP. */
  async #check({ id, host, image }: SimulatedNode): Promise<void> {
    const { clientId } = this.admit('check', this.#world)
    const probe = new KafkajsConnection(this.#world, clientId, { host, port: CLIENT_PORT })
    const passed = await withTimeout(
      this.#world.clock,
      CHECK_MS,
      probe.request(apiVersions, 2, {}),
      () => new Error('timeout'),
    ).then(
      () => !hasBrokenLink(image, id),
      () => false,
    )
    probe.disconnect()

    const backend = this.#backendOf(host)
    backend.contraryChecks = passed === backend.isUp ? 0 : backend.contraryChecks + 1
    if (backend.contraryChecks < CHECKS_TO_CHANGE) return
    backend.isUp = passed
    backend.contraryChecks = 0
    this.#simulation.transcript.note(HOST, `${host} is ${passed ? 'up' : 'down'}`)
    if (!passed) for (const connection of backend.connections.splice(0)) connection.destroy()
  }

  #backendOf(host: string): Backend {
    const backend = this.#backends.get(host) ?? { isUp: true, contraryChecks: 0, connections: [] }
    this.#backends.set(host, backend)
    return backend
  }
}
