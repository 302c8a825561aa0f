/** Leaders move away from a broker that dies, and return to it, in the simulator. */
import { expect, it } from 'vitest'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'

it.each([
  [{}, [4, 4, 4]],
  [{ 'leader.imbalance.check.interval.seconds': 300 }, [6, 6, 0]],
  [{ 'auto.leader.rebalance.enable': false }, [6, 6, 0]],
])('with %j, the brokers lead %j partitions 30 s after a restart', async (configs, expected) => {
  const topics = [{ name: 't', partitions: 12, replicationFactor: 3 }]
  await using world = await startSimulation({ nodes: 3, topics, configs })
  const leaderCounts = async () => {
    const partitions = await world.settled(describePartitions(world.client(), 't'))
    return [1, 2, 3].map((id) => partitions.filter(({ leaderId }) => leaderId === id).length)
  }

  await world.kill(3)
  await world.advance('10s')
  expect(await leaderCounts()).toEqual([6, 6, 0])

  await world.restart(3)
  await world.advance('30s')
  expect(await leaderCounts()).toEqual(expected)
})
