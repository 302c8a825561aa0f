/** Words the state of the bucket for health reports, logs and commands. No sentence names a topic. */
import { backupStateOf } from '../backup/backup-state.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { tierOwnerOf } from '../tiering/tier-state.ts'
import { bucketEntry, type Conflict } from './bucket-state.ts'

const REMEDY = 'See `sluice bucket status`'

export function conflictText({ kind, key }: Conflict): string {
  const cause =
    kind === 'other-writer'
      ? `Another writer uses the bucket: a copy of this cluster's disks, or its original, wrote ${key}`
      : `The bucket has a newer history than this cluster, as after a recovery or from a disk snapshot: the metadata does not know ${key}`
  return `${cause}. This cluster has stopped deleting objects, and tiered records do not expire`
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
  // Neither is cleared once its writer has been turned off.
  const { backupId, stop } = backupStateOf(image)
  const hasBackup = backupId !== null && stop === undefined
  const deleteFailure = hasBackup ? bucketEntry(image, 'deleteFailure') : null
  const markFailure = hasBackup || tierOwnerOf(image) !== null ? bucketEntry(image, 'markFailure') : null
  return [
    conflict && `${conflictText(conflict)}. ${REMEDY}`,
    unknown &&
      `Tiered objects that this cluster cannot account for, and keeps: ${unknown.count}, such as ${unknown.key}. ${REMEDY}`,
    damagedTiersProblem(image),
    markFailure &&
      `No marks are stored under writers/, so a copy or a rollback of this cluster could delete its objects. ${markFailure.replace(/\.$/, '')}`,
    deleteFailure &&
      `The expired objects of the backup stay in the bucket. ${deleteFailure.replace(/\.$/, '')}`,
  ].flatMap((text) => (text === null ? [] : `${text}.`))
}
