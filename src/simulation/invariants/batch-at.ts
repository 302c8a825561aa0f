/** Binary search for the batch that contains an offset. */
import type { ObservedBatch } from '../history.ts'

/** Searches the first `count` batches. Returns undefined for an offset outside the log or in a gap. */
export function batchAt(
  batches: readonly ObservedBatch[],
  offset: number,
  count = batches.length,
): ObservedBatch | undefined {
  let low = 0
  let high = count
  while (low < high) {
    const middle = (low + high) >> 1
    if ((batches[middle]?.lastOffset ?? Number.POSITIVE_INFINITY) < offset) low = middle + 1
    else high = middle
  }
  const found = low < count ? batches[low] : undefined
  return found !== undefined && found.baseOffset <= offset ? found : undefined
}
