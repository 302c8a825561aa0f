/** Which differences between two replicas compaction explains. */
import { expect, it } from 'vitest'
import { BatchComparison } from '../../../src/protocol/records/batch-comparison.ts'

function batch(fromOffset, toOffset, fields = {}) {
  const recordCount = toOffset - fromOffset
  return { fromOffset, toOffset, crc: fromOffset, origin: 0, recordCount, hasDeleteHorizon: false, ...fields }
}

function differencesOf(isCompacted, ...windows) {
  const comparison = new BatchComparison([1, 2], isCompacted)
  for (const [first, second] of windows) comparison.compare(first, second)
  return comparison.differences.map(({ kind, fromOffset, toOffset }) => `${kind} ${fromOffset}-${toOffset}`)
}

it.each([
  ['removed batches', [batch(0, 2), batch(2, 4), batch(4, 5)], [batch(4, 5)], ['missing 0-4']],
  ['removed records', [batch(0, 3)], [batch(0, 3, { crc: 9, recordCount: 1 })], ['content 0-3']],
  ['a delete horizon', [batch(0, 1)], [batch(0, 1, { crc: 9, hasDeleteHorizon: true })], ['content 0-1']],
  ['a removed duplicate', [batch(0, 1, { crc: 1 }), batch(1, 2)], [batch(1, 2)], ['missing 0-1']],
])('accepts %s only in a compacted log', (_, first, second, expected) => {
  expect(differencesOf(true, [first, second])).toEqual([])
  expect(differencesOf(false, [first, second])).toEqual(expected)
})

it.each([
  ['other records', [batch(0, 2)], [batch(0, 2, { crc: 9 })], ['content 0-2']],
  ['another epoch', [batch(0, 2)], [batch(0, 2, { origin: 9, recordCount: 1 })], ['content 0-2']],
  ['a batch that moved in a gap', [batch(4, 6)], [batch(12, 14, { crc: 4 })], ['moved 4-14']],
  ['a batch that moved by one', [batch(4, 6)], [batch(5, 7, { crc: 4 })], ['moved 4-7']],
  ['other bounds', [batch(0, 4, { crc: 9 })], [batch(0, 2), batch(2, 6)], ['bounds 0-6']],
])('reports %s in a compacted log', (_, first, second, expected) => {
  expect(differencesOf(true, [first, second])).toEqual(expected)
  expect(differencesOf(true, [second, first])).toEqual(expected)
})

it('finds a batch that moved to another window', () => {
  expect(differencesOf(true, [[batch(4, 6)], []], [[], [batch(68, 70, { crc: 4 })]])).toEqual(['moved 4-70'])
})

it('bounds its list without dropping an offset', () => {
  const found = differencesOf(false, [
    Array.from({ length: 500 }, (_, index) => batch(2 * index, 2 * index + 1)),
    [],
  ])
  expect(found).toHaveLength(100)
  expect(found.at(-1)).toBe('missing 198-999')
})
