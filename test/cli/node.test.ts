/** `sluice node drain` with a dead or unknown broker, and after an interruption. */
import { expect, it } from 'vitest'
import { awaitDrained } from '../../src/client/admin/cluster/node-changes.ts'
import { describePartitions } from '../../src/client/admin/topics.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn, streamOf } from './simulated-terminal.ts'

it('reassigns the replicas of a dead broker, with a throttle', async () => {
  const topics = [{ name: 'orders', replicationFactor: 2 }]
  await using world = await startSimulation({ nodes: 3, topics, records: { orders: ['a'] } })
  const placed = async () => (await world.settled(describePartitions(world.client(), 'orders')))[0]
  const dead = (await placed())?.replicaNodes[0] ?? 0
  await world.kill(dead)
  await world.advance('10s')
  const { errors, exitCode } = await sluiceIn(world, `node drain ${dead} --execute --throttle 50M`)
  expect(errors).toContain('Reassigned')
  expect(exitCode).toBe(0)
  expect((await placed())?.replicaNodes).not.toContain(dead)
})

it('rejects an unknown broker, even without --execute', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const { output, errors, exitCode } = await sluiceIn(world, 'node drain 7')
  expect([output, errors, exitCode]).toEqual(['', 'sluice: broker 7 is not registered\n', 1])
})

it('waits for the reassignments of an interrupted drain when it is repeated', async () => {
  await using world = await startSimulation({ nodes: 3, topics: [{ name: 'a', replicationFactor: 1 }] })
  await sluiceIn(world, 'partition reassign a --to 1 --exactly --execute')
  await sluiceIn(world, 'produce a', streamOf(`${'x'.repeat(100_000)}\n`.repeat(50)))
  await sluiceIn(world, 'node drain 1 --execute --throttle 200K --no-wait')
  const replicas = async () => JSON.parse((await sluiceIn(world, 'topic list -o json')).output)[0].replicas
  expect(await replicas()).toBe(2)

  expect((await sluiceIn(world, 'node drain 1 --execute')).exitCode).toBe(0)
  expect(await replicas()).toBe(1)
})

it('fails if the broker keeps a replica', async () => {
  await using world = await startSimulation({ nodes: 2, topics: [{ name: 'a', replicationFactor: 1 }] })
  await sluiceIn(world, 'partition reassign a --to 1 --exactly --execute')
  expect(await world.settled(awaitDrained(world.client(), 2))).toBe(true)
  expect(await world.settled(awaitDrained(world.client(), 1))).toBe(false)
})
