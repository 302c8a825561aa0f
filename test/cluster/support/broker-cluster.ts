/** A cluster of real broker processes on free ports. A test may give each node its own disk and network. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BrokerProcess, startBroker } from './broker-process.ts'
import { freePort } from './free-port.ts'

/** Where a node runs. Defaults to loopback and a temporary directory. */
export interface NodeLocation {
  readonly host?: string
  /** Not deleted when the cluster is closed. */
  readonly dataDirectory?: string
  readonly launcher?: readonly string[]
}

export interface ClusterOptions {
  readonly nodes?: number
  /** In node id order. */
  readonly places?: readonly NodeLocation[]
  readonly settings?: Readonly<Record<string, string>>
  /** Per-node configs, which override the common ones. */
  readonly settingsOf?: (node: number) => Readonly<Record<string, string>>
  /** Further flags of `sluice start`. */
  readonly argumentsOf?: (node: number) => readonly string[]
  /** The entry point of the build that a node runs, read at each start. Defaults to this checkout's. */
  readonly programOf?: (node: number) => string | undefined
  /** Each node's role, in node id order. By default a node has both roles. */
  readonly roles?: readonly ('broker' | 'controller')[]
}

export class BrokerCluster {
  readonly #directory = mkdtempSync(join(tmpdir(), 'sluice-cluster-'))
  readonly #settings: Readonly<Record<string, string>>
  readonly #settingsOf: (node: number) => Readonly<Record<string, string>>
  readonly #argumentsOf: ClusterOptions['argumentsOf']
  readonly #programOf: ClusterOptions['programOf']
  readonly #places: readonly NodeLocation[]
  readonly #roles: readonly ('broker' | 'controller')[]
  readonly #ports: number[]
  readonly #quorumPorts: number[]
  /** The initial voters. Nodes that join later get the same list. */
  readonly #quorum: string
  readonly #running = new Map<number, BrokerProcess>()
  /** Pending starts. One may fail while others are still in progress. */
  readonly #starting = new Set<Promise<BrokerProcess>>()

  private constructor(options: ClusterOptions, ports: readonly number[], quorumPorts: readonly number[]) {
    this.#settings = options.settings ?? {}
    this.#settingsOf = options.settingsOf ?? (() => ({}))
    this.#programOf = options.programOf
    this.#argumentsOf = options.argumentsOf
    this.#places = options.places ?? []
    this.#roles = options.roles ?? []
    this.#ports = [...ports]
    this.#quorumPorts = [...quorumPorts]
    this.#quorum = quorumPorts
      .map((port, index) => `${index + 1}@${this.hostOf(index + 1)}:${port}`)
      .filter((_, index) => this.#roles[index] !== 'broker')
      .join(',')
  }

  static async start(options: ClusterOptions = {}): Promise<BrokerCluster> {
    const nodes = options.nodes ?? 3
    const ports = await Promise.all(Array.from({ length: nodes * 2 }, freePort))
    const cluster = new BrokerCluster(options, ports.slice(0, nodes), ports.slice(nodes))
    await Promise.all(ports.slice(0, nodes).map((_, index) => cluster.startNode(index + 1)))
    return cluster
  }

  get bootstrap(): string {
    return this.#ports
      .map((port, index) => `${this.hostOf(index + 1)}:${port}`)
      .filter((_, index) => this.#roles[index] !== 'controller')
      .join(',')
  }

  hostOf(node: number): string {
    return this.#places[node - 1]?.host ?? '127.0.0.1'
  }

  portOf(node: number): number {
    const port = this.#ports[node - 1]
    if (port === undefined) throw new Error(`Unknown node ${node}`)
    return port
  }

  /** The address of the node's controller listener. */
  quorumAddressOf(node: number): string {
    const port = this.#quorumPorts[node - 1]
    if (port === undefined) throw new Error(`Unknown node ${node}`)
    return `${this.hostOf(node)}:${port}`
  }

  node(node: number): BrokerProcess {
    const broker = this.#running.get(node)
    if (broker === undefined) throw new Error(`Node ${node} is not running`)
    return broker
  }

  get runningNodes(): readonly number[] {
    return [...this.#running.keys()]
  }

  dataDirectory(node: number): string {
    return this.#places[node - 1]?.dataDirectory ?? join(this.#directory, String(node))
  }

  /** Starts another node as an observer, and returns its id. */
  async addNode(): Promise<number> {
    const [port, quorumPort] = await Promise.all([freePort(), freePort()])
    const node = this.#ports.push(port)
    this.#quorumPorts.push(quorumPort)
    await this.startNode(node)
    return node
  }

  /** Resolves when clients can connect. */
  async startNode(node: number, signal?: AbortSignal, startMsMax?: number): Promise<void> {
    const isListed = this.#quorum.split(',').some((entry) => entry.startsWith(`${node}@`))
    const role = this.#roles[node - 1]
    const listener = isListed ? [] : ['--listen', `CONTROLLER://${this.quorumAddressOf(node)}`]
    const roles = role === undefined ? [] : ['--roles', role]
    const starting = startBroker({
      host: this.hostOf(node),
      launcher: this.#places[node - 1]?.launcher ?? [],
      program: this.#programOf?.(node),
      ...(signal && { signal }),
      startMsMax,
      port: this.portOf(node),
      isController: role === 'controller',
      dataDirectory: this.dataDirectory(node),
      settings: { ...this.#settings, ...this.#settingsOf(node) },
      arguments: [
        '--node-id',
        String(node),
        '--quorum',
        this.#quorum,
        ...listener,
        ...roles,
        ...(this.#argumentsOf?.(node) ?? []),
      ],
    })
    this.#starting.add(starting)
    try {
      this.#running.set(node, await starting)
    } finally {
      this.#starting.delete(starting)
    }
  }

  /** Sends a signal and waits for the process to exit. */
  async kill(node: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const broker = this.node(node)
    this.#running.delete(node)
    await broker.kill(signal)
  }

  /** Pauses or resumes the process. */
  signal(node: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.node(node).process.kill(signal)
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#starting)
    await Promise.all(this.runningNodes.map((node) => this.kill(node)))
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
