/**
 * A kafkajs client starts while the first of its `brokers` has a hung disk.
 *
 * That broker is fenced. It accepts the connection and serves ApiVersions, but closes the connection at the Metadata request.
 * kafkajs turns to the next address only if it cannot connect.
 */

import { beforeAll, expect, it } from 'vitest'
import { KafkajsProducer } from '../../../src/simulation/workload/kafkajs/producer.ts'
import { itIsKnownToFail } from '../../support/known-failure.ts'
import { sickCluster, TOPIC } from '../support/sick-cluster.ts'

let cluster: Awaited<ReturnType<typeof sickCluster>>

beforeAll(async () => {
  cluster = await sickCluster()
  cluster.simulation.node(1).hangDisk(['sync', 'syncDirectory'])
  await cluster.load(15_000)
  expect(cluster.log(1)).toContain("this broker's copy of the metadata log does not advance")
})

async function startAndSend(nodeIds: readonly number[]): Promise<void> {
  const producer = new KafkajsProducer(cluster.simulation.client('shop').world, {
    clientId: 'shop',
    topic: TOPIC,
    idempotent: false,
    allowAutoTopicCreation: true,
    bootstrap: nodeIds.map((id) => ({ host: `node-${id}`, port: 9092 })),
  })
  await cluster.run(producer.connect())
  await cluster.run(producer.send([{ key: 0, label: 'order' }]))
}

itIsKnownToFail('sends through the other brokers', 'Closed connection', () => startAndSend([1, 2, 3]))

it('sends if another broker is listed first', () => startAndSend([2, 3, 1]))

it('sends once the node is killed', async () => {
  cluster.simulation.node(1).kill()
  await startAndSend([1, 2, 3])
})
