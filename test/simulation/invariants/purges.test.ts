/** A purge excuses only the losses that it can have caused. */
import { expect, it } from 'vitest'
import { batch, observationOf, validHistory, violated } from './valid-history.ts'

it.each([
  ['never stored', [], true],
  ['stored before the value', [0], true],
  ['stored after the value', [3], false],
])('a key is missing, and its failed tombstone was %s', (_, offsets, isViolation) => {
  const history = validHistory()
  const place = { topic: 'k', partition: 0 }
  const records = [{ key: 'a', label: null }]
  history.keyedSends.push({ ...place, records, baseOffset: -1, endedMs: Number.POSITIVE_INFINITY })
  history.keyedLogs.push({ ...place, node: 2, records: [] })
  for (const offset of offsets) history.tombstones.push({ topicPartition: 'k-0', key: 'a', offset })
  expect(violated(history)).toEqual(isViolation ? ['compaction keeps the latest value'] : [])
})

it.each([
  ['empties its log outside the ISR', 3, { count: 0 }, false],
  ['has begun a new copy outside the ISR', 3, { count: 1, firstFileId: 9 }, false],
  ['truncates a part of its log', 3, { count: 1 }, true],
  ['empties its log in the ISR', 2, { count: 0 }, true],
])('a replica below the purge mark %s', (_, node, change, isViolation) => {
  const history = validHistory()
  const { atMs, replicas } = observationOf(45, [batch(0, 2), batch(2)])
  history.observations.push({
    atMs,
    replicas: replicas.map((one) =>
      one.topic === 't' ? { ...one, purgedOffset: 9, ...(one.node === node && change) } : one,
    ),
  })
  expect(violated(history).includes('no truncation of committed records')).toBe(isViolation)
})

it('a deposed leader may truncate a tail of which compaction has hidden the divergence', () => {
  const history = validHistory()
  const observe = (atMs, ofFirst) => {
    const { replicas } = observationOf(atMs, [batch(0, 2), batch(2, 1, 1)])
    const own = { batches: ofFirst, count: ofFirst.length }
    history.observations.push({
      atMs,
      replicas: replicas.map((one) =>
        one.topic === 't' ? { ...one, purgedOffset: 0, ...(one.node === 1 && own) } : one,
      ),
    })
  }
  history.observations.splice(1)
  observe(40, [batch(0, 2), batch(2)])
  observe(45, [batch(0, 2)])
  expect(violated(history)).not.toContain('no truncation of committed records')
})
