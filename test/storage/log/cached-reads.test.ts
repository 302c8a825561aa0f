import { expect, it } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import { CachedReads } from '../../../src/storage/log/read/cached-reads.ts'

const cached = { pageCache: { holds: () => true } }

it('runs a large read on the event loop only if the page cache holds it', () => {
  const admits = (file, length = limits.cachedReadBytesMin) => new CachedReads().admits(file, 0, length)
  expect({
    cached: admits(cached),
    small: admits(cached, limits.cachedReadBytesMin - 1),
    onDisk: admits({ pageCache: { holds: () => false } }),
    unknown: admits({}),
  }).toEqual({ cached: true, small: false, onDisk: false, unknown: false })
})

it('passes a read to the thread pool after each run of them', () => {
  const reads = new CachedReads()
  const admitted = Array.from({ length: 6 }, () => reads.admits(cached, 0, limits.cachedReadRunBytesMax / 2))
  expect(admitted).toEqual([true, true, false, true, true, false])
})
