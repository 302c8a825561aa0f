/** Group administration under network faults. */

import { expect, it } from 'vitest'
import { alterGroupOffsets } from '../../src/client/admin/groups/group-offsets.ts'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { Simulation } from '../../src/simulation/simulation.ts'
import { createTopic, deleteGroup } from './admin-calls.ts'

it('deletes a group even if the first response is lost', async () => {
  const settings = { 'offsets.topic.num.partitions': '1' }
  const simulation = new Simulation({ seed: 1, nodes: 1, settings, hostTurn })
  await simulation.start()
  const admin = simulation.client('admin', { requestTimeoutMs: 1_000 })
  await simulation.settled(
    createTopic(admin, { name: 'orders', partitions: 1, replicationFactor: 1, configs: {} }),
  )
  await simulation.settled(alterGroupOffsets(admin, 'team', [{ topic: 'orders', partition: 0, offset: 7 }]))
  simulation.links.cut('node-1', 'admin')
  const deleting = deleteGroup(admin, 'team')
  await simulation.pass(1_500)
  simulation.links.heal()
  await simulation.settled(deleting)
  await expect(simulation.settled(deleteGroup(admin, 'team'))).rejects.toMatchObject({
    code: 'GROUP_ID_NOT_FOUND',
  })
})
