/** Words the state of the bucket for health reports, logs and commands. No sentence names a topic. */
import type { MetadataImage } from '../metadata/image/image.ts'
import { bucketEntry, type Conflict } from './bucket-state.ts'

const REMEDY = 'See `sluice bucket status`'

export function conflictText({ kind, key }: Conflict): string {
  const cause =
    kind === 'other-writer'
      ? `Another writer uses the bucket: a copy of this cluster's disks, or its original, wrote ${key}`
      : `The bucket has a newer history than this cluster, as after a recovery or from a disk snapshot: the metadata does not know ${key}`
  return `${cause}. This cluster has stopped deleting objects`
}

/** Null unless a retained point is known not to restore, and no operator has accepted that. */
export function damagedPointsProblem(image: MetadataImage): string | null {
  const damage = bucketEntry(image, 'damage')
  if (damage === null || damage.pointCount === 0) return null
  return `Points that do not restore completely: ${damage.pointCount}. ${damage.summary}. ${REMEDY}`
}

export function damagedTiersProblem(image: MetadataImage): string | null {
  const damage = bucketEntry(image, 'damage')
  if (damage === null || damage.partitionCount === 0) return null
  return `Tiered partitions with unreadable records: ${damage.partitionCount}. ${damage.summary}. ${REMEDY}`
}

export function bucketWarnings(image: MetadataImage): string[] {
  const conflict = bucketEntry(image, 'conflict')
  const unknown = bucketEntry(image, 'unknown')
  const deleteFailure = bucketEntry(image, 'deleteFailure')
  return [
    conflict && `${conflictText(conflict)}. ${REMEDY}`,
    unknown &&
      `Tiered objects that this cluster cannot account for, and keeps: ${unknown.count}, such as ${unknown.key}. ${REMEDY}`,
    damagedTiersProblem(image),
    deleteFailure &&
      `The expired objects of the backup stay in the bucket. ${deleteFailure.replace(/\.$/, '')}`,
  ].flatMap((text) => (text === null ? [] : `${text}.`))
}
