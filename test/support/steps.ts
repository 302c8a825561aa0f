/** Measures work without the wall clock, which a busy machine inflates. */
import { vi } from 'vitest'
import { OrderedMap } from '../../src/coordination/ordered-map.ts'

/** How many entries `work` can visit by iterating over ordered maps. */
export function countIteratedEntries(work: () => void): number {
  const spies = [vi.spyOn(OrderedMap.prototype, 'entries'), vi.spyOn(OrderedMap.prototype, 'forEach')]
  try {
    work()
    return spies.flatMap(({ mock }) => mock.contexts).reduce((sum, map) => sum + map.size, 0)
  } finally {
    for (const spy of spies) spy.mockRestore()
  }
}
