/**
 * Transactions per second: one producer commits 100 records of 100 bytes per transaction, back to back.
 *
 *   npm run bench -- transactions [--nodes 3] [--peer HOST:PORT]
 *
 * The peer is a warmed-up Kafka with as many nodes. For the same durability, give it `log.flush.interval.messages=1`.
 */
import { parseArgs } from 'node:util'
import { Producer } from '../../src/client/producer/producer.ts'
import { createTopic } from '../../test/client/admin-calls.ts'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { connectTo } from '../../test/faults/support/test-client.ts'
import { median } from '../support/percentile.ts'

const { values: options } = parseArgs({
  options: { nodes: { type: 'string', default: '1' }, peer: { type: 'string' } },
})
const nodes = Number(options.nodes)
const RECORDS = Array.from({ length: 100 }, () => ({ value: Buffer.alloc(100, 'x') }))
const WARM_UP_MS = 10_000
const ROUND_MS = 3_000

async function open(bootstrap: string) {
  const cluster = connectTo(bootstrap, 60_000)
  const name = `transactions-${Date.now()}`
  const configs = { 'min.insync.replicas': String(Math.min(2, nodes)) }
  await createTopic(cluster, { name, partitions: 1, replicationFactor: Math.min(3, nodes), configs })
  const producer = new Producer(cluster, { transactionalId: name })
  await producer.initTransactions()
  const measure = async (durationMs: number): Promise<number> => {
    const startMs = performance.now()
    let count = 0
    for (; performance.now() - startMs < durationMs; count++)
      await producer.transaction((transaction) => transaction.send(name, RECORDS))
    return (count * 1_000) / (performance.now() - startMs)
  }
  await measure(WARM_UP_MS)
  return { cluster, measure, rates: [] as number[] }
}

const own = await BrokerCluster.start({ nodes })
try {
  const sides = new Map([['Sluice', await open(own.bootstrap)]])
  if (options.peer !== undefined) sides.set('peer', await open(options.peer))
  for (let round = 0; round < 3; round++)
    for (const side of sides.values()) side.rates.push(await side.measure(ROUND_MS))
  for (const [name, { cluster, rates }] of sides) {
    console.log(
      `${name}: median ${median(rates).toFixed(0)} transactions/s (${rates.map(Math.round).join(', ')})`,
    )
    await cluster.close()
  }
} finally {
  await own.close()
}
