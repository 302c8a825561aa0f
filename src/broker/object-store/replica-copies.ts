/** Builds the content of a lost object from the replicas, or the failed uploads, that still have its records. */
import {
  baseOffset,
  lastOffset,
  lastOffsetDelta,
  leaderEpoch,
  recordCount,
} from '../../protocol/records/batch.ts'
import type { Extent, PartitionCopy } from '../../protocol/stored/backup.ts'
import {
  parseTierKeys,
  type RemoteSegment,
  type SegmentIndex,
  type TierObject,
  tierIndex,
  tierKeys,
} from '../../protocol/stored/tier.ts'
import { batchesIn } from '../../storage/backup/extent-reader.ts'
import { type BlockStore, decodeObject, nullIfLost, readBlocks } from '../../storage/object-store/blocks.ts'
import { rebuildSegment } from '../../storage/object-store/object-rewrite.ts'
import { ReplicaSources } from '../repair/replica-sources.ts'
import type { StoreServices } from './services.ts'

export type PartitionId = Pick<PartitionCopy, 'topicId' | 'partition'>
type Offsets = Pick<Extent, 'baseOffset' | 'endOffset' | 'leaderEpoch'>
export type Build = (batches: readonly Buffer[], aborts: SegmentIndex['aborts']) => Buffer | null

/** Whether the batches have a record at every offset. Otherwise compaction may have removed some that the object had. */
export function isDense(batches: readonly Buffer[], offsets: Offsets): boolean {
  let nextOffset = offsets.baseOffset
  for (const batch of batches) {
    if (baseOffset(batch, 0) > nextOffset || recordCount(batch, 0) <= lastOffsetDelta(batch, 0)) return false
    nextOffset = lastOffset(batch, 0) + 1
  }
  return nextOffset === offsets.endOffset
}

/** Tries each replica that has the same leader epoch at the last offset, and so the same records (KIP-101). */
export async function buildFromReplicas(
  services: StoreServices,
  { topicId, partition: index }: PartitionId,
  offsets: Offsets,
  build: Build,
): Promise<Buffer | null> {
  const topic = services.quorum.image.topics.get(topicId)
  const assigned = topic?.partitions.get(index)
  if (topic === undefined || assigned === undefined) return null

  const sources = new ReplicaSources(services, { topic: topic.name, topicId, index, assigned })
  const wanted = { fromOffset: offsets.baseOffset, toOffset: offsets.endOffset }
  try {
    for (const brokerId of new Set([...assigned.isr, ...assigned.replicas])) {
      const { copies } = await sources.fetchCopies(brokerId, wanted)
      const batches = copies.flatMap(({ records }) => [...batchesIn(records)])
      const isSameEpoch = offsets.leaderEpoch < 0 || copies.at(-1)?.leaderEpoch === offsets.leaderEpoch
      if (!isSameEpoch || !isDense(batches, offsets)) continue
      const body = build(batches, await sources.fetchAborts(brokerId, wanted))
      if (body !== null) return body
    }
    return null
  } finally {
    sources.close()
  }
}

/** The other objects at the segment's offsets: failed attempts at its upload, or uploads of another history. */
export function twinsOf(segment: RemoteSegment, listed: readonly TierObject[]): TierObject[] {
  return listed.filter(
    ({ id, baseOffset: fromOffset, endOffset }) =>
      id !== segment.id && fromOffset === segment.baseOffset && endOffset === segment.endOffset,
  )
}

async function buildFromTwins(
  store: BlockStore,
  segment: RemoteSegment,
  build: Build,
): Promise<Buffer | null> {
  for (const { key } of twinsOf(segment, parseTierKeys(await store.objects.list(segment.directory)))) {
    const read = async (): Promise<Buffer | null> => {
      const blocks = await readBlocks(store, key)
      const { aborts } = decodeObject(key, tierIndex, blocks.splice(-1))
      const batches = blocks.flatMap((block) => [...batchesIn(block)])
      const isSame =
        isDense(batches, segment) && leaderEpoch(batches.at(-1) as Buffer, 0) === segment.leaderEpoch
      return isSame ? build(batches, aborts) : null
    }
    const body = await read().catch(nullIfLost)
    if (body !== null) return body
  }
  return null
}

/** Returns false if neither a replica nor another object has all of its records. */
export async function rewriteSegment(
  services: StoreServices,
  store: BlockStore,
  partition: PartitionId,
  segment: RemoteSegment,
): Promise<boolean> {
  const build: Build = (batches, aborts) => rebuildSegment(store.cipher, segment, batches, aborts)
  const body =
    (await buildFromReplicas(services, partition, segment, build)) ??
    (await buildFromTwins(store, segment, build))
  if (body !== null) await store.objects.put(tierKeys.segment(segment), body)
  return body !== null
}
