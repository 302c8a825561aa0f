/** Applications that share a budget of commits. */
import { expect, it } from 'vitest'
import { CommitBudget } from '../../src/streams/runtime/commit-budget.ts'
import { clicks, counting, ONE_PARTITION, simulated } from './support.ts'

/** Stands for other applications that commit all the time. */
function crowded() {
  const budget = new CommitBudget()
  for (const other of Array.from({ length: 30 }, () => ({})))
    for (let commits = 0; commits < 10; commits++) budget.onCommitted(other)
  return budget
}

async function started(commitBudget) {
  const cluster = await simulated(ONE_PARTITION)
  const { streams } = cluster.start(counting(), { commitBudget })
  await cluster.until(() => streams.state === 'running')
  let sent = 0
  const trickle = async (count, before = (_index) => {}) => {
    for (let index = 0; index < count; index++, sent++) {
      before(index)
      await cluster.send(clicks, { key: 'a', value: 1 })
      await cluster.world.advance(50)
    }
  }
  /** Resolves to the virtual time that it took. */
  const drain = async () => {
    let waitedMs = 0
    for (; cluster.received.length < sent && waitedMs < 30_000; waitedMs += 10)
      await cluster.world.advance(10)
    expect(cluster.received).toEqual(Array.from({ length: sent }, (_, index) => `a=${index + 1}`))
    return waitedMs
  }
  return { ...cluster, streams, trickle, drain }
}

it.each([
  ['alone', () => new CommitBudget(), 60, 110],
  ['among many', crowded, 20, 35],
])('commits a steady trickle %s, and emits every update', async (_, budget, least, most) => {
  const { streams, trickle, drain } = await started(budget())
  await trickle(200)
  await drain()
  expect(streams.metrics().commits).toBeGreaterThanOrEqual(least)
  expect(streams.metrics().commits).toBeLessThanOrEqual(most)
})

it('does not delay a record on a quiet stream, also after a busy time', async () => {
  const { world, trickle, drain } = await started(crowded())
  await trickle(60)
  await world.advance(1_500)
  for (let round = 0; round < 12; round++) {
    await trickle(1)
    expect(await drain()).toBeLessThan(150)
    await world.advance(330)
  }
})

it('emits every update once if commits fail while outputs are held', async () => {
  const { world, streams, trickle, drain } = await started(crowded())
  await trickle(200, (index) => {
    if (index % 50 === 45) world.fail('TxnOffsetCommit', { code: 'ILLEGAL_GENERATION', times: 1 })
  })
  await drain()
  expect(streams.metrics().retries).toBeGreaterThan(1)
})

it('commits the held outputs when it stops, and leaves the budget', async () => {
  const budget = crowded()
  const { world, streams, trickle, drain } = await started(budget)
  await trickle(63)
  await world.settled(streams.close())
  await drain()

  const alone = new CommitBudget()
  const other = await started(alone)
  await other.trickle(40)
  expect(alone.intervalMs).toBe(25)
  await other.world.settled(other.streams.close())
  expect(alone.intervalMs).toBe(0)
})

it('emits every update once if the group rebalances while outputs are held', async () => {
  const { start, streams, trickle, drain } = await started(crowded())
  await trickle(160, (index) => {
    if (index % 50 === 45) start(counting(), { commitBudget: crowded() })
  })
  await drain()
  expect(streams.metrics().rebalances).toBeGreaterThan(2)
})
