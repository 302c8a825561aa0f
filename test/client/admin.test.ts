/** Batching, partial failures and retries of `client.admin`. test/integration/client.test.ts compares each call with Kafka. */
import { expect, it } from 'vitest'
import { AdminError, Client } from '../../src/client/index.ts'
import { startSimulation } from '../../src/embedded/testing.ts'

const ORDERS = { name: 'orders', partitions: 6, replicationFactor: 3 }

async function start(options = {}) {
  const cluster = await startSimulation({ nodes: 3, topics: [ORDERS], ...options })
  const { admin } = new Client(cluster.client())
  const failure = (call: Promise<unknown>) =>
    cluster.settled(call).then(
      () => expect.unreachable(),
      (error) => error,
    )
  return { cluster, admin, failure, [Symbol.asyncDispose]: () => cluster.close() }
}

it('reports which items failed and which succeeded', async () => {
  await using test = await start()
  const topics = [{ name: 'a', partitions: 2 }, { name: 'orders' }, { name: 'b', replicationFactor: 9 }]
  const error = await test.failure(test.admin.createTopics(topics))
  expect(error).toBeInstanceOf(AdminError)
  expect(error).toMatchObject({
    code: 'TOPIC_ALREADY_EXISTS',
    retriable: false,
    message: expect.stringMatching(/^topic orders: .* \(2 of 3 failed\)$/),
    failed: [
      { item: topics[1], error: { code: 'TOPIC_ALREADY_EXISTS' } },
      { item: topics[2], error: { code: 'INVALID_REPLICATION_FACTOR' } },
    ],
    succeeded: [{ item: topics[0], value: { name: 'a', created: true, partitions: 2 } }],
  })
})

it('sends one request per broker, and retries only the failed items', async () => {
  await using test = await start()
  const all = test.cluster.delay('ListOffsets', { ms: 1 })
  await test.cluster.settled(test.admin.listOffsets(['orders'], 'latest'))
  expect(all.count).toBe(3)
  all.end()

  const failing = test.cluster.fail('ListOffsets', { code: 'NOT_LEADER_OR_FOLLOWER', times: 1 })
  const later = test.cluster.delay('ListOffsets', { ms: 1 })
  const offsets = await test.cluster.settled(test.admin.listOffsets(['orders'], 'latest'))
  expect(offsets.map(({ partition }) => partition)).toEqual([0, 1, 2, 3, 4, 5])
  expect([failing.count, later.count]).toEqual([1, 4])
})

it('follows leaders and coordinators when a broker dies', async () => {
  await using test = await start()
  const { cluster, admin } = test
  const groups = ['a', 'b', 'c', 'd']
  for (const group of groups)
    await cluster.settled(admin.alterGroupOffsets(group, [{ topic: 'orders', partition: 0, offset: 0 }]))
  await cluster.settled(admin.listOffsets(['orders'], 'latest'))
  const [{ coordinator }] = await cluster.settled(admin.describeGroups(groups))
  await cluster.kill(coordinator)
  const described = await cluster.settled(admin.describeGroups(groups))
  expect(described.map(({ groupId }) => groupId)).toEqual(groups)
  expect(described.map((group) => group.coordinator)).not.toContain(coordinator)
  expect(await cluster.settled(admin.listOffsets(['orders'], 'latest'))).toHaveLength(6)
})

it('returns the results of the online partitions when others stay offline', async () => {
  await using test = await start({ topics: [] })
  await test.cluster.settled(test.admin.createTopics([{ name: 't', replicas: [[1], [2]] }]))
  await test.cluster.kill(2)
  await test.cluster.advance('20s')
  expect(await test.failure(test.admin.listOffsets(['t'], 'latest', { retryMs: 500 }))).toMatchObject({
    retriable: true,
    failed: [{ item: { partition: 1 }, error: { code: 'LEADER_NOT_AVAILABLE' } }],
    succeeded: [{ value: { partition: 0, offset: 0 } }],
  })
})

it('counts a repeated deletion as done only if an earlier attempt may have succeeded', async () => {
  await using test = await start()
  expect(await test.failure(test.admin.deleteTopics(['none']))).toMatchObject({
    code: 'UNKNOWN_TOPIC_OR_PARTITION',
  })
  test.cluster.fail('DeleteTopics', { code: 'REQUEST_TIMED_OUT', times: 1 })
  await expect(test.cluster.settled(test.admin.deleteTopics(['none']))).resolves.toBeUndefined()
})

it('stops retrying a change when its signal aborts', async () => {
  await using test = await start()
  const fault = test.cluster.fail('DeleteTopics', { code: 'NOT_CONTROLLER' })
  const controller = new AbortController()
  const call = test.admin.deleteTopics(['orders'], { signal: controller.signal }).catch((error) => error)
  await test.cluster.advance('1s')
  controller.abort('enough')
  expect(await call).toBe('enough')
  await test.cluster.advance('10ms')
  fault.end()
  await test.cluster.advance('20s')
  expect(await test.cluster.settled(test.admin.listTopics())).toEqual(['orders'])
})

it('reassigns a partition, and removes a node', async () => {
  await using test = await start({ topics: [] })
  const { cluster, admin } = test
  await cluster.settled(admin.createTopics([{ name: 't', replicas: [[1]] }]))
  const { voters, leaderId } = await cluster.settled(admin.describeQuorum())
  const voter = voters.find(({ id }) => id !== leaderId && id !== 1)
  const { host, port } = voter.listeners[0]
  expect(await test.failure(admin.addVoter({ ...voter, host, port }))).toMatchObject({
    code: 'DUPLICATE_VOTER',
  })

  await cluster.kill(voter.id)
  await cluster.settled(admin.alterReassignments([{ topic: 't', partition: 0, replicas: [1, voter.id] }]))
  expect(await cluster.settled(admin.listReassignments())).toMatchObject([
    { topic: 't', addingReplicas: [voter.id] },
  ])
  await cluster.settled(admin.alterReassignments([{ topic: 't', partition: 0, replicas: null }]))
  expect(await cluster.settled(admin.listReassignments())).toEqual([])
  await cluster.advance('20s')
  await cluster.settled(admin.removeVoter(voter))
  expect((await cluster.settled(admin.describeQuorum())).voters).toHaveLength(2)
  await cluster.settled(admin.unregisterBroker(voter.id))
  expect((await cluster.settled(admin.describeCluster())).brokers).toHaveLength(2)
})

it.each([
  [
    'createTopics',
    [[{ name: 't', numPartitions: 1 }]],
    'the topic at index 0 has no option "numPartitions"; use partitions',
  ],
  ['createTopics', [{ topics: [] }], 'the topics must be an array'],
  ['createTopics', [[{}]], 'the topic at index 0 needs name'],
  ['createTopics', [[], { validate: true }], 'admin.createTopics has no option "validate"'],
  ['deleteTopics', ['orders'], 'the topic names must be an array'],
  [
    'deleteRecords',
    [[{ topic: 't', partition: 0, offset: '5' }]],
    'offset of the offset at index 0 must be an integer',
  ],
  ['deleteAcls', [[{ principle: 'User:a' }]], 'use principal'],
  ['deleteAcls', [[{ principal: undefined }]], 'principal of the filter at index 0 is undefined'],
  ['listOffsets', [['t'], 'newest'], 'the position must be "earliest" or'],
])('%s refuses %j', async (method, parameters, message) => {
  await using client = new Client({ bootstrap: 'unused.invalid' })
  await expect(client.admin[method](...parameters)).rejects.toMatchObject({
    code: 'INVALID_OPTION',
    message: expect.stringContaining(message),
  })
})
