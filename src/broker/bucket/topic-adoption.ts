/**
 * Makes a new topic of unknown tiered objects. Its partitions adopt them as after a recovery.
 *
 * The topic gets the id that is in their keys. If a topic still has that id, the segments are first copied to a new one, because
 * the two topics would otherwise sweep each other's objects.
 */
import { errorCode } from '../../protocol/errors.ts'
import type { ManageBucketRequest } from '../../protocol/extensions/bucket.ts'
import type { TierObject } from '../../protocol/stored/tier.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { commitBucket } from '../object-store/bucket-commits.ts'
import { BackupError } from '../object-store/errors.ts'
import type { BucketEnvironment } from './environment.ts'

const COPY_MS_MAX = 60_000

/** `unknown` are among `listed`. If it is not complete, the same request continues it. */
export async function adoptAsTopic(
  { services, backups: { store } }: BucketEnvironment,
  { topicId: sourceId, copyId, newName: name }: ManageBucketRequest,
  listed: readonly TierObject[],
  unknown: readonly TierObject[],
): Promise<{ readonly objects: readonly TierObject[]; readonly isComplete: boolean }> {
  const { quorum, world } = services
  const isCopied = quorum.image.topics.has(sourceId)
  const isWanted = ({ topicId, isManifest }: TierObject): boolean => topicId === sourceId && !isManifest
  if (!unknown.some(isWanted))
    throw new BackupError(
      errorCode.RESOURCE_NOT_FOUND,
      'No unknown segment has that topic id. `sluice bucket status` lists them',
    )
  if (quorum.image.topicIds.has(name))
    throw new BackupError(errorCode.TOPIC_ALREADY_EXISTS, `The topic ${name} already exists`)
  if (isCopied && (copyId === ZERO_UUID || quorum.image.topics.has(copyId)))
    throw new BackupError(errorCode.INVALID_REQUEST, 'The copy needs a new topic id')

  const objects = (isCopied ? unknown : listed).filter(isWanted)
  const topicId = isCopied ? copyId : sourceId
  const present = new Set(listed.map(({ key }) => key))
  const deadlineMs = world.clock.monotonicMs() + COPY_MS_MAX
  for (const { key } of objects) {
    const copyKey = key.replace(`/${sourceId}/`, `/${topicId}/`)
    if (present.has(copyKey)) continue
    if (world.clock.monotonicMs() > deadlineMs) return { objects, isComplete: false }
    await store.transfers.writeBlocks(copyKey, await store.transfers.readBlocks(key))
  }

  const partitions = [...new Set(objects.map(({ partition }) => partition))].sort((a, b) => a - b)
  const fields = JSON.stringify({ isUnsure: true })
  await commitBucket(services, {
    topics: [{ id: topicId, name, numPartitions: (partitions.at(-1) as number) + 1 }],
    tiers: partitions.map((partition) => ({ topicId, partition, generation: -1, fields })),
  })
  return { objects, isComplete: true }
}
