/** Questions about a history that several invariants share. */

import { binarySearch } from '../../common/collections/binary-search.ts'
import type { MetadataState, ObservedBatch } from '../history.ts'

/** Searches the first `count` batches. Returns undefined for an offset outside the log or in a gap. */
export function batchAt(
  batches: readonly ObservedBatch[],
  offset: number,
  count = batches.length,
): ObservedBatch | undefined {
  const first = binarySearch(
    count,
    (index) => (batches[index]?.lastOffset ?? Number.POSITIVE_INFINITY) >= offset,
  )
  const found = first < count ? batches[first] : undefined
  return found !== undefined && found.baseOffset <= offset ? found : undefined
}

/** Returns a cursor over the latest metadata observed on any disk. Call it with ascending times. */
export function metadataAt(states: readonly MetadataState[]): (atMs: number) => MetadataState | undefined {
  let next = 0
  let state: MetadataState | undefined
  return (atMs) => {
    while ((states[next]?.seenMs ?? Number.POSITIVE_INFINITY) <= atMs) state = states[next++]
    return state
  }
}
