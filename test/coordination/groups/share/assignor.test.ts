/** The share assignor, on random groups. */
import { expect, it } from 'vitest'
import { partitionKey } from '../../../../src/common/partitions.ts'
import {
  eachPartition,
  fromList,
  noPartitions,
} from '../../../../src/coordination/groups/consumer/partitions.ts'
import { assignShared } from '../../../../src/coordination/groups/share/assignor.ts'
import { Random } from '../../random.ts'

const range = (length: number) => Array.from({ length }, (_, index) => index)
const keysOf = (set) => [...eachPartition(set)].map(partitionKey)

function assign(
  subscriptions: Record<string, string[]>,
  counts: Record<string, number>,
  previous = new Map(),
) {
  const members = Object.entries(subscriptions).map(([id, topics]) => ({
    id,
    topicIds: new Set(topics),
    previous: previous.get(id) ?? noPartitions,
  }))
  return assignShared(
    members,
    fromList(Object.entries(counts).map(([topicId, count]) => ({ topicId, partitions: range(count) }))),
  )
}

it('shares partitions equally, leaves no member idle, and moves nothing without a change', () => {
  for (let seed = 1; seed <= 100; seed++) {
    const random = new Random(seed)
    const counts = { a: 1 + random.below(9), b: 1 + random.below(9) }
    let previous = new Map()
    for (let round = 0; round < 5; round++) {
      const ids = range(30).filter((index) => index === 0 || random.chance(round / 5))
      const subscriptions = Object.fromEntries(ids.map((id) => [`m${id}`, ['a', 'b']]))
      previous = assign(subscriptions, counts, previous)
      const loads = [...previous.values()].map((set) => keysOf(set).length)
      const sharing = [...Map.groupBy([...previous.values()].flatMap(keysOf), (key) => key).values()].map(
        ({ length }) => length,
      )
      expect(sharing, `seed ${seed}`).toEqual(
        Array(counts.a + counts.b).fill(Math.ceil(ids.length / (counts.a + counts.b))),
      )
      expect(Math.min(...loads), `seed ${seed}`).toBeGreaterThan(0)
      expect(Math.max(...loads) - Math.min(...loads), `seed ${seed}`).toBeLessThanOrEqual(1)
      expect(assign(subscriptions, counts, previous), `seed ${seed}`).toEqual(previous)
    }
  }
})

it('gives members only the topics that they subscribe to', () => {
  const result = assign({ x: ['a'], y: ['a', 'b'], z: ['absent'] }, { a: 1, b: 2, unread: 1 })
  expect([...result.values()].map(keysOf)).toEqual([['a:0'], ['a:0', 'b:0', 'b:1'], []])
})
