/** A node that is busy creating thousands of partitions must not be considered dead. */
import { expect, test } from 'vitest'
import { createTopics } from '../../src/protocol/messages/create-topics.ts'
import { describeQuorum } from '../../src/protocol/messages/describe-quorum.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { RawConnection } from './support/raw-connection.ts'

const PARTITIONS = 1_500

async function leaderEpoch(connection: RawConnection): Promise<number> {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const response = await connection.request(describeQuorum, 2, { topics })
  return response.topics[0]?.partitions[0]?.leaderEpoch ?? -1
}

test('no node drops out of the quorum while creating thousands of partitions', async () => {
  const cluster = await BrokerCluster.start()
  try {
    const connection = await RawConnection.open(cluster.portOf(1))
    const before = await leaderEpoch(connection)
    const response = await connection.request(createTopics, 7, {
      topics: [
        { name: 'wide', numPartitions: PARTITIONS, replicationFactor: 3, assignments: [], configs: [] },
      ],
      timeoutMs: 60_000,
    })
    expect(response.topics.map(({ name, errorCode }) => [name, errorCode])).toEqual([['wide', 0]])
    expect(await leaderEpoch(connection)).toBe(before)
    connection.close()
  } finally {
    await cluster.close()
  }
}, 120_000)
