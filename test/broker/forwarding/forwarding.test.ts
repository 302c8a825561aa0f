/** A broker passes Produce v7 and below on to the leader, and waits out short retriable states. */

import { describe, expect, it } from 'vitest'
import { FORWARD_SEQUENCE_WAIT_MS } from '../../../src/broker/forwarding/write-forwarder.ts'
import { PREDECESSOR_WAIT_MS } from '../../../src/broker/handlers/produce/sequenced-write.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { writeForwardedClient } from '../../../src/protocol/extensions/forwarding-tags.ts'
import { addOffsetsToTxn } from '../../../src/protocol/messages/add-offsets-to-txn.ts'
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { txnOffsetCommit } from '../../../src/protocol/messages/txn-offset-commit.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { forwardingCluster, TOPIC } from './support.ts'

const NOT_LEADER = 'NOT_LEADER_OR_FOLLOWER'
const SYNCS = ['sync', 'syncDirectory']
const numbers = (length: number) => Array.from({ length }, (_, index) => index)

it('forwards old versions from a follower and from a broker without a replica, and no newer version', async () => {
  const { connect, run, read } = await forwardingCluster({ extraBrokers: 1 })
  expect(await run(connect(2).send('a'))).toBe(0)
  expect(await run(connect(4).send(['b', 'c'], { version: 3 }))).toBe(1)
  expect(await run(connect(2).send('d', { request: { acks: 1, timeoutMs: 0 } }))).toBe(3)
  expect(await run(connect(2).send('e', { version: 8 }))).toBe(NOT_LEADER)

  const connection = connect(3)
  connection.send('f', { request: { acks: 0 } }).catch(() => {})
  expect(await run(connection.send('g'))).toBe(5)
  expect(await read()).toEqual([...'abcdfg'])
})

it('returns at once what no retry can fix', async () => {
  const { connect, timed } = await forwardingCluster({ configs: { 'max.message.bytes': 200 } })
  const connection = connect(2)
  const sends = [
    connection.send('a'),
    connection.send('b'.repeat(300)),
    connection.send('c'),
    connection.send('d', { partition: 9 }),
  ]
  const { result, ms } = await timed(Promise.all(sends))
  expect(result).toEqual([0, 'MESSAGE_TOO_LARGE', 1, 'UNKNOWN_TOPIC_OR_PARTITION'])
  expect(ms).toBeLessThan(500)
})

it('has the leader validate schemas', async () => {
  const { connect, run } = await forwardingCluster({
    configs: { 'confluent.value.schema.validation': 'true' },
  })
  expect(await run(connect(2).send('no schema id'))).toBe('INVALID_RECORD')
})

it.each([
  ['inline validation', {}],
  ['LogAppendTime', { 'message.timestamp.type': 'LogAppendTime' }],
  ['deferred validation', { 'compression.type': 'gzip' }],
])(
  'stores pipelined requests once and in order while their leader moves, with %s',
  async (_name, configs) => {
    const { connect, simulation, run, read, move } = await forwardingCluster({ extraBrokers: 1, configs })
    const connection = connect(1)
    await run(connection.connect())
    const sends = []
    let timer = null
    const sendNext = () => {
      sends.push(connection.send(`${sends.length}`))
      timer = simulation.clientClock().schedule(1, sendNext)
    }
    sendNext()
    for (const replicas of [
      [2, 3, 1],
      [3, 1, 2],
      [1, 2, 3],
      [2, 3, 4],
      [1, 3, 4],
    ])
      await move(replicas)
    timer.cancel()
    expect(await run(Promise.all(sends))).toEqual(numbers(sends.length))
    expect(await read()).toEqual(numbers(sends.length).map(String))
  },
)

it('divides what is waiting into requests below the size limit', async () => {
  const { connect, run } = await forwardingCluster({ settings: { 'socket.request.max.bytes': '1200000' } })
  const connection = connect(2)
  expect(await run(Promise.all(numbers(10).map(() => connection.send('x'.repeat(300_000)))))).toEqual(
    numbers(10),
  )
})

it('waits for the election after the crash of another broker', async () => {
  const { connect, simulation, run } = await forwardingCluster()
  simulation.node(1).losePower()
  const results = await run(Promise.all([connect(2).send('a'), connect(3).send('b')]))
  expect(results.sort()).toEqual([0, 1])
})

describe.each([1, 4])('below the min ISR, through broker %i', (via) => {
  const start = () =>
    forwardingCluster({ extraBrokers: via === 4 ? 1 : 0, configs: { 'min.insync.replicas': 3 } })

  it('waits for the replica, and does not append again what it has appended', async () => {
    const { connect, simulation, run, read } = await start()
    const connection = connect(via)
    simulation.node(3).losePower()
    const appended = connection.send('a')
    await simulation.pass(6_000)
    const refused = connection.send('b')
    await simulation.start()
    expect(await run(Promise.all([appended, refused]))).toEqual([0, 1])
    expect(await read()).toEqual(['a', 'b'])
  })

  it("gives up at the request's timeout or its own limit, says so, and then fails at once", async () => {
    const { connect, simulation, run, timed, log } = await start()
    await run(simulation.node(3).stop())
    await simulation.pass(1_000)
    const connection = connect(via)
    for (const [timeoutMs, waitMs] of [
      [2_000, 2_000],
      [30_000, limits.forwardWaitMsMax - 1_950],
      [30_000, 0],
    ]) {
      const { result, ms } = await timed(connection.send('a', { request: { timeoutMs } }))
      expect(result).toBe('NOT_ENOUGH_REPLICAS')
      expect(Math.abs(ms - waitMs)).toBeLessThan(200)
    }
    expect(log(via)).toMatch(/whose retry can repeat records.*legacy/)
  })

  it('waits only briefly for a client that names its software', async () => {
    const { connect, simulation, run, timed } = await start()
    await run(simulation.node(3).stop())
    const connection = connect(via)
    await run(
      connection.request(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '1' }),
    )
    expect(Math.abs((await timed(connection.send('a'))).ms - limits.forwardWaitMsShort)).toBeLessThan(200)
  })

  it('drops the waiting writes of a client that has disconnected', async () => {
    const { connect, simulation, run, read } = await start()
    await run(simulation.node(3).stop())
    const impatient = connect(via)
    const abandoned = impatient.send('old').catch(({ kind }) => kind)
    await simulation.pass(500)
    simulation.network.breakSome('app', 1)
    impatient.send('cut off').catch(() => {})
    expect(await run(abandoned)).toBe('closed')
    await simulation.pass(200)
    await simulation.start()
    await run(connect(via).send('new'))
    await simulation.pass(500)
    expect(await read()).toEqual(['new'])
  })

  it('admits that it may have stored what it gives up on', async () => {
    const { connect, simulation, run } = await start()
    simulation.node(3).losePower()
    expect(await run(connect(via).send('a'))).toBe('NOT_ENOUGH_REPLICAS_AFTER_APPEND')
  })

  it('fails a waiting write when its topic is deleted', async () => {
    const { connect, simulation, run, timed, admin } = await start()
    await run(simulation.node(3).stop())
    const waiting = connect(via).send('a')
    await simulation.pass(500)
    await run(admin.deleteTopics([TOPIC]))
    const { result, ms } = await timed(waiting)
    expect(result).toBe('UNKNOWN_TOPIC_OR_PARTITION')
    expect(ms).toBeLessThan(500)
  })
})

it('lets a batch wait for its predecessor, which comes through another broker', async () => {
  const { connect, simulation, run } = await forwardingCluster()
  const id = { producerId: 7_000n, producerEpoch: 0 }
  await run(connect(1).send('a', { ...id, baseSequence: 0 }))
  const overtaking = connect(1).send('c', { ...id, baseSequence: 2 })
  await simulation.pass(200)
  expect(await run(Promise.all([connect(2).send('b', { ...id, baseSequence: 1 }), overtaking]))).toEqual([
    1, 2,
  ])
})

describe.each([1, 2])('a batch whose predecessor never comes, through broker %i', (via) => {
  async function start() {
    const cluster = await forwardingCluster()
    const connection = cluster.connect(via)
    const send = (values, baseSequence, more = {}) =>
      connection.send(values, { producerId: 7_000n, producerEpoch: 0, baseSequence, ...more })
    await cluster.run(send('a', 0))
    await cluster.simulation.pass(10)
    return { ...cluster, send }
  }

  it.each([1, 2, 3])(
    'is stored after a wait, and so is the next, with %i refused records',
    async (refused) => {
      const { send, timed, run, read, simulation } = await start()
      const { result, ms } = await timed(send(['b', 'c'], 1 + refused))
      expect(result).toBe(1)
      expect(Math.abs(ms - PREDECESSOR_WAIT_MS)).toBeLessThan(100)

      // kafkajs has taken back the numbers of the refused records.
      await simulation.pass(2)
      expect([await run(send('d', 3)), await run(send('e', 4))]).toEqual([3, 4])
      expect(await read()).toEqual([...'abcde'])
    },
  )

  it('is refused if it may be a delayed request', async () => {
    const { send, timed } = await start()
    const { result, ms } = await timed(send('b', 2, { timestampMs: 0 }))
    expect(result).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
    expect(ms).toBeLessThan(FORWARD_SEQUENCE_WAIT_MS + 200)
  })
})

it.each([1, 2])(
  'refuses a gap at once if the producer has raised its epoch, through broker %i',
  async (via) => {
    const { connect, run, timed } = await forwardingCluster()
    const connection = connect(via)
    await run(connection.send('a', { producerId: 7_000n, producerEpoch: 0, baseSequence: 0 }))
    const { result, ms } = await timed(
      connection.send('c', { producerId: 7_000n, producerEpoch: 1, baseSequence: 2 }),
    )
    expect(result).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
    expect(ms).toBeLessThan(500)
  },
)

it("applies the client's ACLs, needs only CLUSTER_ACTION of the broker, and lets no client claim to forward", async () => {
  const settings = { 'authorizer.class.name': 'StandardAuthorizer', 'allow.everyone.if.no.acl.found': 'true' }
  const { connect, simulation, run, admin, log } = await forwardingCluster({ settings })
  const onCluster = { principal: 'User:ANONYMOUS', resourceType: 'cluster', resourceName: 'kafka-cluster' }
  const write = {
    principal: 'User:ANONYMOUS',
    resourceType: 'topic',
    resourceName: TOPIC,
    operation: 'WRITE',
  }
  await run(
    admin.createAcls([
      ...[1, 2, 3].map((id) => ({ ...onCluster, operation: 'CLUSTER_ACTION', host: `node-${id}` })),
      { ...onCluster, operation: 'ALTER', host: 'client' },
      { ...write, host: 'client' },
    ]),
  )
  expect(await run(connect(2).send('a'))).toBe('TOPIC_AUTHORIZATION_FAILED')
  expect(log(2)).toMatch(/denied.*legacy/i)
  const request = {
    _unknownTaggedFields: writeForwardedClient('Produce', { principal: 'User:ANONYMOUS', address: 'client' }),
  }
  expect(await run(connect(1).send('b', { version: 11, request }))).toBe('CLUSTER_AUTHORIZATION_FAILED')

  await run(admin.createAcls([{ ...write, host: 'app' }]))
  const connection = connect(2)
  expect(await run(connection.send('c'))).toBe(0)

  // Broker 2 does not learn that the right was revoked.
  simulation.node(2).hangDisk(SYNCS)
  await run(connection.send('d', { partition: 1 }))
  await run(admin.deleteAcls([{ ...write, host: 'app' }]))
  expect(await run(connection.send('e'))).toBe('TOPIC_AUTHORIZATION_FAILED')
})

it("charges the client's quota, and not that of the forwarding broker", async () => {
  const { connect, run, timed, admin } = await forwardingCluster()
  const limit = (clientId) =>
    run(admin.alterQuotas([{ entity: { clientId }, values: { producer_byte_rate: 5_000 } }]))
  const sendTwice = async (connection) => {
    await connection.send('x'.repeat(80_000))
    await connection.send('x')
  }
  await limit('broker-2-forwarding')
  expect((await timed(sendTwice(connect(2)))).ms).toBeLessThan(500)
  await limit('app')
  expect((await timed(sendTwice(connect(2)))).ms).toBeGreaterThan(2_000)
})

describe.each([1, 2, 3])('when node %i is impaired', (id) => {
  it.each([
    ['hangs', (node) => node.hangDisk(SYNCS)],
    ['is full', (node) => node.fillDisk()],
  ])('kafkajs notices nothing of a disk that %s', async (_name, impair) => {
    const { simulation, application, partitions } = await forwardingCluster()
    const running = await application({ concurrency: 3, pauseMsMax: 200 })
    impair(simulation.node(id))
    await simulation.pass(15_000)
    expect(partitions(TOPIC).map(({ leader }) => leader)).not.toContain(id)
    expect(await running.stop()).toEqual([])
  })
})

describe('transactions', () => {
  it('complete through any broker, in old versions only', async () => {
    const { connect, run, read, transactional, admin } = await forwardingCluster()
    const { id, batch, begin, end, coordinatorId } = await transactional()
    expect(await run(begin(connect((coordinatorId % 3) + 1), 2))).toBe('NOT_COORDINATOR')
    for (const node of [1, 2, 3]) {
      const via = connect(node)
      expect(await run(begin(via))).toBe('NONE')
      await run(via.send(`${node}`, { ...batch, baseSequence: node - 1 }))
      expect(await run(via.request(addOffsetsToTxn, 1, { ...id, groupId: 'group' }))).toMatchObject({
        errorCode: 0,
      })
      const topics = [
        {
          name: TOPIC,
          partitions: [{ partitionIndex: 0, committedOffset: BigInt(node), committedMetadata: null }],
        },
      ]
      const committed = await run(via.request(txnOffsetCommit, 1, { ...id, groupId: 'group', topics }))
      expect(committed.topics[0].partitions[0].errorCode).toBe(0)
      expect(await run(end(node !== 2, via))).toBe('NONE')
    }
    expect(await read()).toEqual(['1', '3'])
    expect(await run(admin.listGroupOffsets('group', { requireStable: true }))).toMatchObject([{ offset: 3 }])
  })

  it('are verified and fenced as at the leader, with the codes of the old versions', async () => {
    const { connect, run, transactional } = await forwardingCluster()
    const { batch, begin, end, coordinatorId } = await transactional()
    expect(await run(connect(2).send('not added', { ...batch, baseSequence: 0 }))).toBe('INVALID_TXN_STATE')
    await transactional()
    const via = connect((coordinatorId % 3) + 1)
    expect(await run(begin(via))).toBe('INVALID_PRODUCER_EPOCH')
    expect(await run(end(true, via))).toBe('INVALID_PRODUCER_EPOCH')
    expect(await run(connect(2).send('zombie', { ...batch, baseSequence: 0 }))).toBe('INVALID_PRODUCER_EPOCH')
  })

  it('wait for a coordinator that cannot verify their write yet', async () => {
    const { connect, simulation, run, transactional, move } = await forwardingCluster({ extraBrokers: 1 })
    const { batch, begin } = await transactional()
    await run(begin())
    await move([4], 0, '__transaction_state')
    simulation.node(4).kill()
    const send = (version) => connect(1).send('a', { ...batch, baseSequence: 0, version })
    const waiting = send(7)
    expect(await run(send(8))).toBe('NOT_ENOUGH_REPLICAS')
    await simulation.pass(1_000)
    await simulation.start()
    expect(await run(waiting)).toBe(0)
  })

  it('do not inherit a write that was waiting when their predecessor aborted', async () => {
    const { connect, simulation, run, read, transactional } = await forwardingCluster({ extraBrokers: 1 })
    const { batch, begin, end } = await transactional()
    await run(begin())
    simulation.links.cut('node-4', 'node-1')
    // In a tunnel, the client has no other gateway, so its write keeps waiting.
    const send = (value) =>
      connect(4, 'app;sluice.address=node-4:9092').send(value, { ...batch, baseSequence: 0 })
    const waiting = send('aborted')
    await simulation.pass(50)
    await run(end(false))
    await run(begin())
    simulation.links.heal()
    expect(await run(waiting)).toBe('INVALID_TXN_STATE')
    await run(send('next'))
    await run(end(true))
    expect(await read()).toEqual(['next'])
  })

  it('continue through a coordinator whose disk hangs, which leaves lookups to the other brokers', async () => {
    const { connect, simulation, run, read, transactional } = await forwardingCluster()
    const { batch, begin, end, coordinatorId } = await transactional()
    const via = connect(coordinatorId)
    simulation.node(coordinatorId).hangDisk(SYNCS)
    expect(await run(begin(via))).toBe('NONE')

    const lookup = via.request(findCoordinator, 2, { key: 'payments', keyType: 1 })
    const refresh = via.request(metadata, 6, { topics: [{ name: TOPIC }], allowAutoTopicCreation: false })
    expect(await run(via.send('a', { ...batch, baseSequence: 0 }))).toBe(0)
    expect((await lookup).errorCode).toBe(errorCode.NOT_COORDINATOR)
    expect((await refresh).topics[0].errorCode).toBe(errorCode.NOT_LEADER_OR_FOLLOWER)
    expect(await run(end(true, via))).toBe('NONE')
    await expect(run(via.request(metadata, 6, { topics: null }))).rejects.toThrow('Closed connection')
    expect(await read()).toEqual(['a'])
  })
})
