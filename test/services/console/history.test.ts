/** The samples behind the charts. */
import { expect, it } from 'vitest'
import { consoleLimits } from '../../../src/services/console/limits.ts'
import { History } from '../../../src/services/console/monitoring/history.ts'

function snapshot(seconds: number, endOffsets: Record<string, (number | null)[]>) {
  const topics = Object.entries(endOffsets).map(([name, ends]) => ({
    name,
    partitions: ends.map((endOffset) => ({ endOffset })),
  }))
  return { timeMs: seconds * 1_000, brokers: [], topics }
}

it('shows no spike when a partition returns, or a topic is new or recreated', () => {
  const history = new History()
  const ends = [
    [100, 100],
    [110, 120],
    [120, null],
    [130, 9_000],
    [0, 0],
  ]
  for (const [index, a] of ends.entries())
    history.add(snapshot(index * 10, { a, ...(index > 0 && { b: [5_000] }) }), [])
  expect(history.topicThroughput('a').series[0].values).toEqual([null, 3, null, null, 0])
  expect(history.throughput().series[0].values).toEqual([null, 3, 0, 0, 0])
})

it('keeps a bounded number of samples and groups, and does not show a dropped group as zero', () => {
  const history = new History()
  const groups = Array.from({ length: 150 }, (_, lag) => ({
    groupId: `g${lag}`,
    lag,
    committed: null,
  }))
  for (let second = 1; second <= 400; second++) history.add(snapshot(second, {}), groups)
  expect(history.lag().timesMs).toHaveLength(consoleLimits.samplesMax)
  expect([undefined, 'g149', 'g1'].map((group) => history.lag(group).series[0].values.at(-1))).toEqual([
    11_175,
    149,
    null,
  ])
})

it('shows a gap, and not a drop, while a lag is known only in part', () => {
  const history = new History()
  const states = [{}, { lag: null, unknownBecause: 'unavailable' }, {}]
  for (const [index, state] of states.entries())
    history.add(snapshot(index + 1, { a: [0] }), [{ groupId: 'g', lag: 3_600, committed: null, ...state }])
  for (const group of [undefined, 'g'])
    expect(history.lag(group).series[0].values).toEqual([3_600, null, 3_600])
})
