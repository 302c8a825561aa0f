/** Clients that reach the cluster through one address see one broker, and any node serves all their requests. */

import { describe, expect, it, vi } from 'vitest'
import { FORWARD_TIMEOUT_MS } from '../../../src/broker/forwarding/router.ts'
import { handlers } from '../../../src/broker/handlers/index.ts'
import { ROUTES } from '../../../src/broker/handlers/routing/routes.ts'
import { encodeToBuffer } from '../../../src/protocol/codec/compile.ts'
import { errorName } from '../../../src/protocol/errors.ts'
import { describeHealth } from '../../../src/protocol/extensions/describe-health.ts'
import { forwardRequest } from '../../../src/protocol/extensions/forward-request.ts'
import { writeNamedNode } from '../../../src/protocol/extensions/handshake-tags.ts'
import { SHARED_BROKER_ID } from '../../../src/protocol/extensions/index.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { deleteGroups } from '../../../src/protocol/messages/delete-groups.ts'
import { describeGroups } from '../../../src/protocol/messages/describe-groups.ts'
import { endTxn } from '../../../src/protocol/messages/end-txn.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../src/protocol/messages/heartbeat.ts'
import { initProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { joinGroup } from '../../../src/protocol/messages/join-group.ts'
import { leaveGroup } from '../../../src/protocol/messages/leave-group.ts'
import { listGroups } from '../../../src/protocol/messages/list-groups.ts'
import { listTransactions } from '../../../src/protocol/messages/list-transactions.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../src/protocol/messages/offset-fetch.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { syncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { KafkajsConnection } from '../../../src/simulation/workload/kafkajs/connection.ts'
import { forwardingCluster, TOPIC } from '../forwarding/support.ts'

const SUFFIX = ';sluice.address=localhost:19092'
const GROUPS = ['a', 'b', 'c', 'd', 'e', 'f']

/** Node 4 leads nothing and coordinates nothing. */
async function sharedCluster(settings = {}) {
  const cluster = await forwardingCluster({
    extraBrokers: 1,
    settings: { 'group.initial.rebalance.delay.ms': '0', ...settings },
  })
  const { run, connect } = cluster
  const coordinatorOf = async (key: string) =>
    (await run(connect(1).request(findCoordinator, 2, { key }))).nodeId
  await coordinatorOf('a')
  for (const partition of [0, 1, 2])
    await cluster.move(
      [0, 1, 2].map((at) => ((partition + at) % 3) + 1),
      partition,
      '__consumer_offsets',
    )
  const tunnel = (clientId = 'app', node = 4) => connect(node, `${clientId}${SUFFIX}`)
  const log = () => cluster.simulation.transcript.lines.join('\n')
  return { ...cluster, tunnel, coordinatorOf, log }
}

async function commit(connection, groupId: string, offset: bigint, member = {}) {
  const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset: offset }] }]
  const response = await connection.request(offsetCommit, 5, { groupId, topics, memberId: '', ...member })
  return errorName(response.topics[0].partitions[0].errorCode)
}

function requestJoin(connection, groupId: string) {
  const protocols = [{ name: 'any', metadata: Buffer.from('subscription') }]
  const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 60_000 }
  return connection.request(joinGroup, 3, {
    groupId,
    memberId: '',
    protocolType: 'test',
    protocols,
    ...timeouts,
  })
}

async function join(connection, groupId: string) {
  const { memberId, generationId } = await requestJoin(connection, groupId)
  const member = { groupId, memberId, generationId }
  const assignments = [{ memberId, assignment: Buffer.from('all') }]
  expect(String((await connection.request(syncGroup, 3, { ...member, assignments })).assignment)).toBe('all')
  return member
}

const outcomeOf = (request) =>
  request.then(
    ({ errorCode }) => errorName(errorCode ?? 0),
    ({ kind }) => kind,
  )

it('has a route for each API, and for no other', () => {
  expect(Object.keys(ROUTES).sort()).toEqual(handlers.map(({ api }) => api.name).sort())
})

describe('the view', () => {
  it('has one broker at the named address, from every node and while one is down', async () => {
    const { tunnel, run, simulation } = await sharedCluster()
    simulation.node(3).kill()
    const address = { nodeId: SHARED_BROKER_ID, host: 'localhost', port: 19_092 }
    for (const node of [1, 2, 4]) {
      const connection = tunnel('app', node)
      const request = { topics: [{ name: TOPIC }], allowAutoTopicCreation: false }
      const { brokers, controllerId, topics } = await run(connection.request(metadata, 6, request))
      expect({ brokers, controllerId }).toMatchObject({ brokers: [address], controllerId: SHARED_BROKER_ID })
      expect(topics[0].partitions).toMatchObject(
        Array(3).fill({
          errorCode: 0,
          leaderId: SHARED_BROKER_ID,
          replicaNodes: expect.arrayContaining([1, 2, 3]),
        }),
      )
      for (const key of GROUPS)
        expect(await run(connection.request(findCoordinator, 2, { key }))).toMatchObject({
          errorCode: 0,
          ...address,
        })
    }
  })

  it('shows the true leaders, and an offline partition, only to a client that names a node', async () => {
    const { tunnel, run, move, simulation, until, partitions } = await sharedCluster()
    await move([3], 2)
    simulation.node(3).kill()
    await until('offline', 10_000, () => partitions(TOPIC)[2].leader === -1)
    await simulation.pass(100)
    const own = tunnel()
    await run(
      own.request(apiVersions, 3, {
        clientSoftwareName: 'sluice',
        clientSoftwareVersion: '1',
        _unknownTaggedFields: writeNamedNode(-1),
      }),
    )
    expect(await run(own.leaders())).toEqual([1, 2, 'LEADER_NOT_AVAILABLE'])
    expect(await run(tunnel().leaders())).toEqual(Array(3).fill(SHARED_BROKER_ID))
  })

  it('offers only what any node can serve, and closes a connection that sends more', async () => {
    const { tunnel, run, log } = await sharedCluster()
    const connection = tunnel()
    const software = { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2' }
    const { apiKeys, finalizedFeatures } = await run(connection.request(apiVersions, 3, software))
    const maxVersionOf = (key: number) => apiKeys.find(({ apiKey }) => apiKey === key)?.maxVersion
    expect([produce, fetch, metadata, endTxn].map(({ key }) => maxVersionOf(key))).toEqual([7, 11, 8, 3])
    const consumerGroupHeartbeatKey = 68
    expect(maxVersionOf(consumerGroupHeartbeatKey)).toBeUndefined()
    expect(finalizedFeatures).toEqual([])

    expect(await run(outcomeOf(connection.request(metadata, 9, { topics: [] })))).toBe('closed')
    expect(log()).toContain('Metadata version 9 is not offered there')
    expect(await run(outcomeOf(tunnel().poll({ 0: 0 }, { replicaId: 0 })))).toBe('closed')
  })

  it.each([
    '',
    'localhost',
    ':9092',
    'localhost:0',
    'localhost:99999',
    'SSL://localhost:9092',
    'a b:9092',
    `${'a'.repeat(254)}:1`,
  ])('is refused with a log line for the address "%s"', async (address) => {
    const { connect, run, simulation } = await forwardingCluster()
    const connection = connect(1, `app;sluice.address=${address}`)
    expect(await run(outcomeOf(connection.request(apiVersions, 2, {})))).toBe('closed')
    expect(simulation.transcript.lines.join('\n')).toContain('must contain ;sluice.address=HOST:PORT')
  })
})

it('forwards the writes and reads of any client, and names no other replica', async () => {
  const cluster = await sharedCluster({
    'broker.rack': 'a',
    'replica.selector.class': 'RackAwareReplicaSelector',
  })
  const { tunnel, run } = cluster
  const connection = tunnel()
  await run(connection.request(apiVersions, 3, { clientSoftwareName: 'java', clientSoftwareVersion: '4' }))
  for (const partition of [0, 1, 2]) expect(await run(connection.send('<a>', { partition }))).toBe(0)
  expect(await run(connection.poll({ 0: 0, 1: 0, 2: 0 }, { rackId: 'a', currentLeaderEpoch: 0 }))).toEqual({
    0: ['a'],
    1: ['a'],
    2: ['a'],
  })
})

it('keeps the pipelined writes of an idempotent client in order while their leader is silent', async () => {
  const { tunnel, run, simulation, read } = await sharedCluster()
  const connection = tunnel()
  await run(
    connection.request(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2' }),
  )
  const { producerId, producerEpoch } = await run(
    connection.request(initProducerId, 1, { transactionalId: null, transactionTimeoutMs: 0 }),
  )
  const send = (baseSequence: number) =>
    connection.send(`v${baseSequence}`, { producerId, producerEpoch, baseSequence })
  await run(send(0))

  simulation.node(1).freeze(Number.MAX_SAFE_INTEGER)
  const inDoubt = send(1)
  await simulation.pass(100)
  // After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would send the first write again under a new epoch.
  expect(await run(Promise.all([inDoubt, send(2)]))).toEqual([1, 2])
  expect(await read()).toEqual(['v0', 'v1', 'v2'])
})

it.each([`${'a'.repeat(253)}:1`, '[::1]:65535'])('accepts the address %s', async (address) => {
  const { connect, run } = await forwardingCluster()
  expect(await run(outcomeOf(connect(1, `app;sluice.address=${address}`).request(apiVersions, 2, {})))).toBe(
    'NONE',
  )
})

it.each([
  [`app${SUFFIX}-client`, 'app-client'],
  [`app${SUFFIX}-0`, 'app-0'],
  ['app;sluice.address=[::1]:19092-StreamThread-1-consumer', 'app-StreamThread-1-consumer'],
  [`app${SUFFIX};sluice.direct-server`, 'app-server'],
  [`app;sluice.direct-1${SUFFIX}:2`, 'app-1:2'],
])('takes the client id %s for %s and a tunnel', async (clientId, id) => {
  const { connect, run } = await sharedCluster()
  const connection = connect(4, clientId)
  const { brokers } = await run(connection.request(metadata, 6, { topics: [] }))
  expect(brokers).toMatchObject([{ nodeId: SHARED_BROKER_ID, port: 19_092 }])
  await run(join(connection, 'a'))
  const { groups } = await run(connection.request(describeGroups, 2, { groups: ['a'] }))
  expect(groups[0].members).toMatchObject([{ clientId: id }])
})

it('delivers a LeaveGroup whose client disconnects at once', async () => {
  const { tunnel, run, simulation } = await sharedCluster()
  const { groupId, memberId } = await run(join(tunnel(), 'a'))
  const leaving = tunnel()
  await run(leaving.request(apiVersions, 2, {}))
  void outcomeOf(leaving.request(leaveGroup, 1, { groupId, memberId }))
  await simulation.pass(0.01)
  leaving.drop()
  await simulation.pass(500)
  expect((await run(tunnel().request(describeGroups, 2, { groups: ['a'] }))).groups[0].members).toEqual([])
})

it('does not report a gap in the sequence behind a write that has timed out', async () => {
  const { tunnel, run, simulation, read } = await sharedCluster()
  const connection = tunnel()
  await run(
    connection.request(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2' }),
  )
  const { producerId, producerEpoch } = await run(
    connection.request(initProducerId, 1, { transactionalId: null, transactionTimeoutMs: 0 }),
  )
  const send = (baseSequence: number, timeoutMs = 30_000) =>
    connection.send(`v${baseSequence}`, { producerId, producerEpoch, baseSequence, request: { timeoutMs } })
  await run(send(0))

  simulation.node(1).freeze(Number.MAX_SAFE_INTEGER)
  // After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would send both again under a new epoch, whether the first is stored or not.
  expect(await run(Promise.all([send(1, 500), send(2)]))).toEqual(['REQUEST_TIMED_OUT', 'REQUEST_TIMED_OUT'])
  expect(await run(Promise.all([send(1), send(2)]))).toEqual([1, 2])
  expect(await run(send(4))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  expect(await read()).toEqual(['v0', 'v1', 'v2'])
})

it('serves a request without a coordinator itself', async () => {
  const { tunnel, connect, run, transactional } = await sharedCluster()
  const { transactionStates } = await run(
    tunnel().request(listTransactions, 0, { stateFilters: [], producerIdFilters: [] }),
  )
  expect(transactionStates).toEqual([])
  const early = tunnel().request(initProducerId, 1, { transactionalId: 'early', transactionTimeoutMs: 1_000 })
  expect(await run(outcomeOf(early))).toMatch(/COORDINATOR/)

  await transactional()
  const idempotent = connect(4, `app${SUFFIX}`).request(initProducerId, 1, {
    transactionalId: null,
    transactionTimeoutMs: 0,
  })
  expect(await run(outcomeOf(idempotent))).toBe('NONE')
  expect((await run(tunnel().request(describeGroups, 2, { groups: [] }))).groups).toEqual([])
  expect((await run(tunnel().request(describeGroups, 2, { groups: ['a', 'a'] }))).groups).toHaveLength(1)
})

it('closes the connections to the coordinators with that of their client', async () => {
  const { tunnel, run, simulation } = await sharedCluster()
  const dials = vi.spyOn(simulation.links, 'dial')
  const closes = vi.spyOn(simulation.network, 'onClosed')
  const connection = tunnel()
  for (const offset of [1n, 2n]) await run(commit(connection, 'a', offset))
  expect(dials.mock.calls.filter(([from]) => from === 'node-4')).toHaveLength(1)
  connection.disconnect()
  await simulation.pass(10)
  const closed = closes.mock.calls.map(
    ([{ incarnation, remoteAddress }]) => `${incarnation.host} ${remoteAddress}`,
  )
  expect(closed).toContainEqual(expect.stringMatching(/^node-4 node-/))
})

describe('a request for a named node', () => {
  async function naming(nodeId: number) {
    const cluster = await sharedCluster()
    const connection = cluster.tunnel()
    const handshake = {
      clientSoftwareName: 'sluice',
      clientSoftwareVersion: '1',
      _unknownTaggedFields: writeNamedNode(nodeId),
    }
    const offered = await cluster.run(connection.request(apiVersions, 3, handshake))
    return { ...cluster, connection, offered, ask: () => connection.request(describeHealth, 4, {}) }
  }

  it.each([
    [-1, 4],
    [4, 4],
    [2, 2],
  ])('that is %i is served by node %i', async (named, nodeId) => {
    const { run, ask, offered } = await naming(named)
    expect(offered.apiKeys.find(({ apiKey }) => apiKey === produce.key).maxVersion).toBe(7)
    expect((await run(ask())).reportingNodeId).toBe(nodeId)
  })

  it("gets that node's features after the handshake, which has none", async () => {
    const { run, connection, offered } = await naming(2)
    const request = { clientSoftwareName: 'sluice', clientSoftwareVersion: '1', nodeId: 2 }
    const { errorCode, finalizedFeatures } = await run(connection.request(apiVersions, 5, request))
    expect({
      errorCode,
      hasFeatures: finalizedFeatures.length > 0,
      inHandshake: offered.finalizedFeatures,
    }).toEqual({ errorCode: 0, hasFeatures: true, inHandshake: [] })
  })

  it('waits for a slow node, and ends when a silent one is fenced', async () => {
    const { run, ask, timed, simulation } = await naming(2)
    await run(ask())
    simulation.node(2).freeze(800)
    expect(await run(outcomeOf(ask()))).toBe('NONE')
    simulation.node(2).freeze(Number.MAX_SAFE_INTEGER)
    const { result, ms } = await timed(outcomeOf(ask()))
    expect({ result, isPrompt: ms < 6_000 }).toEqual({ result: 'closed', isPrompt: true })
  })
})

describe('a member', () => {
  it.each(['kill', 'stop', 'dead host'])('notices nothing of the %s of its coordinator', async (fault) => {
    const { tunnel, run, timed, simulation, coordinatorOf } = await sharedCluster()
    const connection = tunnel()
    const member = await run(join(connection, 'a'))
    const node = simulation.node(await coordinatorOf('a'))
    if (fault === 'dead host') node.freeze(Number.MAX_SAFE_INTEGER)
    else void node[fault]()

    const { memberId, generationId: generationIdOrMemberEpoch } = member
    for (let offset = 1n; offset < 20n; offset++) {
      const { result, ms } = await timed(
        commit(connection, 'a', offset, { memberId, generationIdOrMemberEpoch }),
      )
      expect(result).toBe('NONE')
      expect(ms).toBeLessThan(6_000)
      expect(await run(outcomeOf(connection.request(heartbeat, 3, member)))).toBe('NONE')
      await simulation.pass(50)
    }
    const { topics } = await run(connection.request(offsetFetch, 4, { groupId: 'a', topics: null }))
    expect(topics[0].partitions[0].committedOffset).toBe(19n)
  })

  it('waits in a long rebalance, and holds up no other client', async () => {
    const { tunnel, run, timed } = await sharedCluster()
    await run(join(tunnel('first'), 'a'))
    const joining = requestJoin(tunnel('second'), 'a')
    expect((await timed(commit(tunnel('other'), 'd', 1n))).ms).toBeLessThan(200)
    const { result, ms } = await timed(joining)
    expect(result).toMatchObject({ errorCode: 0, generationId: 2 })
    expect(ms).toBeGreaterThan(25_000)
  })

  it('has its own host, and its client id without the address', async () => {
    const { tunnel, run } = await sharedCluster()
    await run(join(tunnel('billing'), 'a'))
    const { groups } = await run(tunnel().request(describeGroups, 2, { groups: ['a'] }))
    expect(groups[0].members).toMatchObject([{ clientId: 'billing', clientHost: '/app' }])
  })
})

describe('groups of several coordinators', () => {
  async function withGroups() {
    const cluster = await sharedCluster()
    for (const groupId of GROUPS)
      expect(await cluster.run(commit(cluster.tunnel(), groupId, 1n))).toBe('NONE')
    const list = async (node = 4) => {
      const { errorCode, groups } = await cluster.run(cluster.tunnel('app', node).request(listGroups, 2, {}))
      return errorCode === 0 ? groups.map(({ groupId }) => groupId).sort() : errorName(errorCode)
    }
    return { ...cluster, list }
  }

  it('are listed, described and deleted in one request, which the audit log has once', async () => {
    const { tunnel, run, list, log } = await withGroups()
    for (const node of [1, 4]) expect(await list(node)).toEqual(GROUPS)
    const { groups } = await run(tunnel().request(describeGroups, 2, { groups: GROUPS }))
    expect(groups).toMatchObject(GROUPS.map((groupId) => ({ groupId, errorCode: 0, groupState: 'Empty' })))

    await run(tunnel().request(deleteGroups, 1, { groupsNames: ['a', 'b', 'c'] }))
    expect(await list()).toEqual(['d', 'e', 'f'])
    expect(log().match(/audit=change.*address=app api=DeleteGroups/g)).toHaveLength(1)
  })

  it('are all listed right after a kill, and not at all while a coordinator has no replica', async () => {
    const { simulation, list, move } = await withGroups()
    simulation.node(2).kill()
    expect(await list()).toEqual(GROUPS)
    await simulation.start()
    await simulation.pass(3_000)
    await move([3], 2, '__consumer_offsets')
    simulation.node(3).kill()
    expect(await list()).toBe('COORDINATOR_NOT_AVAILABLE')
  })
})

it('commits a transaction through a node that has no part in it', async () => {
  const { tunnel, run, transactional, move, read } = await sharedCluster()
  const { batch, begin, end } = await transactional()
  await move([2, 3, 1], 0, '__transaction_state')
  const connection = tunnel()
  expect(await run(begin(connection))).toBe('NONE')
  await run(connection.send('a', { ...batch, baseSequence: 0 }))
  const { transactionStates } = await run(
    connection.request(listTransactions, 0, { stateFilters: [], producerIdFilters: [] }),
  )
  expect(transactionStates).toMatchObject([{ transactionalId: 'payments', transactionState: 'Ongoing' }])
  expect(await run(end(true, connection))).toBe('NONE')
  expect(await read()).toEqual(['a'])
})

it("applies the client's ACLs at the coordinator, and lets only a node claim its identity", async () => {
  const { tunnel, connect, run, admin, coordinatorOf } = await sharedCluster({
    'authorizer.class.name': 'StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  for (const groupId of ['a', 'b']) await run(commit(tunnel(), groupId, 1n))
  const coordinator = connect(await coordinatorOf('b'))
  const principal = 'User:ANONYMOUS'
  const onCluster = { principal, resourceType: 'cluster', resourceName: 'kafka-cluster' }
  const onGroup = { principal, resourceType: 'group', operation: 'READ' }
  await run(
    admin.createAcls([
      ...[1, 2, 3, 4].map((id) => ({ ...onCluster, operation: 'ALL', host: `node-${id}` })),
      { ...onCluster, operation: 'ALTER', host: 'client' },
      { ...onGroup, resourceName: 'a', host: 'app' },
      { ...onGroup, resourceName: 'b', host: 'node-4' },
    ]),
  )
  expect(await run(commit(tunnel(), 'a', 2n))).toBe('NONE')
  expect(await run(commit(tunnel(), 'b', 2n))).toBe('GROUP_AUTHORIZATION_FAILED')
  expect((await run(tunnel().request(listGroups, 2, {}))).groups).toMatchObject([{ groupId: 'a' }])

  const body = encodeToBuffer(deleteGroups.request, 1, { groupsNames: ['b'] })
  const claim = { principal, address: 'node-4', softwareName: '', clientId: null, partitions: [], body }
  const request = coordinator.request(forwardRequest, 0, {
    ...claim,
    apiKey: deleteGroups.key,
    apiVersion: 1,
  })
  expect(await run(outcomeOf(request))).toBe('CLUSTER_AUTHORIZATION_FAILED')
})

it('accepts no forwarded request for an API that has no coordinator, nor a malformed one', async () => {
  const { connect, run } = await forwardingCluster()
  const client = { principal: 'User:a', address: 'a', softwareName: '', clientId: null, partitions: [] }
  const forward = ({ key: apiKey }, apiVersion: number) =>
    run(
      outcomeOf(
        connect(1).request(forwardRequest, 0, { ...client, apiKey, apiVersion, body: Buffer.alloc(1) }),
      ),
    )
  expect(await forward(metadata, 6)).toBe('UNSUPPORTED_VERSION')
  expect(await forward(offsetFetch, 8)).toBe('UNSUPPORTED_VERSION')
  expect(await forward(offsetFetch, 7)).toBe('INVALID_REQUEST')
  expect(await forward({ key: 999 }, 0)).toBe('UNSUPPORTED_VERSION')

  const body = encodeToBuffer(endTxn.request, 1, {
    transactionalId: 'a',
    producerId: 1n,
    producerEpoch: 0,
    committed: true,
  })
  const unclaimed = { ...client, apiKey: endTxn.key, apiVersion: 1, body }
  expect(await run(outcomeOf(connect(1).request(forwardRequest, 0, unclaimed)))).toBe('STALE_BROKER_EPOCH')
  const harmless = { ...unclaimed, apiKey: listGroups.key, apiVersion: 0, body: Buffer.alloc(0) }
  expect(await run(outcomeOf(connect(1).request(forwardRequest, 0, harmless)))).toBe('NONE')
  // Node 1 does not coordinate that partition, so its list would be incomplete.
  expect(await run(outcomeOf(connect(1).request(forwardRequest, 0, { ...harmless, partitions: [99] })))).toBe(
    'NOT_COORDINATOR',
  )
})

it('stops repeating a request when its client has left', async () => {
  const { tunnel, run, move, simulation, coordinatorOf } = await sharedCluster()
  await run(commit(tunnel(), 'a', 1n))
  for (const partition of [0, 1, 2]) await move([3], partition, '__consumer_offsets')
  expect(await coordinatorOf('a')).toBe(3)
  simulation.links.block({ from: 'node-4', to: 'node-3', port: 9092 }, { sparesEstablished: true })
  const dials = vi.spyOn(simulation.links, 'dial')
  const countDials = () =>
    dials.mock.calls.filter(([from, to, port]) => `${from} ${to}:${port}` === 'node-4 node-3:9092').length
  const client = simulation.clientProcess('leaving')
  const connection = new KafkajsConnection(client.cluster.world, `leaving${SUFFIX}`, {
    host: 'node-4',
    port: 9092,
  })
  void commit(connection, 'a', 2n)
  await simulation.pass(FORWARD_TIMEOUT_MS + 1_000)
  expect(countDials()).toBeGreaterThan(1)
  client.kill()
  await simulation.pass(100)
  simulation.links.heal()
  await simulation.pass(3_000)
  const { topics } = await run(tunnel('app', 3).request(offsetFetch, 4, { groupId: 'a', topics: null }))
  expect(topics[0].partitions[0].committedOffset).toBe(1n)
})

describe('a node turns its clients away', () => {
  it('as soon as it begins to stop', async () => {
    const { tunnel, connect, run, simulation } = await sharedCluster()
    const connection = tunnel('app', 1)
    await run(connection.send('a'))
    await run(connect(1, 'keeps the node draining').send('a'))
    const stopping = simulation.node(1).stop()
    await simulation.pass(20)
    expect(connection.isConnected).toBe(false)
    expect(await run(outcomeOf(connection.request(apiVersions, 2, {})))).toBe('closed')
    await run(stopping)
  })

  it('while it is cut off', async () => {
    const { tunnel, connect, run, simulation } = await sharedCluster()
    for (const other of ['node-1', 'node-2', 'node-3']) {
      simulation.links.cut('node-4', other)
      simulation.links.cut(other, 'node-4')
    }
    await simulation.pass(10_000)
    expect(await run(outcomeOf(tunnel().request(apiVersions, 2, {})))).toBe('closed')
    expect(await run(outcomeOf(connect(4).request(apiVersions, 2, {})))).toBe('NONE')
  })
})
