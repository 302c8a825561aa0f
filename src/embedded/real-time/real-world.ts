/**
 * An in-process cluster in real time: the nodes and their shared links, clocks, faults and storage.
 *
 * It starts quickly because it uses no child processes, no gRPC and, by default, no disk.
 */

import { Cluster } from '../../client/internal.ts'
import { type Log, type LogFields, silentLog } from '../../runtime/log.ts'
import type { Network } from '../../runtime/network.ts'
import { createNodeDisk } from '../../runtime/node/files/disk.ts'
import { temporaryDirectory } from '../../runtime/node/files/temporary-directory.ts'
import { nodeHttpClient } from '../../runtime/node/http/client.ts'
import { nodeMetricsExporter } from '../../runtime/node/metrics/exporter.ts'
import { nodeNetwork } from '../../runtime/node/network/network.ts'
import { nodeRandom } from '../../runtime/node/random.ts'
import { createNodeClock } from '../../runtime/node/timers/clock.ts'
import { hostTurn } from '../../runtime/node/timers/host-turn.ts'
import { realWallMs } from '../../runtime/node/timers/real-timers.ts'
import { nodeTls } from '../../runtime/node/tls/tls.ts'
import { MemoryStore } from '../../runtime/objects/memory-store.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { SeededRandom } from '../../runtime/seeded-random.ts'
import { hostOf } from '../../simulation/simulated-node.ts'
import { VirtualLinks } from '../../simulation/virtual-links.ts'
import { VirtualNetwork } from '../../simulation/virtual-network.ts'
import { VirtualPeers } from '../../simulation/virtual-peers.ts'
import { Calendar } from '../calendar.ts'
import {
  brokerConfigs,
  delaysOf,
  nodeCount,
  type StorageKind,
  type TestClusterOptions,
} from '../cluster-options.ts'
import { type ClusterWorld, PASSING_MS_MAX } from '../controlled-cluster.ts'
import { EventHistory } from '../event-history.ts'
import { FaultRules } from '../faults/fault-rules.ts'
import { faultyHandlers } from '../faults/faulty-handlers.ts'
import { hasInitialData, makeInitialData } from '../initial-data.ts'
import { ClusterSecurity } from '../security/cluster-security.ts'
import type { SecurityOptions } from '../security/security-options.ts'
import { EmbeddedNode, type NodeEnvironment } from './embedded-node.ts'
import { LiveEvents } from './live-events.ts'
import { directoryStorage, memoryStorage, type NodeStorage } from './node-storage.ts'
import { withShortPolls } from './short-polls.ts'

/**
 * Longer than the first election takes with cold code. An earlier timeout would only disrupt that election.
 */
const ELECTION_TIMEOUT_MS = '2000'
/** Limits the event loop turns spent on work that became due, so that endless work cannot block `advance`. */
const SETTLE_TURNS_MAX = 50
const CLOSE_NOTICE_MS = 10
const SEED_LIMIT = 2 ** 32

export class RealWorld implements ClusterWorld {
  readonly nodes: readonly EmbeddedNode[]
  readonly links: VirtualLinks
  readonly history: EventHistory
  readonly security: ClusterSecurity
  readonly rules = new FaultRules()
  readonly #clock = createNodeClock({ keepsAlive: true })
  readonly #startedMs = this.#clock.monotonicMs()
  readonly #calendar = new Calendar(this.#clock, () => this.#settle())
  readonly #network: VirtualNetwork
  readonly #directory: ReturnType<typeof temporaryDirectory> | null

  constructor(options: TestClusterOptions & SecurityOptions, storage: StorageKind) {
    const clock = this.#clock
    this.security = new ClusterSecurity(options, nodeRandom, realWallMs())
    const settings = this.security.brokerConfigs(brokerConfigs(options))
    const random = new SeededRandom(options.seed ?? nodeRandom.below(SEED_LIMIT))
    this.history = new EventHistory(() => clock.monotonicMs() - this.#startedMs + this.#calendar.aheadMs)
    this.links = new VirtualLinks(this.#calendar, random.stream('links'))
    this.links.delays = delaysOf(options)
    this.#network = new VirtualNetwork(this.links, random.stream('network'))
    const voters = Array.from({ length: nodeCount(options) }, (_, index) => index + 1)
    this.#directory = storage === 'memory' ? null : temporaryDirectory('sluice-testing-')
    const store = options.tieredStorage ? new MemoryStore(clock, random.stream('store')) : null
    const environment = this.#environment(random, store)
    this.nodes = voters.map(
      (id) =>
        new EmbeddedNode(
          {
            id,
            voters,
            listenerName: this.security.protocol,
            settings: { 'controller.quorum.election.timeout.ms': ELECTION_TIMEOUT_MS, ...settings },
            storage: this.#storageOf(id),
          },
          environment,
        ),
    )
  }

  get nowMs(): number {
    return Math.floor(this.#clock.wallMs() + this.#calendar.aheadMs)
  }

  get bootstrap(): string[] {
    return this.nodes.map(({ clientPort }) => `${clientPort.host}:${clientPort.port}`)
  }

  async start(options: TestClusterOptions): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.start()))
    if (hasInitialData(options) || this.security.hasUsers) await this.#makeInitialData(options)
  }

  /** Uses a client on the virtual network, which leaves no sockets to close. */
  async #makeInitialData(options: TestClusterOptions): Promise<void> {
    const clocks = this.#calendar.clocksOver(this.#clock)
    const endpoint = { host: 'initial-data', source: new LiveEvents(clocks.clock, hostTurn) }
    const virtual = this.#network.of(endpoint)
    const network: Network = {
      ...virtual,
      connect: (host, port, timeoutMs) => virtual.connect(this.#hostAt(port) ?? host, port, timeoutMs),
    }
    const { ssl, sasl } = this.security.clientOptions(undefined, 'plain')
    const client = new Cluster(
      { clock: clocks.clock, network, random: nodeRandom, tls: nodeTls },
      {
        bootstrap: this.bootstrap,
        clientId: endpoint.host,
        // On this network the nodes advertise virtual names, which their certificate does not have.
        ssl: ssl && { ...ssl, verifyHostName: false },
        sasl,
      },
    )
    try {
      await this.security.createUsersAndAcls(client)
      await makeInitialData(client, options)
    } finally {
      await client.close()
      this.#network.end(endpoint)
      endpoint.source.end()
      clocks.end()
    }
  }

  #hostAt(port: number): string | undefined {
    return this.nodes.find(({ clientPort }) => clientPort.port === port)?.host
  }

  settled<T>(work: Promise<T>): Promise<T> {
    return work
  }

  async advance(ms: number, keepsMembers: boolean): Promise<void> {
    const passingMs = Math.min(ms, PASSING_MS_MAX)
    const move = async (): Promise<void> => {
      await this.#calendar.pass(passingMs)
      if (ms > passingMs) await this.#calendar.leap(ms - passingMs)
    }

    // Let the nodes notice the connections that the test has just closed.
    await pause(this.#clock, CLOSE_NOTICE_MS)
    await hostTurn()
    // Pause all clients. Otherwise it would be a race which of them get a request in while time advances.
    for (const node of this.nodes) node.hold()
    try {
      await (keepsMembers ? this.#calendar.members.keepDuring(ms, move) : move())
    } finally {
      for (const node of this.nodes) node.release()
    }
  }

  async close(): Promise<void> {
    this.rules.clear()
    await Promise.all(this.nodes.map((node) => node.kill()))
    // Let sockets, listeners and pending file operations finish closing.
    await hostTurn()
    await hostTurn()
    this.#directory?.remove()
  }

  /** Resolves when every node is idle, or after `SETTLE_TURNS_MAX` turns. */
  async #settle(): Promise<void> {
    for (let turn = 0; turn < SETTLE_TURNS_MAX; turn++) {
      await hostTurn()
      if (this.nodes.every(({ isIdle }) => isIdle)) return
    }
  }

  #storageOf(id: number): NodeStorage {
    if (this.#directory === null) return memoryStorage(this.#clock)
    return directoryStorage(createNodeDisk(), this.#directory.path, hostOf(id))
  }

  #environment(random: SeededRandom, store: MemoryStore | null): NodeEnvironment {
    const hosts = new Set<string>()
    const isNode = (address: string): boolean => hosts.has(address)
    const handlers = this.#calendar.members.observing(
      withShortPolls(faultyHandlers(this.rules, isNode), isNode),
    )
    return {
      clock: this.#clock,
      hostTurn,
      realNetwork: nodeNetwork,
      tls: nodeTls,
      http: nodeHttpClient,
      metricsExporter: nodeMetricsExporter,
      store,
      calendar: this.#calendar,
      network: this.#network,
      peers: new VirtualPeers(this.links),
      random,
      portRandom: nodeRandom,
      hostAt: (port) => this.#hostAt(port),
      logOf: (id) => errorLog((line) => this.history.record(`node ${id}: ${line}`)),
      brokerOptions: (id) => {
        hosts.add(hostOf(id))
        return { handlers, ...this.history.brokerHooks }
      },
    }
  }
}

/** A broker log that passes each error to a callback as one line, and drops the other levels. */
function errorLog(onLine: (line: string) => void, bound: LogFields = {}): Log {
  return {
    ...silentLog,
    error(event, fields = {}) {
      const pairs = Object.entries({ ...bound, ...fields }).map(
        ([name, value]) => `${name}=${firstLine(String(value))}`,
      )
      onLine([event, ...pairs].join(' '))
    },
    child: (fields) => errorLog(onLine, { ...bound, ...fields }),
  }
}

/** Keeps stack traces out of the history. */
function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? ''
}
