/** What the producer guarantees and reports when requests fail. */
import { expect, it } from 'vitest'
import { listReassignments } from '../../../src/client/admin/cluster/cluster.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { type SimulatedCluster, startSimulation } from '../../../src/embedded/start-simulation.ts'
import { createTopic, deleteTopic, reassign } from '../admin-calls.ts'
import { numbers, observedProducer, storedValues } from './support.ts'

/** Each record is a batch of its own, and the first is already acknowledged, so the next five go out together. */
async function pipelined(world: SimulatedCluster, options = {}) {
  const observed = observedProducer(world, { batchBytes: 1, ...options })
  await world.settled(observed.producer.send('orders', { value: '0' }))
  const sendUpTo = (count: number) =>
    numbers(count)
      .slice(1)
      .map((value) => observed.producer.send('orders', { value }))
  return { ...observed, sendUpTo }
}

it.each([
  ['NOT_LEADER_OR_FOLLOWER', false],
  ['NOT_ENOUGH_REPLICAS', false],
  ['REQUEST_TIMED_OUT', true],
  ['OUT_OF_ORDER_SEQUENCE_NUMBER', false],
  ['UNKNOWN_PRODUCER_ID', false],
] as const)('neither reorders nor repeats records after %s', async (code, executed) => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { producer, sendUpTo } = await pipelined(world)
  const fault = world.fail('Produce', { code, executed, times: 1 })
  const sent = await world.settled(Promise.all(sendUpTo(12)))
  expect(sent.map(({ offset }) => String(offset))).toEqual(numbers(12).slice(1))
  expect([await storedValues(world), fault.count, producer.bufferedBytes]).toEqual([numbers(12), 1, 0])
})

it('stores each record once and in order while leaders are killed', async () => {
  await using world = await startSimulation({ nodes: 3, topics: ['orders'] })
  const { producer, cluster } = await pipelined(world)
  const sends = []
  for (const value of numbers(61).slice(1)) {
    sends.push(producer.send('orders', { value }))
    if (sends.length % 20 !== 0) continue
    await world.advance(3)
    const leader = await world.settled(cluster.leader('orders', 0))
    await world.kill(leader)
    await world.settled(Promise.all(sends))
    await world.restart(leader)
    await world.advance(5_000)
  }
  expect(await storedValues(world)).toEqual(numbers(61))
})

it('follows the hint of a former leader without waiting for metadata', async () => {
  await using world = await startSimulation({ nodes: 2, topics: [{ name: 'orders', replicationFactor: 1 }] })
  const { producer, requests } = await pipelined(world)
  const admin = world.client()
  const former = requests[0].nodeId
  await world.settled(reassign(admin, [{ topic: 'orders', partition: 0, replicas: [3 - former] }]))
  while ((await world.settled(listReassignments(admin))).length > 0) await world.advance(100)
  world.fail('Metadata', { topic: 'orders', code: 'LEADER_NOT_AVAILABLE' })
  await world.settled(producer.send('orders', { value: '1' }))
  expect(requests.map(({ nodeId }) => nodeId)).toEqual([former, former, 3 - former])
})

it('fails only the refused batch, and sends those behind it in a new epoch', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { sendUpTo } = await pipelined(world)
  world.fail('Produce', { code: 'INVALID_RECORD', times: 1 })
  const [first, ...others] = await world.settled(Promise.allSettled(sendUpTo(9)))
  expect(first).toMatchObject({
    reason: { code: 'INVALID_RECORD', retriable: false, mayHaveBeenWritten: false },
  })
  expect(others.every(({ status }) => status === 'fulfilled')).toBe(true)
  expect(await storedValues(world)).toEqual(numbers(9).toSpliced(1, 1))
})

it('splits a batch that is too large, down to the record that is', async () => {
  await using world = await startSimulation({
    topics: [{ name: 'orders', configs: { 'max.message.bytes': 1_000 } }],
  })
  const { producer, requests } = observedProducer(world)
  const values = numbers(60).map((value) => value.padEnd(value === '17' ? 2_000 : 100))
  const failure = await world
    .settled(
      producer.send(
        'orders',
        values.map((value) => ({ value })),
      ),
    )
    .catch((error) => error)
  expect(failure).toMatchObject({ code: 'MESSAGE_TOO_LARGE', mayHaveBeenWritten: true })
  expect(failure.results.map((result) => result.offset ?? result.mayHaveBeenWritten)).toEqual(
    numbers(59).map(Number).toSpliced(17, 0, false),
  )
  expect([await storedValues(world), producer.bufferedBytes]).toEqual([values.toSpliced(17, 1), 0])
  requests.length = 0
  await world.settled(
    producer.send(
      'orders',
      values.slice(20).map((value) => ({ value })),
    ),
  )
  expect(
    requests.reduce((sum, { batches }) => sum + batches[0].records, 0),
    'no second split',
  ).toBe(40)
})

it('gives up at the delivery timeout, and says whether the record may have been written', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { producer } = await pipelined(world, { deliveryTimeoutMs: 2_000 })
  const send = (value: string) => world.settled(producer.send('orders', { value }))
  const refusals = world.fail('Produce', { code: 'NOT_ENOUGH_REPLICAS' })
  const startMs = world.nowMs
  await expect(send('refused')).rejects.toMatchObject({
    code: 'TIMED_OUT',
    mayHaveBeenWritten: false,
    cause: { code: 'NOT_ENOUGH_REPLICAS' },
  })
  expect(Math.abs(world.nowMs - startMs - 2_000)).toBeLessThan(5)
  refusals.end()
  world.delay('Produce', { ms: 3_000, times: 1 })
  await expect(send('late')).rejects.toMatchObject({ code: 'TIMED_OUT', mayHaveBeenWritten: true })
  await send('next')
  expect(await storedValues(world)).toEqual(['0', 'late', 'next'])
})

it('bounds its memory behind a dead broker, and catches up afterwards', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { producer } = await pipelined(world, { batchBytes: 2_000, bufferBytes: 10_000 })
  await world.kill(1)
  const values = numbers(1_000).slice(1)
  const outcomes = Promise.allSettled(values.map((value) => producer.send('orders', { value })))
  let isReady = false
  const ready = producer.ready().then(() => {
    isReady = true
  })
  await world.advance(20_000)
  expect([producer.hasRoom, isReady, producer.bufferedBytes < 20_500]).toEqual([false, false, true])
  await world.restart(1)
  await world.settled(ready)
  const accepted = (await world.settled(outcomes)).findIndex(({ status }) => status === 'rejected')
  expect((await outcomes).at(-1)).toMatchObject({
    reason: { code: 'BUFFER_FULL', mayHaveBeenWritten: false },
  })
  expect(accepted).toBeGreaterThan(100)
  expect(await storedValues(world)).toEqual(numbers(1 + accepted))
})

it('sends an array that is larger than its buffer', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const producer = new Producer(world.client(), { bufferBytes: 1_000, lingerMs: 60_000 })
  const sending = producer.send(
    'orders',
    numbers(500).map((value) => ({ value })),
  )
  expect((await world.settled(sending)).at(-1)).toMatchObject({ offset: 499 })
})

it('reports a missing topic or partition without holding up the others', async () => {
  await using world = await startSimulation({
    topics: ['orders'],
    configs: { 'auto.create.topics.enable': false },
  })
  const producer = new Producer(world.client())
  const missing = Promise.allSettled([
    producer.send('nowhere', { value: '' }),
    producer.send('orders', { value: '', partition: 9 }),
  ])
  const startMs = world.nowMs
  await world.settled(producer.send('orders', { value: 'a' }))
  expect(world.nowMs - startMs).toBeLessThan(500)
  expect(await world.settled(missing)).toMatchObject([
    { reason: { message: 'topic nowhere does not exist', retriable: false } },
    { reason: { message: 'topic orders has no partition 9', mayHaveBeenWritten: false } },
  ])
})

it('continues in a topic that was deleted and created again', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { sendUpTo } = await pipelined(world)
  const admin = world.client()
  await world.settled(deleteTopic(admin, 'orders'))
  await world.settled(
    createTopic(admin, { name: 'orders', partitions: 1, replicationFactor: 1, configs: {} }),
  )
  await world.settled(Promise.all(sendUpTo(8)))
  expect(await storedValues(world)).toEqual(numbers(8).slice(1))
})

it('retries a failed request for a producer id, and reports a refused one', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const producer = new Producer(world.client())
  const send = () => world.settled(producer.send('orders', { value: 'a' }))
  world.fail('InitProducerId', { code: 'CLUSTER_AUTHORIZATION_FAILED', times: 1 })
  await expect(send()).rejects.toMatchObject({
    code: 'CLUSTER_AUTHORIZATION_FAILED',
    mayHaveBeenWritten: false,
  })
  world.fail('InitProducerId', { code: 'COORDINATOR_LOAD_IN_PROGRESS', times: 3 })
  expect(await send()).toMatchObject({ offset: 0 })
})

it('withdraws a waiting record when its signal aborts', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const producer = new Producer(world.client())
  const controller = new AbortController()
  const withdrawn = producer.send('orders', { value: 'withdrawn' }, controller)
  const kept = producer.send('orders', { value: 'kept' })
  controller.abort(new Error('never mind'))
  await expect(withdrawn).rejects.toThrow('never mind')
  await world.settled(kept)
  expect(await storedValues(world)).toEqual(['kept'])
})

it('flushes when it closes, and leaves no timer', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { producer, timers } = observedProducer(world, { lingerMs: 60_000 })
  const sending = producer.send('orders', { value: 'last' })
  await world.settled(producer.close())
  await world.advance(100)
  expect([await sending, timers.size]).toMatchObject([{ offset: 0 }, 0])
  await expect(producer.send('orders', { value: '' })).rejects.toMatchObject({ code: 'CLOSED' })
})

it('stops waiting for a dead broker when the signal of close aborts', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { producer, timers, sendUpTo } = await pipelined(world)
  await world.kill(1)
  const outcomes = Promise.allSettled(sendUpTo(3))
  await world.advance(3_000)
  await world.settled(producer.close({ signal: AbortSignal.abort() }))
  expect(await outcomes).toMatchObject([{ reason: { code: 'CLOSED' } }, { reason: { code: 'CLOSED' } }])
  await world.advance(1_100)
  expect(timers.size).toBe(0)
})
