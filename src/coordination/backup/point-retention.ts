/** Plans which restore points and packs a backup keeps. */
import type { Catalog, Pack, PartitionCopy, RestorePoint } from '../../protocol/stored/backup.ts'
import type { Expiry } from './backup-state.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** The `endSequence` of a pack that the newest manifest refers to. */
const IN_USE = Number.POSITIVE_INFINITY
/** A pack is sparse if less than this share of it is in use. */
const SPARSE_SHARE = 0.25

export interface RetentionFacts {
  readonly nowMs: number
  readonly retentionMs: number
  /** Topics are being restored from these points. */
  readonly pinnedIds: readonly string[]
}

/**
 * Keeps every point for an hour, the first of each hour for a day, and then the first of each day. The newest point is kept
 * at any age. `points` are in the order of their creation.
 */
export function retainedPoints(
  points: readonly RestorePoint[],
  { nowMs, retentionMs, pinnedIds }: RetentionFacts,
): RestorePoint[] {
  // A partial point cannot replace it as a consistent state.
  const lastComplete = points.findLastIndex(({ staleCount }) => staleCount === 0)
  return points.filter(({ id, timeMs, isRequested, isLastOfTopic }, index) => {
    const ageMs = nowMs - timeMs
    if (index === points.length - 1 || pinnedIds.includes(id)) return true
    if (index === lastComplete) return true
    if (ageMs > retentionMs) return false
    if (isRequested || isLastOfTopic || ageMs <= HOUR_MS) return true

    const periodMs = ageMs <= DAY_MS ? HOUR_MS : DAY_MS
    const previous = points[index - 1]
    return previous === undefined || Math.floor(previous.timeMs / periodMs) !== Math.floor(timeMs / periodMs)
  })
}

function usedBytesByPack(copies: Iterable<PartitionCopy>): Map<string, number> {
  const used = new Map<string, number>()
  for (const { extents } of copies)
    for (const { packId, sizeBytes } of extents) used.set(packId, (used.get(packId) ?? 0) + sizeBytes)
  return used
}

export function refersTo({ sequence }: RestorePoint, { firstSequence, endSequence }: Pack): boolean {
  return sequence >= firstSequence && sequence < endSequence
}

/** The packs that the manifest of `sequence` or one of `points` refers to. A pack that has left the manifests never returns. */
export function retainedPacks(
  before: readonly Pack[],
  copies: Iterable<PartitionCopy>,
  sequence: number,
  points: readonly RestorePoint[],
): Pack[] {
  const used = usedBytesByPack(copies)
  const packs: Pack[] = []
  for (const pack of before) {
    if (used.delete(pack.id)) packs.push(pack)
    else {
      const retired = { ...pack, endSequence: Math.min(pack.endSequence, sequence) }
      if (points.some((point) => refersTo(point, retired))) packs.push(retired)
    }
  }

  for (const [id, sizeBytes] of used)
    packs.push({ id, sizeBytes, firstSequence: sequence, endSequence: IN_USE })
  return packs
}

export function isExpired(expiry: Expiry | undefined, backupId: string, { sequence }: RestorePoint): boolean {
  return expiry?.backupId === backupId && sequence < expiry.sequence
}

/** The catalog without the points that the metadata records as expired, and without the packs that only those refer to. */
export function withoutExpired(catalog: Catalog, backupId: string, expiry: Expiry | undefined): Catalog {
  const points = catalog.points.filter((point) => !isExpired(expiry, backupId, point))
  if (points.length === catalog.points.length) return catalog
  const isUsed = (pack: Pack): boolean =>
    pack.endSequence === IN_USE || points.some((point) => refersTo(point, pack))
  return { ...catalog, points, packs: catalog.packs.filter(isUsed) }
}

export function sparsePackIds(packs: readonly Pack[], copies: Iterable<PartitionCopy>): Set<string> {
  const used = usedBytesByPack(copies)
  const sparse = packs.filter(({ id, sizeBytes }) => (used.get(id) ?? 0) < SPARSE_SHARE * sizeBytes)
  return new Set(sparse.map(({ id }) => id))
}
