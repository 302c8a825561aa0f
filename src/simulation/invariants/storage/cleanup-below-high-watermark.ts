/**
 * Retention and compaction remove only committed records: every ISR member's log reaches the highest offset
 * that any replica has deleted or cleaned.
 *
 * Unregistered log directories are exempt, and so is a replica that a fault shortened, until it rejoins the ISR.
 */
import { partitionName } from '../../../common/partitions.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { endOf, type History, type MetadataState, type ReplicaObservation } from '../../history.ts'
import { afterLoss } from '../exemptions.ts'
import { metadataAt } from '../lookups.ts'

export function cleanupBelowHighWatermark(history: History): string[] {
  const violations: string[] = []
  const hasLoss = afterLoss(history)
  const stateAt = metadataAt(history.metadataStates)
  for (const { atMs, replicas } of history.observations) {
    const state = stateAt(atMs)
    if (state === undefined) continue
    const furthestCleaned = new Map<string, ReplicaObservation>()
    for (const replica of replicas) {
      const most = furthestCleaned.get(partitionName(replica))
      if (most === undefined || cleanedBelow(replica) > cleanedBelow(most))
        furthestCleaned.set(partitionName(replica), replica)
    }
    for (const replica of replicas) {
      const most = furthestCleaned.get(partitionName(replica))
      if (most === undefined || !replica.isIntact || !isInSync(state, replica)) continue
      const endOffset = endOf(replica)
      if (endOffset >= cleanedBelow(most) || hasLoss(replica, atMs)) continue
      violations.push(
        `${partitionName(replica)} was deleted or cleaned below ${cleanedBelow(most)} on node ${most.node} at ${atMs} ms, but ISR member ${replica.node} ended at ${endOffset}`,
      )
    }
  }
  return violations
}

function cleanedBelow({ startOffset, cleanedOffset }: ReplicaObservation): number {
  return Math.max(startOffset, cleanedOffset)
}

function isInSync(
  { image }: MetadataState,
  { topic, partition, node, directoryId }: ReplicaObservation,
): boolean {
  const assigned = topicByName(image, topic)?.partitions.get(partition)
  if (assigned === undefined || directoryId === null) return false
  return assigned.isr.includes(node) && image.brokers.get(node)?.directories.includes(directoryId) === true
}
