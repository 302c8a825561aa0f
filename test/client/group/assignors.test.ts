/** The built-in assignors, and the leader's withholding of partitions that move. */

import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { assignors } from '../../../src/client/group/assignors.ts'
import { assignPartitions, decodeAssignment } from '../../../src/client/group/consumer-protocol.ts'
import { partitionName } from '../../../src/common/partitions.ts'

const memberOf = (memberId, topics, more = {}) => ({
  memberId,
  topics,
  instanceId: null,
  rack: null,
  owned: [],
  generation: -1,
  userData: null,
  ...more,
})

/** Returns the members as they rejoin, owning what they were assigned. */
async function rebalance(assignor, members, counts) {
  const assigned = await assignPartitions(assignor, members, new Map(Object.entries(counts)))
  return members.map((member) => ({
    ...member,
    owned: decodeAssignment(assigned.get(member.memberId)).partitions,
  }))
}
const namesOf = (members) => members.map(({ owned }) => owned.map(partitionName).join(' '))

it.each([
  ['range', ['t-0 t-1 t-2', 't-3 t-4 u-0', '', 'u-1']],
  ['roundRobin', ['t-0 t-2 t-4', 't-1 t-3 u-0', '', 'u-1']],
])('%s assigns only subscribed topics', async (name, expected) => {
  const members = [
    memberOf('a', ['t']),
    memberOf('b', ['t', 'u']),
    memberOf('c', ['gone']),
    memberOf('d', ['u']),
  ]
  expect(namesOf(await rebalance(assignors[name], members, { u: 2, t: 5 }))).toEqual(expected)
})

it('lets the later generation win a disputed partition, also from user data', async () => {
  const owned = [{ topic: 't', partition: 0 }]
  const userData = assignors.cooperativeSticky.userData({ topics: ['t'], generation: 5 })
  const members = [memberOf('a', ['t'], { owned, generation: 4 }), memberOf('b', ['t'], { owned, userData })]
  expect(namesOf(await rebalance(assignors.cooperativeSticky, members, { t: 2 }))).toEqual(['t-1', 't-0'])
})

it('moves only what a new member needs', async () => {
  const sticky = (members) => rebalance(assignors.cooperativeSticky, members, { t: 7, u: 5 })
  const before = await sticky(['a', 'b', 'c'].map((id) => memberOf(id, ['t', 'u'])))
  const revoking = await sticky([...before, memberOf('d', ['t', 'u'])])
  expect(revoking.map(({ owned }) => owned.length)).toEqual([3, 3, 3, 0])
  expect((await sticky(revoking)).map(({ owned }) => owned.length)).toEqual([3, 3, 3, 3])
})

it('converges to a balanced assignment, and never moves a partition in one step', async () => {
  const count = fc.integer({ min: 1, max: 9 })
  const subscriptions = fc.array(fc.subarray(['t', 'u', 'v'], { minLength: 1 }), {
    minLength: 1,
    maxLength: 6,
  })
  const changes = fc.array(subscriptions, { minLength: 2, maxLength: 3 })
  await fc.assert(
    fc.asyncProperty(fc.record({ t: count, u: count, v: count }), changes, async (counts, steps) => {
      let members = []
      for (const step of steps) {
        members = step.map((topics, index) =>
          memberOf(`m${index}`, topics, { owned: members[index]?.owned ?? [] }),
        )
        for (let round = 0; round < 4; round++) {
          const owners = new Map(
            members.flatMap(({ owned }, index) => owned.map((one) => [partitionName(one), index])),
          )
          members = await rebalance(assignors.cooperativeSticky, members, counts)
          for (const [index, { owned }] of members.entries())
            for (const one of owned) expect(owners.get(partitionName(one)) ?? index).toBe(index)
        }
        const all = members.flatMap(({ owned }) => owned.map(partitionName))
        const total = [...new Set(step.flat())].reduce((sum, topic) => sum + counts[topic], 0)
        expect([all.length, new Set(all).size]).toEqual([total, total])
        for (const { owned } of members)
          for (const other of members.filter(({ topics }) =>
            owned.some(({ topic }) => topics.includes(topic)),
          ))
            expect(owned.length - other.owned.length).toBeLessThan(2)
      }
    }),
  )
})
