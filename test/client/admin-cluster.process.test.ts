/** Reassigning a partition that was deleted after the plan was made. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type BrokerProcess, startBroker } from '../cluster/support/broker-process.ts'
import { connectTo } from '../faults/support/test-client.ts'
import { createTopic, reassign } from './admin-calls.ts'

let broker: BrokerProcess

beforeAll(async () => {
  broker = await startBroker()
}, 60_000)

afterAll(() => broker.close())

test('a deleted partition fails a reassignment unless the caller ignores it', async () => {
  const cluster = connectTo(broker.bootstrap, 5_000)
  await createTopic(cluster, { name: 'here', partitions: 1, replicationFactor: 1, configs: {} })
  const moves = ['here', 'gone'].map((topic) => ({ topic, partition: 0, replicas: [1] }))
  await expect(reassign(cluster, moves)).rejects.toThrow('gone-0')
  await reassign(cluster, moves, true)
  const nowhere = [{ topic: 'here', partition: 0, replicas: [9] }]
  await expect(reassign(cluster, nowhere, true)).rejects.toThrow('here-0')
  await cluster.close()
}, 60_000)
