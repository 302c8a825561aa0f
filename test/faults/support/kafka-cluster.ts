/** Nodes of Apache Kafka with its default configs, which a scenario can use in place of a `BrokerCluster`. */
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import type { ClusterOptions } from '../../cluster/support/broker-cluster.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { fetchProfile } from '../../interop/support/maven.ts'
import { execute, type Launched, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'

const HOST = '127.0.0.1'
const START_MS_MAX = 180_000
/** Without these, a single node cannot create its internal topics. */
const SINGLE_NODE = {
  'offsets.topic.replication.factor': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
}
/** Sluice's default on three nodes. */
const SEVERAL_NODES = { 'min.insync.replicas': '2' }

export class KafkaCluster {
  readonly #directory = temporaryDirectory('sluice-kafka-')
  readonly #java = [
    'java',
    '-Xmx512m',
    '-XX:TieredStopAtLevel=1',
    '-XX:+UseSerialGC',
    '-cp',
    fetchProfile('Broker', join(tmpdir(), 'sluice-interop/Broker')),
  ]
  readonly #ports: readonly number[]
  readonly #nodeIds: readonly number[]
  readonly #running = new Map<number, Launched>()

  private constructor(ports: readonly number[]) {
    this.#ports = ports
    this.#nodeIds = ports.slice(ports.length / 2).map((_, index) => index + 1)
  }

  static async start({
    nodes = 3,
    places = [],
    settings,
  }: Pick<ClusterOptions, 'nodes' | 'places' | 'settings'>): Promise<KafkaCluster> {
    const cluster = new KafkaCluster(await Promise.all(Array.from({ length: nodes * 2 }, freePort)))
    const configs = { ...(nodes === 1 ? SINGLE_NODE : SEVERAL_NODES), ...settings }
    await Promise.all(
      cluster.#nodeIds.map((node) => cluster.#format(node, configs, places[node - 1]?.dataDirectory)),
    )
    await Promise.all(cluster.#nodeIds.map((node) => cluster.startNode(node)))
    return cluster
  }

  get bootstrap(): string {
    return this.#nodeIds.map((node) => `${HOST}:${this.portOf(node)}`).join(',')
  }

  hostOf(): string {
    return HOST
  }

  portOf(node: number): number {
    return this.#ports[node - 1]
  }

  /** Resolves when clients can connect. */
  async startNode(node: number): Promise<void> {
    const broker = launch([...this.#java, 'kafka.Kafka', this.#configFile(node)])
    this.#running.set(node, broker)
    await until(`Kafka node ${node} listens`, START_MS_MAX, async () => {
      if (!broker.isRunning()) throw new Error(`Kafka node ${node} exited: ${broker.output()}`)
      const connection = await RawConnection.open(this.portOf(node), HOST).catch(() => null)
      connection?.close()
      return connection !== null
    })
  }

  async kill(node: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await this.#running.get(node)?.kill(signal)
  }

  async close(): Promise<void> {
    await Promise.all(this.#nodeIds.map((node) => this.kill(node)))
    this.#directory.remove()
  }

  #configFile(node: number): string {
    return join(this.#directory.path, `${node}.properties`)
  }

  async #format(
    node: number,
    configs: Record<string, string>,
    dataDirectory = join(this.#directory.path, `data-${node}`),
  ): Promise<void> {
    const controllerOf = (id: number): string => `${HOST}:${this.#ports[this.#nodeIds.length + id - 1]}`
    const properties = [
      'process.roles=broker,controller',
      `node.id=${node}`,
      `listeners=PLAINTEXT://${HOST}:${this.portOf(node)},CONTROLLER://${controllerOf(node)}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.voters=${this.#nodeIds.map((id) => `${id}@${controllerOf(id)}`)}`,
      `log.dirs=${dataDirectory}`,
      ...Object.entries(configs).map((pair) => pair.join('=')),
    ]
    const file = this.#configFile(node)
    writeFileSync(file, properties.join('\n'))
    await execute([
      ...this.#java,
      'kafka.tools.StorageTool',
      'format',
      '-t',
      'AAAAAAAAQACAAAAAAAAAAQ',
      '-c',
      file,
    ])
  }
}
