/** `npm run bench -- history`: the broker's CPU s/GB for cached history, with verification, with a plain copy and with `sendfile`. */
import { join } from 'node:path'
import { type Cluster, type Product, SLUICE, startCluster } from '../support/kafka/cluster.ts'
import { produceAll, verify } from '../support/kafka/loads.ts'
import { medianAndRange } from '../support/kafka/report.ts'
import { createTopic, deleteTopic } from '../support/kafka/topic.ts'

const ROUNDS = 3
const RECORDS = 252_000
const RECORD_BYTES = 1_024
const READS = 8
const UNVERIFIED = { ...SLUICE, configs: ['log.read.verify.enable=false'] }
const WITHOUT_KOFFI = ['--import', join(import.meta.dirname, '../../test/support/without-koffi.js')]
const PRODUCTS: readonly Product[] = [
  { ...SLUICE, name: 'Verified' },
  { ...UNVERIFIED, name: 'Copied', nodeOptions: WITHOUT_KOFFI },
  { ...UNVERIFIED, name: '`sendfile`' },
]
const LOADS = [
  { name: 'Batches of 64 KiB, one consumer', batchRecords: 63, consumers: 1 },
  { name: 'Batches of 1 MB, eight consumers', batchRecords: 1_000, consumers: 8 },
]

async function prepare(cluster: Cluster, { batchRecords, consumers }: (typeof LOADS)[number]) {
  const topic = await createTopic(cluster, 10, 'default')
  const records = { recordBytes: RECORD_BYTES, batchRecords, batches: RECORDS / batchRecords }
  await produceAll(topic, { acks: -1, connections: 4, inFlight: 5, codec: 'none', ...records })

  const measure = async (): Promise<number> => {
    const before = cluster.cpuSeconds()
    for (let reads = 0; reads < READS; reads += consumers)
      await Promise.all(Array.from({ length: consumers }, () => verify(topic, RECORDS)))
    return (cluster.cpuSeconds() - before) / ((READS * RECORDS * RECORD_BYTES) / 1e9)
  }
  await measure()
  return { measure, samples: [] as number[], close: () => deleteTopic(cluster, topic) }
}

const clusters = await Promise.all(PRODUCTS.map((product) => startCluster(product, 1)))
console.log(`| | ${PRODUCTS.map(({ name }) => name).join(' | ')} |\n|---|--:|--:|--:|`)
for (const load of LOADS) {
  const sides = await Promise.all(clusters.map((cluster) => prepare(cluster, load)))
  for (let round = 0; round < ROUNDS; round++)
    for (const side of sides) side.samples.push(await side.measure())
  console.log(`| ${load.name} | ${sides.map(({ samples }) => medianAndRange(samples)).join(' | ')} |`)
  for (const side of sides) await side.close()
}
for (const cluster of clusters) await cluster.close()
