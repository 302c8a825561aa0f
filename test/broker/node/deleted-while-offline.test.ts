/** Cleanup of partitions that were deleted or reassigned while the broker was down. */
import { expect, it } from 'vitest'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import type { SimulatedNode } from '../../../src/simulation/simulated-node.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic, deleteTopic, reassign } from '../../client/admin-calls.ts'

const FILE_DELETE_DELAY_MS = 60_000

/** The directories of user partitions, including renamed ones. */
function directoriesOf(node: SimulatedNode): string[] {
  return node.disk
    .list('/data')
    .map(({ name }) => name)
    .filter((name) => /^(?!__).*-\d+(\.|$)/.test(name))
    .sort()
}

it('deletes removed partitions and keeps only those of unknown topics', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 4, hostTurn: promiseTurn })
  await simulation.start()
  const client = simulation.client('admin')
  const create = (name: string) =>
    simulation.settled(createTopic(client, { name, partitions: 1, replicationFactor: 4, configs: {} }))
  for (const name of ['deleted', 'made-again', 'moved', 'stays']) await create(name)
  const away = simulation.node(3)
  expect(directoriesOf(away)).toEqual(['deleted-0', 'made-again-0', 'moved-0', 'stays-0'])
  away.kill()
  for (const name of ['deleted', 'made-again']) await simulation.settled(deleteTopic(client, name))
  await create('made-again')
  await simulation.settled(reassign(client, [{ topic: 'moved', partition: 0, replicas: [1, 2] }]))
  away.disk.makeDirectory('/data/unknown-0')
  await simulation.settled(away.start())
  await simulation.pass(FILE_DELETE_DELAY_MS + 1_000)
  expect(directoriesOf(away)).toEqual([
    'made-again-0',
    'stays-0',
    expect.stringMatching(/^unknown-0\..*-stray$/),
  ])
})
