/** A reassignment plan moves as few replicas as possible, to the least loaded brokers. */
import { describe, expect, it } from 'vitest'
import { type PlacedPartition, planMoves } from '../../src/client/admin/reassignment/plan.ts'

const at = (partition: number, ...replicas: number[]) => ({ topic: 't', partition, replicas })
/** Other partitions that add to a broker's load. */
const held = (broker: number, count: number) =>
  Array.from({ length: count }, (_, index) => at(index, 0, broker))

/** Plans to place the partitions only on these brokers. */
const plan = (placed: readonly PlacedPartition[], brokers: readonly number[], all = placed) =>
  planMoves(placed, brokers, (broker) => brokers.includes(broker), all)

describe('a reassignment plan', () => {
  it('leaves correctly placed partitions alone', () => {
    const placed = [at(0, 1, 2), at(1, 2, 1)]
    expect(plan(placed, [1, 2, 3])).toEqual([])
  })

  it('moves a replica to the broker with the fewest replicas', () => {
    const all = [...held(2, 5), ...held(3, 1), ...held(4, 2)]
    const moves = plan([at(0, 1, 2), at(1, 2, 1), at(2, 1, 3)], [2, 3, 4], all)
    expect(moves.map(({ target }) => target)).toEqual([
      [3, 2],
      [2, 3],
      [4, 3],
    ])
  })

  it('keeps the preferred leader, or picks the broker that leads the fewest partitions', () => {
    const placed = [at(0, 1, 2), at(1, 3, 1), at(2, 1, 3), at(3, 1, 2)]
    const moves = plan(placed, [2, 3])
    expect(moves.map(({ target }) => target)).toEqual([
      [2, 3],
      [3, 2],
      [2, 3],
      [3, 2],
    ])
  })

  it('throws when there are too few brokers', () => {
    const placed = [at(7, 1, 2, 3)]
    expect(() => plan(placed, [1, 2, 2])).toThrow('t-7 has 3 replicas, but only 2 brokers')
  })
})
