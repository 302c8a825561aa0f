/** Binary search by index, so that it also serves entries in a buffer or a file. */

/** Returns the first index below `count` that satisfies `holds`, or `count`. Once `holds` is true, it must be true for all later indexes. */
export function binarySearch(count: number, holds: (index: number) => boolean): number {
  let low = 0
  let high = count
  while (low < high) {
    const middle = (low + high) >>> 1
    if (holds(middle)) high = middle
    else low = middle + 1
  }
  return low
}
