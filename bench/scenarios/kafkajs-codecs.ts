/**
 * `npm run bench -- kafkajs-codecs [--rounds 5] [--records 200000] [--per-batch 50]`: the rate at which a stock kafkajs consumer reads
 * a backlog in each codec, through its gateway on three nodes. The brokers decompress Snappy, LZ4 and zstd for it.
 */
import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { Client } from '../../src/client/index.ts'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { numberArgument } from '../../test/faults/support/script.ts'
import { until } from '../../test/support/wait.ts'
import { median } from '../support/percentile.ts'

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const PARTITIONS = 6
const READ_MS_MAX = 120_000
const perBatch = numberArgument('per-batch', 50)
const batchCount = Math.ceil(numberArgument('records', 200_000) / perBatch)
const recordCount = batchCount * perBatch

const cluster = await BrokerCluster.start({ nodes: 3, settings: { 'group.initial.rebalance.delay.ms': '0' } })
const client = new Client({ bootstrap: cluster.bootstrap })
const kafka = new kafkajs.Kafka({ brokers: cluster.bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING })
const disconnections: Promise<void>[] = []

/** About 500 bytes of JSON. */
function order(id: number): string {
  const items = Array.from({ length: 6 }, (_, line) => ({
    sku: `sku-${(id * 7919 + line * 104_729) % 50_000}`,
    quantity: (id + line) % 9,
    price: ((id * 31 + line * 17) % 10_000) / 100,
    warehouse: `north-${line}`,
  }))
  return JSON.stringify({ id, customer: `customer-${(id * 613) % 9_973}`, status: 'confirmed', items })
}

async function write(compression: (typeof CODECS)[number]): Promise<void> {
  await client.admin.createTopics([{ name: compression, partitions: PARTITIONS, replicationFactor: 3 }])
  const producer = client.producer({ compression })
  for (let batch = 0; batch < batchCount; batch++) {
    const partition = batch % PARTITIONS
    const records = Array.from({ length: perBatch }, (_, at) => ({
      partition,
      value: order(batch * perBatch + at),
    }))
    await producer.send(compression, records)
  }
}

/** Resolves with the records per second. */
async function read(topic: string, groupId: string): Promise<number> {
  const consumer = kafka.consumer({ groupId })
  let count = 0
  let endMs = 0
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    async eachBatch({ batch }) {
      count += batch.messages.length
      endMs = performance.now()
    },
  })
  const startMs = performance.now()
  await until('The consumer has read all', READ_MS_MAX, () => count >= recordCount, 10)
  assert.equal(count, recordCount)
  // It would wait for its idle fetchers.
  disconnections.push(consumer.disconnect())
  return (1_000 * count) / (endMs - startMs)
}

const rates = new Map(CODECS.map((codec) => [codec, [] as number[]]))
try {
  for (const codec of CODECS) await write(codec)
  for (let round = 0; round < numberArgument('rounds', 5); round++)
    for (const [codec, ofCodec] of rates) ofCodec.push(await read(codec, `${codec}-${round}`))
} finally {
  await Promise.all([...disconnections, client.close()])
  await cluster.close()
}

const rows = [...rates].map(([codec, ofCodec]) => [
  codec,
  {
    'Records/s': Math.round(median(ofCodec)),
    'Of uncompressed': Number((median(ofCodec) / median(rates.get('none'))).toFixed(2)),
  },
])
console.table(Object.fromEntries(rows))
