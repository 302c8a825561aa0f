/**
 * Records per CPU second of the client, for Sluice's and the other Node.js clients, against one broker.
 *
 *   npm run bench -- client [--rdkafka DIRECTORY] [--records 1000000] [--rounds 3] [--only NAME]
 *                           [--mode produce|consume|idle]
 *
 * `--rdkafka` is the directory of an installed node-rdkafka or @confluentinc/kafka-javascript. `--records` applies to
 * 100-byte records, and half as many have 1 KiB. Records have keys and go to six partitions, uncompressed. Only
 * Sluice's producer is idempotent. Every topic that a client wrote is read back, and all consumers read the same one.
 * `--only kafkajs` compares kafkajs with its replacement.
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { LATEST, lookUpOffset } from '../../src/client/consumer/list-offsets.ts'
import { createTopic, deleteTopic } from '../../test/client/admin-calls.ts'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { connectTo } from '../../test/faults/support/test-client.ts'
import { execute } from '../../test/support/processes.ts'
import { CONTENDERS } from '../support/client-contenders.ts'
import { median } from '../support/percentile.ts'

const { values: options } = parseArgs({
  options: {
    rdkafka: { type: 'string' },
    records: { type: 'string', default: '1000000' },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: '' },
    mode: { type: 'string' },
  },
})
const PARTITIONS = 6
const WORKER = resolve(import.meta.dirname, '../support/client-worker.ts')
const WORKER_TIMEOUT_MS = 600_000
const rdkafka = options.rdkafka && resolve(options.rdkafka)
const RATE_MODES = ['produce', 'consume']
const chosen = Object.keys(CONTENDERS).filter(
  (name) => name.includes(options.only) && (name !== 'librdkafka' || rdkafka),
)
const namesFor = (mode: string) =>
  chosen.filter(
    (name) => mode === (options.mode ?? mode) && (CONTENDERS[name].modes ?? RATE_MODES).includes(mode),
  )
if (!rdkafka) console.log('librdkafka is not measured: pass --rdkafka with the directory of a binding')

const broker = await BrokerCluster.start({
  nodes: 1,
  settings: { 'group.initial.rebalance.delay.ms': '0', 'file.delete.delay.ms': '0' },
})
const admin = connectTo(broker.bootstrap, 60_000)
let topicCount = 0

interface Load {
  readonly count: number
  readonly sizeBytes: number
}

/** Returns CPU seconds. */
async function run(name: string, mode: string, topic: string, load: Load): Promise<number> {
  const job = JSON.stringify({ name, mode, topic, bootstrap: broker.bootstrap, rdkafka, ...load })
  const stdout = await execute([process.execPath, WORKER, job], { timeout: WORKER_TIMEOUT_MS })
  return Number(stdout)
}

async function newTopic(): Promise<string> {
  const topic = `bench-${topicCount++}`
  await createTopic(admin, { name: topic, partitions: PARTITIONS, replicationFactor: 1, configs: {} })
  return topic
}

async function fillTopic(name: string, load: Load): Promise<{ topic: string; rate: number }> {
  const topic = await newTopic()
  const rate = load.count / (await run(name, 'produce', topic, load))
  let stored = 0
  for (let partition = 0; partition < PARTITIONS; partition++)
    stored += await lookUpOffset(admin, topic, partition, LATEST)
  if (stored !== load.count) throw new Error(`${name} stored ${stored} of ${load.count} records`)
  return { topic, rate }
}

async function measureProduce(name: string, { count, sizeBytes }: Load): Promise<number> {
  const load = { sizeBytes, count: Math.ceil(count * (CONTENDERS[name].produceShare ?? 1)) }
  const { topic, rate } = await fillTopic(name, load)
  await run('sluice', 'consume', topic, load)
  await deleteTopic(admin, topic)
  return rate
}

async function measureConsume(name: string, topic: string, load: Load): Promise<number> {
  return load.count / (await run(name, 'consume', topic, load))
}

/** The rounds run side by side, because they mostly wait. */
async function reportIdle(name: string): Promise<void> {
  const measure = async () => run(name, 'idle', await newTopic(), { count: 0, sizeBytes: 100 })
  const shares = await Promise.all(Array.from({ length: Number(options.rounds) }, measure))
  console.log(`${name}: an idle producer and consumer use ${(100 * median(shares)).toFixed(2)} % of a core`)
}

try {
  const table = Object.fromEntries(chosen.map((name) => [name, {}]))
  for (const [sizeBytes, share] of [
    [100, 1],
    [1_024, 0.5],
  ]) {
    const load = { sizeBytes, count: Math.ceil(Number(options.records) * share) }
    for (const mode of RATE_MODES) {
      const names = namesFor(mode)
      if (names.length === 0) continue
      const shared = mode === 'consume' ? (await fillTopic('sluice', load)).topic : null
      const rates = names.map((): number[] => [])
      // The clients take turns, so that a slow phase of the machine affects all of them.
      for (let round = 0; round < Number(options.rounds); round++)
        for (const [index, name] of names.entries())
          rates[index].push(
            await (shared === null ? measureProduce(name, load) : measureConsume(name, shared, load)),
          )
      for (const [index, name] of names.entries())
        table[name][`${mode} ${sizeBytes} B`] = Math.round(median(rates[index]))
      if (shared !== null) await deleteTopic(admin, shared)
    }
  }
  console.log(`Records per CPU second of the client, median of ${options.rounds}`)
  console.table(table)
  await Promise.all(namesFor('idle').map(reportIdle))
} finally {
  await admin.close()
  await broker.close()
}
