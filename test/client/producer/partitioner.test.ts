import { describe, expect, it } from 'vitest'
import { murmur2, partitionOfKey } from '../../../src/client/producer/partitioner.ts'

describe('murmur2', () => {
  // Values from the Java client's tests.
  it.each([
    ['21', -973932308],
    ['foobar', -790332482],
    ['a-little-bit-long-string', -985981536],
    ['a-little-bit-longer-string', -1486304829],
    ['lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8', -58897971],
    ['abc', 479470107],
  ])('hashes %s as the Java client does', (text, hash) => {
    expect(murmur2(Buffer.from(text))).toBe(hash)
  })

  it('keeps partitions in range', () => {
    for (let index = 0; index < 1_000; index++)
      expect(partitionOfKey(Buffer.from(`key-${index}`), 7)).toBeLessThan(7)
  })
})

// Recorded from BuiltInPartitioner.partitionForKey of Kafka 4.3.1, for 3, 12 and 1,000 partitions.
it.each([
  ['', [0, 9, 681]],
  ['a', [1, 4, 524]],
  ['ab', [2, 2, 434]],
  ['abc', [0, 3, 107]],
  ['abcd', [2, 8, 100]],
  ['order-12345', [1, 1, 329]],
  ['ключ', [2, 8, 24]],
  ['é', [0, 3, 271]],
  ['😀', [0, 9, 617]],
  ['x'.repeat(128), [0, 3, 935]],
  ['x'.repeat(129), [1, 7, 695]],
])("chooses Java's partition for the key '%s', as a string and as bytes", (key, partitions) => {
  for (const form of [key, Buffer.from(key)])
    expect([3, 12, 1_000].map((count) => partitionOfKey(form, count))).toEqual(partitions)
})
