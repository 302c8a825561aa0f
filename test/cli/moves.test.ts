/** `sluice partition reassign` with a throttle: it is there for as long as something moves. */
import { expect, it } from 'vitest'
import { listReassignments } from '../../src/client/admin-cluster.ts'
import { readConfigs } from '../../src/client/admin-configs.ts'
import { createTopic, deleteTopic } from '../../src/client/admin-topics.ts'
import { type SimulatedCluster, startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

async function throttledOf(world: SimulatedCluster, topic: string): Promise<unknown[]> {
  const settings = await world.settled(readConfigs(world.client(), 'topic', topic))
  return settings.filter(({ name, source }) => name.includes('throttled') && source === 'topic')
}

it('leaves nobody throttled for moves that were refused', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
  const words = 'partition reassign orders --to 1,9 --exactly --execute --throttle 1M'
  const { errors, exitCode } = await sluiceIn(world, words)
  expect({ errors, exitCode }).toEqual({ errors: expect.stringContaining('orders-0'), exitCode: 1 })
  const settings = [
    ...(await world.settled(readConfigs(world.client(), 'broker', '1'))),
    ...(await world.settled(readConfigs(world.client(), 'topic', 'orders'))),
  ]
  expect(settings.filter(({ name, source }) => name.includes('throttled') && source !== 'default')).toEqual(
    [],
  )
})

it('leaves nobody throttled where a topic is deleted while it moves', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['doomed', 'orders'] })
  world.delay('ListPartitionReassignments', { ms: 1_000, times: 1 })
  const other = world.client()
  const deleted = other.pause(500).then(() => deleteTopic(other, 'doomed'))
  const words = 'partition reassign doomed orders --to 2,1 --exactly --execute --throttle 1M'
  expect(await sluiceIn(world, words)).toMatchObject({ errors: '2 partitions moved\n', exitCode: 0 })
  await world.settled(deleted)
  const settings = await world.settled(readConfigs(other, 'topic', 'orders'))
  expect(settings.filter(({ name, source }) => name.includes('throttled') && source === 'topic')).toEqual([])
})

it('leaves nobody throttled where the controller cannot be asked just as the moves end', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
  world.delay('ListPartitionReassignments', { ms: 1_000, times: 1 })
  const other = world.client()
  const refused = other
    .pause(500)
    .then(() => world.fail('IncrementalAlterConfigs', { code: 'REQUEST_TIMED_OUT', times: 1 }))
  const words = 'partition reassign orders --to 2,1 --exactly --execute --throttle 1M'
  expect(await sluiceIn(world, words)).toMatchObject({ errors: '1 partitions moved\n', exitCode: 0 })
  expect((await refused).struck).toBe(1)
  const settings = await world.settled(readConfigs(other, 'topic', 'orders'))
  expect(settings.filter(({ name, source }) => name.includes('throttled') && source === 'topic')).toEqual([])
})

it('throttles for as long as something moves, though it was told that it does not', async () => {
  await using world = await startSimulation({ nodes: 2 })
  const other = world.client()
  await world.settled(
    createTopic(other, { name: 'orders', partitions: 1, replicationFactor: 1, configs: {} }),
  )
  const target = 3 - (await world.settled(other.leader('orders', 0)))
  world.fail('AlterPartitionReassignments', { code: 'REQUEST_TIMED_OUT', times: 1, carriedOut: true })
  world.delay('Fetch', { ms: 2_000, times: 1 })
  const words = `partition reassign orders --to ${target} --exactly --execute --throttle 1M`
  expect(await sluiceIn(world, words)).toMatchObject({
    errors: expect.stringContaining('REQUEST_TIMED_OUT'),
    exitCode: 1,
  })
  expect(await world.settled(listReassignments(other))).toEqual([])
  expect(await throttledOf(world, 'orders')).toEqual([])
})

it('leaves nobody throttled where nobody tells for a while whether anything moves', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
  const looks = world.fail('ListPartitionReassignments', { code: 'REQUEST_TIMED_OUT', times: 10 })
  const words = 'partition reassign orders --to 1,9 --exactly --execute --throttle 1M'
  expect(await sluiceIn(world, words)).toMatchObject({
    errors: expect.stringContaining('orders-0'),
    exitCode: 1,
  })
  expect(looks.struck).toBe(10)
  expect(await throttledOf(world, 'orders')).toEqual([])
})

it('leaves nobody throttled where not all could be', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['first', 'second'] })
  // Two brokers and the first topic are told, one after the other.
  world.delay('IncrementalAlterConfigs', { ms: 1_000, times: 3 })
  const refused = world
    .client()
    .pause(2_500)
    .then(() => world.fail('IncrementalAlterConfigs', { code: 'INVALID_CONFIG', times: 1 }))
  const words = 'partition reassign first second --to 2,1 --exactly --execute --throttle 1M'
  expect(await sluiceIn(world, words)).toMatchObject({ exitCode: 1 })
  expect((await refused).struck).toBe(1)
  expect(await throttledOf(world, 'first')).toEqual([])
})
