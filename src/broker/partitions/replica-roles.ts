/** Reports to log cleanup which partitions this broker follows and, where it leads, its followers' progress. */
import type { Clock } from '../../runtime/clock.ts'
import type { ReplicaRoles } from '../../storage/cleanup/cleanup-scheduler.ts'
import type { Partition } from './partition.ts'
import type { PartitionRegistry } from './partition-registry.ts'

/** A follower that has not fetched for this long no longer delays a purge. A throttled one may pause for minutes. */
const FOLLOWER_IDLE_MS_MAX = 600_000

export function replicaRoles(registry: PartitionRegistry, clock: Clock): ReplicaRoles {
  return {
    isFollower(log) {
      const partition = registry.byName(log.topic, log.partition)
      return typeof partition !== 'number' && !partition.isLeader
    },
    uploadedOffset(log) {
      const partition = registry.byName(log.topic, log.partition)
      return typeof partition === 'number' ? null : (partition.records.state?.endOffset ?? null)
    },
    slowestFollowerOffset(log) {
      const partition = registry.byName(log.topic, log.partition)
      if (typeof partition === 'number') return Number.POSITIVE_INFINITY
      return Math.min(...activeFollowerOffsets(partition, registry.brokerEpochs, clock.monotonicMs()))
    },
  }
}

function activeFollowerOffsets(
  { assigned, leader }: Partition,
  activeBrokers: ReadonlyMap<number, bigint>,
  nowMs: number,
): number[] {
  return assigned.replicas.flatMap((replica) => {
    const progress = activeBrokers.has(replica) ? leader?.progressOf(replica) : undefined
    if (progress === undefined || nowMs - progress.lastFetchMs > FOLLOWER_IDLE_MS_MAX) return []
    return [progress.endOffset ?? 0]
  })
}
