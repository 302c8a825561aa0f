/**
 * Decides what the metadata says about each listed object of tiered storage. The image must be newer than the listing.
 *
 * No clock is involved. A leader writes objects for the revision after the committed one, and their commit raises the state to it.
 * So an object that a state of its revision or a later one does not refer to has lost its chance, and an object of a revision
 * beyond the next is not this cluster's.
 */
import type { TierObject } from '../../protocol/stored/tier.ts'
import type { TierState } from './tier-state.ts'

/**
 * - `expired`: the metadata records that its offsets were deleted, or that the manifest was replaced.
 * - `retained`: it is the state's manifest, or a segment at retained offsets. Only the manifest says if that is in use.
 * - `pending`: its upload may still commit.
 * - `foreign`: another history wrote it into a directory of this one.
 * - `unknown`: the metadata has no record of its directory.
 */
export type Verdict = 'expired' | 'retained' | 'pending' | 'foreign' | 'unknown'

/** `state` is the partition's. `deletedRevision` is the last of the object's generation, if that was deleted. */
export function judgeObject(
  object: TierObject,
  state: TierState | null,
  deletedRevision: number | undefined,
): Verdict {
  if (state?.isUnsure) return 'pending'
  if (object.generation !== state?.generation) {
    if (deletedRevision === undefined) return 'unknown'
    return object.revision > deletedRevision + 1 ? 'foreign' : 'expired'
  }

  if (object.revision > state.revision) return object.revision > state.revision + 1 ? 'foreign' : 'pending'
  const isExpired = object.isManifest
    ? object.key !== state.manifestKey
    : object.endOffset <= state.startOffset
  return isExpired ? 'expired' : 'retained'
}

/** Whether the segments cover the state's offsets exactly once. If so, none is left over from a failed upload. */
export function isExactCover(
  segments: readonly TierObject[],
  { startOffset, endOffset }: TierState,
): boolean {
  const ordered = segments.toSorted((a, b) => a.baseOffset - b.baseOffset)
  let nextOffset = Math.min(startOffset, ordered[0]?.baseOffset ?? startOffset)
  for (const segment of ordered) {
    if (segment.baseOffset !== nextOffset) return false
    nextOffset = segment.endOffset
  }
  return nextOffset === endOffset
}

/** Whether a restore point with that state of the partition may need the object. */
export function isPinned(object: TierObject, state: TierState): boolean {
  if (object.isManifest) return object.key === state.manifestKey
  const isInDirectory = state.manifestKey?.startsWith(object.directory) === true
  const endOffset = isInDirectory ? state.endOffset : (state.inherited?.[object.directory] ?? 0)
  return (
    object.revision <= state.revision && object.endOffset > state.startOffset && object.baseOffset < endOffset
  )
}
