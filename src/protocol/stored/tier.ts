/** The objects of tiered storage and their keys. src/storage/tiering/README.md describes how they fit together. */
import { array, float64, int32, int64, string, struct, uuid, type Value } from '../schema/field.ts'
import { message } from '../schema/message.ts'

export const tierManifest = message({
  name: 'TierManifest',
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    // More than one after a restore, whose segments stay where the source put them.
    directories: array(string()),
    segments: array(
      struct({
        directory: int32(),
        revision: float64(),
        id: uuid(),
        baseOffset: float64(),
        endOffset: float64(),
        // The index follows the blocks of batches.
        indexPosition: int32(),
        indexBytes: int32(),
        recordBytes: int32(),
        // -1 if no record has one.
        maxTimestampMs: float64(),
        // An upper bound for the arrival of the records. Releases before 0.7.0 store the time of the upload.
        arrivedMs: float64(),
        // Of the last batch.
        leaderEpoch: int32(),
      }),
    ),
  },
})

export const tierIndex = message({
  name: 'TierIndex',
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    blocks: array(
      struct({ position: int32(), sizeBytes: int32(), endOffset: float64(), maxTimestampMs: float64() }),
    ),
    // Every aborted transaction that overlaps the segment, wherever its marker is.
    aborts: array(struct({ producerId: int64(), firstOffset: float64(), lastOffset: float64() })),
  },
})

export type SegmentIndex = Value<typeof tierIndex>
export type IndexedBlock = SegmentIndex['blocks'][number]

/** An object with consecutive batches of one partition. It accounts for the offsets [baseOffset, endOffset). */
export interface RemoteSegment extends Omit<Value<typeof tierManifest>['segments'][number], 'directory'> {
  readonly directory: string
}

/** What the key of a manifest or segment says. The offsets of a manifest are -1. */
export interface TierObject {
  readonly key: string
  readonly directory: string
  readonly topicId: string
  readonly partition: number
  readonly generation: number
  readonly revision: number
  readonly id: string
  readonly isManifest: boolean
  readonly baseOffset: number
  readonly endOffset: number
}

const KEY =
  /^tiered\/[\w-]{22}\/([\w-]{22})\/(\d+)\/(\d+)\/(\d+)\.([\w-]{22})\.(?:manifest|(\d+)-(\d+)\.segment)$/

export const tierKeys = {
  owner: (ownerId: string) => `tiered/${ownerId}/`,
  marker: (ownerId: string) => `tiered/${ownerId}/owner`,
  partition: (ownerId: string, topicId: string, partition: number) =>
    `tiered/${ownerId}/${topicId}/${partition}/`,
  directory: (ownerId: string, topicId: string, partition: number, generation: number) =>
    `tiered/${ownerId}/${topicId}/${partition}/${generation}/`,
  manifest: (directory: string, revision: number, id: string) => `${directory}${revision}.${id}.manifest`,
  segment: (segment: Pick<RemoteSegment, 'directory' | 'revision' | 'id' | 'baseOffset' | 'endOffset'>) =>
    `${segment.directory}${segment.revision}.${segment.id}.${segment.baseOffset}-${segment.endOffset}.segment`,
}

/** Omits the keys that are neither a manifest's nor a segment's. */
export function parseTierKeys(keys: readonly string[]): TierObject[] {
  return keys.flatMap((key) => {
    const [, topicId, partition, generation, revision, id = '', baseOffset, endOffset] = KEY.exec(key) ?? []
    if (topicId === undefined) return []
    return {
      key,
      directory: key.slice(0, key.lastIndexOf('/') + 1),
      id,
      topicId,
      partition: Number(partition),
      generation: Number(generation),
      revision: Number(revision),
      isManifest: baseOffset === undefined,
      baseOffset: Number(baseOffset ?? -1),
      endOffset: Number(endOffset ?? -1),
    }
  })
}
