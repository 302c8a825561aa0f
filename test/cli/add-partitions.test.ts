/** `topic add-partitions` names the groups that may skip the first records of the new partitions. */
import { expect, it } from 'vitest'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { offsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { classicMember } from '../explain/classic-member.ts'
import { sluiceIn } from './simulated-terminal.ts'

const configs = { 'group.initial.rebalance.delay.ms': 0 }
const start = () => startSimulation({ topics: [{ name: 'orders', partitions: 2 }, 'other'], configs })

function commit(world, groupId: string, topic: string) {
  const cluster = world.client()
  const request = {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset: 0n }] }],
  }
  return world.settled(
    cluster.retrying(() =>
      cluster.atCoordinator(groupId, (node) =>
        cluster.request(node, offsetCommit, request, { versionMax: 9 }),
      ),
    ),
  )
}

it('names the groups that have offsets or members on the topic', async () => {
  await using world = await start()
  await world.settled(classicMember(world.client(), { groupId: 'never-commits' }).join())
  await world.settled(classicMember(world.client(), { groupId: 'reads-other' }).join(['other'], [0]))
  await commit(world, 'stopped', 'orders')
  await commit(world, 'stopped-on-other', 'other')

  const { errors, exitCode } = await sluiceIn(world, 'topic add-partitions orders 3')
  expect(errors).toMatch(/\nWarning: these groups have no offsets .*: never-commits, stopped\n$/)
  expect(exitCode).toBe(0)
})

it('says so if it cannot check the groups', async () => {
  await using world = await start()
  world.fail('ListGroups', { code: 'CLUSTER_AUTHORIZATION_FAILED' })
  const { errors, exitCode } = await sluiceIn(world, 'topic add-partitions orders 3')
  expect(errors).toMatch(/\nWarning: some groups could not be checked/)
  expect(exitCode).toBe(0)
})
