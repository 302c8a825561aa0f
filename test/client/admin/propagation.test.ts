/** Waiting for all brokers to apply a change of topics. */
import { expect, it } from 'vitest'
import { awaitPropagation } from '../../../src/client/admin/propagation.ts'
import { startAdmin } from './support.ts'

async function start(nodes = 3) {
  const { world, cluster, settled } = await startAdmin({ nodes, topics: ['t'] })
  await settled(cluster.refresh([]))
  const wait = async () => {
    const startMs = world.nowMs
    const isApplied = await settled(
      awaitPropagation(cluster, ['t'], ({ errorCode }) => errorCode === 0, 1_000),
    )
    return { isApplied, hasExpired: world.nowMs - startMs >= 999 }
  }
  return { world, wait }
}

it('waits for the slowest broker, but only until the timeout', async () => {
  const { world, wait } = await start()
  expect(await wait()).toEqual({ isApplied: true, hasExpired: false })
  const delay = world.delay('Metadata', { ms: 200_000, times: 1 })
  expect(await wait()).toEqual({ isApplied: true, hasExpired: true })
  expect(delay.count).toBe(1)
})

it('skips a broker that is down', async () => {
  const { world, wait } = await start(1)
  await world.kill(1)
  expect(await wait()).toMatchObject({ isApplied: true })
})

it('reports that no broker has applied the change, and stops polling', async () => {
  const { world, wait } = await start()
  const fault = world.fail('Metadata', { code: 'UNKNOWN_TOPIC_OR_PARTITION', topic: 't' })
  expect(await wait()).toEqual({ isApplied: false, hasExpired: true })
  const { count } = fault
  await world.advance(5_000)
  expect(fault.count).toBe(count)
})
