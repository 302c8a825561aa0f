/**
 * Decides which listed objects of one partition nothing needs, and nothing ever will.
 *
 * No clock is involved. A commit that refers to a new object raises the revision to the one in the object's key. So an object
 * that a state of that revision or a later one does not refer to has lost its chance, whenever its upload completed.
 */
import type { TierObject } from '../../protocol/stored/tier.ts'
import type { TierState } from './tier-state.ts'

/** The segments that the state may refer to, in order. */
export function liveSegments(objects: readonly TierObject[], state: TierState): TierObject[] {
  return objects
    .filter((one) => !one.isManifest && isSettled(one, state) && one.endOffset > state.startOffset)
    .sort((a, b) => a.baseOffset - b.baseOffset)
}

function isSettled({ generation, revision }: TierObject, state: TierState): boolean {
  return generation === state.generation && revision <= state.revision
}

/** Whether the segments cover the state's offsets exactly once. If so, none is an orphan and none is missing. */
export function isExactCover(
  segments: readonly TierObject[],
  { startOffset, endOffset }: TierState,
): boolean {
  let nextOffset = Math.min(startOffset, segments[0]?.baseOffset ?? startOffset)
  for (const segment of segments) {
    if (segment.baseOffset !== nextOffset) return false
    nextOffset = segment.endOffset
  }
  return nextOffset === endOffset
}

/** The objects that only an earlier state can refer to. The image that `state` is from ends at `metadataOffset`. */
export function expiredObjects(
  objects: readonly TierObject[],
  state: TierState | null,
  metadataOffset: number,
): TierObject[] {
  return objects.filter((object) => {
    if (object.generation !== state?.generation) return object.generation < metadataOffset
    if (!isSettled(object, state)) return false
    return object.isManifest ? object.key !== state.manifestKey : object.endOffset <= state.startOffset
  })
}

/** Whether a restore point with that state of the partition may need the object. */
export function isPinned(object: TierObject, state: TierState): boolean {
  if (object.isManifest) return object.key === state.manifestKey
  return (
    isSettled(object, state) && object.endOffset > state.startOffset && object.baseOffset < state.endOffset
  )
}
