/**
 * Records per CPU second of the client, for Sluice's and the other Node.js clients, against one broker.
 *
 *   npm run bench:client -- [--rdkafka DIRECTORY] [--records 1000000] [--rounds 3] [--only NAME] [--mode produce|consume]
 *
 * `--rdkafka` is the directory of an installed node-rdkafka or @confluentinc/kafka-javascript. `--records` applies to
 * 100-byte records, and half as many have 1 KiB. Records have keys and go to six partitions, uncompressed. Only
 * Sluice's producer is idempotent. Every topic that a client wrote is read back, and all consumers read the same one.
 */
import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import { LATEST, lookUpOffset } from '../src/client/consumer/list-offsets.ts'
import { createTopic, deleteTopic } from '../test/client/admin-calls.ts'
import { BrokerCluster } from '../test/cluster/support/broker-cluster.ts'
import { connectTo } from '../test/faults/support/test-client.ts'
import { CONTENDERS } from './client-contenders.ts'
import { median } from './percentile.ts'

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
const WORKER = resolve(import.meta.dirname, 'client-worker.ts')
const WORKER_TIMEOUT_MS = 600_000
const rdkafka = options.rdkafka && resolve(options.rdkafka)
const modes = ['produce', 'consume'].filter((mode) => mode === (options.mode ?? mode))
const names = Object.keys(CONTENDERS).filter(
  (name) => name.includes(options.only) && (name !== 'librdkafka' || rdkafka),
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

/** Returns records per CPU second. */
async function run(name: string, mode: string, topic: string, load: Load): Promise<number> {
  const job = JSON.stringify({ name, mode, topic, bootstrap: broker.bootstrap, rdkafka, ...load })
  const { stdout } = await promisify(execFile)(process.execPath, [WORKER, job], {
    timeout: WORKER_TIMEOUT_MS,
  })
  return load.count / Number(stdout)
}

async function fillTopic(name: string, load: Load): Promise<{ topic: string; rate: number }> {
  const topic = `bench-${topicCount++}`
  await createTopic(admin, { name: topic, partitions: PARTITIONS, replicationFactor: 1, configs: {} })
  const rate = await run(name, 'produce', topic, load)
  let stored = 0
  for (let partition = 0; partition < PARTITIONS; partition++)
    stored += await lookUpOffset(admin, topic, partition, LATEST)
  if (stored !== load.count) throw new Error(`${name} stored ${stored} of ${load.count} records`)
  return { topic, rate }
}

async function measureProduce(name: string, load: Load): Promise<number> {
  const { topic, rate } = await fillTopic(name, load)
  await run('sluice', 'consume', topic, load)
  await deleteTopic(admin, topic)
  return rate
}

try {
  const table = Object.fromEntries(names.map((name) => [name, {}]))
  for (const [sizeBytes, share] of [
    [100, 1],
    [1_024, 0.5],
  ]) {
    const load = { sizeBytes, count: Math.ceil(Number(options.records) * share) }
    for (const mode of modes) {
      const shared = mode === 'consume' ? (await fillTopic('sluice', load)).topic : null
      const rates = names.map((): number[] => [])
      // The clients take turns, so that a slow phase of the machine affects all of them.
      for (let round = 0; round < Number(options.rounds); round++)
        for (const [index, name] of names.entries())
          rates[index].push(
            await (shared === null ? measureProduce(name, load) : run(name, mode, shared, load)),
          )
      for (const [index, name] of names.entries())
        table[name][`${mode} ${sizeBytes} B`] = Math.round(median(rates[index]))
      if (shared !== null) await deleteTopic(admin, shared)
    }
  }
  console.log(`Records per CPU second of the client, median of ${options.rounds}`)
  console.table(table)
} finally {
  await admin.close()
  await broker.close()
}
