/**
 * The consistent cut: one end offset for each partition, such that every transaction is whole or open, and no group is ahead
 * of its data.
 *
 * 1. Every broker holds new commits, and waits for the markers of those in flight. The leaders note their log start offsets,
 *    because an application may delete the input of a commit that the cut will not have.
 * 2. The leaders report their high watermarks, phase by phase. What refers to other records is cut before them.
 * 3. Every broker releases the hold, and confirms that it has sent no commit marker since step 1.
 * 4. The backup leader commits a metadata record. If the image then has the leader epochs that were reported, no report came
 *    from a deposed leader, and no other broker can have coordinated a commit.
 *
 * A partition that has no leader from before step 1 until step 4 is left out (`stale-copies.ts`).
 */
import { partitionKey } from '../../common/partitions.ts'
import type { PartitionReport, StepRequest } from '../../protocol/extensions/backup.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { isInternalTopic } from '../metadata/topic-name.ts'
import { savedTierOf } from '../tiering/tier-records.ts'
import { tierStateOf } from '../tiering/tier-state.ts'

export const cutPhase = { positions: 0, records: 1, schemas: 2 } as const

const TRANSACTIONS_TOPIC = '__transaction_state'

export interface PhaseConfigs {
  /** Matches `backup.position.topics`. Connect and the mirror store there how far their sources have written. */
  readonly holdsPositions: (topic: string) => boolean
  readonly schemasTopic: string | null
}

export function phaseOf(
  topic: string,
  compacts: boolean,
  { holdsPositions, schemasTopic }: PhaseConfigs,
): number {
  if (isInternalTopic(topic) || (compacts && holdsPositions(topic))) return cutPhase.positions
  return topic === schemasTopic ? cutPhase.schemas : cutPhase.records
}

/**
 * Whether a topic is restored without its records. Transactional ids are never restored: a producer of the old cluster could
 * otherwise commit a transaction whose first records are lost.
 */
export function isExcluded(topic: string, matchesConfig: (topic: string) => boolean): boolean {
  return isInternalTopic(topic) ? topic === TRANSACTIONS_TOPIC : matchesConfig(topic)
}

export function offlinePartitions(image: MetadataImage): StepRequest['offline'] {
  return [...image.topics.values()].flatMap(({ id: topicId, partitions: all }) => {
    const partitions = [...all].filter(([, { leader }]) => leader < 0).map(([index]) => index)
    return partitions.length === 0 ? [] : { topicId, partitions }
  })
}

/** Step 4. `before` is the image of step 1, and `reports` are by `partitionKey`. */
export function isCutValid(
  before: MetadataImage,
  image: MetadataImage,
  reports: ReadonlyMap<string, PartitionReport>,
): boolean {
  for (const { id: topicId, partitions } of image.topics.values())
    for (const [partition, { leaderEpoch }] of partitions) {
      const earlier = before.topics.get(topicId)?.partitions.get(partition)
      // Step 1 did not wait for the markers of an offline partition, so the report of a new leader does not count.
      const wasOffline = earlier !== undefined && earlier.leader < 0
      const expected = wasOffline ? earlier : reports.get(partitionKey({ topicId, partition }))
      if (expected?.leaderEpoch !== leaderEpoch) return false
    }
  return true
}

/** Whether a leader reported an older state of tiered storage than `image` has. A sweep may have deleted its objects. */
export function hasOutdatedTier(
  image: MetadataImage,
  reports: ReadonlyMap<string, PartitionReport>,
): boolean {
  return [...reports.values()].some((report) => {
    const reported = savedTierOf(report)
    if (reported === null) return false
    const known = tierStateOf(image, report.topicId, report.partition)
    if (known?.generation !== reported.generation) return true
    return reported.revision < known.revision || reported.startOffset < known.startOffset
  })
}
