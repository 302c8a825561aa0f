/** Sends with their own settings, whose records for a partition stay together, and the retry schedule. */
import { describe, expect, it } from 'vitest'
import { Cluster } from '../../../src/client/cluster.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { startAdmin } from '../admin/support.ts'
import { spyOn } from '../consumer/support.ts'
import { numbers, storedValues } from './support.ts'

const retrySchedule = {
  delayMs: (retryCount) => 1_000 * 2 ** retryCount,
  outageMs: 10_000,
  missingTopicMs: 7_000,
}

/** The producer is connected, and has written only to partition 2. */
async function start(overrides = {}, configs = {}, nodes = 1) {
  const { world, admin, settled } = await startAdmin({
    nodes,
    topics: [{ name: 't', partitions: 3, configs }],
  })
  const cluster = world.client('producer', { retryMs: 0 })
  const producer = new Producer(cluster, { idempotent: false }, undefined, {
    retrySchedule,
    retries: 2,
    ...overrides,
  })
  const send = (values, { topic = 't', partition = 0, choose = () => partition, ...settings } = {}) =>
    producer.sendAtomic({
      topic,
      records: values.map((value) => ({ value })),
      settings: { acks: -1, timeoutMs: 30_000, compression: 'none', ...settings },
      choosePartitions: (metadata) => values.map((_, index) => choose(index, metadata)),
    })
  await settled(send(['first'], { partition: 2 }))

  /** The base offset or error code of each send, and the whole seconds until the last has settled. */
  const outcomes = async (...sends) => {
    const startMs = world.nowMs
    const all = await settled(Promise.allSettled(sends))
    const results = all.map(({ value, reason }) => reason?.code ?? value[0].baseOffset)
    return { results, seconds: Math.floor((world.nowMs - startMs) / 1_000) }
  }
  return { world, admin, cluster, producer, settled, send, outcomes }
}

const partitionsOf = ({ body }) => body.topicData[0].partitionData.map(({ index }) => index)

it('shares a batch only between sends with equal settings, up to batchBytes', async () => {
  const { send, outcomes } = await start({ batchBytes: 200 })
  const requests = spyOn('Produce')
  const { results } = await outcomes(
    send(['a', 'b']),
    send(['c']),
    send(numbers(100)),
    send(['d']),
    send(['e'], { compression: 'gzip' }),
    send(['f'], { compression: 'gzip', acks: 1 }),
    send(['g'], { compression: 'gzip', acks: 1, timeoutMs: 7 }),
  )
  expect(results).toEqual([0, 2, 3, 103, 104, 105, 106])
  expect(requests.map(({ body }) => `${body.acks} ${body.timeoutMs}`)).toEqual([
    ...Array(4).fill('-1 30000'),
    '1 30000',
    '1 7',
  ])
})

it('takes turns between partitions that cannot share a request, and reports the backlog', async () => {
  const backlogs = []
  const onBacklog = (_, count) => backlogs.push(count)
  const { send, outcomes } = await start({ batchBytes: 1, maxInFlightRequests: 1, onBacklog })
  const requests = spyOn('Produce')
  await outcomes(...numbers(3).flatMap(() => [send(['a']), send(['b'], { partition: 1, acks: 1 })]))
  expect(requests.map(partitionsOf)).toEqual([[0], [1], [0], [1], [0], [1]])
  expect(backlogs).toEqual([3, 2, 1, 0])
})

it.each([false, true])('splits a refused batch only between sends (idempotent: %s)', async (idempotent) => {
  const { send, outcomes } = await start({ idempotent }, { 'max.message.bytes': '1000' })
  const large = 'x'.repeat(600)
  const calls = [numbers(9), [large, large], ['a'], [large, 'b'], ['c', large, large], [large]]
  const { results } = await outcomes(...calls.map((values) => send(values)))
  expect(results).toEqual([0, 'MESSAGE_TOO_LARGE', 9, 10, 'MESSAGE_TOO_LARGE', 12])
})

it('writes each send with acks=0 as its own batch, all in one turn', async () => {
  const backlogs = []
  const onBacklog = (_, count) => backlogs.push(count)
  const { world, send, outcomes, producer } = await start({ onBacklog }, { 'max.message.bytes': '100' })
  const sends = numbers(50).map((value) => send([value], { acks: 0 }))
  const bufferedBytes = sends[0].then(() => producer.bufferedBytes)
  await outcomes(...sends)
  expect([await bufferedBytes, backlogs]).toEqual([0, []])
  expect((await storedValues(world, 't')).filter((value) => value !== 'first')).toEqual(numbers(50))
})

it('reaches a topic that was created again, even with acks=0', async () => {
  const { world, admin, send, outcomes } = await start()
  await admin.deleteTopics(['t'])
  await admin.createTopics([{ name: 't' }])
  await outcomes(send(['a'], { acks: 0 }))
  expect(await storedValues(world, 't')).toEqual(['a'])
})

it('ignores bufferBytes, but refuses what no request can hold', async () => {
  const { send, outcomes } = await start({ bufferBytes: 1 })
  const { results } = await outcomes(send(['a']), send(Array(101).fill(Buffer.alloc(2 ** 20))), send(['b']))
  expect(results).toEqual([0, 'MESSAGE_TOO_LARGE', 1])
})

it('finds a new partition, and fails the sends to a missing one quickly, without reordering', async () => {
  const { admin, send, outcomes } = await start()
  await admin.createPartitions([{ topic: 't', count: 4 }])
  const spanning = (highest) => send(['a', 'b'], { choose: (index) => (index === 0 ? highest : 0) })
  expect(await outcomes(spanning(3), ...numbers(20).map(() => spanning(4)), send(['c']))).toEqual({
    results: [0, ...Array(20).fill('UNKNOWN_TOPIC_OR_PARTITION'), 1],
    seconds: 0,
  })
})

it('refreshes expired metadata before it chooses partitions, and goes on if that fails', async () => {
  const { world, admin, send, settled } = await start({ metadataMaxAgeMs: 5_000 })
  const sendToLast = async () =>
    (await settled(send(['v'], { choose: (_, { partitions }) => partitions.length - 1 })))[0].partition
  await admin.createPartitions([{ topic: 't', count: 4 }])
  expect(await sendToLast()).toBe(2)
  await world.advance(5_000)
  expect(await sendToLast()).toBe(3)
  await world.advance(5_000)
  world.fail('Metadata', { code: 'LEADER_NOT_AVAILABLE' })
  expect(await sendToLast()).toBe(3)
})

describe('a retry schedule', () => {
  it('spaces the requests of a batch', async () => {
    const { world, send, outcomes } = await start()
    const fault = world.fail('Produce', { code: 'NOT_ENOUGH_REPLICAS' })
    expect([await outcomes(send(['a'])), fault.count]).toEqual([
      { results: ['NOT_ENOUGH_REPLICAS'], seconds: 3 },
      3,
    ])
  })

  it('does not add up the retries of queued batches', async () => {
    const { world, send, outcomes } = await start({ batchBytes: 1 })
    const fault = world.fail('Produce', { code: 'NOT_ENOUGH_REPLICAS' })
    expect((await outcomes(...numbers(20).map((value) => send([value])))).seconds).toBe(12)
    expect(fault.count).toBe(12)
  })

  it('gives each send the whole outage time', async () => {
    const { world, send, outcomes } = await start()
    await world.kill(1)
    await world.advance(100)
    const early = [send(['a']), send(['b'], { acks: 0, partition: 1 }), send(['c'], { topic: 'other' })]
    await world.advance(9_000)
    const late = [send(['d']), send(['e'], { topic: 'other' })]
    const { results, seconds } = await outcomes(...early)
    expect(results).toEqual(Array(3).fill('CONNECTION_FAILED'))
    expect(seconds).toBeOneOf([1, 2])
    await world.restart(1)
    expect((await outcomes(...late)).results).toEqual([0, 0])
  })

  it('spends no retries while a partition has no leader', async () => {
    const { world, cluster, send, outcomes, settled } = await start({}, {}, 3)
    await world.kill(await settled(cluster.leader('t', 0)))
    world.fail('Metadata', { code: 'LEADER_NOT_AVAILABLE', times: 6 })
    expect((await outcomes(send(['a']))).results).toEqual([0])
  })

  it('limits the wait for a missing topic', async () => {
    const { send, outcomes } = await start({ allowAutoTopicCreation: false })
    expect(await outcomes(send(['a'], { topic: 'missing' }))).toEqual({
      results: ['UNKNOWN_TOPIC_OR_PARTITION'],
      seconds: expect.toBeOneOf([7, 8]),
    })
  })
})

it('warns once of each backlog beyond twice bufferBytes, and still sends it', async () => {
  const { world, settled } = await startAdmin({ nodes: 1, topics: [{ name: 't', partitions: 1 }] })
  const warnings = []
  const base = world.client().world
  const cluster = new Cluster(
    { ...base, warn: (text) => warnings.push(text) },
    { bootstrap: ['node-1:9092'] },
  )
  const producer = new Producer(cluster, { bufferBytes: 10_000 })
  const settings = { acks: -1, timeoutMs: 30_000, compression: 'none' }
  const request = {
    topic: 't',
    records: [{ value: 'x'.repeat(6_000) }],
    settings,
    choosePartitions: () => [0],
  }

  const counts = []
  for (const sends of [1, 4, 8, 8]) {
    await settled(Promise.all(Array.from({ length: sends }, () => producer.sendAtomic(request))))
    counts.push(warnings.length)
  }
  expect([counts, (await storedValues(world, 't')).length]).toEqual([[0, 0, 1, 2], 21])
})
