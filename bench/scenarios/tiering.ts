/**
 * Reads of tiered history, their effect on the tail, the replacement of a node, and the cost to other topics. It needs the
 * connectors' servers.
 *
 *   npm run bench -- tiering [--megabytes 600] [history] [tail] [replace] [others]
 */
import { rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Client } from '../../src/client/index.ts'
import { nodeObjectStores } from '../../src/runtime/node/objects/stores.ts'
import { createNodeClock } from '../../src/runtime/node/timers/clock.ts'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { PASSWORD, startS3 } from '../../test/integration/connectors/servers.ts'
import { execute } from '../../test/support/processes.ts'
import { sluiceCommand } from '../../test/support/sluice.ts'
import { startCountedBroker } from '../support/full-collections.ts'
import { startBroker } from '../support/servers.ts'

const { values: options, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: { megabytes: { type: 'string', default: '600' } },
})
const MEGABYTES = Number(options.megabytes)
const ROUNDS = 3
const TAIL_SECONDS = 8
const HISTORY_BYTES_PER_MS = 20_000
const STORE_DELAY_MS = 50
const DOWNLOADS_AT_ONCE = 4
const SEGMENT_BYTES = 16 * 1024 * 1024
const PLAIN = { 'segment.bytes': String(SEGMENT_BYTES) }
const TIERED = { ...PLAIN, 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }

Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: PASSWORD })
const s3 = await startS3()

/** Delays whatever goes to the store, so each response begins that much later. */
const proxy = createServer((client) => {
  const server = connect(Number(new URL(s3.url).port), '127.0.0.1')
  client.on('data', (chunk) => setTimeout(() => server.write(chunk), STORE_DELAY_MS))
  server.pipe(client)
  for (const [one, other] of [
    [client, server],
    [server, client],
  ])
    one.on('error', () => other.destroy()).on('close', () => other.destroy())
})
await new Promise((resolve) => proxy.listen(0, '127.0.0.1', resolve))
const endpoint = `http://127.0.0.1:${proxy.address().port}`

const median = (values: number[]) => Number(values.toSorted((a, b) => a - b)[values.length >> 1].toFixed(2))
const settingsFor = (prefix: string) => ({
  'object.store.url': `s3://lake/${prefix}`,
  'object.store.endpoint': endpoint,
  'remote.log.storage.system.enable': 'true',
})

async function perf(bootstrap: string, words: string) {
  return JSON.parse(await execute(sluiceCommand(`perf ${words} -o json`, bootstrap)))
}

async function secondsOf(work: () => Promise<unknown>) {
  const startMs = performance.now()
  await work()
  return (performance.now() - startMs) / 1_000
}

async function rounds(measure: () => Promise<Record<string, number>>) {
  const all = []
  while (all.length < ROUNDS) all.push(await measure())
  return Object.fromEntries(Object.keys(all[0]).map((name) => [name, median(all.map((one) => one[name]))]))
}

/** Writes the topic `history`. If it is tiered, waits until only its last segments are local. */
async function fill(bootstrap: string, configs) {
  await using client = new Client({ bootstrap: bootstrap.split(',') })
  await client.admin.createTopics([{ name: 'history', partitions: 1, configs }])
  await perf(bootstrap, `produce history -n ${MEGABYTES * 1_000} --record-size 1000`)
  const { brokers } = await client.admin.describeCluster()
  const isLarge = async () =>
    (await client.admin.describeLogDirs(brokers.map(({ id }) => id)))
      .flatMap(({ replicas }) => replicas)
      .some(({ sizeBytes }) => sizeBytes > 2 * SEGMENT_BYTES)
  while (configs === TIERED && (await isLarge())) await sleep(200)
}

async function download(url: string) {
  const store = nodeObjectStores(createNodeClock()).open({ url, endpoint })
  const keys = await store.list('tiered/')
  const drain = async () => {
    while (keys.length > 0) await store.get(keys.pop())
  }
  await Promise.all(Array.from({ length: DOWNLOADS_AT_ONCE }, drain))
}

async function measureHistory() {
  const settings = settingsFor('history')
  const broker = await startBroker(settings)
  const bootstrap = `127.0.0.1:${broker.port}`
  const readHistory = () => perf(bootstrap, 'consume history')
  const tailP99Ms = async () => (await perf(bootstrap, 'produce tail --throughput 1000 -d 4s')).latencyMs.p99
  try {
    await fill(bootstrap, TIERED)
    await tailP99Ms()
    return await rounds(async () => ({
      downloadMBps: MEGABYTES / (await secondsOf(() => download(settings['object.store.url']))),
      consumerMBps: (await readHistory()).bytesPerSecond / 1e6,
      quietP99Ms: await tailP99Ms(),
      busyP99Ms: (await Promise.all([tailP99Ms(), readHistory()]))[0],
    }))
  } finally {
    await broker.close()
  }
}

/** Reads `history` at a steady rate until `work` settles. Returns the rate in MB/s. */
async function readSteadily(bootstrap: string, work: Promise<unknown>) {
  await using client = new Client({ bootstrap: [bootstrap] })
  const consumer = client.consumer({})
  consumer.assign([{ topic: 'history', partition: 0, offset: 0 }])
  let isDone = false
  const done = work.finally(() => (isDone = true))
  const startMs = performance.now()
  let count = 0
  while (!isDone) {
    for (const { records } of await consumer.poll({ timeoutMs: 100 })) count += records.length
    await sleep(Math.max(0, startMs + (1_000 * count) / HISTORY_BYTES_PER_MS - performance.now()))
  }
  await done
  return count / (performance.now() - startMs)
}

/** With `PLAIN`, the history is on the disk, which shows the share of the consumer itself. */
async function measureTail(configs) {
  // The cache is too small to serve a round from the one before.
  const broker = await startCountedBroker({ ...settingsFor('tail'), 'object.store.endpoint': s3.url })
  const bootstrap = `127.0.0.1:${broker.port}`
  const tailP99Ms = async (seconds = TAIL_SECONDS) =>
    (await perf(bootstrap, `produce tail --throughput 1000 -d ${seconds}s`)).latencyMs.p99
  try {
    await fill(bootstrap, configs)
    await tailP99Ms(3)
    return await rounds(async () => {
      const quietP99Ms = await tailP99Ms()
      const collectionsBefore = broker.fullCollections()
      const busy = tailP99Ms()
      const historyMBps = await readSteadily(bootstrap, busy)
      return {
        quietP99Ms,
        busyP99Ms: await busy,
        historyMBps,
        fullCollections: broker.fullCollections() - collectionsBefore,
      }
    })
  } finally {
    await broker.close()
  }
}

/** From the start of the node with an empty disk. */
async function measureReplacement(configs) {
  const cluster = await BrokerCluster.start({ settings: settingsFor('replace') })
  await using client = new Client({ bootstrap: cluster.bootstrap.split(',') })
  const partition = async () => (await client.admin.describeTopics(['history']))[0].partitions[0]
  try {
    await fill(cluster.bootstrap, configs)
    const { leader } = await partition()
    const node = (leader % 3) + 1
    return await rounds(async () => {
      await cluster.kill(node, 'SIGTERM')
      rmSync(cluster.dataDirectory(node), { recursive: true })
      const startSeconds = await secondsOf(() => cluster.startNode(node))
      const copySeconds = await secondsOf(async () => {
        while (!(await partition()).isr.includes(node)) await sleep(20)
      })
      return { startSeconds, copySeconds }
    })
  } finally {
    await cluster.close()
  }
}

/** A topic without tiering, on a broker with and without it. */
async function cpuSecondsPerGb(settings) {
  const broker = await startBroker(settings)
  const bootstrap = `127.0.0.1:${broker.port}`
  try {
    const before = broker.cpuSeconds()
    await fill(bootstrap, {})
    await perf(bootstrap, 'consume history')
    return (1_000 * (broker.cpuSeconds() - before)) / MEGABYTES
  } finally {
    await broker.close()
  }
}

const runs = (part: string) => parts.length === 0 || parts.includes(part)
try {
  if (runs('history')) console.table([await measureHistory()])
  if (runs('tail')) console.table({ tiered: await measureTail(TIERED), plain: await measureTail(PLAIN) })
  if (runs('replace'))
    console.table({ plain: await measureReplacement(PLAIN), tiered: await measureReplacement(TIERED) })
  if (runs('others'))
    console.table([
      await rounds(async () => ({
        off: await cpuSecondsPerGb({}),
        on: await cpuSecondsPerGb(settingsFor('others')),
      })),
    ])
} finally {
  proxy.close()
  await s3.close()
}
