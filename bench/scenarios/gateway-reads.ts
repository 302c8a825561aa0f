/**
 * `npm run bench -- gateway-reads [--rounds 3] [--only REGEX] [--program PATH]`: compares a stock kafkajs consumer with and without
 * its gateway, under several options. Both must receive the same records. `--program` is the `bin/sluice.js` of another build.
 *
 * Both sides use one cluster of three nodes, and take turns. The consumer without a gateway has `;sluice.direct` in its client id.
 */
import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { Client } from '../../src/client/index.ts'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { numberArgument, pause, textArgument } from '../../test/faults/support/script.ts'
import { until } from '../../test/support/wait.ts'
import { median } from '../support/percentile.ts'

const READ_MS_MAX = 120_000
const MIB = 2 ** 20
const LIVE_INTERVAL_MS = 10

/** A backlog has batches of `perBatch` records. A live topic gets one record at a time while the consumer runs. */
const SMALL = { partitions: 6, count: 60_000, valueBytes: 1_000, perBatch: 100 }
const LARGE = { partitions: 6, count: 144, valueBytes: 200_000, perBatch: 1 }
const LIVE = { partitions: 6, count: 400, valueBytes: 1_000, isLive: true }
const CASES = {
  'Backlog, defaults': { load: SMALL },
  'Backlog in 36 partitions': { load: { ...SMALL, partitions: 36, count: 108_000 } },
  'Backlog, maxBytes 200 kB': { load: SMALL, options: { maxBytes: 200_000 } },
  // The last fetch has less than minBytes, and waits.
  'Backlog, minBytes 500 kB, maxBytes 1 MiB': {
    load: LARGE,
    options: { minBytes: 500_000, maxBytes: MIB, maxWaitTimeInMs: 500 },
  },
  'Backlog, 100 ms for each batch': {
    load: LARGE,
    options: { maxBytesPerPartition: 500_000 },
    handlerMs: 100,
  },
  'Backlog, a quota of 1 MB/s': { load: { ...SMALL, count: 24_000 }, quota: 1_000_000 },
  'Live, defaults': { load: LIVE },
  'Live, minBytes 50 kB': { load: LIVE, options: { minBytes: 50_000, maxWaitTimeInMs: 2_000 } },
}

const program = textArgument('program') ?? undefined
const settings = { 'group.initial.rebalance.delay.ms': '0' }
const cluster = await BrokerCluster.start({ nodes: 3, settings, programOf: () => program })
const client = new Client({ bootstrap: cluster.bootstrap })
const kafkaOf = (clientId: string) =>
  new kafkajs.Kafka({ clientId, brokers: cluster.bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING })
const producer = kafkaOf('writer').producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
let nameCount = 0

async function write(topic: string, { partitions, count, valueBytes, perBatch = 1, isLive = false }) {
  for (let batch = 0; batch < count / perBatch; batch++) {
    const message = { partition: batch % partitions, value: String(performance.now()).padEnd(valueBytes) }
    await producer.send({ topic, messages: Array(perBatch).fill(message) })
    if (isLive) await pause(LIVE_INTERVAL_MS)
  }
}

async function createTopic(load): Promise<string> {
  const name = `topic-${nameCount++}`
  await client.admin.createTopics([{ name, partitions: load.partitions, replicationFactor: 3 }])
  if (!load.isLive) await write(name, load)
  return name
}

/** The time is that for the whole backlog, or the median delay of a live record. */
async function measure({ load, options, handlerMs = 0, quota }, topic: string, hasGateway: boolean) {
  const name = `reader-${nameCount++}`
  if (quota)
    await client.admin.alterQuotas([{ entity: { clientId: name }, values: { consumer_byte_rate: quota } }])
  const consumer = kafkaOf(hasGateway ? name : `${name};sluice.direct`).consumer({
    groupId: name,
    ...options,
  })
  const counts: number[] = Array(load.partitions).fill(0)
  const delaysMs: number[] = []
  let spread = 0
  let endMs = 0

  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    async eachBatch({ batch: { partition, messages } }) {
      for (const { offset, value } of messages) {
        assert.equal(Number(offset), counts[partition]++)
        delaysMs.push(performance.now() - Number.parseFloat(value.toString('latin1', 0, 30)))
      }
      if (delaysMs.length <= load.count / 2) spread = Math.max(...counts) - Math.min(...counts)
      if (handlerMs > 0) await pause(handlerMs)
      endMs = performance.now()
    },
  })
  const startMs = performance.now()
  if (load.isLive) await write(topic, load)
  await until('The consumer has read all', READ_MS_MAX, () => delaysMs.length === load.count, 10)
  // It would wait for its idle fetchers.
  const disconnecting = consumer.disconnect()
  const spreadPercent = (100 * spread * load.partitions) / load.count
  return { ms: load.isLive ? median(delaysMs) : endMs - startMs, spreadPercent, disconnecting }
}

const rows = {}
try {
  await producer.connect()
  const only = new RegExp(textArgument('only') ?? '')
  for (const [name, one] of Object.entries(CASES).filter(([name]) => only.test(name))) {
    const backlog = await createTopic(one.load)
    const sides = { without: [], with: [] }
    for (let round = 0; round < numberArgument('rounds', 3); round++)
      for (const [side, results] of Object.entries(sides))
        results.push(
          await measure(one, one.load.isLive ? await createTopic(one.load) : backlog, side === 'with'),
        )
    await Promise.all([...sides.without, ...sides.with].map(({ disconnecting }) => disconnecting))

    const figure = (side, key) => Number(median(sides[side].map((result) => result[key])).toPrecision(3))
    rows[name] = {
      'Without, ms': figure('without', 'ms'),
      'With, ms': figure('with', 'ms'),
      Ratio: Number((figure('with', 'ms') / figure('without', 'ms')).toFixed(2)),
      'Spread without, %': figure('without', 'spreadPercent'),
      'Spread with, %': figure('with', 'spreadPercent'),
    }
  }
} finally {
  await Promise.all([producer.disconnect(), client.close()])
  await cluster.close()
}
console.table(rows)
console.log(
  "The spread is the gap between the furthest and the last partition halfway, in percent of a partition's records.",
)
