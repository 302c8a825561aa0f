/** The balance and stickiness of the server-side assignors. */
import { expect, it } from 'vitest'
import { partitionKey } from '../../../../src/common/partitions.ts'
import { assignRanges } from '../../../../src/coordination/groups/consumer/assignors/range.ts'
import { assignUniformly } from '../../../../src/coordination/groups/consumer/assignors/uniform.ts'
import { contains, eachPartition } from '../../../../src/coordination/groups/consumer/partitions.ts'
import { Random } from '../../random.ts'

const partitionsOf = (set) => [...eachPartition(set)]

function subscribers(topicsById, previous = new Map()) {
  return Object.entries(topicsById).map(([id, topics]) => ({
    id,
    instanceId: null,
    topicIds: new Set(topics),
    previous: previous.get(id) ?? new Map(),
  }))
}

it('uniform: no member could pass a partition to one with two fewer, whatever they subscribe to', () => {
  const random = new Random(1)
  let targets = new Map()
  for (let round = 0; round < 300; round++) {
    const counts = new Map([...'wxyz'].map((topic) => [topic, 1 + random.below(12)]))
    const some = (letters) => [...letters].filter(() => random.chance(0.6))
    const members = subscribers(Object.fromEntries(some('abcdefg').map((id) => [id, some('wxyz')])), targets)
    targets = assignUniformly(members, counts)
    const all = [...targets.values()].flatMap(partitionsOf).map(partitionKey)
    const wanted = [...counts].filter(([topic]) => members.some(({ topicIds }) => topicIds.has(topic)))
    expect(all.sort()).toEqual(
      wanted.flatMap(([topic, count]) => Array.from({ length: count }, (_, at) => `${topic}:${at}`)).sort(),
    )
    const size = ({ id }) => partitionsOf(targets.get(id)).length
    for (const owner of members)
      for (const topic of targets.get(owner.id).keys()) {
        const takers = members.filter(({ topicIds }) => topicIds.has(topic))
        expect(takers).toContain(owner)
        expect(size(owner) - Math.min(...takers.map(size))).toBeLessThan(2)
      }
  }
})

it('uniform: a new member takes its share, and nothing else moves', () => {
  const counts = new Map([
    ['x', 60],
    ['y', 47],
  ])
  const topicsById = {}
  let targets = new Map()
  for (let size = 1; size <= 20; size++) {
    const before = targets
    topicsById[`m${size}`] = ['x', 'y']
    targets = assignUniformly(subscribers(topicsById, before), counts)
    expect(partitionsOf(targets.get(`m${size}`))).toHaveLength(Math.floor(107 / size))
    for (const [id, had] of before)
      expect(partitionsOf(targets.get(id)).filter((one) => !contains(had, one))).toEqual([])
  }
})

it('range: topics of one size are assigned alike, and static members keep their ranges under new ids', () => {
  const counts = new Map([
    ['x', 5],
    ['y', 5],
  ])
  const [first, second] = subscribers({ b: ['x', 'y'], a: ['x', 'y'] })
  const targets = assignRanges(
    [
      { ...first, instanceId: '1' },
      { ...second, instanceId: '2' },
    ],
    counts,
  )
  expect([...targets.get('b').values()].map((set) => [...set])).toEqual([
    [0, 1, 2],
    [0, 1, 2],
  ])
})
