/**
 * The leader's CPU time for a small Produce request that it does not forward, in this checkout and in release 0.2.0.
 *
 *   npm run bench -- leader-produce
 *
 * The cluster has two brokers, so that forwarding is on. The topic has one replica and no syncs, which leaves the request path.
 */
import { join } from 'node:path'
import { Admin } from '../../src/client/internal.ts'
import { produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/records/builder.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { BrokerCluster } from '../../test/cluster/support/broker-cluster.ts'
import { connectTo } from '../../test/faults/support/test-client.ts'
import { cpuTimes } from '../../test/support/process-usage.ts'
import { buildRelease, THIRD_RELEASE } from '../../test/support/releases.ts'

const TOPIC = 'small'
const IN_FLIGHT = 5
const BURSTS = 4_000
const WARM_UP_ROUNDS = 2
const ROUNDS = 9

const records = buildBatch([{ key: null, value: Buffer.alloc(1_000), timestampMs: Date.now() }], {
  compression: 'none',
})
const partitionData = [0, 1, 2, 3].map((index) => ({ index, records }))
const request = { acks: -1, timeoutMs: 30_000, topicData: [{ name: TOPIC, partitionData }] }

async function start(name: string, program?: string) {
  const cluster = await BrokerCluster.start({ nodes: 2, programOf: () => program })
  const client = connectTo(cluster.bootstrap, 30_000)
  const configs = { 'flush.messages': '9223372036854775807' }
  await new Admin(client).createTopics([{ name: TOPIC, replicas: partitionData.map(() => [1]), configs }])
  const connection = await client.connection(1)
  const cpuS = () => Object.values(cpuTimes(cluster.node(1).process.pid)).reduce((a, b) => a + b)

  async function send(versionMax: number): Promise<void> {
    const { responses } = await connection.request(produce, request, { versionMax })
    if (responses[0].partitionResponses.some(({ errorCode }) => errorCode !== 0))
      throw new Error('A write failed')
  }
  return {
    name,
    close: () => client.close().then(() => cluster.close()),
    async microsecondsPerRequest(version: number): Promise<number> {
      const startS = cpuS()
      for (let burst = 0; burst < BURSTS; burst++)
        await Promise.all(Array.from({ length: IN_FLIGHT }, () => send(version)))
      return ((cpuS() - startS) * 1e6) / (BURSTS * IN_FLIGHT)
    },
  }
}

const directory = temporaryDirectory('sluice-bench-')
const release = join(buildRelease(THIRD_RELEASE, directory.path), 'bin/sluice.js')
for (const version of [7, 12]) {
  const builds = [await start('0.2.0', release), await start('checkout')]
  const costs = builds.map((): number[] => [])
  // The builds take turns, so that a change of the machine's speed affects both.
  for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round++)
    for (const [index, build] of builds.entries())
      costs[index].push(await build.microsecondsPerRequest(version))
  for (const [index, { name, close }] of builds.entries()) {
    const sorted = costs[index]
      .slice(WARM_UP_ROUNDS)
      .sort((a, b) => a - b)
      .map((cost) => cost.toFixed(1))
    console.log(`Produce v${version}, ${name}: ${sorted[ROUNDS >> 1]} µs (${sorted[0]} to ${sorted.at(-1)})`)
    await close()
  }
}
directory.remove()
