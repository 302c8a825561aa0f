/** An isolated coordinator does not know that it was replaced, or what its successor has committed. */

import { expect, it } from 'vitest'
import { alterGroupOffsets } from '../../../../src/client/admin/groups/group-offsets.ts'
import { committedOffsets } from '../../../../src/client/group/offsets.ts'
import { hostTurn } from '../../../../src/runtime/node/timers/host-turn.ts'
import { Simulation } from '../../../../src/simulation/simulation.ts'
import { createTopic } from '../../../client/admin-calls.ts'

const GROUPS = ['a', 'b', 'c', 'd', 'e', 'f']
const PARTITION = { topic: 'orders', partition: 0 }

it.each([true, false])(
  'returns no stale offset; active controller: %s',
  async (isController) => {
    const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn })
    await simulation.start()
    const patience = { retryMs: 60_000, requestTimeoutMs: 2_000 }
    const writer = simulation.client('writer', patience)
    const reader = simulation.client('reader', patience)
    const topic = { name: PARTITION.topic, partitions: 1, replicationFactor: 3, configs: {} }
    await simulation.settled(createTopic(writer, topic))
    await simulation.settled(reader.refresh([]))
    let group = ''
    let deposed = -1
    for (const candidate of GROUPS) {
      deposed = await simulation.settled(reader.coordinator(candidate))
      group = candidate
      if ((deposed === reader.controllerId) === isController) break
    }
    expect(deposed === reader.controllerId).toBe(isController)
    const commit = (offset: number) =>
      simulation.settled(
        writer.retrying(() =>
          alterGroupOffsets(writer, group, [{ ...PARTITION, offset }]).catch((error: unknown) => {
            writer.forgetCoordinator(group)
            throw error
          }),
        ),
      )
    const told = async () =>
      (await simulation.settled(committedOffsets(reader, group, [PARTITION])))[0]?.offset
    await commit(5)
    expect(await told()).toBe(5)

    for (const { id } of simulation.nodes) {
      if (id === deposed) continue
      simulation.links.cut(`node-${deposed}`, `node-${id}`)
      simulation.links.cut(`node-${id}`, `node-${deposed}`)
    }
    simulation.links.cut('writer', `node-${deposed}`)
    await commit(9)
    expect(await told()).toBe(9)
  },
  30_000,
)
