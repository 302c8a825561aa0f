/**
 * What the metadata holds about tiered storage (KIP-405), as configs of a private resource type.
 *
 * A partition is tiered while it has a state. From then on its log start offset is the state's, and its logs hold only a
 * suffix: no replica drops a segment before a committed state covers it.
 */

import { type RemoteSegment, tierKeys } from '../../protocol/stored/tier.ts'
import { configResourceType } from '../configs/definition.ts'
import { configsOf, type MetadataImage } from '../metadata/image/image.ts'
import { privateResourceType } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'

export const OWNER_CONFIG = 'owner'

export type OffsetRange = readonly [fromOffset: number, toOffset: number]

export interface TierState {
  /** The metadata offset at which the state was created, which tells its objects from those of an earlier state. */
  readonly generation: number
  /** Raised with each new manifest. An object's key has the revision that it was written for. */
  readonly revision: number
  readonly startOffset: number
  /** Uploads continue here. */
  readonly endOffset: number
  /** Of the offset before `endOffset`, or -1. */
  readonly leaderEpoch: number
  /** Null if there is no segment. */
  readonly manifestKey: string | null
  /** The end offset of the manifest's segments in each directory other than its own, for rebuilding it. */
  readonly inherited?: Readonly<Record<string, number>> | undefined
  readonly segmentCount: number
  readonly sizeBytes: number
  readonly maxTimestampMs: number
  /** Of the first segment, so that retention need not read the manifest to find that it has nothing to do. */
  readonly oldestMs: number
  readonly oldestArrivedMs?: number
  readonly oldestEndOffset: number
  /**
   * The partition needs an adoption: the metadata may lack its last uploads, so it has no leader until the bucket was
   * listed. The state is stored as JSON, which fixes this field's name.
   */
  readonly isUnsure: boolean
  /** With `isUnsure`: a copy of the cluster may have made those uploads, so they must not replace a record of the log. */
  readonly prefersLog?: boolean | undefined
  /** The offsets whose objects an operator has given up, in order. Consumers skip them. */
  readonly lostRanges?: readonly OffsetRange[]
  /** How often lost offsets were uploaded again. States that differ in it have other segments at the same offsets. */
  readonly spliceCount?: number
}

export interface TieredPartition {
  readonly topicId: string
  readonly partition: number
  readonly state: TierState
}

/** The controller sets the generation of a new state. */
export function emptyTier(offset: number): TierState {
  return {
    generation: 0,
    revision: 0,
    startOffset: offset,
    endOffset: offset,
    leaderEpoch: -1,
    manifestKey: null,
    segmentCount: 0,
    sizeBytes: 0,
    maxTimestampMs: -1,
    oldestMs: -1,
    oldestEndOffset: -1,
    isUnsure: false,
  }
}

/** The state after a manifest with these segments, of which there is at least one, was written for `revision`. */
export function withManifest(
  state: TierState,
  revision: number,
  manifestKey: string,
  segments: readonly RemoteSegment[],
): TierState {
  const first = segments[0] as RemoteSegment
  const last = segments.at(-1) as RemoteSegment
  const ends = segments
    .filter(({ directory }) => !manifestKey.startsWith(directory))
    .map(({ directory, endOffset }) => [directory, endOffset])
  return {
    ...state,
    ...(last.endOffset > state.endOffset && { endOffset: last.endOffset, leaderEpoch: last.leaderEpoch }),
    revision,
    manifestKey,
    inherited: ends.length === 0 ? undefined : Object.fromEntries(ends),
    segmentCount: segments.length,
    sizeBytes: segments.reduce((sum, { recordBytes }) => sum + recordBytes, 0),
    maxTimestampMs: segments.reduce((max, { maxTimestampMs }) => Math.max(max, maxTimestampMs), -1),
    oldestMs: first.maxTimestampMs >= 0 ? first.maxTimestampMs : first.arrivedMs,
    oldestArrivedMs: first.arrivedMs,
    oldestEndOffset: first.endOffset,
  }
}

/** The state after the records below `offset` were deleted. It needs no new manifest, so it works while the bucket is down. */
export function withStart(state: TierState, offset: number): TierState {
  if (offset <= state.startOffset) return state
  if (offset < state.endOffset) return { ...state, startOffset: offset }
  return { ...emptyTier(offset), generation: state.generation, revision: state.revision + 1 }
}

export function directoryOf(ownerId: string, { topicId, partition, state }: TieredPartition): string {
  return tierKeys.directory(ownerId, topicId, partition, state.generation)
}

export function tierStateOf(image: MetadataImage, topicId: string, partition: number): TierState | null {
  const text = configsOf(image, { type: privateResourceType.tiering, name: topicId }).get(String(partition))
  return text === undefined ? null : JSON.parse(text)
}

export function isTieringEnabled(image: MetadataImage, topic: string): boolean {
  const configs = configsOf(image, { type: configResourceType.topic, name: topic })
  return configs.get('remote.storage.enable')?.trim().toLowerCase() === 'true'
}

/** Includes those of deleted topics, until the sweeper has removed them. */
export function* tieredPartitions(image: MetadataImage): Generator<TieredPartition> {
  for (const { resource, values } of image.configs.values()) {
    if (resource.type !== privateResourceType.tiering || resource.name === '') continue
    for (const [name, text] of values)
      yield { topicId: resource.name, partition: Number(name), state: JSON.parse(text) }
  }
}

export function encodeTierState(state: TierState | null): string | null {
  return state === null ? null : JSON.stringify(state)
}

export function tierStateRecord(topicId: string, partition: number, state: TierState | null): MetadataRecord {
  return tierRecord(topicId, String(partition), encodeTierState(state))
}

export function tierRecord(resourceName: string, name: string, value: string | null): MetadataRecord {
  return {
    type: 'ConfigRecord',
    value: { resourceType: privateResourceType.tiering, resourceName, name, value },
  }
}

/**
 * The random name of this cluster's prefix. The cluster id will not do: a cluster that was started empty with the same id would
 * delete its predecessor's objects.
 */
export function tierOwnerOf(image: MetadataImage): string | null {
  return configsOf(image, { type: privateResourceType.tiering, name: '' }).get(OWNER_CONFIG) ?? null
}

/** Whether a partition has retained records under the cluster's own prefix. */
export function isOwnerInUse(image: MetadataImage): boolean {
  const ownerId = tierOwnerOf(image)
  if (ownerId === null) return false
  const prefix = tierKeys.owner(ownerId)
  return [...tieredPartitions(image)].some(
    ({ topicId, state }) => image.topics.has(topicId) && state.manifestKey?.startsWith(prefix),
  )
}

/** Why the broker's last upload, read or sweep failed. It names no topic, because health reports show it. */
export function tierProblemOf(image: MetadataImage, brokerId: number): string | null {
  return configsOf(image, { type: privateResourceType.tiering, name: '' }).get(String(brokerId)) ?? null
}

export function tierWarnings(image: MetadataImage): string[] {
  return [...image.brokers.values()].flatMap(({ id, fenced }) => {
    const problem = fenced ? null : tierProblemOf(image, id)
    return problem === null ? [] : `Tiered storage fails on broker ${id}: ${problem.replace(/\.$/, '')}.`
  })
}
