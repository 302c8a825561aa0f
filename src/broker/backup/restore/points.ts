/** Finds and opens the restore points in a bucket. It needs no cluster, and writes nothing. */

import { partitionKey, partitionName } from '../../../common/partitions.ts'
import { isAcceptable, type Loss, refusalText } from '../../../common/reports/restore-losses.ts'
import { type BackupRole, backupRoles } from '../../../coordination/backup/backup-roles.ts'
import { isComplete } from '../../../coordination/backup/upload-plan.ts'
import { unsupportedLevelProblem } from '../../../coordination/metadata/feature-support.ts'
import { runnableFeatures } from '../../../coordination/metadata/features.ts'
import { apply } from '../../../coordination/metadata/image/apply.ts'
import { emptyImage, type MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Catalog, Manifest, RestorePoint } from '../../../protocol/stored/backup.ts'
import { type BackupStore, backupKeys } from '../../../storage/backup/backup-store.ts'
import { UnreadableObject } from '../../../storage/object-store/blocks.ts'
import { BackupError } from '../../object-store/errors.ts'
import { metadataRecordOf } from '../../quorum/log/metadata-batches.ts'

/** A live cluster may replace its catalog between the listing and the read. */
const LISTINGS_MAX = 3

export interface ListedPoint extends RestorePoint, Pick<Catalog, 'clusterId' | 'startedMs' | 'isSuccessor'> {
  readonly backupId: string
  readonly backupRole: BackupRole
  /** Only a cluster knows of damage without reading the point. */
  readonly isDamaged: boolean
}

export interface PointListing {
  /** In the order in which their backups started, and within a backup oldest first. */
  readonly points: readonly ListedPoint[]
  /** Why backups in the bucket cannot be read. */
  readonly warnings: readonly string[]
  /** The same, by backup id. */
  readonly faults: ReadonlyMap<string, UnreadableObject>
}

/** Without either, the newest point is meant. */
export interface PointChoice {
  readonly pointId?: string | undefined
  readonly atMs?: number | undefined
}

export interface OpenedPoint {
  readonly point: ListedPoint
  readonly manifest: Manifest
  readonly image: MetadataImage
}

const notFound = (message: string): Error => new BackupError(errorCode.RESOURCE_NOT_FOUND, message)

/** Falls back on an earlier catalog, and reports why. */
export async function readNewest(
  store: BackupStore,
  keys: readonly string[],
  onFault: (error: UnreadableObject) => void,
): Promise<Catalog | null> {
  for (const [index, key] of keys.entries()) {
    try {
      return await store.readCatalog(key)
    } catch (error) {
      if (!(error instanceof UnreadableObject)) throw error
      if (index === 0) onFault(error)
      if (error.fault === 'incompatible') break
    }
  }
  return null
}

/** With `backupIds`, other backups in the bucket are ignored. */
export async function listPoints(store: BackupStore, backupIds?: readonly string[]): Promise<PointListing> {
  for (let listings = 1; ; listings++) {
    const found: Omit<ListedPoint, 'backupRole'>[] = []
    const faults = new Map<string, UnreadableObject>()
    for (const [backupId, keys] of await store.findCatalogs()) {
      if (backupIds?.includes(backupId) === false) continue
      const catalog = await readNewest(store, keys, (error) => faults.set(backupId, error))
      if (catalog === null) continue
      const { clusterId, startedMs, isSuccessor } = catalog
      found.push(
        ...catalog.points.map((point) => ({
          ...point,
          backupId,
          clusterId,
          startedMs,
          isSuccessor,
          isDamaged: false,
        })),
      )
    }
    if (faults.size > 0 && listings < LISTINGS_MAX) continue

    const roles = backupRoles(found)
    const points = found.map((point) => ({ ...point, backupRole: roles.get(point.backupId) as BackupRole }))
    // A clock may have been set back, so the sequence decides within a backup.
    points.sort((a, b) => a.startedMs - b.startedMs || a.sequence - b.sequence)
    return { points, faults, warnings: Array.from(faults.values(), ({ message }) => message) }
  }
}

/** The points that the choice allows, newest first. There is at least one. */
export function candidatePoints(
  { points, warnings }: PointListing,
  { pointId, atMs }: PointChoice,
): ListedPoint[] {
  const chosen = points.filter(({ id, timeMs }) => (pointId ?? id) === id && timeMs <= (atMs ?? timeMs))
  if (chosen.length > 0) return chosen.reverse()
  if (warnings[0] !== undefined) throw new BackupError(errorCode.CORRUPT_MESSAGE, warnings[0])

  const [oldest] = points
  if (oldest === undefined) throw notFound('The bucket has no restore point under that prefix')
  if (pointId !== undefined)
    throw notFound(`There is no restore point ${pointId}. \`sluice backup list\` shows them`)
  throw notFound(`No restore point is that old. The oldest is from ${new Date(oldest.timeMs).toISOString()}`)
}

/** Reads the manifest, and checks that it accounts for every offset of every partition. */
export async function openPoint(store: BackupStore, point: ListedPoint): Promise<OpenedPoint> {
  const manifest = await store.readManifest(point.backupId, point.manifestId)
  const malformed = (reason: string): Error =>
    new UnreadableObject(backupKeys.manifest(point.backupId, point.manifestId), `is malformed: ${reason}`)
  const applied = apply(emptyImage, manifest.metadata.map(metadataRecordOf))
  if (!applied.ok) throw malformed(applied.problem.reason)
  const { image } = applied
  const unsupported = unsupportedLevelProblem(image, runnableFeatures, true)
  if (unsupported !== null) throw new BackupError(errorCode.UNSUPPORTED_VERSION, unsupported)

  const copies = new Map(manifest.partitions.map((copy) => [partitionKey(copy), copy]))
  for (const { id: topicId, name, partitions } of image.topics.values())
    for (const partition of partitions.keys()) {
      const copy = copies.get(partitionKey({ topicId, partition }))
      if (copy === undefined || !isComplete(copy.extents, copy.startOffset, copy.endOffset))
        throw malformed(`it lacks records of ${name}-${partition}`)
    }
  return { point, manifest, image }
}

/** Throws at the first loss that the operator has not accepted, or cannot. */
export function checkLosses(losses: readonly Loss[], acceptsLoss: boolean): void {
  const loss = losses.find((one) => !acceptsLoss || !isAcceptable(one))
  if (loss !== undefined)
    throw new BackupError(errorCode.CORRUPT_MESSAGE, refusalText(partitionName(loss), loss))
}
