/** A scan over the partitions of a store. */
import { expect, it } from 'vitest'
import { mergedPages } from '../../src/streams/queries/merged-pages.ts'

const KEYS = Array.from({ length: 5_000 }, (_, index) => `k${index}`).sort()

it.each([
  ['by a hash', (index) => (index * 7) % 24],
  ['in ranges', (index) => Math.floor(index / 500)],
  ['into one', () => 3],
])('returns keys that are spread %s in order, and reads each once', async (_, partitionOf) => {
  const stored = Map.groupBy(KEYS, (_key, index) => partitionOf(index))
  let readCount = 0
  const read = async (partition, from = '', limit) => {
    const keys = (stored.get(partition) ?? []).filter((key) => key >= from).slice(0, limit)
    readCount += keys.length
    return keys.map((key) => ({ key, value: '', timestampMs: 0 }))
  }

  const found = []
  const partitions = Array.from({ length: 24 }, (_, partition) => partition)
  for await (const page of mergedPages(partitions, KEYS[10], read)) found.push(...page.map(({ key }) => key))
  expect(found).toEqual(KEYS.slice(10))
  expect(readCount).toBe(found.length)
})
