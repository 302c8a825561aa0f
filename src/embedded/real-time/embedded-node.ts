/**
 * One node of an in-process cluster, across its restarts.
 *
 * The node runs the real broker in real time. Clients connect over loopback. Other nodes connect over virtual
 * links, which a test can cut. Killing the node closes its files and sockets and cancels its callbacks, but
 * keeps its data.
 */

import { loadConfig } from '../../broker/config/load-config.ts'
import { type Broker, type BrokerOptions, createBroker } from '../../broker/node/broker.ts'
import type { MetricsExporter } from '../../runtime/metrics/metrics.ts'
// The quorum imports this lazily. Every embedded node needs it, so load it up front.
import '../../broker/quorum/transport/peer-codec.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { HttpClient } from '../../runtime/http-client.ts'
import type { Log } from '../../runtime/log.ts'
import type { Network } from '../../runtime/network.ts'
import type { MemoryStore } from '../../runtime/objects/memory-store.ts'
import type { Random } from '../../runtime/random.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { Tls } from '../../runtime/tls.ts'
import { hostOf } from '../../simulation/simulated-node.ts'
import type { HostIncarnation, VirtualNetwork } from '../../simulation/virtual-network.ts'
import type { VirtualPeers } from '../../simulation/virtual-peers.ts'
import type { Calendar, IncarnationClocks } from '../calendar.ts'
import { ClientPort } from './client-port.ts'
import { LiveEvents } from './live-events.ts'
import { NodeNetwork } from './node-network.ts'
import type { IncarnationStorage, NodeStorage } from './node-storage.ts'

const QUORUM_PORT = 9093
const DESCRIPTORS = 10_000

/** The environment that all nodes of a cluster share. */
export interface NodeEnvironment {
  readonly clock: Clock
  readonly hostTurn: () => Promise<void>
  readonly realNetwork: Network
  readonly tls: Tls
  readonly http: HttpClient
  readonly metricsExporter: MetricsExporter
  /** Null without the option `tieredStorage`. */
  readonly store: MemoryStore | null
  readonly calendar: Calendar
  readonly network: VirtualNetwork
  readonly peers: VirtualPeers
  readonly random: SeededRandom
  /** Unseeded, so that two clusters with the same seed do not pick the same ports. */
  readonly portRandom: Random
  /** Maps a loopback port to its node's virtual host. */
  readonly hostAt: (port: number) => string | undefined
  readonly logOf: (nodeId: number) => Log
  readonly brokerOptions: (nodeId: number) => BrokerOptions
}

export interface EmbeddedNodeOptions {
  readonly id: number
  readonly voters: readonly number[]
  /** The name of the client listener, which is also its security protocol. */
  readonly listenerName: string
  readonly settings: Readonly<Record<string, string>>
  readonly storage: NodeStorage
}

interface Incarnation {
  readonly broker: Broker
  readonly ends: HostIncarnation
  readonly events: LiveEvents
  readonly clocks: IncarnationClocks
  readonly network: NodeNetwork
  readonly storage: IncarnationStorage
  /** Rejects when the incarnation ends. */
  readonly ended: Promise<never>
  readonly end: (error: Error) => void
}

export class EmbeddedNode {
  readonly id: number
  readonly host: string
  readonly clientPort: ClientPort
  readonly #options: EmbeddedNodeOptions
  readonly #environment: NodeEnvironment
  #incarnation: Incarnation | null = null
  #incarnationCount = 0

  constructor(options: EmbeddedNodeOptions, environment: NodeEnvironment) {
    this.id = options.id
    this.host = hostOf(options.id)
    this.clientPort = new ClientPort(environment.realNetwork, environment.portRandom, environment.clock)
    this.#options = options
    this.#environment = environment
  }

  get isRunning(): boolean {
    return this.#incarnation !== null
  }

  /** True if no disk operation is pending and no network event is due. */
  get isIdle(): boolean {
    return this.#options.storage.isIdle && (this.#incarnation?.events.isIdle ?? true)
  }

  /** Starts a new incarnation, and resolves when it is ready. */
  async start(): Promise<void> {
    if (this.#incarnation !== null) throw new Error(`node ${this.id} is already running`)
    const incarnation = this.#createIncarnation()
    this.#incarnation = incarnation
    incarnation.broker.onFailed(() => void this.#end(incarnation))
    try {
      await Promise.race([incarnation.broker.start(), incarnation.ended])
    } catch (error) {
      await this.#end(incarnation)
      throw error
    }
  }

  /** Acts like SIGKILL. Resolves when the port is free and no disk operation is pending. */
  async kill(): Promise<void> {
    if (this.#incarnation !== null) await this.#end(this.#incarnation)
  }

  /** Stops reading from clients until `release`. */
  hold(): void {
    this.#incarnation?.network.hold()
  }

  release(): void {
    this.#incarnation?.network.release()
  }

  #createIncarnation(): Incarnation {
    const { clock, hostTurn, realNetwork, calendar, network, peers, hostAt, logOf, brokerOptions } =
      this.#environment
    const { store } = this.#environment
    const clocks = calendar.clocksOver(clock)
    const events = new LiveEvents(clocks.clock, hostTurn)
    const ends: HostIncarnation = { host: this.host, source: events }
    const storage = this.#options.storage.begin()
    this.#incarnationCount++
    const ownNetwork = new NodeNetwork(ends, network, this.clientPort, realNetwork, hostAt)
    const broker = createBroker(
      this.#config(),
      {
        clock: clocks.clock,
        calendar: clocks.calendar,
        disk: storage.disk,
        network: ownNetwork,
        tls: this.#environment.tls,
        http: this.#environment.http,
        metricsExporter: this.#environment.metricsExporter,
        ...(store && { objects: { open: ({ url }) => store.connect(clocks.clock, url) } }),
        peers: peers.of(ends),
        random: this.#environment.random.stream(`${this.host}-${this.#incarnationCount}`),
        log: logOf(this.id),
        descriptorsMax: DESCRIPTORS,
      },
      // A test may fake `Date`, and expects the cluster to follow.
      { ...brokerOptions(this.id), trustsClock: true },
    )
    const { promise: ended, reject: end } = Promise.withResolvers<never>()
    return { broker, ends, events, clocks, network: ownNetwork, storage, ended, end }
  }

  async #end(incarnation: Incarnation): Promise<void> {
    if (this.#incarnation !== incarnation) return
    this.#incarnation = null
    incarnation.end(new Error(`node ${this.id} was killed during startup`))
    incarnation.clocks.end()
    const stored = incarnation.storage.end()
    this.#environment.network.end(incarnation.ends)
    this.#environment.peers.end(incarnation.ends)
    incarnation.events.end()
    await Promise.all([incarnation.network.die(), stored])
  }

  #config() {
    const { voters, listenerName, settings, storage } = this.#options
    const loaded = loadConfig({
      files: [],
      environment: {},
      overrides: Object.entries({
        ...settings,
        'node.id': String(this.id),
        'log.dirs': storage.directory,
        listeners: `${listenerName}://${this.clientPort.host}:${this.clientPort.port},CONTROLLER://${this.host}:${QUORUM_PORT}`,
        'controller.quorum.voters': voters.map((id) => `${id}@${hostOf(id)}:${QUORUM_PORT}`).join(','),
      }),
    })
    if (!loaded.ok) throw new Error(loaded.problems.join('; '))
    // All nodes have the same configs, so report warnings only once.
    if (this.id === voters[0] && this.#incarnationCount === 1)
      for (const warning of loaded.warnings) this.#environment.logOf(this.id).error(`setting ${warning}`)
    return loaded.config
  }
}
