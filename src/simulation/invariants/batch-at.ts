/** Binary search for the batch that contains an offset. */
import { binarySearch } from '../../common/collections/binary-search.ts'
import type { ObservedBatch } from '../history.ts'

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
