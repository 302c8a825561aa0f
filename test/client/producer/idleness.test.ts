/** What a producer keeps alive while it is idle, and what it forgets. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { ProducerFencedError } from '../../../src/client/client-error.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { lowerLimits } from '../../services/limits.ts'
import { observedProducer, storedValues } from './support.ts'

const EXPIRY_MS = 4_000

async function start() {
  const world = await startSimulation({
    nodes: 1,
    topics: ['orders', 'other'].map((name) => ({ name, partitions: 1 })),
    configs: {
      'transactional.id.expiration.ms': EXPIRY_MS,
      'transaction.remove.expired.transaction.cleanup.interval.ms': 500,
    },
  })
  onTestFinished(() => world.close())
  const idle = (ms) => world.settled(world.client().pause(ms))
  const commit = (producer, value, topic = 'orders') =>
    world.settled(producer.transaction((transaction) => transaction.send(topic, { value })))
  return { world, idle, commit }
}

function forgetTopicsAfter(ms) {
  lowerLimits(limits, { producerTopicIdleMs: ms })
}

describe.each([true, false])(
  'a transactional producer with forceClassicProtocol %s',
  (forceClassicProtocol) => {
    const options = { transactionalId: 'app', forceClassicProtocol, keepAliveMs: EXPIRY_MS / 2 }

    it('keeps its id alive, and has no timer once it is closed', async () => {
      const { world, idle, commit } = await start()
      const { producer, timers } = observedProducer(world, options)
      await commit(producer, 'a')
      await idle(3 * EXPIRY_MS)
      await commit(producer, 'b')
      await world.settled(producer.close())
      expect([await storedValues(world), timers.size]).toEqual([['a', 'b'], 0])
    })

    it('continues after a renewal whose response was lost', async () => {
      const { world, idle, commit } = await start()
      const producer = new Producer(world.client(undefined, { retryMs: 0 }), options)
      await world.settled(new Producer(world.client(), options).initTransactions())
      await commit(producer, 'a')
      const lost = world.fail('InitProducerId', { code: 'REQUEST_TIMED_OUT', executed: true, times: 2 })
      while (lost.count < 2) await idle(50)
      await commit(producer, 'b')
      expect(await storedValues(world)).toEqual(['a', 'b'])
    })

    it('keeps its id alive through empty transactions', async () => {
      const { world, idle, commit } = await start()
      const producer = new Producer(world.client(), options)
      for (let count = 0; count < 24; count++) {
        const transaction = await world.settled(producer.beginTransaction())
        await idle(EXPIRY_MS / 8)
        await world.settled(transaction.commit())
      }
      await commit(producer, 'a')
      expect(await storedValues(world)).toEqual(['a'])
    })

    it('continues after a renewal was refused for a while', async () => {
      const { world, idle, commit } = await start()
      const producer = new Producer(world.client(), options)
      await commit(producer, 'a')
      const refused = world.fail('InitProducerId', {
        code: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
        times: 1,
      })
      await idle(2 * EXPIRY_MS)
      await commit(producer, 'b')
      expect([refused.count, await storedValues(world)]).toEqual([1, ['a', 'b']])
    })

    it('stays fenced after the id of its successor has expired', async () => {
      const { world, idle, commit } = await start()
      const [fenced, successor] = [1, 2].map(() => new Producer(world.client(), options))
      await commit(fenced, 'a')
      await commit(successor, 'b')
      await world.settled(successor.close())
      await idle(3 * EXPIRY_MS)
      await expect(commit(fenced, 'c')).rejects.toBeInstanceOf(ProducerFencedError)
    })

    it.each([
      ['a transaction', 100 * EXPIRY_MS],
      ['a renewal', 4 * EXPIRY_MS],
    ])('is unusable once %s finds its id expired, and says why', async (_, keepAliveMs) => {
      const { world, idle, commit } = await start()
      const producer = new Producer(world.client(), { ...options, keepAliveMs })
      await commit(producer, 'a')
      await idle(5 * EXPIRY_MS)
      const expired = {
        code: 'INVALID_PRODUCER_ID_MAPPING',
        message: expect.stringMatching(/expired.* \d\d? s ago/),
      }
      await expect(commit(producer, 'b')).rejects.toMatchObject(expired)
      await expect(commit(producer, 'b')).rejects.toMatchObject(expired)
    })

    it('loses no record of a topic that it has forgotten', async () => {
      forgetTopicsAfter(100)
      const { world, idle, commit } = await start()
      const cluster = world.client()
      const producer = new Producer(cluster, { ...options, keepAliveMs: 3_600_000 })
      await commit(producer, 'a')
      await world.settled(
        producer.transaction(async (transaction) => {
          await transaction.send('orders', { value: 'b' })
          await cluster.pause(200)
          await transaction.send('other', { value: 'x' })
          await transaction.send('orders', { value: 'c' })
        }),
      )
      for (const value of ['y', 'z']) {
        await idle(200)
        await commit(producer, value, 'other')
      }
      expect(cluster.cachedTopic('orders')).toBeUndefined()
      await commit(producer, 'd')
      expect(await storedValues(world)).toEqual(['a', 'b', 'c', 'd'])
    })
  },
)

it('an idempotent producer forgets idle topics except pinned ones, and loses no later record', async () => {
  forgetTopicsAfter(100)
  const { world, idle } = await start()
  const cluster = world.client()
  const producer = new Producer(cluster)
  const send = (topic, value) => world.settled(producer.send(topic, { value }))
  await send('pinned', 'x')
  producer.pinTopic('pinned', cluster.cachedTopic('pinned').topicId)

  for (const value of ['a', 'b', 'c']) {
    await send('orders', value)
    await send('other', 'x')
    expect(cluster.cachedTopic('orders')).toBeDefined()
    await idle(200)
    await send('other', 'x')
    expect(['orders', 'pinned'].filter((topic) => cluster.cachedTopic(topic))).toEqual(['pinned'])
  }
  expect(await storedValues(world)).toEqual(['a', 'b', 'c'])
})
