/** The assignment of tasks, over repeated rebalances. */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { assignTasks } from '../../src/streams/runtime/task-assignment.ts'

const tasksOf = (count: number) =>
  Array.from({ length: count }, (_, index) => ({ id: `t${index}`, isStateful: index % 4 !== 3 }))
const fresh = (id: string) => ({ id, active: [], warm: [], local: [] })

/** Every replica has caught up. */
function after(assigned) {
  return [...assigned].map(([id, { active, standby }]) => ({
    id,
    active,
    warm: [...active, ...standby],
    local: [...active, ...standby],
  }))
}

it('balances within a few rebalances, never starts a task cold if it is warm elsewhere, and then stays', () => {
  const changes = fc.array(fc.integer({ min: -1, max: 3 }), { minLength: 1, maxLength: 6 })
  const property = fc.property(
    fc.integer({ min: 1, max: 30 }),
    fc.integer({ min: 0, max: 2 }),
    changes,
    (taskCount, standbys, steps) => {
      const tasks = tasksOf(taskCount)
      let instances = [fresh('first')]
      for (const [step, joining] of steps.entries()) {
        instances =
          joining < 0 && instances.length > 1
            ? instances.slice(1)
            : [...instances, ...Array.from({ length: joining }, (_, index) => fresh(`i${step}-${index}`))]
        for (let round = 0; ; round++) {
          expect(round).toBeLessThan(4)
          const assigned = assignTasks(tasks, instances, standbys)
          for (const { id, isStateful } of tasks) {
            const owners = instances.filter((one) => assigned.get(one.id).active.includes(id))
            const replicas = [...assigned.values()].filter(
              ({ standby, warmUp }) => standby.includes(id) && !warmUp.includes(id),
            )
            expect(owners.length).toBe(1)
            expect(assigned.get(owners[0].id).standby).not.toContain(id)
            expect(replicas.length).toBeLessThanOrEqual(isStateful ? standbys : 0)
            if (isStateful && instances.some(({ warm }) => warm.includes(id)))
              expect(owners[0].warm).toContain(id)
          }
          instances = after(assigned)
          if ([...assigned.values()].every(({ warmUp }) => warmUp.length === 0)) break
        }
        const loads = instances.map(({ active }) => active.length)
        expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1)
        const sorted = (list) => list.map(({ active }) => active.toSorted())
        expect(sorted(after(assignTasks(tasks, instances, standbys)))).toEqual(sorted(instances))
      }
    },
  )
  fc.assert(property, { seed: 1, numRuns: 300 })
})

it('gives each stateful task its standbys, and fails over to them', () => {
  const tasks = tasksOf(3)
  const instances = after(assignTasks(tasks, ['a', 'b', 'c'].map(fresh), 1))
  expect(instances.flatMap(({ warm }) => warm).length).toBe(6)
  const [lost, ...survivors] = instances
  const heir = survivors.find(({ warm }) => warm.includes(lost.active[0]))
  expect(assignTasks(tasks, survivors, 1).get(heir.id).active).toContain(lost.active[0])
})
