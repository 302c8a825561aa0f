/** Incremental assignment of tasks to workers. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { assignTasks } from '../../../src/services/connect/cluster/assignor.ts'

it('balances in two rounds, and never hands a task straight to another worker', async () => {
  const owners = fc.array(fc.integer({ min: -1, max: 5 }), { maxLength: 40 })
  await fc.assert(
    fc.property(owners, fc.integer({ min: 1, max: 5 }), (ownerOf, workerCount) => {
      const tasks = ownerOf.map((_, index) => `c-${index}`)
      const members = Array.from({ length: workerCount }, (_, worker) => ({
        memberId: `m${worker}`,
        owned: tasks.filter((_, index) => ownerOf[index] === worker),
      }))
      const first = assignTasks(tasks, members)
      for (const [memberId, assigned] of first)
        expect(
          members.filter(
            (other) => other.memberId !== memberId && other.owned.some((task) => assigned.includes(task)),
          ),
        ).toEqual([])
      const second = assignTasks(
        tasks,
        [...first].map(([memberId, owned]) => ({ memberId, owned })),
      )
      const counts = [...second.values()].map(({ length }) => length)
      expect([...second.values()].flat().sort()).toEqual(tasks.toSorted())
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
    }),
  )
})

it('gives a new worker some tasks of each connector, and lets the busiest keep the odd one', () => {
  const tasks = ['a-0', 'a-1', 'b-0', 'b-1', 'c-0']
  const members = [
    { memberId: 'new', owned: ['deleted-0'] },
    { memberId: 'old', owned: tasks.toReversed() },
  ]
  expect(Object.fromEntries(assignTasks(tasks, members))).toEqual({ old: ['a-0', 'a-1', 'b-1'], new: [] })
  const idle = ['y', 'x'].map((memberId) => ({ memberId, owned: [] }))
  expect(Object.fromEntries(assignTasks(tasks, idle))).toEqual({
    x: ['a-0', 'b-0', 'c-0'],
    y: ['a-1', 'b-1'],
  })
})
