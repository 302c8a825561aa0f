/** How wrong the nodes' clocks have been, for the invariants about time. */
import { binarySearch } from '../../common/collections/binary-search.ts'
import type { History } from '../history.ts'

/** No node's wall clock has been further off by `atMs`. */
export function clockErrorsBy(
  { observations }: History,
  atMs: number,
): { aheadMs: number; behindMs: number } {
  const next = binarySearch(observations.length, (index) => (observations[index]?.atMs ?? 0) >= atMs)
  const seen = observations.slice(0, next + 1)
  return {
    aheadMs: seen.reduce((most, one) => Math.max(most, one.clockAheadMs ?? 0), 0),
    behindMs: seen.reduce((most, one) => Math.max(most, one.clockBehindMs ?? 0), 0),
  }
}
