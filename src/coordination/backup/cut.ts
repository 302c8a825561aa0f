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
 */
import type { PartitionReport } from '../../protocol/extensions/backup.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { isInternalTopic } from '../metadata/topic-name.ts'
import { savedTierOf } from '../tiering/tier-records.ts'
import { tierStateOf } from '../tiering/tier-state.ts'

export const cutPhase = { positions: 0, records: 1, schemas: 2 } as const

const TRANSACTIONS_TOPIC = '__transaction_state'

export function phaseOf(topic: string, compacts: boolean, schemasTopic: string | null): number {
  // Connect and the mirror store how far their sources have written in topics with such names.
  if (isInternalTopic(topic) || (compacts && /offset|checkpoint/.test(topic))) return cutPhase.positions
  return topic === schemasTopic ? cutPhase.schemas : cutPhase.records
}

/**
 * Whether a topic is restored without its records. Transactional ids are never restored: a producer of the old cluster could
 * otherwise commit a transaction whose first records are lost.
 */
export function isExcluded(topic: string, matchesConfig: (topic: string) => boolean): boolean {
  return isInternalTopic(topic) ? topic === TRANSACTIONS_TOPIC : matchesConfig(topic)
}

export function partitionKey({ topicId, partition }: { topicId: string; partition: number }): string {
  return `${topicId}-${partition}`
}

export function leaderlessCount(image: MetadataImage): number {
  let count = 0
  for (const { partitions } of image.topics.values())
    for (const { leader } of partitions.values()) if (leader < 0) count++
  return count
}

/** Step 4. `reports` are by `partitionKey`. */
export function isCutValid(image: MetadataImage, reports: ReadonlyMap<string, PartitionReport>): boolean {
  for (const { id: topicId, partitions } of image.topics.values())
    for (const [partition, { leaderEpoch }] of partitions)
      if (reports.get(partitionKey({ topicId, partition }))?.leaderEpoch !== leaderEpoch) return false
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
