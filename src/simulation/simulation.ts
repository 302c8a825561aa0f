/**
 * A cluster of real brokers and clients on simulated machines, in virtual time.
 *
 * The seed determines every event. Time advances only in `settled` and `pass`. This class injects no faults
 * itself.
 */
import { Cluster, type ClusterOptions } from '../client/internal.ts'
import { SeededRandom } from '../runtime/seeded-random.ts'
import { EventQueue, type EventSource } from './event-queue.ts'
import {
  CLIENT_PORT,
  hostOf,
  type IncarnationClocks,
  type NodeOptions,
  type SimulatedMachines,
  SimulatedNode,
  type SimulationHooks,
} from './simulated-node.ts'
import { Transcript } from './transcript.ts'
import { VirtualClock } from './virtual-clock.ts'
import { VirtualLinks } from './virtual-links.ts'
import { VirtualNetwork } from './virtual-network.ts'
import { VirtualPeers } from './virtual-peers.ts'

export interface SimulationOptions {
  readonly seed: number
  /** The initial number of nodes. Each is a broker and a voter. */
  readonly nodes: number
  /** Additional broker configs, by their Kafka names. */
  readonly settings?: Readonly<Record<string, string>>
  /** Keeps the transcript's lines. Otherwise only their hash is kept. */
  readonly keepsLines?: boolean
  readonly hooks?: SimulationHooks
  /** That of another simulation, for a cluster that runs at the same time on a network of its own. */
  readonly queue?: EventQueue
  /** See `EventQueue`. */
  readonly hostTurn: () => Promise<void>
}

export interface ClientProcess {
  readonly cluster: Cluster
  /** Simulates SIGSTOP for `ms`. */
  freeze(ms: number): void
  /** Simulates SIGKILL. The client's pending promises never settle. */
  kill(): void
}

/** Work that takes longer is considered stuck. */
const SETTLED_MS_MAX = 120_000

export class Simulation {
  readonly random: SeededRandom
  readonly queue: EventQueue
  readonly links: VirtualLinks
  readonly network: VirtualNetwork
  readonly transcript: Transcript
  /** Every node that ever belonged to the cluster. */
  readonly machines: SimulatedNode[] = []
  readonly #shared: SimulatedMachines
  readonly #nodeOptions: Omit<NodeOptions, 'id'>
  #nodes: readonly SimulatedNode[] = []
  readonly #clients: EventSource

  constructor(options: SimulationOptions) {
    const { seed, nodes, settings = {}, keepsLines = false, hooks = {}, hostTurn } = options
    this.random = new SeededRandom(seed)
    this.queue = options.queue ?? new EventQueue(this.random.stream('order'), hostTurn)
    this.transcript = new Transcript(() => this.queue.nowMs, keepsLines)
    this.links = new VirtualLinks(this.queue, this.random.stream('links'))
    this.network = new VirtualNetwork(this.links, this.random.stream('network'))
    this.#clients = this.queue.source('clients')
    const peers = new VirtualPeers(this.links)
    this.#shared = {
      queue: this.queue,
      network: this.network,
      peers,
      logOf: (host: string) => this.transcript.logOf(host),
      hooks,
    }
    const voters = Array.from({ length: nodes }, (_, index) => index + 1)
    this.#nodeOptions = { voters, settings }
    for (const _ of voters) this.join()
  }

  /** The current members of the cluster, running or not. */
  get nodes(): readonly SimulatedNode[] {
    return this.#nodes
  }

  /** Adds a node with the same config as the initial ones, without starting it. */
  join(): SimulatedNode {
    const id = this.machines.length + 1
    const node = new SimulatedNode({ id, ...this.#nodeOptions }, this.#shared, this.random.stream(hostOf(id)))
    this.machines.push(node)
    this.readmit(node)
    return node
  }

  /** Removes a node from the cluster, so that nothing restarts it. */
  dismiss(node: SimulatedNode): void {
    this.#nodes = this.#nodes.filter((one) => one !== node)
  }

  /** Reverses `dismiss`. */
  readmit(node: SimulatedNode): void {
    this.#nodes = [...this.#nodes, node].sort((one, other) => one.id - other.id)
  }

  /** A hash of all events and log lines. */
  get hash(): string {
    return `${this.queue.hash}${this.transcript.hash}`
  }

  node(id: number): SimulatedNode {
    const node = this.#nodes.find((one) => one.id === id)
    if (node === undefined) throw new Error(`Node ${id} does not exist`)
    return node
  }

  /** Starts every stopped node and waits until all of them serve. */
  async start(): Promise<void> {
    const starting = this.nodes.filter((node) => !node.isRunning).map((node) => node.start())
    await this.settled(Promise.all(starting))
  }

  /** Creates a client on its own host. */
  client(name: string, options: Partial<ClusterOptions> = {}): Cluster {
    return this.#clientOf({ host: name, source: this.#clients }, this.clocksOf(this.#clients), options)
  }

  /** Creates a client that can be frozen and killed. */
  clientProcess(name: string, options: Partial<ClusterOptions> = {}): ClientProcess {
    const incarnation = { host: name, source: this.queue.source(name) }
    const clocks = this.clocksOf(incarnation.source)
    return {
      cluster: this.#clientOf(incarnation, clocks, options),
      freeze: (ms) => incarnation.source.freeze(this.queue.nowMs + ms),
      kill: () => {
        this.network.end(incarnation)
        incarnation.source.end()
        clocks.end()
      },
    }
  }

  /** The clocks of a process other than a node. */
  clocksOf(source: EventSource): IncarnationClocks {
    const machine = new VirtualClock(this.queue, source)
    return this.#shared.hooks.wrapClocks?.(machine) ?? { clock: machine, calendar: machine, end() {} }
  }

  #clientOf(
    incarnation: { readonly host: string; readonly source: EventSource },
    { clock, calendar }: IncarnationClocks,
    options: Partial<ClusterOptions>,
  ): Cluster {
    const world = {
      clock,
      calendar,
      network: this.network.of(incarnation),
      random: this.random.stream(incarnation.host),
    }
    const bootstrap = this.nodes.map(({ host }) => `${host}:${CLIENT_PORT}`)
    return new Cluster(world, { clientId: incarnation.host, bootstrap, ...options })
  }

  /** An accurate clock, for workloads and faults. */
  clientClock(): VirtualClock {
    return new VirtualClock(this.queue, this.#clients)
  }

  /**
   * Advances time until `work` settles and returns its result. Throws on timeout, or if no event is left that
   * could settle it.
   */
  async settled<T>(work: Promise<T>, limitMs = SETTLED_MS_MAX): Promise<T> {
    const untilMs = this.queue.nowMs + limitMs
    let isSettled = false
    const end = (): void => {
      isSettled = true
    }
    work.then(end, end)
    await this.queue.settle()
    while (!isSettled) {
      if ((await this.queue.step(untilMs)) !== null) continue
      throw new Error(`The awaited work cannot complete, or not within ${limitMs} ms of virtual time`)
    }
    return await work
  }

  /** Advances time by `ms`. */
  async pass(ms: number): Promise<void> {
    const untilMs = this.queue.nowMs + ms
    await this.queue.settle()
    while ((await this.queue.step(untilMs)) !== null) {}
  }
}
