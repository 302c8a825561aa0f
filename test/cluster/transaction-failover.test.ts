/** A transaction whose coordinator dies between its prepare record and its markers. */
import { expect, onTestFinished, test } from 'vitest'
import { createTopics } from '../../src/protocol/messages/create-topics.ts'
import { findCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { RawConnection } from './support/raw-connection.ts'
import { fetchFrom } from './support/raw-requests.ts'
import { RawProducer } from './support/raw-transactions.ts'

const WAIT = { timeout: 30_000, interval: 100 }

test('the next coordinator writes the missing markers', async () => {
  const cluster = await BrokerCluster.start({ settings: { 'transaction.state.log.num.partitions': '1' } })
  onTestFinished(() => cluster.close())
  const connect = async (node: number): Promise<RawConnection> => {
    const connection = await RawConnection.open(cluster.portOf(node))
    onTestFinished(() => connection.close())
    return connection
  }
  const coordinatorVia = async (connection: RawConnection): Promise<number> =>
    (await connection.request(findCoordinator, 3, { keyType: 1, key: 'tx' })).nodeId
  const bootstrap = await connect(1)
  await expect.poll(() => coordinatorVia(bootstrap), WAIT).toBeGreaterThan(0)
  const coordinator = await coordinatorVia(bootstrap)
  const leader = (coordinator % 3) + 1
  const assignments = [{ partitionIndex: 0, brokerIds: [leader] }]
  const topics = [{ name: 'ledger', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await bootstrap.request(createTopics, 7, { topics, timeoutMs: 10_000 })

  const producer = await RawProducer.start(await connect(coordinator), 'tx')
  expect(await producer.send('ledger', 'a', 0, 12, await connect(leader))).toBe(0)
  // The partition's only replica is down, so the marker cannot be written.
  await cluster.kill(leader)
  await expect.poll(() => producer.end(true, 5), WAIT).toBe(0)
  expect(await producer.state()).toBe('PrepareCommit')
  await cluster.kill(coordinator)
  await cluster.startNode(leader)

  const reader = await connect(leader)
  await expect
    .poll(() => fetchFrom(reader, 'ledger', { isolationLevel: 1 }), WAIT)
    .toMatchObject({ lastStableOffset: 2n, abortedTransactions: [] })
  producer.connection = await connect(await coordinatorVia(reader))
  await expect.poll(() => producer.state(), WAIT).toBe('CompleteCommit')
  expect(await producer.send('ledger', 'b', 0, 12, reader)).toBe(0)
}, 120_000)
