/** The client against a real cluster: it looks up the leader again when the old one is unreachable. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { LATEST, lookUpOffset } from '../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../src/client/producer/producer.ts'
import { BrokerCluster } from '../cluster/support/broker-cluster.ts'
import { connectTo } from '../faults/support/test-client.ts'
import { createTopic } from './admin-calls.ts'

let brokers: BrokerCluster

beforeAll(async () => {
  brokers = await BrokerCluster.start()
}, 60_000)

afterAll(() => brokers.close())

test('a producer and an offset lookup switch to the new leader when the old one is dead', async () => {
  const cluster = connectTo(brokers.bootstrap, 15_000)
  const producer = new Producer(cluster)
  await createTopic(cluster, { name: 'led', partitions: 1, replicationFactor: 3, configs: {} })
  const send = (text: string) => producer.send('led', [{ partition: 0, value: Buffer.from(text) }])
  await send('before')
  await brokers.kill(await cluster.leader('led', 0))
  await send('after')
  expect(await lookUpOffset(cluster, 'led', 0, LATEST)).toBe(2)
  await cluster.close()
}, 60_000)
