/** Three nodes of Apache Kafka with its default configs, which a scenario can use in place of a `BrokerCluster`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import type { NodeLocation } from '../../cluster/support/broker-cluster.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { kafkaClassPath } from '../../integration/client-kafka.ts'
import { execute, type Launched, launch } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'

const NODE_IDS = [1, 2, 3] as const
const HOST = '127.0.0.1'
const START_MS_MAX = 180_000

export class KafkaCluster {
  readonly #directory = temporaryDirectory('sluice-kafka-')
  readonly #java = [
    'java',
    '-Xmx512m',
    '-XX:TieredStopAtLevel=1',
    '-XX:+UseSerialGC',
    '-cp',
    kafkaClassPath(),
  ]
  readonly #ports: readonly number[]
  readonly #running = new Map<number, Launched>()

  private constructor(ports: readonly number[]) {
    this.#ports = ports
  }

  static async start({ places = [] }: { readonly places?: readonly NodeLocation[] }): Promise<KafkaCluster> {
    const cluster = new KafkaCluster(await Promise.all([...NODE_IDS, ...NODE_IDS].map(freePort)))
    await Promise.all(NODE_IDS.map((node) => cluster.#format(node, places[node - 1]?.dataDirectory)))
    await Promise.all(NODE_IDS.map((node) => cluster.startNode(node)))
    return cluster
  }

  get bootstrap(): string {
    return NODE_IDS.map((node) => `${HOST}:${this.portOf(node)}`).join(',')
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

  async kill(node: number): Promise<void> {
    await this.#running.get(node)?.kill('SIGKILL')
  }

  async close(): Promise<void> {
    await Promise.all(NODE_IDS.map((node) => this.kill(node)))
    this.#directory.remove()
  }

  #configFile(node: number): string {
    return join(this.#directory.path, `${node}.properties`)
  }

  async #format(node: number, dataDirectory = join(this.#directory.path, `data-${node}`)): Promise<void> {
    const controllerOf = (id: number): string => `${HOST}:${this.#ports[NODE_IDS.length + id - 1]}`
    const properties = [
      'process.roles=broker,controller',
      `node.id=${node}`,
      `listeners=PLAINTEXT://${HOST}:${this.portOf(node)},CONTROLLER://${controllerOf(node)}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.voters=${NODE_IDS.map((id) => `${id}@${controllerOf(id)}`)}`,
      `log.dirs=${dataDirectory}`,
      // Sluice's default on three nodes.
      'min.insync.replicas=2',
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
