/** A gateway serves records and offsets from the true leaders. */
import { describe, expect, it } from 'vitest'
import { FORWARDED_FETCH_HOLD_MS } from '../../../src/broker/forwarding/fetch-forwarder.ts'
import { FORWARDED_READ_WAIT_MS } from '../../../src/broker/forwarding/leader-fetch.ts'
import { errorName } from '../../../src/protocol/errors.ts'
import { writeForwardedClient } from '../../../src/protocol/extensions/forwarding-tags.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { deleteRecords } from '../../../src/protocol/messages/delete-records.ts'
import { listOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { forwardingCluster, TOPIC } from './support.ts'

const NOT_LEADER = 'NOT_LEADER_OR_FOLLOWER'
const START = { 0: 0, 1: 0, 2: 0 }
const NOTHING = { 0: [], 1: [], 2: [] }

/** Node 4 has no replica, and is the gateway of `app`. */
async function gatewayCluster(options = {}) {
  const cluster = await forwardingCluster({ extraBrokers: 1, ...options })
  const write = (partition: number, value: string, sizeBytes = 0) =>
    cluster.run(cluster.connect(partition + 1).send(`<${value}>`.padEnd(sizeBytes), { partition }))
  return { ...cluster, write }
}

async function offsetsOf(connection, timestamp = -1n, { version = 3, ...request } = {}) {
  const partitions = [0, 1, 2].map((partitionIndex) => ({ partitionIndex, timestamp }))
  const body = { replicaId: -1, topics: [{ name: TOPIC, partitions }], ...request }
  const { topics } = await connection.request(listOffsets, version, body)
  return topics[0].partitions.map(({ errorCode, offset }) =>
    errorCode === 0 ? Number(offset) : errorName(errorCode),
  )
}

async function deleteBefore(connection, offset: bigint, version = 1) {
  const body = { topics: [{ name: TOPIC, partitions: [{ partitionIndex: 1, offset }] }], timeoutMs: 5_000 }
  const [{ errorCode, lowWatermark }] = (await connection.request(deleteRecords, version, body)).topics[0]
    .partitions
  return errorCode === 0 ? Number(lowWatermark) : errorName(errorCode)
}

const highWatermarks = ({ lastFetch }) =>
  lastFetch.responses[0].partitions.map(({ highWatermark }) => Number(highWatermark))

describe.each([
  ['a follower', 1, 'app'],
  ['no replica', 4, 'app'],
])('with %s', (_name, node, clientId) => {
  it("reports the leaders' ends, and an offset beyond them", async () => {
    const { connect, run, write } = await gatewayCluster()
    const connection = connect(node, clientId)
    for (const partition of [1, 2, 2]) await write(partition, 'a')
    expect(await run(offsetsOf(connection))).toEqual([0, 1, 2])
    expect(await run(connection.poll({ 0: 0, 1: 1, 2: 2 }, { maxWaitMs: 0 }))).toEqual(NOTHING)
    expect(highWatermarks(connection)).toEqual([0, 1, 2])
    expect(await run(connection.poll({ 1: 0 }, { maxWaitMs: 0, version: 4 }))).toEqual({ 1: ['a'] })
    expect(await run(connection.poll({ 1: 9 }))).toEqual({ 1: 'OFFSET_OUT_OF_RANGE' })
    expect(await run(connection.poll({ 7: 0 }))).toEqual({ 7: 'UNKNOWN_TOPIC_OR_PARTITION' })

    expect(await run(deleteBefore(connection, 1n))).toBe(1)
    expect(await run(offsetsOf(connection, -2n))).toEqual([0, 1, 0])
  })

  it('completes a long poll when any leader has a record, and otherwise on time', async () => {
    const { connect, timed, write, simulation } = await gatewayCluster()
    const connection = connect(node, clientId)
    const offsets = { ...START }
    for (const partition of [1, 0, 2, 2, 1]) {
      const polling = connection.poll(offsets)
      await simulation.pass(700)
      await write(partition, 'a')
      const { result, ms } = await timed(polling)
      expect(result).toEqual({ ...NOTHING, [partition]: ['a'] })
      expect(ms).toBeLessThan(50)
      offsets[partition]++
    }
    const { result, ms } = await timed(connection.poll(offsets))
    expect(result).toEqual(NOTHING)
    expect(ms).toBeCloseTo(5_000, -2)
  })

  it.each(['kill', 'stop'])('hides the %s of a leader', async (fault) => {
    const { connect, run, timed, simulation } = await gatewayCluster()
    const connection = connect(node, clientId)
    const polling = connection.poll(START, { maxWaitMs: 20_000 })
    await simulation.pass(100)
    await run(Promise.resolve(simulation.node(2)[fault]()))
    expect(await run(offsetsOf(connect(node, clientId)))).toEqual([0, 0, 0])
    await run(connect(3).send('<a>', { partition: 1 }))
    const { result, ms } = await timed(polling)
    expect(result).toEqual({ ...NOTHING, 1: ['a'] })
    expect(ms).toBeLessThan(600)
  })
})

it('leaves the requests of newer clients to Kafka’s rules', async () => {
  const { connect, run } = await gatewayCluster()
  const named = connect(4)
  const poll = (connection, options) => run(connection.poll({ 0: 0 }, { maxWaitMs: 0, ...options }))
  await run(named.request(apiVersions, 3, { clientSoftwareName: 'sarama', clientSoftwareVersion: '1' }))
  expect(await run(named.leaders())).toEqual([1, 2, 3])
  expect(await poll(named, { version: 8 })).toEqual({ 0: NOT_LEADER })
  expect(await poll(connect(4), { version: 12 })).toEqual({ 0: NOT_LEADER })
  expect(await poll(connect(4), { currentLeaderEpoch: 0 })).toEqual({ 0: NOT_LEADER })
  expect(await run(offsetsOf(connect(1), -1n, { version: 4 }))).toEqual([0, NOT_LEADER, NOT_LEADER])
  expect(await run(offsetsOf(connect(1), -1n, { replicaId: 0 }))).toEqual([0, NOT_LEADER, NOT_LEADER])
  expect(await run(deleteBefore(connect(1), 0n, 2))).toBe(NOT_LEADER)
})

it('follows a seek, although the earlier request still waits at the leader', async () => {
  const { connect, run, timed, write } = await gatewayCluster()
  const connection = connect(1)
  await write(1, 'a')
  for (const value of 'bcd') {
    await write(0, value)
    await run(connection.poll({ 0: 0, 1: 1 }))
    const { result, ms } = await timed(connection.poll({ 1: 0 }))
    expect(result).toEqual({ 1: ['a'] })
    expect(ms).toBeLessThan(50)
  }
})

/** Six partitions of equal backlogs, and a consumer at node 1 that rotates them, and pauses after each response. */
async function readBacklog({ pauseMs, fetchCount, ...request }) {
  const replicas = [0, 1, 2, 3, 4, 5].map((partition) => [(partition % 3) + 1])
  const { connect, run, timed, simulation } = await forwardingCluster({ replicas })
  for (let count = 0; count < 72; count++)
    await run(connect(1).send('<a>'.padEnd(20_000), { partition: count % 6 }))

  const connection = connect(1)
  const counts = [0, 0, 0, 0, 0, 0]
  let longestMs = 0
  for (let turn = 0; turn < fetchCount; turn++) {
    const partitions = counts
      .map((_, at) => (at + turn) % 6)
      .map((partition) => ({ partition, fetchOffset: BigInt(counts[partition]), partitionMaxBytes: 2 ** 20 }))
    const { result, ms } = await timed(
      connection.poll({}, { ...request, topics: [{ topic: TOPIC, partitions }] }),
    )
    for (const [partition, values] of Object.entries(result)) counts[partition] += values.length
    longestMs = Math.max(longestMs, ms)
    await simulation.pass(pauseMs)
  }
  return { counts, longestMs }
}

it('does not make a consumer with a backlog wait for a large minimum', async () => {
  const { counts, longestMs } = await readBacklog({
    pauseMs: 0,
    fetchCount: 12,
    minBytes: 50_000,
    maxBytes: 104_857,
  })
  expect(counts).toEqual([10, 10, 10, 10, 10, 10])
  expect(longestMs).toBeLessThan(50)
})

it.each([10, 3 * FORWARDED_FETCH_HOLD_MS])(
  'serves all partitions alike to a consumer that fetches every %i ms',
  async (pauseMs) => {
    const { counts } = await readBacklog({ pauseMs, fetchCount: 6, maxBytes: 70_000 })
    expect(counts).toEqual([3, 3, 3, 3, 3, 3])
  },
)

it('serves an incremental fetch session', async () => {
  const { connect, run, write } = await gatewayCluster()
  const connection = connect(4)
  await run(connection.poll(START, { version: 8, maxWaitMs: 0, sessionEpoch: 0 }))
  const session = { version: 8, sessionId: connection.lastFetch.sessionId }
  await write(1, 'a')
  expect((await run(connection.poll({}, { ...session, sessionEpoch: 1 })))[1]).toEqual(['a'])
  await write(1, 'b')
  expect((await run(connection.poll({ 1: 1 }, { ...session, sessionEpoch: 2 })))[1]).toEqual(['b'])
})

it('passes on aborted transactions and the last stable offset', async () => {
  const { connect, run, transactional } = await gatewayCluster()
  const { batch, begin, end } = await transactional()
  const connection = connect(4)
  await run(begin())
  await run(connection.send('<a>', { ...batch, baseSequence: 0 }))
  expect(await run(connection.poll({ 0: 0 }, { isolationLevel: 1, maxWaitMs: 0 }))).toEqual({ 0: [] })
  expect(await run(offsetsOf(connection, -1n, { isolationLevel: 1 }))).toEqual([0, 0, 0])
  await run(end(false))
  await run(connection.poll({ 0: 0 }, { isolationLevel: 1 }))
  expect(connection.lastFetch.responses[0].partitions[0]).toMatchObject({
    lastStableOffset: 2n,
    abortedTransactions: [{ producerId: batch.producerId, firstOffset: 0n }],
  })
})

it('keeps no records of a deleted topic for its successor', async () => {
  const { connect, run, write, admin, createTopic, simulation } = await gatewayCluster()
  const connection = connect(1)
  for (const partition of [0, 1]) await write(partition, 'old')
  await run(connection.poll({ 0: 0, 1: 0 }))
  await simulation.pass(50)
  await run(admin.deleteTopics([TOPIC]))
  await createTopic()
  expect(await run(connection.poll({ 0: 0, 1: 0 }, { maxWaitMs: 100 }))).toEqual({ 0: [], 1: [] })
})

it('reads on while a partition has no leader, and reports that only where a refresh helps', async () => {
  const { connect, run, write, move, simulation, timed } = await gatewayCluster()
  await move([4], 2)
  await run(connect(4).send('<last>', { partition: 2 }))
  simulation.node(4).kill()
  await write(1, 'a')
  const [atGateway, elsewhere] = [connect(1), connect(2)]
  expect(await run(atGateway.poll(START))).toEqual({ ...NOTHING, 1: ['a'] })
  expect(await run(atGateway.poll({ 2: 0 }, { maxWaitMs: 10_000 }))).toEqual({ 2: [] })
  const { result, ms } = await timed(elsewhere.poll({ 2: 0 }, { maxWaitMs: 10_000 }))
  expect(result).toEqual({ 2: NOT_LEADER })
  expect(ms).toBeGreaterThan(limits.forwardWaitMsShort)
  expect(await run(offsetsOf(elsewhere))).toEqual([0, 1, NOT_LEADER])

  const polling = atGateway.poll({ 2: 0 }, { maxWaitMs: 20_000 })
  await simulation.start()
  expect(await run(polling)).toEqual({ 2: ['last'] })
})

it('reads the other partitions while a leader is silent', async () => {
  const { connect, run, write, simulation, timed } = await gatewayCluster()
  const connection = connect(4)
  await write(0, 'a')
  simulation.links.cut('node-2', 'node-4')
  const first = await timed(connection.poll(START))
  expect(first.result).toEqual({ ...NOTHING, 0: ['a'] })
  expect(first.ms).toBeCloseTo(FORWARDED_READ_WAIT_MS, -2)
  expect(await run(connection.poll({ ...START, 0: 1 }, { maxWaitMs: 0 }))).toEqual(NOTHING)

  // No later fetch waits for that leader, also after the request has timed out.
  const results = []
  for (let count = 0; count < 30; count++) {
    const { result, ms } = await timed(connection.poll(START))
    results.push(result[0])
    expect(ms).toBeLessThan(50)
    await simulation.pass(500)
  }
  // Once the broken link has been reported, the consumer is sent to another gateway.
  expect(results.filter((result) => String(result) !== 'a')).toEqual(['REBALANCE_IN_PROGRESS', NOT_LEADER])
})

it("reads its own replica only for a consumer in its rack, and only at that replica's offsets", async () => {
  const settings = { 'broker.rack': 'a', 'replica.selector.class': 'RackAwareReplicaSelector' }
  const { connect, run, write, simulation } = await gatewayCluster({ settings })
  for (const value of 'ab') await write(1, value)
  await run(deleteBefore(connect(2), 1n))
  await simulation.pass(1_000)
  simulation.links.cut('node-2', 'node-1')
  const poll = (rackId, offset) => run(connect(1).poll({ 1: offset }, { rackId, maxWaitMs: 100 }))
  expect(await poll('a', 1)).toEqual({ 1: ['b'] })
  expect(await poll('b', 1)).toEqual({ 1: [] })
  for (const offset of [0, 3]) expect(await poll('a', offset)).toEqual({ 1: [] })
})

it('does not serve a response that the consumer has left uncollected for too long', async () => {
  const { connect, run, write, simulation } = await gatewayCluster()
  const connection = connect(1)
  for (const partition of [0, 1]) await write(partition, 'a')
  await run(connection.poll({ 0: 0, 1: 0 }))
  await write(1, 'b')
  await simulation.pass(FORWARDED_FETCH_HOLD_MS + 50)
  expect(await run(connection.poll({ 1: 0 }))).toEqual({ 1: ['a', 'b'] })
})

it('sends the request that had to wait as soon as an earlier one has ended', async () => {
  const { connect, run, timed, write, simulation } = await gatewayCluster()
  const connection = connect(1)
  for (const value of 'abc') await write(1, value)
  await write(0, 'a')
  await run(connection.poll({ 1: 0 }))
  simulation.node(2).freeze(simulation.queue.nowMs + 300)
  for (const offset of [0, 1]) await run(connection.poll({ 0: 0, 1: offset }))
  const { result, ms } = await timed(connection.poll({ 1: 2 }))
  expect(result).toEqual({ 1: ['c'] })
  expect(ms).toBeLessThan(400)
})

it("applies the client's ACLs, and lets no client claim to forward", async () => {
  const settings = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': 'true' }
  const { connect, run, admin, write, simulation } = await gatewayCluster({ settings })
  for (const partition of [0, 1]) await write(partition, 'a')
  const principal = 'User:ANONYMOUS'
  const onCluster = { principal, resourceType: 'cluster', resourceName: 'kafka-cluster' }
  const onTopic = { principal, resourceType: 'topic', resourceName: TOPIC }
  const read = { ...onTopic, operation: 'READ', host: 'app' }
  await run(
    admin.createAcls([
      ...[1, 2, 3, 4].map((id) => ({ ...onCluster, operation: 'CLUSTER_ACTION', host: `node-${id}` })),
      { ...onCluster, operation: 'ALTER', host: 'client' },
      { ...onTopic, operation: 'ALL', host: 'client' },
      { ...onTopic, operation: 'WRITE', host: 'app' },
      read,
    ]),
  )
  const connection = connect(1)
  expect(await run(connection.poll({ 1: 0 }))).toEqual({ 1: ['a'] })
  expect(await run(offsetsOf(connection))).toEqual([1, 1, 0])
  // A follower's fetch has tags too, and must not be taken for a forwarded one.
  for (const offset of [0, 1]) expect(await run(connect(3).send('b', { partition: 2 }))).toBe(offset)
  expect(await run(deleteBefore(connection, 1n))).toBe('TOPIC_AUTHORIZATION_FAILED')
  const _unknownTaggedFields = writeForwardedClient('Fetch', { principal, address: 'client' })
  expect(await run(connection.poll({ 0: 0 }, { version: 12, _unknownTaggedFields }))).toEqual({
    0: 'CLUSTER_AUTHORIZATION_FAILED',
  })

  // The gateway holds the leader's response while the right is revoked.
  await run(connection.poll({ 0: 0, 1: 0 }))
  await simulation.pass(50)
  await run(admin.deleteAcls([read]))
  expect(await run(connection.poll({ 1: 0 }))).toEqual({ 1: 'TOPIC_AUTHORIZATION_FAILED' })
})

it("reads a leader's backlog while bulk sends exhaust the gateway's memory", async () => {
  const { connect, run, write, simulation } = await gatewayCluster()
  for (let count = 0; count < 3; count++) await write(1, 'a', 100_000)
  for (const node of simulation.nodes) node.disk.capacityBytes = 2 ** 32
  simulation.links.delays = { ...simulation.links.delays, minMs: 2, maxMs: 4 }
  const bulk = connect(1)
  await run(bulk.connect())
  const value = 'x'.repeat(900_000)
  let ackCount = 0
  for (let count = 0; count < 250; count++) bulk.send(value, { partition: 2 }).then(() => ackCount++, String)
  while (ackCount < 30) await simulation.pass(20)
  expect((await run(connect(1).poll({ 1: 0 }, { maxWaitMs: 100 })))[1]).not.toEqual([])
  expect(ackCount).toBeLessThan(150)
})

it('releases the memory of the responses that it has passed on', async () => {
  const { connect, run, write } = await gatewayCluster()
  for (const value of 'ab') await write(1, value, 500_000)
  const connection = connect(1)
  for (let count = 0; count < 120; count++)
    expect(await run(connection.poll({ 1: 0 }))).toEqual({ 1: ['a', 'b'] })
})

it("charges the client's quota, and not that of the gateway", async () => {
  const { connect, run, timed, admin, write } = await gatewayCluster()
  await write(1, 'a', 80_000)
  const limit = (clientId) =>
    run(admin.alterQuotas([{ entity: { clientId }, values: { consumer_byte_rate: 5_000 } }]))
  const pollTwice = async (connection) => {
    await connection.poll({ 1: 0 })
    await connection.poll({ 1: 0 })
  }
  await limit('broker-1-gateway')
  expect((await timed(pollTwice(connect(1)))).ms).toBeLessThan(500)
  await limit('app')
  expect((await timed(pollTwice(connect(1)))).ms).toBeGreaterThan(2_000)
})
