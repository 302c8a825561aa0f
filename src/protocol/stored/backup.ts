/** The catalog and the manifest of a backup. src/storage/backup/README.md describes how they fit together. */
import { array, bool, bytes, float64, int32, string, struct, uuid, type Value } from '../schema/field.ts'
import { message } from '../schema/message.ts'

/** Consecutive record batches of one partition, in a range of a pack. It accounts for the offsets [baseOffset, endOffset). */
export const extentFields = {
  packId: uuid(),
  position: int32(),
  sizeBytes: int32(),
  baseOffset: float64(),
  endOffset: float64(),
  // Of the offset before `endOffset`. A log with the same epoch there has the same records up to it (KIP-101).
  leaderEpoch: int32(),
  // The records below each end offset had arrived by its time. The others count as arriving at the restore.
  arrivals: array(struct({ endOffset: float64(), timeMs: float64() }), { tag: 0, default: [] }),
}

/** The `asOfMs` of a copy that was cut with its point. */
export const AS_OF_POINT = -1
/** The `asOfMs` of a stale copy that is not known to have been complete at any time. */
export const AS_OF_UNKNOWN = 0

export const stalenessFields = {
  // The partitions of which the point has only an older copy.
  staleCount: int32({ tag: 30, default: 0 }),
  // The lowest `asOfMs` of those copies.
  staleAsOfMs: float64({ tag: 31, default: AS_OF_POINT }),
}

export const restorePointFields = {
  id: string(),
  timeMs: float64(),
  sequence: float64(),
  manifestId: uuid(),
  // An operator asked for it, so it is not thinned out.
  isRequested: bool(),
  // The next point lacks one of its topics, so it is not thinned out either.
  isLastOfTopic: bool(),
  topicCount: int32(),
  sizeBytes: float64(),
  ...stalenessFields,
}

export const backupCatalog = message({
  name: 'BackupCatalog',
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    clusterId: string(),
    startedMs: float64(),
    // The cluster had a backup before this one, so it is not that of a rehearsal.
    isSuccessor: bool({ tag: 0, default: false }),
    sequence: float64(),
    // The uploads continue from this manifest, which need not be that of a point.
    manifestId: uuid(),
    points: array(struct(restorePointFields)),
    // Of the newest point.
    topicIds: array(uuid()),
    packs: array(
      struct({
        id: uuid(),
        sizeBytes: int32(),
        // The manifests of [firstSequence, endSequence) refer to the pack.
        firstSequence: float64(),
        endSequence: float64(),
      }),
    ),
  },
})

export const backupManifest = message({
  name: 'BackupManifest',
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    // KRaft's records. Empty unless the manifest is that of a point.
    metadata: array(bytes()),
    omitsCredentials: bool(),
    partitions: array(
      struct({
        topicId: uuid(),
        partition: int32(),
        startOffset: float64(),
        endOffset: float64(),
        isExcluded: bool(),
        // The partition's state of tiered storage, which has the records below `startOffset`.
        tier: string({ nullable: true }),
        extents: array(struct(extentFields)),
        // With `max.compaction.lag.ms`: when the partition was last uploaded from its start. Otherwise 0.
        renewedMs: float64({ tag: 0, default: 0 }),
        // A stale copy has every record that was committed by this time.
        asOfMs: float64({ tag: 30, default: AS_OF_POINT }),
      }),
    ),
  },
})

export type Catalog = Value<typeof backupCatalog>
export type RestorePoint = Catalog['points'][number]
export type Pack = Catalog['packs'][number]
export type Manifest = Value<typeof backupManifest>
export type PartitionCopy = Manifest['partitions'][number]
export type Extent = PartitionCopy['extents'][number]
