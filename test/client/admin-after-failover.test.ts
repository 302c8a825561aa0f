/** Admin calls from a client whose cached leader or coordinator has died. */

import { expect, it } from 'vitest'
import { describeGroup } from '../../src/client/admin/groups/group-lag.ts'
import { alterGroupOffsets } from '../../src/client/admin/groups/group-offsets.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { deleteGroup, deleteRecordsBefore } from './admin-calls.ts'

const HEARD = '5s'

it('finds the new coordinator of a group', async () => {
  await using world = await startSimulation({ nodes: 3, topics: ['orders'], records: { orders: ['a'] } })
  const client = world.client()
  const loseCoordinator = async (): Promise<void> => {
    const node = await world.settled(client.coordinator('team'))
    await world.kill(node)
    await world.advance(HEARD)
    await world.restart(node)
  }
  await world.settled(alterGroupOffsets(client, 'team', [{ topic: 'orders', partition: 0, offset: 0 }]))
  await loseCoordinator()
  await world.settled(alterGroupOffsets(client, 'team', [{ topic: 'orders', partition: 0, offset: 1 }]))
  await loseCoordinator()
  expect(await world.settled(describeGroup(client, 'team'))).toMatchObject({
    partitions: [{ committedOffset: 1 }],
  })
  await loseCoordinator()
  await world.settled(deleteGroup(client, 'team'))
})

it('finds the new leader of a partition', async () => {
  await using world = await startSimulation({ nodes: 3, topics: ['orders'], records: { orders: ['a', 'b'] } })
  const client = world.client()
  await world.kill(await world.settled(client.leader('orders', 0)))
  await world.advance(HEARD)
  expect(await world.settled(deleteRecordsBefore(client, 'orders', 0, 1))).toBe(1)
})
