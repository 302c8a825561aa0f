/** The metrics of backups and tiered storage that every broker reports from the metadata, so that alerts always find them. */

import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import { type BackupStatus, backupStatus } from '../../coordination/backup/backup-status.ts'
import type { NodeFacts } from '../../coordination/metadata/config-layers.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import { damagedTiersProblem } from '../../coordination/object-store/bucket-status.ts'
import { tierProblemOf } from '../../coordination/tiering/tier-state.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'

export function registerObjectStoreMetrics(
  metrics: MetricsRegistry,
  image: () => MetadataImage,
  node: NodeFacts,
  clock: Clock,
): void {
  const status = (): BackupStatus => backupStatus(image(), node, clock.wallMs())
  metrics.gauge(
    'sluice_backup_newest_point_age_seconds',
    'Age of the newest restore point, or -1 if there is none.',
    () => {
      const ageMs = status().newestPointAgeMs
      return ageMs === null ? -1 : ageMs / 1_000
    },
  )
  metrics.gauge(
    'sluice_backup_overdue',
    '1 if a partition has no recent backup, unless backups are off.',
    () => Number(status().isOverdue),
  )
  metrics.gauge(
    'sluice_backup_stored_bytes',
    'Record bytes that the restore points keep in the object store.',
    () => backupStateOf(image()).storedBytes,
  )
  metrics.gauge('sluice_tiered_failing', '1 while uploads, reads or deletions of tiered records fail.', () =>
    Number(tierProblemOf(image(), node.nodeId) !== null || damagedTiersProblem(image()) !== null),
  )
  metrics.gauge(
    'sluice_backup_damaged_points',
    'Restore points that are known not to restore completely.',
    () => bucketEntry(image(), 'damage')?.pointCount ?? 0,
  )
  metrics.gauge(
    'sluice_bucket_conflict',
    '1 while another writer or a newer history stops deletions in the bucket.',
    () => Number(bucketEntry(image(), 'conflict') !== null),
  )
  metrics.gauge(
    'sluice_bucket_unknown_objects',
    'Tiered objects that the cluster cannot account for.',
    () => bucketEntry(image(), 'unknown')?.count ?? 0,
  )
}
