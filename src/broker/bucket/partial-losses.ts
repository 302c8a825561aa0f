/** A restore gives up only the corrupt blocks of a segment. Its object then stays corrupt, and is no longer damage. */
import { needsSegment } from '../../coordination/tiering/segment-needs.ts'
import { type RemoteSegment, tierKeys } from '../../protocol/stored/tier.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import { salvageExtent } from '../../storage/backup/extent-salvage.ts'
import { nullIfLost } from '../../storage/object-store/blocks.ts'
import { TierStore } from '../../storage/tiering/tier-store.ts'
import { type Reference, tierUsersOf } from './references.ts'

export type CorruptPart = Pick<RemoteSegment, 'baseOffset' | 'endOffset'>
type SegmentReference = Extract<Reference, { kind: 'segment' }>

export function isPartlyGivenUp(reference: Reference): reference is SegmentReference {
  if (reference.kind !== 'segment') return false
  const { baseOffset, endOffset } = reference.segment
  return tierUsersOf(reference).some(({ state }) =>
    state.lostRanges?.some(([from, to]) => from < endOffset && to > baseOffset),
  )
}

export async function fetchCorruptParts(store: BackupStore, segment: RemoteSegment): Promise<CorruptPart[]> {
  if ((await new TierStore(store).readIndex(segment).catch(nullIfLost)) === null) return [segment]
  const place = {
    objectKey: tierKeys.segment(segment),
    packId: segment.id,
    arrivals: [],
    position: 0,
    sizeBytes: segment.indexPosition,
  }
  const pieces = await salvageExtent(store, '', { ...segment, ...place }, false)
  return pieces.flatMap((piece) =>
    Buffer.isBuffer(piece) ? [] : { baseOffset: piece.fromOffset, endOffset: piece.toOffset },
  )
}

/** The reference with only the states that need a corrupt part. Null if there is none. */
export function narrowTo(reference: SegmentReference, parts: readonly CorruptPart[]): Reference | null {
  const users = reference.users.filter(({ state }) => parts.some((part) => needsSegment(state, part)))
  return users.length === 0 ? null : { ...reference, users }
}
