/** A broker that retries a write neither stores it twice nor drops it. */

import { describe, expect, it } from 'vitest'
import {
  writeAppendAttempts,
  writeForwardContext,
  writeForwardedClient,
} from '../../../src/protocol/extensions/forwarding-tags.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { itIsKnownToFail } from '../../support/known-failure.ts'
import { forwardingCluster, TOPIC } from './support.ts'

const MAY_BE_STORED = 'REQUEST_TIMED_OUT'

/** Node 4 has no replica, so its links carry only what it forwards to node 1. */
async function start(configs = {}) {
  const cluster = await forwardingCluster({ extraBrokers: 1, configs })
  const connection = cluster.connect(4)
  await cluster.run(connection.send('first'))
  return { ...cluster, connection }
}

describe.each([
  ['as sent', {}],
  ['recompressed', { 'compression.type': 'gzip', 'message.timestamp.type': 'LogAppendTime' }],
])('without a response from a leader that stores records %s', (_name, configs) => {
  it('leaves the retry of a stored write to the client when the leader is killed', async () => {
    const { connection, simulation, run, read } = await start(configs)
    simulation.links.cut('node-1', 'node-4')
    const sends = [connection.send('a'), connection.send('b', { partition: 1 })]
    await simulation.pass(100)
    sends.push(connection.send('c'))
    simulation.node(1).kill()
    const results = await run(Promise.all(sends))
    expect(await read()).toEqual(['first', 'a', 'c'])
    expect(results).toEqual([MAY_BE_STORED, 0, 2])
  })

  it('does the same when only the connection breaks', async () => {
    const { connection, simulation, run, read } = await start(configs)
    simulation.network.breakSome('node-1', 1)
    const result = await run(connection.send('a'))
    expect(await read()).toEqual(['first', 'a'])
    expect(result).toBe(MAY_BE_STORED)
  })

  it('stores a write that did not arrive, although equal records precede it', async () => {
    const { connection, simulation, run, read } = await start(configs)
    await run(connection.send('a', { timestampMs: 1 }))
    await run(connection.send('b', { timestampMs: 2 }))
    simulation.node(1).losePower()
    expect(await run(connection.send('a', { timestampMs: 2 }))).toBe(3)
    expect(await read()).toEqual(['first', 'a', 'b', 'a'])
  })
})

it('does not acknowledge a write because of an equal batch, which another send may have stored', async () => {
  const { connection, connect, simulation, run } = await start()
  await run(connect(1).send('tick', { timestampMs: 1 }))
  simulation.node(1).losePower()
  expect(await run(connection.send('tick', { timestampMs: 1 }))).toBe(MAY_BE_STORED)
})

it.each([1, 4])('does not append again what a slow disk had not written, through broker %i', async (via) => {
  const { connect, simulation, run, read, admin, partitions, until } = await start()
  const { leaderEpoch } = partitions(TOPIC)[0]
  const value = 'a'.padEnd(300_000)
  simulation.node(1).hangDisk(['write'])
  const sent = connect(via).send(value)
  await simulation.pass(50)
  const shrinking = admin.alterReassignments([{ topic: TOPIC, partition: 0, replicas: [1, 2] }])
  await until('a new leader epoch', 2_000, () => partitions(TOPIC)[0].leaderEpoch > leaderEpoch)
  await simulation.pass(200)
  simulation.node(1).resumeDisk()
  await run(shrinking)
  const result = await run(sent)
  expect(await read()).toEqual(['first', 'a'])
  expect(result).toBe(1)
})

describe('the retry of an idempotent write, after five later batches through another broker', () => {
  const LOG_APPEND_TIME = { 'message.timestamp.type': 'LogAppendTime' }

  /** Node 4 gets no response for `w`, which has sequence 10. `cut` is the link that breaks. */
  async function overtake({
    sequences,
    configs = {},
    aheadMs = 0,
    isTransactional = false,
    beginsWithStored = false,
    cut = ['node-1', 'node-4'],
  }) {
    const { connect, simulation, run, read, transactional } = await forwardingCluster({ nodes: 4, configs })
    const transaction = isTransactional ? await transactional() : null
    if (transaction !== null) await run(transaction.begin())
    const producer = transaction?.batch ?? { producerId: 7_000n, producerEpoch: 0 }
    const { clock } = simulation.client('clock').world
    const send = (connection, value, baseSequence) =>
      connection.send(value, { ...producer, baseSequence, timestampMs: clock.wallMs() + aheadMs })
    const [gateway, other] = [connect(4), connect(2)]
    await run(send(gateway, Array(10).fill('first'), 0))

    simulation.links.cut(...cut)
    const sent = beginsWithStored ? send(gateway, ['first', 'w'], 9) : send(gateway, 'w', 10)
    for (const [index, sequence] of sequences.entries()) {
      await simulation.pass(5)
      await run(send(other, 'abcdef'[index], sequence))
    }
    await simulation.pass(2_500)
    simulation.links.heal()
    const result = await run(sent)
    if (transaction !== null) await run(transaction.end(true))
    return { result, values: (await read()).slice(10).join('') }
  }

  it.each([
    ['follow it', { sequences: [11, 12, 13, 14, 15] }],
    [
      'follow it, with a clock that is ahead',
      { sequences: [11, 12, 13, 14, 15], configs: LOG_APPEND_TIME, aheadMs: 200 },
    ],
    ['reuse its sequence', { sequences: [10, 11, 12, 13, 14] }],
    ['end just before its sequence', { sequences: [5, 6, 7, 8, 9] }],
    ['follow it in its transaction', { sequences: [11, 12, 13, 14, 15], isTransactional: true }],
    ['reuse its sequence in its transaction', { sequences: [10, 11, 12, 13, 14], isTransactional: true }],
  ])('is acknowledged and stored once if they %s', async (_name, options) => {
    expect(await overtake(options)).toEqual({ result: 10, values: 'wabcde' })
  })

  it('is appended if the first attempt did not arrive', async () => {
    const options = { sequences: [10, 11, 12, 13, 14], cut: ['node-4', 'node-1'] }
    expect(await overtake(options)).toEqual({ result: 15, values: 'abcdew' })
  })

  // The leader appended only the records that it lacked, and the search looks for the whole batch.
  itIsKnownToFail(
    'is stored once if its first records were stored before',
    "expected 'wabcdefirstw' to be 'wabcde'",
    async () => {
      const { values } = await overtake({ sequences: [4, 5, 6, 7, 8], beginsWithStored: true })
      expect(values).toBe('wabcde')
    },
  )
})

it('keeps pipelined idempotent writes going if the search reaches before the log start', async () => {
  const { connect, simulation, run, admin } = await forwardingCluster({
    extraBrokers: 1,
    configs: { 'segment.bytes': '1048576' },
  })
  const send = (connection, baseSequence) =>
    connection.send('a', { producerId: 7_000n, producerEpoch: 0, baseSequence })
  const [leader, gateway] = [connect(1), connect(4)]
  for (let count = 0; count < 4; count++) await run(leader.send('x'.repeat(6e5)))
  for (let sequence = 0; sequence < 6; sequence++) await run(send(leader, sequence))
  await run(admin.deleteRecords([{ topic: TOPIC, partition: 0, offset: 4 }]))
  await simulation.pass(400_000)
  // Opens the gateway's connection. A write with acks=1 gives it no lower bound for the search.
  await run(gateway.send('b', { request: { acks: 1 } }))

  simulation.node(1).losePower()
  const sends = [6, 7, 8].map((sequence) => send(gateway, sequence))
  expect(await run(Promise.all(sends))).toEqual([11, 12, 13])
})

it('stores a recent batch of an aborted transaction again, although a search would find it', async () => {
  const { connect, simulation, run, read, transactional } = await forwardingCluster({ extraBrokers: 1 })
  const { batch, begin, end } = await transactional()
  const send = (connection) => connection.send('w', { ...batch, baseSequence: 0, timestampMs: 1 })
  const gateway = connect(4)
  await run(begin())
  await run(send(connect(1)))
  await run(end(false))
  await simulation.pass(100)
  await run(begin())
  await run(gateway.send('a', { request: { acks: 1 } }))
  await simulation.pass(100)

  simulation.node(1).losePower()
  const result = await run(send(gateway))
  await run(end(true, connect(2)))
  expect({ result, values: await read() }).toEqual({ result: 3, values: ['a', 'w'] })
})

describe('a leader', () => {
  const inDoubt = (requestId, leaderEpoch = 0) => ({ leaderEpoch, offset: 0, isExact: false, requestId })
  const appendedAt = (offset, leaderEpoch = 0) => ({ leaderEpoch, offset, isExact: true, requestId: 0 })

  async function startLeader() {
    const cluster = await forwardingCluster()
    const [{ topicId }] = await cluster.run(cluster.admin.describeTopics([TOPIC]))
    // The write is older than the leader's last heartbeat.
    const context = writeForwardContext({ topicId, waitedMs: 1_000, reusesSequences: false })
    /** Plays the forwarding broker. The last attempt is this one. */
    function forward(value: string, attempts, node = 1, producer = null) {
      const records = buildBatch([{ key: null, timestampMs: 1, value: Buffer.from(value) }], {
        compression: 'none',
        ...producer,
      })
      const partitionData = [
        { index: 0, records, _unknownTaggedFields: writeAppendAttempts(attempts, producer !== null) },
      ]
      const request = {
        ...producer?.request,
        topicData: [{ name: TOPIC, partitionData, _unknownTaggedFields: context }],
        _unknownTaggedFields: writeForwardedClient('Produce', {
          principal: 'User:ANONYMOUS',
          address: 'app',
        }),
      }
      return cluster.run(cluster.connect(node).send([value], { version: 11, request }))
    }
    return { ...cluster, forward }
  }

  it('refuses a request that its retry has overtaken, or that was meant for another leader epoch', async () => {
    const { forward, read } = await startLeader()
    expect(await forward('a', [inDoubt(1), inDoubt(2)])).toBe(0)
    expect(await forward('a', [inDoubt(1)])).toBe('NOT_LEADER_OR_FOLLOWER')
    expect(await forward('b', [inDoubt(3, 1)])).toBe('NOT_LEADER_OR_FOLLOWER')
    expect(await read()).toEqual(['a'])
  })

  it('finds an append before the latest one, and appends where other records have taken the offset', async () => {
    const { forward, read, move, partitions } = await startLeader()
    await forward('a', [inDoubt(1)])
    await move([2, 3, 1])
    const { leaderEpoch } = partitions(TOPIC)[0]
    expect(await forward('a', [appendedAt(0), appendedAt(5), inDoubt(2, leaderEpoch)], 2)).toBe(0)
    expect(await forward('b', [appendedAt(0), inDoubt(3, leaderEpoch)], 2)).toBe(1)
    expect(await read()).toEqual(['a', 'b'])
  })

  it('acknowledges an equal batch of the open transaction, and refuses one of an aborted transaction for good', async () => {
    const { forward, transactional, run, simulation } = await startLeader()
    const transaction = await transactional()
    let requestId = 0
    const send = (value, baseSequence, earlier = []) =>
      forward(value, [...earlier, inDoubt(++requestId)], 1, { ...transaction.batch, baseSequence })
    const retry = () => send('w', 0, [inDoubt(++requestId)])

    await run(transaction.begin())
    for (const [sequence, value] of [...'wabcde'].entries()) await send(value, sequence)
    const whileOpen = await retry()

    await run(transaction.end(false))
    await simulation.pass(100)
    await run(transaction.begin())
    const afterAbort = await retry()
    await send('f', 6)
    const inNextTransaction = await retry()

    expect({ whileOpen, afterAbort, inNextTransaction }).toEqual({
      whileOpen: 0,
      afterAbort: 'INVALID_TXN_STATE',
      inNextTransaction: 'INVALID_TXN_STATE',
    })
  })

  async function startLongLog() {
    const cluster = await startLeader()
    for (const node of cluster.simulation.nodes) node.disk.capacityBytes = 8 * limits.forwardSearchBytesMax
    const connection = cluster.connect(1)
    let endOffset = 0
    while (endOffset * 1e6 < 1.2 * limits.forwardSearchBytesMax)
      endOffset = 1 + (await cluster.run(connection.send('x'.repeat(1e6))))
    return { ...cluster, endOffset }
  }

  it('appends nothing if the search exceeds its budget', async () => {
    const { forward } = await startLongLog()
    expect(await forward('a', [inDoubt(1), inDoubt(2)])).toBe('DUPLICATE_SEQUENCE_NUMBER')
  })

  it('leaves an idempotent write to its sequence numbers if the search exceeds its budget', async () => {
    const { forward, endOffset } = await startLongLog()
    let requestId = 0
    const retry = (baseSequence) =>
      forward('a', [inDoubt(++requestId), inDoubt(++requestId)], 1, {
        producerId: 7_000n,
        producerEpoch: 0,
        baseSequence,
      })
    for (let sequence = 0; sequence < 5; sequence++) expect(await retry(sequence)).toBe(endOffset + sequence)

    expect(await retry(4)).toBe(endOffset + 4)
    expect(await retry(5)).toBe(endOffset + 5)
    expect(await retry(0)).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER')
  })
})

it('hides the attempts of an idempotent write from release 0.4, which reads only tag 10002', () => {
  const attempts = [{ leaderEpoch: 0, offset: 0, isExact: false, requestId: 1 }]
  const tagOf = (isIdempotent) => writeAppendAttempts(attempts, isIdempotent)[0].tag
  expect({ plain: tagOf(false), idempotent: tagOf(true) }).toEqual({ plain: 10_002, idempotent: 10_003 })
})
