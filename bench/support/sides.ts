/**
 * Sets up the target of a load. Sluice and the skeleton get a new process per run, so that no run inherits
 * files or heap. Another broker gets a new topic.
 */
import { freePort } from '../../test/cluster/support/free-port.ts'
import { batch, createTopicsFrame, deleteTopicFrame, produceErrorCode, produceFrame } from './frames.ts'
import { type Measurable, type Server, startBroker, startSkeleton } from './servers.ts'
import { sendRequest } from './wire.ts'

type Configs = Readonly<Record<string, string>>
type Use<Result> = (server: Measurable, topic: string) => Promise<Result>

/** Kafka's default durability: records are acknowledged once they are in the page cache. */
export const unflushed: Configs = { 'flush.messages': '9223372036854775807' }

/** Makes Kafka sync each batch before it acknowledges. */
export const flushingEach: Configs = { 'flush.messages': '1' }

/** Retains 1 GB, so that a load can run for minutes. */
export const bounded: Configs = {
  'segment.bytes': String(256 * 1024 * 1024),
  'retention.bytes': String(1024 * 1024 * 1024),
  'file.delete.delay.ms': '1000',
}

/** Checks retention often enough to delete segments before the disk fills. */
const SETTINGS = { 'log.retention.check.interval.ms': '4000' }

const BATCHES_PREPARED = 32
const prepared = (topic: string): Buffer => produceFrame(topic, 0, 1, batch(16 * 1024, Date.now()))

/** Creates the topic, waits until it accepts records, and writes enough for the fetch benchmarks. */
async function prepare(
  server: Measurable,
  topic: string,
  configs: Configs,
  replicas?: readonly number[],
): Promise<void> {
  const placed = replicas === undefined ? {} : { replicas }
  await sendRequest(server.port, createTopicsFrame([{ name: topic, partitions: 1, configs, ...placed }]))
  for (let written = 0; written < BATCHES_PREPARED;)
    if (produceErrorCode(await sendRequest(server.port, prepared(topic))) === 0) written++
}

export async function onBroker<Result>(configs: Configs, use: Use<Result>): Promise<Result> {
  const server = await startBroker(SETTINGS)
  try {
    await prepare(server, 'bench', configs)
    return await use(server, 'bench')
  } finally {
    await server.close()
  }
}

export async function onSkeleton<Result>(use: Use<Result>): Promise<Result> {
  const server = await startSkeleton()
  try {
    for (let written = 0; written < BATCHES_PREPARED; written++)
      await sendRequest(server.port, prepared('bench'))
    return await use(server, 'bench')
  } finally {
    await server.close()
  }
}

export async function onOther<Result>(
  other: Measurable,
  configs: Configs,
  use: Use<Result>,
  replicas?: readonly number[],
): Promise<Result> {
  const topic = `bench-${process.hrtime.bigint()}`
  await prepare(other, topic, configs, replicas)
  try {
    return await use(other, topic)
  } finally {
    await sendRequest(other.port, deleteTopicFrame(topic))
  }
}

export const NODES = [1, 2, 3] as const

/**
 * Uses a three-node cluster and a topic with three replicas that node 1 leads. CPU time is the sum of all
 * nodes.
 */
export async function onCluster<Result>(configs: Configs, use: Use<Result>): Promise<Result> {
  const ports = await Promise.all(NODES.map(freePort))
  const quorum = NODES.map((node, index) => `${node}@127.0.0.1:${ports[index]}`).join(',')
  const options = (node: number): string[] => [
    ...['--listen', '127.0.0.1:0'],
    ...['--node-id', String(node)],
    ...['--quorum', quorum],
  ]
  const servers = await Promise.all(NODES.map((node) => startBroker(SETTINGS, undefined, options(node))))
  try {
    const [leader] = servers as [Server, ...Server[]]
    await prepare(leader, 'bench', configs, NODES)
    const all: Measurable = {
      port: leader.port,
      cpuSeconds: () => servers.reduce((sum, server) => sum + server.cpuSeconds(), 0),
    }
    return await use(all, 'bench')
  } finally {
    await Promise.all(servers.map((server) => server.close()))
  }
}
