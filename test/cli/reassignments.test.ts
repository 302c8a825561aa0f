/** `sluice partition reassign --throttle` keeps the throttle exactly as long as a reassignment runs. */

import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { alterPartitionReassignmentsCommand } from '../../src/broker/handlers/alter-partition-reassignments.ts'
import { alterReassignments, listReassignments } from '../../src/client/admin/cluster/cluster.ts'
import { describePartitions } from '../../src/client/admin/topics.ts'
import { type SimulatedCluster, startSimulation } from '../../src/embedded/start-simulation.ts'
import { createTopic, deleteTopic, readConfigs } from '../client/admin-calls.ts'
import { printedCommands, sluiceIn, streamOf } from './simulated-terminal.ts'

async function throttledOf(world: SimulatedCluster, topic: string): Promise<unknown[]> {
  const configs = await world.settled(readConfigs(world.client(), 'topic', topic))
  return configs.filter(({ name, source }) => name.includes('throttled') && source === 'topic')
}

/** Runs `action` while the command sets its first throttle config. */
async function onceThrottled(world, action) {
  const delay = world.delay('IncrementalAlterConfigs', { ms: 100, times: 1 })
  const client = world.client()
  while (delay.count === 0) await client.pause(10)
  return action()
}

/** Each topic has 4 MB in one partition on broker 1. */
async function loaded(...topics: string[]) {
  const world = await startSimulation({
    nodes: 3,
    topics: topics.map((name) => ({ name, replicationFactor: 1 })),
  })
  await sluiceIn(world, `partition reassign ${topics.join(' ')} --to 1 --exactly --execute`)
  for (const topic of topics)
    await sluiceIn(world, `produce ${topic}`, streamOf(`${'x'.repeat(100_000)}\n`.repeat(40)))
  return world
}

const pendingTopics = async (world) =>
  (await world.settled(listReassignments(world.client()))).map(({ name }) => name)
const replicasOf = async (world, topic) =>
  (await world.settled(describePartitions(world.client(), topic)))[0].replicaNodes

async function secondsOf(world, words) {
  const startMs = world.nowMs
  expect(await sluiceIn(world, words)).toMatchObject({ exitCode: 0 })
  return (world.nowMs - startMs) / 1_000
}

async function throttleConfigsOf(world, topic) {
  const brokers = await Promise.all([1, 2, 3].map((id) => sluiceIn(world, `config describe ${id} -t broker`)))
  return [
    ...(await throttledOf(world, topic)),
    ...brokers.filter(({ output }) => output.includes('throttled')),
  ]
}

describe('a throttle', () => {
  const move = 'partition reassign a --to 1,2 --exactly --execute --throttle 200KB --no-wait'
  const wait = 'partition reassign --pending --execute'

  it.each([
    ['completes', async (world) => expect(await secondsOf(world, wait)).toBeGreaterThan(10)],
    ['is cancelled', (world) => sluiceIn(world, 'partition cancel')],
    [
      'completes after each node was down, the controller too',
      async (world) => {
        for (const node of world.nodes) await world.restart(node)
        expect(await pendingTopics(world)).toEqual(['a'])
        expect(await secondsOf(world, wait)).toBeGreaterThan(3)
      },
    ],
  ])('ends with a reassignment that %s', async (_, end) => {
    await using world = await loaded('a')
    expect(await sluiceIn(world, move)).toMatchObject({
      errors: expect.not.stringContaining('throttle'),
      exitCode: 0,
    })
    await end(world)
    expect(await throttleConfigsOf(world, 'a')).toEqual([])
    expect(await secondsOf(world, 'partition reassign a --to 1,2,3 --exactly --execute')).toBeLessThan(3)
  })

  it('is lifted while writes need the new replica', async () => {
    await using world = await loaded('a')
    await sluiceIn(world, 'partition reassign a --to 1,2 --exactly --execute')
    const slow = await sluiceIn(
      world,
      'partition reassign a --to 1,3 --exactly --execute --throttle 50 --no-wait',
    )
    expect(slow.errors).toContain('--throttle is 50 B per second')
    await world.advance('10s')
    expect(await pendingTopics(world)).toEqual(['a'])

    await world.kill(2)
    await world.advance('15s')
    expect((await sluiceIn(world, 'produce a', streamOf('more'))).exitCode).toBe(0)
  })

  it('limits what one leader sends to two followers', async () => {
    await using world = await loaded('a')
    const words = 'partition reassign a --to 1,2,3 --exactly --execute --throttle 400KB'
    expect(await secondsOf(world, words)).toBeGreaterThan(14)
  })

  it('outlasts an overlapping reassignment, does not slow it, and can be raised', async () => {
    await using world = await loaded('a', 'b')
    await sluiceIn(world, move.replace('200KB', '5KB'))
    expect(
      await secondsOf(world, 'partition reassign b --to 1,2 --exactly --execute --throttle 2MB'),
    ).toBeLessThan(5)
    await world.advance('10s')
    expect(await pendingTopics(world)).toEqual(['a'])
    expect(await secondsOf(world, `${wait} --throttle 100MB`)).toBeLessThan(3)
  })

  it("leaves the operator's throttle as it is, and doctor says how to remove that", async () => {
    await using world = await loaded('a')
    const before = await sluiceIn(world, 'doctor')
    await sluiceIn(world, 'topic alter a --set leader.replication.throttled.replicas=0:1')
    await sluiceIn(world, 'config alter 1 -t broker --set leader.replication.throttled.rate=9000000')
    await sluiceIn(world, move)
    await sluiceIn(world, 'partition cancel')
    expect(await throttleConfigsOf(world, 'a')).toMatchObject([
      { value: '0:1' },
      { output: expect.stringContaining('9000000') },
    ])

    const { output, exitCode } = await sluiceIn(world, 'doctor')
    expect([output.split('\n').at(-2), exitCode]).toEqual([before.output.split('\n').at(-2), before.exitCode])
    for (const words of printedCommands(output)) await sluiceIn(world, words)
    expect(await throttleConfigsOf(world, 'a')).toEqual([])
    expect((await sluiceIn(world, 'doctor')).output).not.toContain('throttle')
  })
})

it('keeps the replication factor, and waits, when a reassignment in progress is repeated', async () => {
  await using world = await loaded('a')
  await sluiceIn(world, 'partition reassign a --to 2,3 --execute --throttle 500KB --no-wait')
  await sluiceIn(world, 'partition reassign a --to 2,3 --execute')
  expect(await replicasOf(world, 'a')).toEqual([2])
})

it('does not report a cancelled reassignment as done', async () => {
  await using world = await loaded('a')
  const other = world.client()
  const cancelled = other
    .pause(2_000)
    .then(() => alterReassignments(other, [{ topic: 'a', partition: 0, replicas: null }]))
  expect(await sluiceIn(world, 'partition reassign a --to 2 --execute --throttle 10KB')).toMatchObject({
    errors: expect.stringContaining('Cancelled: a-0\nTo start the rest, repeat the command.'),
    exitCode: 1,
  })
  await cancelled
})

describe('with a cluster that ignores the throttle of a request, as Kafka does', () => {
  beforeEach(() => {
    const { execute } = alterPartitionReassignmentsCommand
    const spy = vi
      .spyOn(alterPartitionReassignmentsCommand, 'execute')
      .mockImplementation((request, ...rest) => execute({ ...request, _unknownTaggedFields: [] }, ...rest))
    onTestFinished(() => spy.mockRestore())
  })

  it.each(['--no-wait', 'partition cancel'])('says after %s how to remove the throttle', async (source) => {
    await using world = await loaded('a')
    const started = await sluiceIn(world, 'partition reassign a --to 2 --execute --throttle 10KB --no-wait')
    const cancelled = await sluiceIn(world, 'partition cancel')
    expect(await throttleConfigsOf(world, 'a')).toHaveLength(4)
    for (const words of printedCommands((source === '--no-wait' ? started : cancelled).errors))
      await sluiceIn(world, words)
    expect(await throttleConfigsOf(world, 'a')).toEqual([])
  })

  it('keeps the rates that another reassignment relies on', async () => {
    await using world = await loaded('a')
    await sluiceIn(world, 'topic create b -r 1')
    await sluiceIn(world, 'partition reassign a --to 2 --execute --throttle 200KB --no-wait')
    const { errors } = await sluiceIn(
      world,
      'partition reassign b --to 1,2 --exactly --execute --throttle 200KB',
    )
    expect(printedCommands(errors).map((words) => words.split(' -')[0])).toEqual([
      'config alter 1',
      'config alter 2',
    ])
    expect(
      [await throttledOf(world, 'b'), await throttleConfigsOf(world, 'a')].map(({ length }) => length),
    ).toEqual([0, 4])
  })

  it('removes the throttle if the reassignment is rejected', async () => {
    await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
    void onceThrottled(world, () =>
      world.fail('AlterPartitionReassignments', { code: 'INVALID_REPLICA_ASSIGNMENT' }),
    )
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
    expect(configs.filter(({ name, source }) => name.includes('throttled') && source !== 'default')).toEqual(
      [],
    )
  })

  it('removes the throttle if a topic is deleted during the reassignment', async () => {
    await using world = await startSimulation({ nodes: 2, topics: ['doomed', 'orders'] })
    const other = world.client()
    const deleted = onceThrottled(world, () => {
      world.delay('ListPartitionReassignments', { ms: 1_000, times: 1 })
      return deleteTopic(other, 'doomed')
    })
    const words = 'partition reassign doomed orders --to 2,1 --exactly --execute --throttle 1M'
    expect(await sluiceIn(world, words)).toMatchObject({ errors: 'Reassigned 2 partitions\n', exitCode: 0 })
    await world.settled(deleted)
    const configs = await world.settled(readConfigs(other, 'topic', 'orders'))
    expect(configs.filter(({ name, source }) => name.includes('throttled') && source === 'topic')).toEqual([])
  })

  it('retries removing the throttle after a timeout', async () => {
    await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
    const other = world.client()
    const rejected = onceThrottled(world, () =>
      world.delay('ListPartitionReassignments', { ms: 1_000, times: 1 }),
    )
      .then(() => other.pause(500))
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
    void onceThrottled(world, () =>
      world.fail('AlterPartitionReassignments', { code: 'REQUEST_TIMED_OUT', times: 1, executed: true }),
    )
    const words = `partition reassign orders --to ${target} --exactly --execute --throttle 1M`
    expect(await sluiceIn(world, words)).toMatchObject({
      errors: expect.stringContaining('REQUEST_TIMED_OUT'),
      exitCode: 4,
    })
    expect(await world.settled(listReassignments(other))).toEqual([])
    expect(await throttledOf(world, 'orders')).toEqual([])
  })

  it('removes the throttle after ListPartitionReassignments times out repeatedly', async () => {
    await using world = await startSimulation({ nodes: 2, topics: ['orders'] })
    const polls = onceThrottled(world, () => {
      world.fail('AlterPartitionReassignments', { code: 'INVALID_REPLICA_ASSIGNMENT' })
      return world.fail('ListPartitionReassignments', { code: 'REQUEST_TIMED_OUT', times: 10 })
    })
    const words = 'partition reassign orders --to 1,2 --exactly --execute --throttle 1M'
    expect(await sluiceIn(world, words)).toMatchObject({
      errors: expect.stringContaining('INVALID_REPLICA_ASSIGNMENT'),
      exitCode: 1,
    })
    expect((await polls).count).toBe(10)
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
})
