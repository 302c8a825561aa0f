/** How many in-sync replicas a partition needs. */
import { countHosts, type Hosts } from '../../common/hosts.ts'

interface Assignment {
  readonly replicas: readonly number[]
  readonly addingReplicas?: readonly number[]
}

/**
 * The effective minimum ISR size: `min.insync.replicas`, capped at the number of replicas.
 *
 * Replicas that a reassignment is adding do not count, because they may take hours to catch up or never do.
 * The leader must never commit with fewer than the controller assumes: a replica that leaves an ISR below the minimum is
 * assumed to have every committed record (KIP-966).
 */
export function insyncReplicasNeeded(partition: Assignment, insyncReplicasMin: number): number {
  const { replicas, addingReplicas = [] } = partition
  return Math.min(insyncReplicasMin, replicas.length - addingReplicas.length)
}

/**
 * By how much `members` exceed the minimum ISR, in brokers or in hosts, whichever is less. Negative if they fall short.
 *
 * The minimum in hosts is capped at the number of hosts in the assignment. Counting hosts can only make the leader
 * stricter. So the ELR, which counts brokers, stays valid when the controller runs an older release or a broker changes
 * its host.
 */
export function isrSurplus(
  partition: Assignment,
  members: readonly number[],
  insyncReplicasMin: number,
  hosts: Hosts,
): number {
  const spare = members.length - insyncReplicasNeeded(partition, insyncReplicasMin)
  const memberHosts = countHosts(hosts, members)
  if (memberHosts === members.length) return spare

  const assigned = partition.replicas.filter((id) => partition.addingReplicas?.includes(id) !== true)
  return Math.min(spare, memberHosts - Math.min(insyncReplicasMin, countHosts(hosts, assigned)))
}
