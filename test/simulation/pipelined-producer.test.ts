/** The pipelined producer stays within the broker's deduplication window of five batches (KIP-98). */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/testing.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { History } from '../../src/simulation/history.ts'
import { PipelinedProducer } from '../../src/simulation/workload/pipelined-producer.ts'

/** The number of batches per producer that a broker keeps. */
const WINDOW_BATCHES = 5
const ROUNDS = 20
const STEPS = 150

it('never sends beyond the deduplication window of an unacknowledged batch', async () => {
  await using cluster = await startSimulation({ topics: ['orders'] })
  const history = new History()
  const random = new SeededRandom(1).stream('wp')
  const where = { name: 'wp', topic: 'orders', partition: 0 }
  const writer = new PipelinedProducer(cluster.client('wp', { retryMs: 1_500 }), history, random, where)
  let isOver = false
  const running = writer.run(() => isOver)
  cluster.delay('Produce', { ms: 20 })
  let widest = 0
  for (let round = 0; round < ROUNDS; round++) {
    cluster.fail('Produce', { code: 'REQUEST_TIMED_OUT', executed: true, times: 1 })
    for (let step = 0; step < STEPS; step++) {
      await cluster.advance(5)
      const first = history.sends.findIndex(({ outcome }) => outcome === 'pending')
      if (first >= 0) widest = Math.max(widest, history.sends.length - first)
    }
  }
  isOver = true
  await cluster.settled(running)
  expect(history.sends.filter(({ outcome }) => outcome !== 'acknowledged')).toEqual([])
  expect(history.sends.length).toBeGreaterThan(ROUNDS)
  expect(widest).toBe(WINDOW_BATCHES)
})
