/** Finds, opens and verifies the restore points in a bucket. It needs no cluster, and writes nothing. */

import { partitionKey } from '../../../coordination/backup/cut.ts'
import { isComplete } from '../../../coordination/backup/upload-plan.ts'
import { unsupportedLevelProblem } from '../../../coordination/metadata/feature-support.ts'
import { runnableFeatures } from '../../../coordination/metadata/features.ts'
import { apply } from '../../../coordination/metadata/image/apply.ts'
import { emptyImage, type MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Catalog, Manifest, RestorePoint } from '../../../protocol/stored/backup.ts'
import { type BackupStore, backupKeys, type StoredExtent } from '../../../storage/backup/backup-store.ts'
import { checkBatches, ExtentReader } from '../../../storage/backup/extent-reader.ts'
import { UnreadableObject } from '../../../storage/object-store/blocks.ts'
import { BackupError } from '../../object-store/errors.ts'
import { metadataRecordOf } from '../../quorum/log/metadata-batches.ts'
import { fetchWholeCopy } from './tiered-copies.ts'

/** A live cluster may replace its catalog between the listing and the read. */
const LISTINGS_MAX = 3
const STEP_BYTES = 64 * 1024 * 1024
const STEP_EXTENTS_MAX = 1_000

export interface ListedPoint extends RestorePoint, Pick<Catalog, 'clusterId' | 'startedMs'> {
  readonly backupId: string
  /** Only a cluster knows of damage without reading the point. */
  readonly isDamaged: boolean
}

export interface PointListing {
  /** Oldest first. */
  readonly points: readonly ListedPoint[]
  /** Why backups in the bucket cannot be read. */
  readonly warnings: readonly string[]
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

/** Falls back on the previous catalog, with a warning. */
export async function readNewest(
  store: BackupStore,
  keys: readonly string[],
  warnings: string[],
): Promise<Catalog | null> {
  for (const [index, key] of keys.slice(0, 2).entries()) {
    try {
      return await store.readCatalog(key)
    } catch (error) {
      if (!(error instanceof UnreadableObject)) throw error
      if (index === 0) warnings.push(error.message)
    }
  }
  return null
}

/** With `backupIds`, other backups in the bucket are ignored. */
export async function listPoints(store: BackupStore, backupIds?: readonly string[]): Promise<PointListing> {
  for (let listings = 1; ; listings++) {
    const points: ListedPoint[] = []
    const warnings: string[] = []
    for (const [backupId, keys] of await store.findCatalogs()) {
      const catalog = backupIds?.includes(backupId) === false ? null : await readNewest(store, keys, warnings)
      if (catalog === null) continue
      const { clusterId, startedMs } = catalog
      points.push(
        ...catalog.points.map((point) => ({ ...point, backupId, clusterId, startedMs, isDamaged: false })),
      )
    }
    // A clock may have been set back, so the sequence decides within a backup.
    points.sort((a, b) => a.startedMs - b.startedMs || a.sequence - b.sequence)
    if (warnings.length === 0 || listings === LISTINGS_MAX) return { points, warnings }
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

/** Refuses to guess if another backup in the bucket may be the one that the operator means. */
export function choosePoint(listing: PointListing, choice: PointChoice): ListedPoint {
  const candidates = candidatePoints(listing, choice)
  const point = candidates[0] as ListedPoint
  if (choice.pointId !== undefined) return point

  const remedy = 'Choose a point with --point. `sluice backup list --from URL` shows them'
  if (listing.warnings[0] !== undefined)
    throw new Error(
      `${listing.warnings[0]}, and its backup may have a newer point than ${point.id}. ${remedy}`,
    )
  if (candidates.some(({ backupId, timeMs }) => backupId !== point.backupId && timeMs > point.startedMs))
    throw new Error(`Two clusters have written to this bucket at the same time. ${remedy}`)
  return point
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

/** Those in tiered storage too. They are found once for all steps of a verification. */
const verifiedExtents = new WeakMap<OpenedPoint, StoredExtent[]>()

/** Reads a bounded part of the point's extents from the index `cursor` on. `nextCursor` is -1 after the last. */
export async function verifyExtents(
  store: BackupStore,
  opened: OpenedPoint,
  cursor: number,
): Promise<{ readonly nextCursor: number; readonly verifiedBytes: number }> {
  const { point, manifest } = opened
  const all = verifiedExtents.get(opened) ?? []
  if (!verifiedExtents.has(opened))
    for (const copy of manifest.partitions)
      for (const extent of (await fetchWholeCopy(store, copy)).extents) all.push(extent)
  verifiedExtents.set(opened, all)

  let nextCursor = cursor
  let verifiedBytes = 0
  while (nextCursor < Math.min(all.length, cursor + STEP_EXTENTS_MAX) && verifiedBytes < STEP_BYTES)
    verifiedBytes += all[nextCursor++]?.sizeBytes ?? 0

  const extents = all.slice(cursor, nextCursor)
  const reader = new ExtentReader(store, point.backupId, extents)
  for (const extent of extents) checkBatches(point.backupId, extent, await reader.next())
  return { nextCursor: nextCursor < all.length ? nextCursor : -1, verifiedBytes }
}
