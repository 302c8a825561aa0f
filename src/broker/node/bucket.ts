/** What an operator does with a bucket while there is no cluster: list, verify and restore its points. */

import { sizeOf } from '../../coordination/backup/upload-plan.ts'
import { replicaTargetOf } from '../../coordination/metadata/decide/grow-topics.ts'
import { savedTierOf } from '../../coordination/tiering/tier-records.ts'
import type { ObjectStoreOptions } from '../../runtime/objects/object-store.ts'
import type { World } from '../../runtime/world.ts'
import { openBackupStore } from '../backup/restore/open-store.ts'
import { type StalePartition, stalePartitionsOf } from '../backup/restore/partial-points.ts'
import {
  choosePoint,
  type ListedPoint,
  listPoints,
  type OpenedPoint,
  openPoint,
  type PointChoice,
  type PointListing,
  verifyExtents,
} from '../backup/restore/points.ts'
import { checkTieredObjects } from '../backup/restore/tiered-copies.ts'
import { checkTarget, type RestoreTarget, restoreNode } from './restore.ts'

interface SavedTopic {
  readonly topic: string
  readonly partitions: number
  readonly replicationFactor: number
  readonly sizeBytes: number
  /** These stay in the bucket. */
  readonly tieredBytes: number
  readonly isExcluded: boolean
}

interface RestorePlan {
  readonly point: ListedPoint
  readonly omitsCredentials: boolean
  readonly stalePartitions: readonly StalePartition[]
  readonly topics: readonly SavedTopic[]
  execute(onProgress: (addedBytes: number) => void): Promise<void>
}

interface Bucket {
  list(): Promise<PointListing>
  verify(
    choice: PointChoice,
    onProgress: (point: ListedPoint, addedBytes: number) => void,
  ): Promise<ListedPoint>
  plan(choice: PointChoice, target: Omit<RestoreTarget, 'onProgress'>): Promise<RestorePlan>
}

function savedTopics({ image, manifest }: OpenedPoint): SavedTopic[] {
  return [...Map.groupBy(manifest.partitions, ({ topicId }) => topicId)]
    .map(([topicId, copies]) => ({
      topic: image.topics.get(topicId)?.name ?? topicId,
      partitions: copies.length,
      replicationFactor: replicaTargetOf(image, topicId),
      sizeBytes: sizeOf(copies.flatMap(({ extents }) => extents)),
      tieredBytes: sizeOf(copies.flatMap((copy) => savedTierOf(copy) ?? [])),
      isExcluded: copies.some(({ isExcluded }) => isExcluded),
    }))
    .sort((a, b) => (a.topic < b.topic ? -1 : 1))
}

export function openBucket(
  world: Pick<World, 'clock' | 'disk' | 'random' | 'log' | 'objects'>,
  options: ObjectStoreOptions,
  key: Buffer | null,
): Bucket {
  const store = openBackupStore(world, options, key)
  const open = async (choice: PointChoice): Promise<OpenedPoint> =>
    await openPoint(store, choosePoint(await listPoints(store), choice))

  return {
    list: () => listPoints(store),
    async verify(choice, onProgress) {
      const opened = await open(choice)
      for (let cursor = 0; cursor >= 0; ) {
        const { nextCursor, verifiedBytes } = await verifyExtents(store, opened, cursor)
        onProgress(opened.point, verifiedBytes)
        cursor = nextCursor
      }
      return opened.point
    },
    async plan(choice, target) {
      checkTarget(world.disk, target.directory)
      const opened = await open(choice)
      await checkTieredObjects(store, opened.manifest.partitions)
      return {
        point: opened.point,
        omitsCredentials: opened.manifest.omitsCredentials,
        stalePartitions: stalePartitionsOf(opened),
        topics: savedTopics(opened),
        execute: (onProgress) => restoreNode(world, store, opened, { ...target, onProgress }),
      }
    },
  }
}
