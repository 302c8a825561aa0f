/** Faults that the differential test found. The expected values are Kafka 4.3's. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { type StartedCluster, startCluster } from '../../src/embedded/testing.ts'
import { defaultsOf } from '../../src/protocol/codec/defaults.ts'
import { errorCode } from '../../src/protocol/errors.ts'
import { apiByName } from '../../src/protocol/messages/index.ts'
import { isStruct, type Struct, Wire } from './wire.ts'

let cluster: StartedCluster
let wire: Wire
beforeEach(async () => {
  cluster = await startCluster({ topics: ['a'] })
  wire = new Wire(cluster.bootstrap.join())
})
afterEach(async () => {
  wire.close()
  await cluster.close()
})

async function send(name: string, version: number, fields: Struct): Promise<Struct> {
  const api = apiByName(name) ?? expect.unreachable(name)
  const outcome = await wire.send({ api, version, body: { ...defaultsOf(api.request.fields), ...fields } })
  return isStruct(outcome) ? outcome : expect.unreachable(outcome)
}

async function awaitCoordinator(): Promise<void> {
  await send('FindCoordinator', 0, { key: 'g' })
  await expect
    .poll(() => send('Heartbeat', 0, { groupId: 'g' }), { timeout: 30_000 })
    .toMatchObject({ errorCode: errorCode.UNKNOWN_MEMBER_ID })
}

function join(version: number, memberId: unknown, metadata: string): Promise<Struct> {
  const protocols = [{ name: 'range', metadata: Buffer.from(metadata) }]
  return send('JoinGroup', version, {
    groupId: 'g',
    memberId,
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'test',
    protocols,
  })
}

function fetchTopics(fields: Struct): Struct[] {
  return [{ topic: 'a', partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 100, ...fields }] }]
}

it.each([
  ['unclean.leader.election.enable', 'FALSE', 'false'],
  ['min.cleanable.dirty.ratio', '1', '1.0'],
  ['segment.bytes', ' 2097152 ', '2097152'],
  ['cleanup.policy', 'delete,delete', 'delete'],
])('describes %s=%j as %j', async (name, written, value) => {
  const resource = { resourceType: 2, resourceName: 'a' }
  await send('AlterConfigs', 2, { resources: [{ ...resource, configs: [{ name, value: written }] }] })
  const response = await send('DescribeConfigs', 4, {
    resources: [{ ...resource, configurationKeys: [name] }],
    includeSynonyms: true,
  })
  expect(response).toHaveProperty('results.0.configs.0.value', value)
  expect(response).toHaveProperty('results.0.configs.0.synonyms.0.value', value)
})

it('reports an unknown partition in a commit that the group rejects', async () => {
  await awaitCoordinator()
  const partitions = [0, 1].map((partitionIndex) => ({
    partitionIndex,
    committedOffset: 0n,
    committedMetadata: '',
  }))
  expect(
    await send('OffsetCommit', 8, {
      groupId: 'g',
      generationIdOrMemberEpoch: 7,
      topics: [{ name: 'a', partitions }],
    }),
  ).toMatchObject({
    topics: [
      {
        partitions: [
          { errorCode: errorCode.ILLEGAL_GENERATION },
          { errorCode: errorCode.UNKNOWN_TOPIC_OR_PARTITION },
        ],
      },
    ],
  })
})

it('clears assignments when a generation is abandoned before its sync', async () => {
  await awaitCoordinator()
  const { memberId, generationId } = await join(3, '', 'first')
  await send('SyncGroup', 3, {
    groupId: 'g',
    memberId,
    generationId,
    assignments: [{ memberId, assignment: Buffer.from('old') }],
  })
  for (const [metadata, assignment] of [
    ['second', 'old'],
    ['third', ''],
  ] as const) {
    await join(3, memberId, metadata)
    expect(await send('DescribeGroups', 5, { groups: ['g'] })).toHaveProperty(
      'groups.0.members.0.memberAssignment',
      Buffer.from(assignment),
    )
  }
})

it('lets a pending member leave whatever its instance id', async () => {
  await awaitCoordinator()
  const { memberId } = await join(5, '', '')
  expect(
    await send('LeaveGroup', 3, { groupId: 'g', members: [{ memberId, groupInstanceId: 'i' }] }),
  ).toHaveProperty('members.0.errorCode', errorCode.NONE)
})

it("omits unchanged partitions from a consumer's fetch session, and closes it once empty", async () => {
  const { sessionId } = await send('Fetch', 12, { sessionEpoch: 0, topics: fetchTopics({}) })
  expect(
    await send('Fetch', 12, { sessionId, sessionEpoch: 1, topics: fetchTopics({ currentLeaderEpoch: 0 }) }),
  ).toMatchObject({ sessionId, responses: [] })
  expect(
    await send('Fetch', 12, {
      sessionId,
      sessionEpoch: 2,
      forgottenTopicsData: [{ topic: 'a', partitions: [0] }],
    }),
  ).toMatchObject({ errorCode: errorCode.NONE, sessionId: 0 })
})

it.each<[string, string, number, Struct, string, unknown]>([
  [
    'Fetch',
    'refuses a last fetched epoch from the future',
    12,
    { topics: fetchTopics({ lastFetchedEpoch: 7 }) },
    'responses.0.partitions.0.errorCode',
    errorCode.OFFSET_OUT_OF_RANGE,
  ],
  [
    'ListOffsets',
    'checks the timestamp before the topic',
    7,
    { replicaId: -1, topics: [{ name: 'b', partitions: [{ partitionIndex: 0, timestamp: -7n }] }] },
    'topics.0.partitions.0.errorCode',
    errorCode.UNSUPPORTED_VERSION,
  ],
  [
    'DescribeTopicPartitions',
    'ends a full page before an unknown topic',
    0,
    { topics: [{ name: 'a' }, { name: 'b' }], responsePartitionLimit: 1 },
    'nextCursor.topicName',
    'b',
  ],
  [
    'AlterReplicaLogDirs',
    'returns one result per partition',
    2,
    { dirs: [{ path: '/data', topics: [{ name: 'a', partitions: [0, 0] }] }] },
    'results.0.partitions.length',
    1,
  ],
  [
    'AddRaftVoter',
    'checks the cluster id first',
    0,
    { clusterId: 'other', voterId: 9, timeoutMs: 30_000 },
    'errorCode',
    errorCode.INCONSISTENT_CLUSTER_ID,
  ],
  [
    'RemoveRaftVoter',
    'refuses a negative id',
    0,
    { clusterId: null, voterId: -1 },
    'errorCode',
    errorCode.INVALID_REQUEST,
  ],
])('%s %s', async (api, _, version, request, path, expected) => {
  expect(await send(api, version, request)).toHaveProperty(path, expected)
})
