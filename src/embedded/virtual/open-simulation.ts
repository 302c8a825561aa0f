/** Builds a simulated cluster. It is apart from `startSimulation`, whose declarations must not import the broker's types. */

import type { Cluster, ClusterOptions } from '../../client/internal.ts'
import { MemoryStore } from '../../runtime/objects/memory-store.ts'
import { hostOf, type SimulationHooks } from '../../simulation/simulated-node.ts'
import { Simulation } from '../../simulation/simulation.ts'
import { EPOCH_MS } from '../../simulation/virtual-clock.ts'
import type { VirtualLinks } from '../../simulation/virtual-links.ts'
import { Calendar } from '../calendar.ts'
import { brokerConfigs, delaysOf, nodeCount, type TestClusterOptions } from '../cluster-options.ts'
import { type ClusterWorld, ControlledCluster, PASSING_MS_MAX } from '../controlled-cluster.ts'
import { EventHistory } from '../event-history.ts'
import { FaultRules } from '../faults/fault-rules.ts'
import { faultyHandlers } from '../faults/faulty-handlers.ts'
import { hasInitialData, makeInitialData } from '../initial-data.ts'
import type { SimulatedCluster } from '../test-cluster.ts'
import { validateOptions } from '../validate-options.ts'
import { VirtualNode } from './virtual-node.ts'

/** The virtual time allowed for work that became due during a leap. */
const SETTLE_MS = 5

class VirtualWorld implements ClusterWorld {
  readonly simulation: Simulation
  readonly nodes: readonly VirtualNode[]
  readonly history: EventHistory
  readonly rules = new FaultRules()
  readonly #calendar: Calendar
  #store: MemoryStore | null = null

  constructor(options: TestClusterOptions, turn: () => Promise<void>, hooks: SimulationHooks) {
    const count = nodeCount(options)
    const hosts = new Set(Array.from({ length: count }, (_, index) => hostOf(index + 1)))
    const handlers = faultyHandlers(this.rules, (address) => hosts.has(address))
    this.history = new EventHistory(() => this.simulation.queue.nowMs + this.#calendar.aheadMs)
    this.simulation = new Simulation({
      seed: options.seed ?? 1,
      nodes: count,
      settings: brokerConfigs(options),
      hooks: {
        brokerOptions: () => ({
          handlers: this.#calendar.members.observing(handlers),
          ...this.history.brokerHooks,
        }),
        wrapClocks: (machine) => this.#calendar.clocksOver(machine),
        ...(options.tieredStorage && {
          objects: (clock) => ({ open: ({ url }) => this.#openStore().connect(clock, url) }),
        }),
        ...hooks,
      },
      hostTurn: turn,
    })
    this.nodes = this.simulation.nodes.map((node) => new VirtualNode(node))
    this.#calendar = new Calendar(this.simulation.clientClock(), () => this.simulation.pass(SETTLE_MS))
    if (options.latency !== undefined) this.simulation.links.delays = delaysOf(options)
  }

  #openStore(): MemoryStore {
    this.#store ??= new MemoryStore(this.simulation.clientClock(), this.simulation.random.stream('store'))
    return this.#store
  }

  get links(): VirtualLinks {
    return this.simulation.links
  }

  get nowMs(): number {
    return Math.floor(EPOCH_MS + this.simulation.queue.nowMs + this.#calendar.aheadMs)
  }

  settled<T>(work: Promise<T>): Promise<T> {
    return this.simulation.settled(work)
  }

  async advance(ms: number, keepsMembers: boolean): Promise<void> {
    const passingMs = Math.min(ms, PASSING_MS_MAX)
    await this.simulation.pass(passingMs)
    if (ms === passingMs) return

    // The clients have run until here, and sent their own heartbeats.
    const leap = (): Promise<void> => this.#calendar.leap(ms - passingMs)
    await (keepsMembers ? this.#calendar.members.keepDuring(ms - passingMs, leap) : leap())
  }

  async close(): Promise<void> {
    for (const node of this.nodes) node.kill()
    await this.simulation.queue.settle()
  }
}

class VirtualCluster extends ControlledCluster implements SimulatedCluster {
  readonly #virtual: VirtualWorld
  #clients = 0

  constructor(world: VirtualWorld) {
    super(world)
    this.#virtual = world
  }

  client(name = `client-${++this.#clients}`, options: Omit<ClusterOptions, 'bootstrap'> = {}): Cluster {
    return this.#virtual.simulation.client(name, options)
  }

  settled<T>(work: Promise<T>): Promise<T> {
    return this.#virtual.settled(work)
  }

  get hash(): string {
    return this.#virtual.simulation.hash
  }
}

/** Also returns the simulation, for tests that run processes of their own in it. See `EventQueue` for `turn`. */
export async function openSimulation(
  options: TestClusterOptions,
  turn: () => Promise<void>,
  hooks: SimulationHooks = {},
): Promise<{ readonly cluster: SimulatedCluster; readonly simulation: Simulation }> {
  validateOptions(options)
  // Hashing, TLS and HTTP run in real time, and would break the determinism.
  const real = ['tls', 'users', 'acls', 'registry'].find((name) => name in options)
  if (real !== undefined) throw new TypeError(`options.${real} works only with startCluster`)
  const world = new VirtualWorld(options, turn, hooks)
  await world.simulation.start()
  if (hasInitialData(options))
    await world.settled(makeInitialData(world.simulation.client('initial-data'), options))
  const count = world.nodes.length
  world.history.record(count === 1 ? 'one node serves' : `${count} nodes serve`)
  return { cluster: new VirtualCluster(world), simulation: world.simulation }
}
