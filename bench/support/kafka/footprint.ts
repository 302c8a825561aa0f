/** Scenarios of what a node costs beside its traffic. */
import { setTimeout as sleep } from 'node:timers/promises'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { startCluster } from './cluster.ts'
import { decode, frameOf } from './link.ts'
import { LARGE_RECORDS, produceAll } from './loads.ts'
import { type Scenario, single, timed } from './scenario.ts'
import { createTopic, withLink } from './topic.ts'

const METADATA = { topics: 110, partitions: 100, requests: 200 }
const IDLE_MS = 5_000

/** Leaves its partitions behind, so it is the last scenario on its cluster. */
export const metadataOfAll: Scenario = {
  nodes: 1,
  rows: [{ name: 'Metadata for 11,000 partitions', unit: 'ms' }],
  warmUpMs: { sluice: 10_000, kafka: 10_000 },
  measureMs: 60_000,
  async open(cluster) {
    for (let count = 0; count < METADATA.topics; count++)
      await createTopic(cluster, METADATA.partitions, 'default')
    const frame = frameOf(metadata, 12, { topics: null })
    return {
      burst: () =>
        withLink(cluster.nodes[0], async (link) => {
          const { topics } = decode(metadata, 12, await link.send(frame))
          const led = topics.flatMap(({ partitions }) => partitions).filter(({ leaderId }) => leaderId === 1)
          if (led.length < METADATA.topics * METADATA.partitions)
            throw new Error(`Metadata lists ${led.length} leaders`)
          const { seconds } = await timed(cluster, async () => {
            for (let count = 0; count < METADATA.requests; count++) await link.send(frame)
          })
          return [{ amount: seconds * 1_000, per: METADATA.requests }]
        }),
    }
  },
}

export const footprint: Scenario = {
  nodes: 0,
  rows: [
    { name: 'Start, until Metadata is served', unit: 'ms' },
    { name: 'Idle memory', unit: 'MB' },
  ],
  measureMs: 35_000,
  open: async ({ product }) => ({
    async burst() {
      const fresh = await startCluster(product, 1)
      await sleep(IDLE_MS)
      const values = [fresh.startMs, fresh.residentMegabytes()]
      await fresh.close()
      return values.map(single)
    },
  }),
}

export const gracefulShutdown: Scenario = {
  nodes: 0,
  rows: [{ name: 'Graceful shutdown after 1 GiB without syncs', unit: 'ms' }],
  measureMs: 180_000,
  open: async ({ product }) => ({
    async burst() {
      const fresh = await startCluster(product, 1)
      const topic = await createTopic(fresh, 10, 'no sync')
      const batches = Math.round(1024 ** 3 / (LARGE_RECORDS.batchRecords * LARGE_RECORDS.recordBytes))
      await produceAll(topic, {
        acks: 1,
        connections: 4,
        inFlight: 5,
        codec: 'none',
        batches,
        ...LARGE_RECORDS,
      })
      const startedMs = performance.now()
      await fresh.stop()
      const stopMs = performance.now() - startedMs
      await fresh.close()
      return [single(stopMs)]
    },
  }),
}
