/**
 * Sends a file with kafkajs through three nodes on small file systems, while one disk is full, then the syncs of one node
 * hang, and then all disks are full until a topic is deleted. Nodes and clients have their default settings.
 *
 *   npm run faults -- sick-nodes [--file PATH] [--disk-mib 96] [--hung-node ID]
 *
 * It needs root and a C compiler. By default the node that hangs is the active controller.
 */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { quorumOf } from '../../../src/client/admin/cluster/cluster.ts'
import { clusterHealth, healthProblems } from '../../../src/client/admin/cluster/health.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { executeSync } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'
import { fillDisk, LoopDisk, whyNoDisks } from '../support/loop-disk.ts'
import { conclude, isProgram, numberArgument, pause, textArgument } from '../support/script.ts'
import { disconnected } from '../support/stock-client.ts'
import { connectTo } from '../support/test-client.ts'

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

export interface SickNodesOptions {
  readonly file: string
  readonly diskMiB: number
  /** Null for the active controller. */
  readonly hungNode: number | null
}

export const DEFAULTS: SickNodesOptions = {
  file: join(import.meta.dirname, '../../../package-lock.json'),
  diskMiB: 96,
  hungNode: null,
}

const NODES = [1, 2, 3]
const TOPIC = 'file'
const PARTITIONS = 6
const CHUNKS = 12_000
const SEND_PAUSE_MS = 100
const WAIT_MS = 90_000

/** One kafkajs producer per partition sends its share of the chunks in order, and a group collects them. */
class FileTransfer {
  readonly received = new Map<number, Buffer>()
  readonly #kafka: kafkajs.Kafka
  readonly #bytes: Buffer
  readonly #consumer: kafkajs.Consumer
  /** By partition. */
  readonly #acknowledgedMs: number[][] = Array.from({ length: PARTITIONS }, () => [])
  #isHurrying = false
  #sending: Promise<unknown> = Promise.resolve()

  constructor(kafka: kafkajs.Kafka, bytes: Buffer) {
    this.#kafka = kafka
    this.#bytes = bytes
    this.#consumer = kafka.consumer({ groupId: 'readers' })
  }

  async start(): Promise<void> {
    await this.#consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await this.#consumer.run({
      eachMessage: async ({ message }) =>
        void this.received.set(Number(message.key), Buffer.from(message.value ?? '')),
    })
    this.#sending = Promise.all(this.#acknowledgedMs.map((_, partition) => this.#send(partition)))
  }

  async #send(partition: number): Promise<void> {
    const producer = this.#kafka.producer()
    await producer.connect()
    const startOf = (index: number) => Math.floor((this.#bytes.length * index) / CHUNKS)
    for (let index = partition; index < CHUNKS;) {
      const messages = []
      for (let at = index; at < CHUNKS && messages.length < (this.#isHurrying ? 20 : 1); at += PARTITIONS)
        messages.push({
          partition,
          key: String(at),
          value: this.#bytes.subarray(startOf(at), startOf(at + 1)),
        })
      // After its five retries kafkajs gives up, and the application sends the chunks again.
      const isSent = await producer.send({ topic: TOPIC, messages }).then(
        () => true,
        () => false,
      )
      if (isSent) {
        this.#acknowledgedMs[partition]?.push(performance.now())
        index += messages.length * PARTITIONS
      }
      if (!this.#isHurrying || !isSent) await pause(SEND_PAUSE_MS)
    }
    await disconnected(producer)
  }

  /** Waits until every partition has had a run of acknowledgements, and returns the longest gap since `sinceMs`. */
  async gapSince(sinceMs: number): Promise<number> {
    const nowMs = performance.now()
    await until('writes resume', WAIT_MS, () =>
      this.#acknowledgedMs.every((times) => (times.at(-10) ?? 0) > nowMs),
    )
    const gaps = this.#acknowledgedMs.flatMap((times) =>
      times.filter((ms) => ms > sinceMs).map((ms, index, later) => ms - (later[index - 1] ?? sinceMs)),
    )
    return Math.round(Math.max(...gaps))
  }

  /** Returns the file as the group has read it. */
  async finish(): Promise<Buffer> {
    this.#isHurrying = true
    await this.#sending
    await until('the group has read every chunk', WAIT_MS, () => this.received.size === CHUNKS)
    await disconnected(this.#consumer)
    return Buffer.concat([...this.received].sort(([a], [b]) => a - b).map(([, chunk]) => chunk))
  }
}

async function injectFaults(
  cluster: BrokerCluster,
  disks: readonly LoopDisk[],
  scratch: string,
  options: SickNodesOptions,
) {
  const kafka = new kafkajs.Kafka({
    brokers: cluster.bootstrap.split(','),
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const admin = kafka.admin()
  const operator = connectTo(cluster.bootstrap, WAIT_MS)
  const untilHealth = (what: string, holds: (problems: string) => boolean) =>
    until(what, WAIT_MS, async () => {
      const problems = await clusterHealth(operator, 4_000).then(healthProblems, () => null)
      return problems !== null && holds(problems.join('\n'))
    })
  const untilHealthy = () => untilHealth('the cluster is healthy', (problems) => problems === '')
  await admin.createTopics({ topics: [TOPIC, 'big'].map((topic) => ({ topic, numPartitions: PARTITIONS })) })
  const bytes = readFileSync(options.file)
  const transfer = new FileTransfer(kafka, bytes)
  await transfer.start()
  await transfer.gapSince(performance.now())

  const filler = join(disks[0]?.mountPoint ?? '', 'filler')
  // Filling blocks this process, and with it the producers.
  fillDisk(filler)
  const filledMs = performance.now()
  await untilHealth('health names the full disk', (problems) =>
    /Node 1 is impaired: .* is full/.test(problems),
  )
  const fullDiskGapMs = await transfer.gapSince(filledMs)
  rmSync(filler)
  await untilHealthy()

  const hung = options.hungNode ?? (await quorumOf(operator)).quorum.leaderId
  const hungMs = performance.now()
  writeFileSync(join(scratch, `hang-${hung}`), '')
  await untilHealth('health names the hung disk', (problems) => problems.includes(`Node ${hung} is impaired`))
  const hungDiskGapMs = await transfer.gapSince(hungMs)
  rmSync(join(scratch, `hang-${hung}`))
  await untilHealthy()

  const bulk = kafka.producer()
  await bulk.connect()
  const messages = [{ value: randomBytes(300_000) }]
  // A broker waits for space until the timeout, and each retry tries another partition.
  while (
    await bulk.send({ topic: 'big', messages, timeout: 1_000 }).then(
      () => true,
      () => false,
    )
  );
  await disconnected(bulk)
  await untilHealth('health lists the unwritable partitions', (problems) =>
    /unwritable|below min ISR/.test(problems),
  )
  await admin.setOffsets({ groupId: 'idle', topic: TOPIC, partitions: [{ partition: 0, offset: '1' }] })
  await admin.deleteTopics({ topics: ['big'] })
  const resumedMs = await transfer.gapSince(performance.now())
  await untilHealthy()

  const isIntact = (await transfer.finish()).equals(bytes)
  await Promise.all([disconnected(admin), operator.close()])
  return { fullDiskGapMs, hungDiskGapMs, resumedMs, isIntact }
}

export async function runSickNodes(options: SickNodesOptions) {
  const scratch = mkdtempSync(join(tmpdir(), 'sluice-sick-'))
  const library = join(scratch, 'hanging-sync.so')
  const source = join(import.meta.dirname, '../support/hanging-sync.c')
  executeSync(['cc', '-std=gnu23', '-O1', '-shared', '-fPIC', '-o', library, source])
  const disks = NODES.map(() => new LoopDisk(options.diskMiB))
  const places = disks.map(({ mountPoint }, index) => ({
    dataDirectory: join(mountPoint, 'data'),
    launcher: ['env', `LD_PRELOAD=${library}`, `HANG_WHILE_EXISTS=${join(scratch, `hang-${index + 1}`)}`],
  }))
  let cluster: BrokerCluster | null = null
  try {
    // The helper's own default for the delay is 0.
    cluster = await BrokerCluster.start({ places, settings: { 'group.initial.rebalance.delay.ms': '3000' } })
    return await injectFaults(cluster, disks, scratch, options)
  } catch (error) {
    for (const node of cluster?.runningNodes ?? [])
      console.error(`Node ${node}:\n${cluster?.node(node).errors().slice(-6_000)}`)
    throw error
  } finally {
    await cluster?.close()
    for (const disk of disks) disk.remove()
    rmSync(scratch, { recursive: true, force: true })
  }
}

if (isProgram(import.meta.url)) {
  const problem = whyNoDisks()
  if (problem !== null) throw new Error(`Cannot create a small disk on this machine: ${problem}`)
  const report = await runSickNodes({
    file: textArgument('file') ?? DEFAULTS.file,
    diskMiB: numberArgument('disk-mib', DEFAULTS.diskMiB),
    hungNode: numberArgument('hung-node', 0) || null,
  })
  console.log(`One disk full: longest write gap ${report.fullDiskGapMs} ms`)
  console.log(`Syncs hang on one node: longest write gap ${report.hungDiskGapMs} ms`)
  console.log(`All disks full: writes resumed ${report.resumedMs} ms after the topic was deleted`)
  conclude(
    report.isIntact ? [] : ['the group read another file than was sent'],
    'the group read the whole file',
  )
}
