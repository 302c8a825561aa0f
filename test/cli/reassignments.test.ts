/** `sluice partition reassign --throttle` keeps the throttle exactly as long as a reassignment runs. */
import { expect, it } from 'vitest'
import { listReassignments } from '../../src/client/admin/cluster/cluster.ts'
import { type SimulatedCluster, startSimulation } from '../../src/embedded/start-simulation.ts'
import { createTopic, deleteTopic, readConfigs } from '../client/admin-calls.ts'
import { sluiceIn } from './simulated-terminal.ts'

async function throttledOf(world: SimulatedCluster, topic: string): Promise<unknown[]> {
  const configs = await world.settled(readConfigs(world.client(), 'topic', topic))
  return configs.filter(({ name, source }) => name.includes('throttled') && source === 'topic')
}

it('removes the throttle if the reassignment is rejected', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
  world.fail('AlterPartitionReassignments', { code: 'INVALID_REPLICA_ASSIGNMENT' })
  const words = 'partition reassign orders --to 1,2 --exactly --execute --throttle 1M'
  const { errors, exitCode } = await sluiceIn(world, words)
  expect({ errors, exitCode }).toEqual({
    errors: expect.stringContaining('INVALID_REPLICA_ASSIGNMENT'),
    exitCode: 1,
  })
  const configs = [
    ...(await world.settled(readConfigs(world.client(), 'broker', '1'))),
    ...(await world.settled(readConfigs(world.client(), 'topic', 'orders'))),
  ]
  expect(configs.filter(({ name, source }) => name.includes('throttled') && source !== 'default')).toEqual([])
})

it('removes the throttle if a topic is deleted during the reassignment', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['doomed', 'orders'] })
  world.delay('ListPartitionReassignments', { ms: 1_000, times: 1 })
  const other = world.client()
  const deleted = other.pause(500).then(() => deleteTopic(other, 'doomed'))
  const words = 'partition reassign doomed orders --to 2,1 --exactly --execute --throttle 1M'
  expect(await sluiceIn(world, words)).toMatchObject({ errors: 'Reassigned 2 partitions\n', exitCode: 0 })
  await world.settled(deleted)
  const configs = await world.settled(readConfigs(other, 'topic', 'orders'))
  expect(configs.filter(({ name, source }) => name.includes('throttled') && source === 'topic')).toEqual([])
})

it('retries removing the throttle after a timeout', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
  world.delay('ListPartitionReassignments', { ms: 1_000, times: 1 })
  const other = world.client()
  const rejected = other
    .pause(500)
    .then(() => world.fail('IncrementalAlterConfigs', { code: 'REQUEST_TIMED_OUT', times: 1 }))
  const words = 'partition reassign orders --to 2,1 --exactly --execute --throttle 1M'
  expect(await sluiceIn(world, words)).toMatchObject({ errors: 'Reassigned 1 partition\n', exitCode: 0 })
  expect((await rejected).count).toBe(1)
  const configs = await world.settled(readConfigs(other, 'topic', 'orders'))
  expect(configs.filter(({ name, source }) => name.includes('throttled') && source === 'topic')).toEqual([])
})

it('keeps the throttle for a reassignment that started despite a timeout', async () => {
  await using world = await startSimulation({ nodes: 2 })
  const other = world.client()
  await world.settled(
    createTopic(other, { name: 'orders', partitions: 1, replicationFactor: 1, configs: {} }),
  )
  const target = 3 - (await world.settled(other.leader('orders', 0)))
  world.fail('AlterPartitionReassignments', { code: 'REQUEST_TIMED_OUT', times: 1, executed: true })
  world.delay('Fetch', { ms: 2_000, times: 1 })
  const words = `partition reassign orders --to ${target} --exactly --execute --throttle 1M`
  expect(await sluiceIn(world, words)).toMatchObject({
    errors: expect.stringContaining('REQUEST_TIMED_OUT'),
    exitCode: 1,
  })
  expect(await world.settled(listReassignments(other))).toEqual([])
  expect(await throttledOf(world, 'orders')).toEqual([])
})

it('removes the throttle after ListPartitionReassignments times out repeatedly', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
  const polls = world.fail('ListPartitionReassignments', { code: 'REQUEST_TIMED_OUT', times: 10 })
  world.fail('AlterPartitionReassignments', { code: 'INVALID_REPLICA_ASSIGNMENT' })
  const words = 'partition reassign orders --to 1,2 --exactly --execute --throttle 1M'
  expect(await sluiceIn(world, words)).toMatchObject({
    errors: expect.stringContaining('INVALID_REPLICA_ASSIGNMENT'),
    exitCode: 1,
  })
  expect(polls.count).toBe(10)
  expect(await throttledOf(world, 'orders')).toEqual([])
})

it('removes a partially applied throttle', async () => {
  await using world = await startSimulation({ nodes: 2, topics: ['first', 'second'] })
  // The first three requests throttle the two brokers and the first topic.
  world.delay('IncrementalAlterConfigs', { ms: 1_000, times: 3 })
  const rejected = world
    .client()
    .pause(2_500)
    .then(() => world.fail('IncrementalAlterConfigs', { code: 'INVALID_CONFIG', times: 1 }))
  const words = 'partition reassign first second --to 2,1 --exactly --execute --throttle 1M'
  expect(await sluiceIn(world, words)).toMatchObject({ exitCode: 1 })
  expect((await rejected).count).toBe(1)
  expect(await throttledOf(world, 'first')).toEqual([])
})
