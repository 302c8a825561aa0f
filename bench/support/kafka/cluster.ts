/** Starts one or three nodes of Sluice or Apache Kafka with the same configs. Linux only. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { freePort } from '../../../test/cluster/support/free-port.ts'
import { kafkaClassPath } from '../../../test/integration/client-kafka.ts'
import { cpuSeconds, megabytes } from '../../../test/support/process-usage.ts'
import { executeSync, type Launched, launch } from '../../../test/support/processes.ts'
import { PROGRAM } from '../../../test/support/sluice.ts'
import { until } from '../../../test/support/wait.ts'
import { type Endpoint, Link } from './link.ts'

export interface Product {
  readonly name: string
  /** The entry point of a build of Sluice. Null for Kafka. */
  readonly program: string | null
  /** As `key=value`. Like `nodeOptions`, only for Sluice. */
  readonly configs?: readonly string[]
  readonly nodeOptions?: readonly string[]
}

/** See `cloud-disk.c`. */
export type Disk = 'local' | 'cloud'

export interface Cluster {
  readonly product: Product
  /** The plaintext listeners. Node ids start at 1. */
  readonly nodes: readonly Endpoint[]
  /** Each node's shared listener. It advertises itself, so no balancer is in the path. Kafka has none. */
  readonly shared: readonly Endpoint[]
  /** Node 1's TLS listener, if one was requested. */
  readonly tls: Endpoint
  /** From starting the processes until every node listed all brokers. */
  readonly startMs: number
  /** Summed over the nodes. */
  cpuSeconds(): number
  /** Now, or with `VmHWM` at the peak. */
  residentMegabytes(field?: 'VmHWM'): number
  /** Shuts a node down gracefully and starts it again. Its CPU time begins anew. */
  restart(index: number): Promise<void>
  /** Shuts the nodes down gracefully. */
  stop(): Promise<void>
  /** Kills the nodes, and removes their data. */
  close(): Promise<void>
}

const CLUSTER_ID = 'AAAAAAAAQACAAAAAAAAAAQ'
export const SLUICE: Product = { name: 'Sluice', program: PROGRAM }
export const KAFKA: Product = { name: 'Kafka', program: null }
/** The defaults of kafka-server-start.sh. */
const JVM = [
  ...['-Xmx1G', '-Xms1G', '-server', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20'],
  ...['-XX:InitiatingHeapOccupancyPercent=35', '-XX:+ExplicitGCInvokesConcurrent', '-XX:MaxInlineLevel=15'],
]

const QUIET = { windowMs: 200, coresPerNode: 0.1, waitMsMax: 3_000 }

interface Ports {
  readonly plain: number
  readonly tls: number
  readonly shared: number
  readonly controller: number
}

function propertiesOf(
  product: Product,
  id: number,
  ports: readonly Ports[],
  directory: string,
  hasTls: boolean,
): string {
  const own = ports[id - 1]
  const isShared = product.program !== null && ports.length > 1
  const listeners = [
    `PLAINTEXT://127.0.0.1:${own.plain}`,
    ...(hasTls ? [`SSL://127.0.0.1:${own.tls}`] : []),
    ...(isShared ? [`SHARED://127.0.0.1:${own.shared}`] : []),
  ]
  const quorum = {
    listeners: `${listeners},CONTROLLER://127.0.0.1:${own.controller}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': ports.map(({ controller }, index) => `${index + 1}@127.0.0.1:${controller}`),
  }
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': id,
    // A single Sluice node needs no controller listener.
    ...(product.program !== null && ports.length === 1 ? { listeners } : quorum),
    'advertised.listeners': listeners,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,SHARED:PLAINTEXT,CONTROLLER:PLAINTEXT',
    ...(isShared && { 'shared.listener.name': 'SHARED' }),
    'group.initial.rebalance.delay.ms': 0,
    'log.dirs': join(directory, `data-${id}`),
    // A deleted topic must not be written back, or removed, during a later burst.
    'log.segment.delete.delay.ms': 0,
    // The restart scenario decides when leadership returns.
    'leader.imbalance.check.interval.seconds': 3_600,
    ...(hasTls && { 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': join(directory, 'node.pem') }),
  }
  return Object.entries(properties)
    .map(([name, value]) => `${name}=${value}\n`)
    .join('')
}

function commandOf({ program, configs = [], nodeOptions = [] }: Product, file: string): string[] {
  const overrides = ['log.level=error', ...configs].flatMap((config) => ['--set', config])
  if (program !== null)
    return [process.execPath, ...nodeOptions, program, 'start', '--config', file, ...overrides]
  const java = ['-Dorg.slf4j.simpleLogger.defaultLogLevel=error', '-cp', kafkaClassPath()]
  executeSync(['java', ...java, 'kafka.tools.StorageTool', 'format', '-t', CLUSTER_ID, '-c', file])
  return ['java', ...JVM, ...java, 'kafka.Kafka', file]
}

async function awaitBrokers(endpoint: Endpoint, count: number, node: Launched): Promise<void> {
  const listsAll = async () => {
    if (!node.isRunning())
      throw new Error(`The node on port ${endpoint.port} exited with code ${node.child.exitCode}`)
    const link = await Link.open(endpoint).catch(() => null)
    const response = await link?.request(metadata, 12, { topics: [] }).finally(() => link.close())
    return response?.brokers.length === count
  }
  await until(`${count} brokers`, Number.POSITIVE_INFINITY, listsAll, 10)
}

/** Waits until background work, mostly a JVM's compiler, would no longer take cores from the next burst. */
export async function awaitQuiet(clusters: readonly Cluster[]): Promise<void> {
  const usedSeconds = (): number => clusters.reduce((sum, cluster) => sum + cluster.cpuSeconds(), 0)
  const nodes = clusters.flatMap((cluster) => cluster.nodes).length
  for (let waitedMs = 0; waitedMs < QUIET.waitMsMax; waitedMs += QUIET.windowMs) {
    const before = usedSeconds()
    await sleep(QUIET.windowMs)
    if ((usedSeconds() - before) * 1_000 <= QUIET.windowMs * QUIET.coresPerNode * nodes) return
  }
}

/** Returns the prefix of a command whose syncs are as slow as those of the disk. */
export function prefixFor(disk: Disk, directory: string): string[] {
  if (disk === 'local') return []
  const library = join(directory, 'cloud-disk.so')
  executeSync([
    'cc',
    '-std=gnu23',
    '-O1',
    '-shared',
    '-fPIC',
    '-o',
    library,
    join(import.meta.dirname, 'cloud-disk.c'),
  ])
  return ['env', `LD_PRELOAD=${library}`]
}

export async function startCluster(
  product: Product,
  count: number,
  hasTls = false,
  disk: Disk = 'local',
): Promise<Cluster> {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-bench-'))
  const authority = createAuthority({ name: 'bench', nowMs: Date.now() })
  const node = issueCertificate(authority, { name: 'node', hosts: ['127.0.0.1'], nowMs: Date.now() })
  writeFileSync(join(directory, 'node.pem'), node.key + node.certificate)
  const ports: Ports[] = []
  while (ports.length < count)
    ports.push({
      plain: await freePort(),
      tls: await freePort(),
      shared: await freePort(),
      controller: await freePort(),
    })
  const commands: string[][] = []
  const prefix = prefixFor(disk, directory)
  for (let id = 1; id <= count; id++) {
    const file = join(directory, `${id}.properties`)
    writeFileSync(file, propertiesOf(product, id, ports, directory, hasTls))
    commands.push([...prefix, ...commandOf(product, file)])
  }
  const startedMs = performance.now()
  const start = (command: string[]): Launched => launch(command, { stdio: ['ignore', 'ignore', 'inherit'] })
  const children = commands.map(start)
  const kill = async (signal: NodeJS.Signals) =>
    void (await Promise.all(children.map((one) => one.kill(signal))))
  const remove = (): void => rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
  process.on('exit', remove)
  const nodes = ports.map(({ plain }) => ({ port: plain }))
  await Promise.all(nodes.map((endpoint, index) => awaitBrokers(endpoint, count, children[index])))
  return {
    product,
    nodes,
    shared: ports.map(({ shared }) => ({ port: shared, isShared: true })),
    tls: { port: ports[0].tls, ca: authority.certificate },
    startMs: performance.now() - startedMs,
    cpuSeconds: () => children.reduce((sum, { child }) => sum + cpuSeconds(child.pid), 0),
    residentMegabytes: (field) => children.reduce((sum, node) => sum + megabytes(node, field ?? 'VmRSS'), 0),
    async restart(index) {
      await children[index].kill('SIGTERM')
      children[index] = start(commands[index])
      await awaitBrokers(nodes[index], count, children[index])
    },
    stop: () => kill('SIGTERM'),
    async close() {
      process.off('exit', remove)
      await kill('SIGKILL')
      remove()
    },
  }
}
