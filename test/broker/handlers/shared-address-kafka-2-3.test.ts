/** The one broker of a shared address is a complete broker of Kafka 2.3, and a client that counts brokers weakens no topic. */
import { describe, expect, it } from 'vitest'
import { errorName } from '../../../src/protocol/errors.ts'
import { SHARED_BROKER_ID } from '../../../src/protocol/extensions/index.ts'
import { alterReplicaLogDirs } from '../../../src/protocol/messages/alter-replica-log-dirs.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { describeLogDirs } from '../../../src/protocol/messages/describe-log-dirs.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { offsetForLeaderEpoch } from '../../../src/protocol/messages/offset-for-leader-epoch.ts'
import { forwardingCluster, TOPIC } from '../forwarding/support.ts'

const CLIENT_ID = 'app;sluice.address=localhost:19092'

/** The newest version of each API in kafka-clients 2.3.1, by API key. */
const KAFKA_2_3 = [
  7, 11, 5, 8, 2, 1, 5, 2, 7, 5, 2, 5, 3, 2, 3, 3, 2, 1, 2, 3, 3, 1, 1, 3, 1, 1, 1, 0, 2, 1, 1, 1, 2, 1, 1, 1,
  1, 1, 1, 1, 1, 1, 1, 0, 0,
]
/** Only brokers sent these, and Kafka 4.0 has removed them: the four of ZooKeeper's controller, and version 0 of WriteTxnMarkers. */
const REMOVED_KEYS = [4, 5, 6, 7, 27]

async function sharedCluster(options = { extraBrokers: 1 }) {
  const cluster = await forwardingCluster(options)
  const connection = cluster.connect(options.nodes ?? 4, CLIENT_ID)
  return { ...cluster, connection, request: (...args) => cluster.run(connection.request(...args)) }
}

it('offers every version of Kafka 2.3 that a node itself has', async () => {
  const { request, connect, run } = await sharedCluster()
  const shared = (await request(apiVersions, 2, {})).apiKeys
  const own = (await run(connect(1).request(apiVersions, 2, {}))).apiKeys
  const lacking = [...KAFKA_2_3.entries()].filter(([key, version]) => {
    const [offered, served] = [shared, own].map((list) => list.find(({ apiKey }) => apiKey === key))
    return offered === undefined || offered.maxVersion < version || offered.minVersion > served.minVersion
  })
  expect(lacking.map(([key]) => key)).toEqual(REMOVED_KEYS)
})

it('shows no leader epochs, and ignores those that a client sends', async () => {
  const { request, connection, run, move } = await sharedCluster()
  await run(connection.send(['a', 'b']))
  await move([2, 3, 1])
  await run(connection.send('c'))
  const { topics } = await request(metadata, 8, { topics: [{ name: TOPIC }] })
  expect(topics[0].partitions).toMatchObject(Array(3).fill({ leaderId: SHARED_BROKER_ID, leaderEpoch: -1 }))

  const partitions = [0, 1, 2].map((index) => ({
    partitionIndex: index,
    partition: index,
    currentLeaderEpoch: 0,
  }))
  const ends = await request(listOffsets, 5, {
    replicaId: -1,
    topics: [{ name: TOPIC, partitions: partitions.map((one) => ({ ...one, timestamp: -1n })) }],
  })
  expect(ends.topics[0].partitions).toMatchObject([3n, 0n, 0n].map((offset) => ({ errorCode: 0, offset })))
  const epochs = await request(offsetForLeaderEpoch, 3, {
    replicaId: -1,
    topics: [{ topic: TOPIC, partitions: partitions.map((one) => ({ ...one, leaderEpoch: 0 })) }],
  })
  expect(epochs.topics[0].partitions).toMatchObject(
    [2n, 0n, 0n].map((endOffset) => ({ errorCode: 0, endOffset })),
  )
})

it.each([
  ['librdkafka', '2.10.0', [{ name: TOPIC }], 5],
  ['confluent-kafka-javascript', '1.4.0-librdkafka-2.11.0', [{ name: TOPIC }], 5],
  ['librdkafka', '3.0.0-RC1', [{ name: TOPIC }], 5],
  ['librdkafka', '2.10.0', [], 1],
  ['librdkafka', '2.10.0', null, 1],
  ['confluent-kafka-python', '2.8.0-rdkafka-2.8.0', [{ name: TOPIC }], 1],
  ['apache-kafka-java', '4.3.1', [{ name: TOPIC }], 1],
])(
  'shows %s %s, for the topics %j, %i broker ids',
  async (clientSoftwareName, clientSoftwareVersion, topics, count) => {
    const { request } = await sharedCluster({ nodes: 1 })
    await request(apiVersions, 3, { clientSoftwareName, clientSoftwareVersion })
    const { brokers } = await request(metadata, 8, { topics })
    expect(brokers).toMatchObject(
      Array.from({ length: count }, (_, index) => ({ nodeId: SHARED_BROKER_ID + index, port: 19_092 })),
    )
  },
)

describe('the log directories', () => {
  it('are those of all nodes, and a node that is down shows as a failed one', async () => {
    const { request, simulation } = await sharedCluster()
    simulation.node(3).kill()
    const { results } = await request(describeLogDirs, 1, { topics: [{ topic: TOPIC, partitions: [0] }] })
    const described = results.map(
      ({ logDir, errorCode, topics }) => `${logDir} ${errorName(errorCode)} ${topics.length}`,
    )
    expect(described.sort()).toEqual([
      '1:/data NONE 1',
      '2:/data NONE 1',
      '3: KAFKA_STORAGE_ERROR 0',
      '4:/data NONE 0',
    ])
  })

  it.each([
    ['2:/data', 'NONE'],
    ['4:/data', 'NOT_LEADER_OR_FOLLOWER'],
    ['2:/other', 'LOG_DIR_NOT_FOUND'],
    ['9:/data', 'LOG_DIR_NOT_FOUND'],
    ['/data', 'LOG_DIR_NOT_FOUND'],
  ])('take a replica in %s with %s', async (path, outcome) => {
    const { request } = await sharedCluster()
    const { results } = await request(alterReplicaLogDirs, 1, {
      dirs: [{ path, topics: [{ name: TOPIC, partitions: [0] }] }],
    })
    expect(errorName(results[0].partitions[0].errorCode)).toBe(outcome)
  })
})

describe('a new topic', () => {
  const counted = { name: 'new', numPartitions: 2, replicationFactor: 1 }
  const assignments = [0, 1].map((partitionIndex) => ({ partitionIndex, brokerIds: [SHARED_BROKER_ID] }))
  const assigned = { name: 'new', numPartitions: -1, replicationFactor: -1, assignments }

  async function create({ run, simulation, partitions }, connection, topic) {
    const { topics } = await run(
      connection.request(createTopics, 5, {
        topics: [{ assignments: [], configs: [], ...topic }],
        timeoutMs: 10_000,
      }),
    )
    return {
      reported: topics[0].replicationFactor,
      replicas: partitions('new').map(({ replicas }) => replicas.length),
      isLogged: simulation.transcript.lines.join('\n').includes('default replication factor instead of 1'),
    }
  }

  it.each([counted, assigned])('with one replica gets the default factor, and says so: %j', async (topic) => {
    const cluster = await sharedCluster()
    expect(await create(cluster, cluster.connection, topic)).toEqual({
      reported: 3,
      replicas: [3, 3],
      isLogged: true,
    })
  })

  it('keeps any other factor', async () => {
    const cluster = await sharedCluster()
    const topic = { ...counted, replicationFactor: 2 }
    expect(await create(cluster, cluster.connection, topic)).toEqual({
      reported: 2,
      replicas: [2, 2],
      isLogged: false,
    })
  })

  it("keeps one replica at a node's own address", async () => {
    const cluster = await sharedCluster()
    expect(await create(cluster, cluster.connect(1), counted)).toEqual({
      reported: 1,
      replicas: [1, 1],
      isLogged: false,
    })
  })

  it('keeps one replica on a single node', async () => {
    const cluster = await sharedCluster({ nodes: 1 })
    expect(await create(cluster, cluster.connection, counted)).toEqual({
      reported: 1,
      replicas: [1, 1],
      isLogged: false,
    })
  })
})
