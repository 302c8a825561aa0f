/** `sluice node drain` with a dead or unknown broker. */
import { expect, it } from 'vitest'
import { describePartitions } from '../../src/client/admin/topics.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn } from './simulated-terminal.ts'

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
