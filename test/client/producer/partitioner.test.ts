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
