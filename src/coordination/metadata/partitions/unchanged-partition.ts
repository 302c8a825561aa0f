/** A PartitionChangeRecord that only bumps the partition epoch, and the schema's values for "unchanged". */
import type { PartitionChangeRecord } from '../record.ts'

export const LEADER_UNCHANGED = -2
export const RECOVERY_UNCHANGED = -1

export function unchangedPartition(topicId: string, partitionId: number): PartitionChangeRecord {
  return {
    partitionId,
    topicId,
    isr: null,
    leader: LEADER_UNCHANGED,
    replicas: null,
    removingReplicas: null,
    addingReplicas: null,
    leaderRecoveryState: RECOVERY_UNCHANGED,
    directories: null,
    eligibleLeaderReplicas: null,
    lastKnownElr: null,
  }
}
