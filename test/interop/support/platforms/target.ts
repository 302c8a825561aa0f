/** The cluster against which a platform runs programs/workloads.cjs, with TLS, SCRAM and a registry. */
import assert from 'node:assert/strict'
import { Client } from '../../../../src/client/index.ts'
import { type StartedCluster, startCluster } from '../../../../src/embedded/testing.ts'
import { until } from '../../../support/wait.ts'
import { BATCH_SIZES, CODECS, valuesFrom } from './programs/workloads.cjs'
import { PROGRAM_TIMEOUT_MS, type Workspace } from './workspace.ts'

export type Library = 'client' | 'replacement' | 'serde'

interface CheckOptions {
  /** Kills and restarts the broker during a send of each library. */
  readonly restartsBroker?: boolean
}

/** 1.5 MB, which kafkajs-snappy compresses as one block. */
const LARGE_COUNT = 1_500
const APPENDED_COUNT = BATCH_SIZES[0] + BATCH_SIZES[1]
const FORMATS = ['avro', 'json', 'protobuf']
const codecs = Object.keys(CODECS)
const topicsOf = (library: Library) => codecs.map((codec) => `${library}-${codec}`)

/** kafkajs itself causes a `TimeoutNegativeWarning` here. */
async function sendLargeSnappyBatch(workspace: Workspace, options: object): Promise<void> {
  const { Kafka, CompressionCodecs, CompressionTypes, Partitioners, logLevel } =
    workspace.load('stock-kafkajs')
  CompressionCodecs[CompressionTypes.Snappy] = workspace.load('kafkajs-snappy')
  const kafka = new Kafka({ ...options, logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const messages = valuesFrom(0, LARGE_COUNT).map((value) => ({ value }))
  await producer.send({ topic: 'large-snappy', compression: CompressionTypes.Snappy, messages })
  await producer.disconnect()
}

/** These batches come from the checkout's encoders, so a platform does not only read what it wrote itself. */
async function preload(client: Client, library: Library): Promise<void> {
  for (const compression of codecs) {
    const producer = client.producer({ compression })
    let offset = 0
    for (const size of BATCH_SIZES) {
      await producer.send(
        `${library}-${compression}`,
        valuesFrom(offset, size).map((value) => ({ value })),
      )
      offset += size
    }
  }
}

function expectedReport(library: Library): object {
  if (library === 'serde') return Object.fromEntries(FORMATS.map((format) => [format, '9007199254740993']))
  const counts = codecs.map((codec) => [`${library}-${codec}`, 2 * APPENDED_COUNT])
  return { 'large-snappy': LARGE_COUNT, ...Object.fromEntries(counts) }
}

/** A library that silently sent plain batches would pass every other check. */
async function assertCompressed(client: Client, library: Library): Promise<void> {
  const [{ replicas }] = await client.admin.describeLogDirs([1])
  const [plain, ...compressed] = topicsOf(library).map((name) => replicas.find(({ topic }) => topic === name))
  for (const { topic, sizeBytes } of compressed)
    assert(sizeBytes < plain.sizeBytes / 4, `${topic} has ${sizeBytes} bytes, so it is not compressed`)
}

/** The broker dies while it holds the library's first gzip batch. */
async function restartDuringSend(
  cluster: StartedCluster,
  library: Library,
  hasEnded: () => boolean,
): Promise<void> {
  const delay = cluster.delay('Produce', { topic: `${library}-gzip`, ms: 5_000, times: 1 })
  await until('the send', PROGRAM_TIMEOUT_MS, () => delay.count > 0 || hasEnded())
  await cluster.kill(1)
  await cluster.restart(1)
}

/** `run` gets the variables for the program, and resolves to its report, with an entry for each of `libraries`. */
export async function checkLibraries(
  workspace: Workspace,
  libraries: readonly Library[],
  run: (variables: Record<string, string>) => Promise<Record<string, unknown>>,
  { restartsBroker = false }: CheckOptions = {},
): Promise<Record<string, unknown>> {
  const producers = libraries.filter((library) => library !== 'serde')
  const topics = producers.flatMap(topicsOf)
  await using cluster = await startCluster({
    tls: true,
    users: { alice: 'secret' },
    registry: libraries.includes('serde'),
    topics: [...topics, ...FORMATS, 'large-snappy'],
  })
  const options = cluster.clientOptions('alice')
  const { brokers, ...security } = options
  await using client = new Client({ bootstrap: brokers, ...security })
  await sendLargeSnappyBatch(workspace, options)
  for (const library of producers) await preload(client, library)

  const preloaded = Object.fromEntries(topics.map((topic) => [topic, APPENDED_COUNT]))
  let hasEnded = false
  const restarts = (restartsBroker ? producers : []).map((library) =>
    restartDuringSend(cluster, library, () => hasEnded),
  )
  const report = await run({
    PLATFORM_TARGET: JSON.stringify({
      options,
      registryUrl: libraries.includes('serde') ? cluster.registryUrl : null,
      preloaded: { ...preloaded, 'large-snappy': LARGE_COUNT },
    }),
  }).finally(() => {
    hasEnded = true
    return Promise.allSettled(restarts)
  })
  await Promise.all(restarts)

  for (const library of libraries) assert.deepEqual(report[library], expectedReport(library))
  for (const library of producers) await assertCompressed(client, library)
  return report
}
