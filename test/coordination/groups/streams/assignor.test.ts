/** The sticky task assignor. */
import { expect, it } from 'vitest'
import { partitionKey } from '../../../../src/common/partitions.ts'
import { eachPartition } from '../../../../src/coordination/groups/consumer/partitions.ts'
import { assignTasks } from '../../../../src/coordination/groups/streams/assignor.ts'
import { noTasks } from '../../../../src/coordination/groups/streams/tasks.ts'
import { Random } from '../../random.ts'

const keysOf = (set) => [...eachPartition(set)].map(partitionKey)
const subtopologiesOf = (stateless: number, stateful: number) => [
  { id: 'stateless', taskCount: stateless, isStateful: false },
  { id: 'stateful', taskCount: stateful, isStateful: true },
]

/** A member's id starts with the letter of its process. */
function assign(ids: string[], subtopologies, standbys: number, previous = new Map()) {
  const members = ids.map((id) => ({ id, processId: id[0], previous: previous.get(id) ?? noTasks }))
  return assignTasks(members, subtopologies, standbys)
}

it('balances active tasks, keeps copies on different processes, and moves no active task without a change', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = new Random(seed)
    const [stateless, stateful, standbys] = [random.below(10), 1 + random.below(10), random.below(3)]
    const subtopologies = subtopologiesOf(stateless, stateful)
    let result = new Map()
    for (let round = 0; round < 5; round++) {
      const ids = ['a1', ...['a2', 'a3', 'b1', 'b2', 'c1', 'd1', 'd2'].filter(() => random.chance(0.6))]
      result = assign(ids, subtopologies, standbys, result)
      const active = [...result.values()].map((tasks) => keysOf(tasks.active))
      const standby = [...result.values()].flatMap((tasks) => keysOf(tasks.standby))
      const copies = [...result].flatMap(([id, tasks]) =>
        [...keysOf(tasks.active), ...keysOf(tasks.standby)].map((key) => id[0] + key),
      )
      const loads = active.map(({ length }) => length)
      const again = assign(ids, subtopologies, standbys, result)
      expect({
        seed,
        active: [active.flat().length, new Set(active.flat()).size],
        standbys: [standby.length, standby.filter((key) => key.startsWith('stateless')).length],
        repeatedInProcess: copies.length - new Set(copies).size,
        isBalanced: Math.max(...loads) - Math.min(...loads) <= 1,
        again: [...again.values()].map((tasks) => tasks.active),
      }).toEqual({
        seed,
        active: [stateless + stateful, stateless + stateful],
        standbys: [stateful * Math.min(standbys, new Set(ids.map((id) => id[0])).size - 1), 0],
        repeatedInProcess: 0,
        isBalanced: true,
        again: [...result.values()].map((tasks) => tasks.active),
      })
    }
  }
})

it('promotes the standbys of a lost process', () => {
  const before = assign(['a1', 'b1', 'c1'], subtopologiesOf(0, 6), 1)
  const after = assign(['a1', 'b1'], subtopologiesOf(0, 6), 1, before)
  for (const [id, { active }] of after)
    expect([...keysOf(before.get(id).active), ...keysOf(before.get(id).standby)]).toEqual(
      expect.arrayContaining(keysOf(active)),
    )
})

it('spreads every subtopology over the processes, also when one joins later', () => {
  const subtopologies = subtopologiesOf(4, 4)
  for (const previous of [new Map(), assign(['a1'], subtopologies, 0)])
    for (const { active } of assign(['a1', 'b1'], subtopologies, 0, previous).values())
      expect([active.get('stateless').size, active.get('stateful').size]).toEqual([2, 2])
  const few = assign(['a1', 'a2', 'b1', 'b2'], subtopologiesOf(0, 2), 0)
  expect([...few].filter(([, { active }]) => active.size > 0).map(([id]) => id[0])).toEqual(['a', 'b'])
})
