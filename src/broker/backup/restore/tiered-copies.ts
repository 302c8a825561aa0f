/** The records that a restore point has in tiered storage instead of in its packs. */
import { savedTierOf } from '../../../coordination/tiering/tier-records.ts'
import type { PartitionCopy } from '../../../protocol/stored/backup.ts'
import { type RemoteSegment, tierKeys } from '../../../protocol/stored/tier.ts'
import type { BackupStore, StoredExtent } from '../../../storage/backup/backup-store.ts'
import { UnreadableObject } from '../../../storage/object-store/blocks.ts'
import { TierStore } from '../../../storage/tiering/tier-store.ts'

export interface WholeCopy extends PartitionCopy {
  readonly extents: readonly StoredExtent[]
}

async function fetchSegments(store: BackupStore, copy: PartitionCopy): Promise<RemoteSegment[]> {
  const { manifestKey = null, startOffset = 0 } = savedTierOf(copy) ?? {}
  const segments = manifestKey === null ? [] : await new TierStore(store).readManifest(manifestKey)
  return segments.filter(({ endOffset }) => endOffset > startOffset)
}

/** The copy with its tiered segments as its first extents, for whatever must read every record. */
export async function fetchWholeCopy(store: BackupStore, copy: PartitionCopy): Promise<WholeCopy> {
  const extents = (await fetchSegments(store, copy)).map((segment) => ({
    ...segment,
    objectKey: tierKeys.segment(segment),
    packId: segment.id,
    position: 0,
    sizeBytes: segment.indexPosition,
  }))
  const startOffset = savedTierOf(copy)?.startOffset ?? copy.startOffset
  return { ...copy, startOffset, extents: [...extents, ...copy.extents] }
}

/** A restore of the cluster downloads none of these objects, and must still not look whole without them. */
export async function checkTieredObjects(
  store: BackupStore,
  copies: readonly PartitionCopy[],
): Promise<void> {
  for (const copy of copies)
    for (const [directory, segments] of Map.groupBy(
      await fetchSegments(store, copy),
      (one) => one.directory,
    )) {
      const present = new Set(await store.objects.list(directory))
      const missing = segments.map(tierKeys.segment).find((key) => !present.has(key))
      if (missing !== undefined) throw new UnreadableObject(missing, 'is missing', 'missing')
    }
}
