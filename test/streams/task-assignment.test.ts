/** The assignment of tasks, over repeated rebalances. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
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

it('balances within a few rebalances, never starts a task cold if it is warm elsewhere, and then stays', async () => {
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
  await fc.assert(property, { seed: 1, numRuns: 300 })
})

it('gives each stateful task its standbys, and fails over to them', () => {
  const tasks = tasksOf(3)
  const instances = after(assignTasks(tasks, ['a', 'b', 'c'].map(fresh), 1))
  expect(instances.flatMap(({ warm }) => warm).length).toBe(6)
  const [lost, ...survivors] = instances
  const heir = survivors.find(({ warm }) => warm.includes(lost.active[0]))
  expect(assignTasks(tasks, survivors, 1).get(heir.id).active).toContain(lost.active[0])
})

describe('a stateful task', () => {
  const stateful = (count: number) =>
    Array.from({ length: count }, (_, index) => ({ id: String(index), isStateful: true }))
  /** An instance is `ACTIVE/WARM/LOCAL`, and its result `ACTIVE/STANDBY/WARM-UP`, with a digit per task. */
  function assigned(tasks, standbys, ...facts) {
    const instances = facts.map((text, id) => {
      const [active, warm, local] = text.split('/').map((digits) => [...digits])
      return { id: String(id), active, warm, local }
    })
    return [...assignTasks(tasks, instances, standbys).values()].map(({ active, standby, warmUp }) =>
      [active, standby, warmUp].map((ids) => ids.toSorted().join('')).join('/'),
    )
  }

  it.each([
    ['is spread over fresh instances in turn', 5, 0, ['//', '//'], ['024//', '13//']],
    ['stays with its owner while its target warms up', 2, 0, ['01/01/01', '//'], ['01//', '/1/1']],
    ['moves to where it is ready, rather than another task', 2, 0, ['01/01/01', '/0/0'], ['1//', '0//']],
    ['stays if the load is as even as it can be', 3, 0, ['0/012/012', '12/012/012'], ['0//', '12//']],
    ['prefers warm state for the remainder', 3, 0, ['0/0/0', '1/12/12'], ['0//', '12//']],
    ['prefers old files to none', 2, 0, ['//1', '//0'], ['1//', '0//']],
    ['prefers old files for the remainder', 3, 0, ['0/0/0', '1/1/12'], ['0//', '12//']],
    [
      'goes to the files of a late instance, if its owner is still restoring',
      4,
      0,
      ['0123/23/23', '//01'],
      ['23//', '01//'],
    ],
    ['goes there even if its owner has nothing ready', 4, 0, ['0123//23', '//01'], ['23//', '01//']],
    ['goes there as the remainder too', 3, 0, ['012//2', '//01'], ['2//', '01//']],
    [
      'stays with an owner that is restoring, if no other instance has files',
      2,
      0,
      ['1//', '0//'],
      ['1//', '0//'],
    ],
    ['stays with an owner that is restoring from its own files', 2, 0, ['1//01', '0//01'], ['1//', '0//']],
    [
      'waits on its last owner, not on a standby',
      3,
      0,
      ['0/02/02', '12/12/12', '//'],
      ['0//', '12//', '/2/2'],
    ],
    [
      'waits on the less loaded of its standbys',
      4,
      0,
      ['0/023/023', '1/123/123', '//', '//'],
      ['02//', '13//', '/2/2', '/3/3'],
    ],
    [
      'has its standby where it is warm, and else where it has files',
      1,
      2,
      ['0/0/0', '//', '//0', '/0/0'],
      ['0//', '//', '/0/', '/0/'],
    ],
    ['has one standby where it is warm', 1, 1, ['0/0/0', '//0', '/0/0'], ['0//', '//', '/0/']],
    ['spreads its standbys', 3, 1, ['0/0/0', '1/1/1', '2/2/2', '//'], ['0/1/', '1/0/', '2//', '/2/']],
    ['has no more standbys than there are other instances', 1, 3, ['0/0/0', '//'], ['0//', '/0/']],
  ])('%s', (_title, count, standbys, facts, expected) => {
    expect(assigned(stateful(count), standbys, ...facts)).toEqual(expected)
  })

  it('differs from a stateless one, which moves at once and has no standby', () => {
    const stateless = stateful(2).map((task) => ({ ...task, isStateful: false }))
    expect(assigned(stateless, 1, '01/01/', '//')).toEqual(['0//', '1//'])
  })
})
