/** Shows that each invariant about altered bytes can fail. */
import { expect, it } from 'vitest'
import { batch, observationOf, validHistory, violated } from './valid-history.ts'

const NEVER_LOST = 'a committed record with one intact copy is never lost'
const FIRST = batch(0, 2)
const ALTERED_DIGEST = 13

/** The first batch is altered on the nodes 1 and 2. `changes` then happen to the replicas, by node. */
function altered(changes = {}) {
  const history = validHistory()
  for (const node of [1, 2])
    history.corruption.alterations.push({
      ...FIRST,
      atMs: 41,
      node,
      topicPartition: 't-0',
      digest: ALTERED_DIGEST,
    })
  const { atMs, replicas } = observationOf(45, [FIRST, batch(2)])
  history.observations.push({
    atMs,
    replicas: replicas.map((one) =>
      one.topic === 't' ? { ...one, altered: one.node === 3 ? [] : [FIRST], ...changes[one.node] } : one,
    ),
  })
  return history
}

it('accepts one intact copy', () => {
  expect(violated(altered())).toEqual([])
})

it.each([
  ['the last copy is removed', { 3: { batches: [batch(2)], count: 1 } }],
  ['an empty batch replaces the last copy', { 3: { batches: [{ ...FIRST, checksum: 1 }, batch(2)] } }],
  ['every replica drops what follows', { 1: { count: 1 }, 2: { count: 1 }, 3: { count: 1 } }],
])('reports that %s', (_, changes) => {
  expect(violated(altered(changes))).toContain(NEVER_LOST)
})

it('an altered batch does not excuse a truncation', () => {
  expect(violated(altered({ 1: { count: 0 } }))).toContain('no truncation of committed records')
})

it.each([{ isValid: false }, { digest: ALTERED_DIGEST }, { leaderEpoch: 4 }, { baseOffset: 1 }])(
  'reports a served batch with %j',
  (change) => {
    const history = altered()
    const served = { ...FIRST, atMs: 50, topicPartition: 't-0', isValid: true, digest: 12 }
    history.corruption.served.push(served)
    expect(violated(history)).toEqual([])
    history.corruption.served.push({ ...served, ...change })
    expect(violated(history)).toEqual(['no consumer receives altered bytes'])
  },
)

it.each([{ node: 3 }, { atMs: 40 }, { topicPartition: 't-1' }])('rejects a report with %j', (change) => {
  const history = altered()
  const report = { atMs: 50, node: 1, topicPartition: 't-0', reason: 'wrong checksum' }
  history.corruption.reports.push(report)
  expect(violated(history)).toEqual([])
  history.corruption.reports.push({ ...report, ...change })
  expect(violated(history)).toEqual(['no false reports of corruption'])
})

it('rejects a report long after the repair, and a difference without a fault', () => {
  const history = altered()
  history.corruption.reports.push({ atMs: 20_000, node: 1, topicPartition: 't-0', reason: 'wrong checksum' })
  expect(violated(history)).toEqual(['no false reports of corruption'])

  const other = altered()
  other.corruption.differences.push('t-0')
  expect(violated(other)).toEqual([])
  other.corruption.differences.push('t-1')
  expect(violated(other)).toEqual(['no false reports of corruption'])
})

it('accepts a report about a shortened log only from that replica', () => {
  const history = validHistory()
  const report = { atMs: 50, node: 1, topicPartition: 't-0', reason: '145 invalid bytes' }
  history.corruption.shortenedLogs.push({ ...report, atMs: 41 })
  history.corruption.reports.push(report)
  expect(violated(history)).toEqual([])
  history.corruption.reports.push({ ...report, node: 2 })
  expect(violated(history)).toEqual(['no false reports of corruption'])
})
