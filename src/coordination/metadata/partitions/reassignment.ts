/** Plans a partition's replica sets when a reassignment starts or is superseded (KIP-455). */
import { countHosts, type Hosts, NO_HOSTS } from '../../../common/hosts.ts'
import type { PartitionImage } from '../image/image.ts'

/** The replica sets of a partition during a reassignment. */
export interface Reassignment {
  readonly isr: readonly number[]
  readonly replicas: readonly number[]
  readonly addingReplicas: readonly number[]
  readonly removingReplicas: readonly number[]
}

export function isReassigning(partition: PartitionImage): boolean {
  return partition.addingReplicas.length > 0 || partition.removingReplicas.length > 0
}

/** Whether a reassignment or a preferred leader election may start a new leader epoch at any time. */
export function isLeaderMovePlanned(partition: PartitionImage): boolean {
  const { leader, isr, replicas } = partition
  const [preferred = leader] = replicas
  return isReassigning(partition) || (preferred !== leader && isr.includes(preferred))
}

/** The assignment from before the current reassignment. */
export function originalReplicas(partition: PartitionImage): readonly number[] {
  return partition.replicas.filter((id) => !partition.addingReplicas.includes(id))
}

/** The assignment after the current reassignment completes. */
export function targetReplicas({
  replicas,
  removingReplicas,
}: Pick<PartitionImage, 'replicas' | 'removingReplicas'>): readonly number[] {
  return replicas.filter((id) => !removingReplicas.includes(id))
}

/** The replicas that the reassignment adds for good. One that a superseded reassignment added is in both lists. */
export function addedReplicas({ addingReplicas, removingReplicas }: Reassignment): readonly number[] {
  return addingReplicas.filter((id) => !removingReplicas.includes(id))
}

/** Whether the added replicas are in the ISR. A lower replication factor needs all target replicas there (KAFKA-19975). */
export function hasTargetInSync(reassignment: Reassignment): boolean {
  const { isr, addingReplicas, removingReplicas } = reassignment
  const added = addedReplicas(reassignment)
  const removed = removingReplicas.filter((id) => !addingReplicas.includes(id))
  return (added.length < removed.length ? targetReplicas(reassignment) : added).every((id) =>
    isr.includes(id),
  )
}

/**
 * Plans a reassignment to `target`. The replica list is `target` followed by the removing replicas.
 *
 * This supersedes a reassignment in progress. Replicas that it added and `target` omits are dropped
 * immediately, unless the ISR would fall below the minimum. In that case those in the ISR or ELR stay until
 * completion. They are listed as both removing and adding, because they were not in the original assignment.
 */
export function planReassignment(
  partition: PartitionImage,
  target: readonly number[],
  insyncReplicasMin: number,
  hosts: Hosts = NO_HOSTS,
): Reassignment {
  const original = originalReplicas(partition)
  const ascending = (ids: readonly number[]): number[] => [...ids].sort((a, b) => a - b)
  const isUnwanted = (id: number): boolean => !original.includes(id) && !target.includes(id)
  const upToDate = [...partition.isr, ...partition.eligibleLeaderReplicas]
  // Count only ISR members. An ELR member may be permanently down, so it cannot justify dropping other
  // replicas.
  const staying = partition.isr.filter((id) => !isUnwanted(id))
  const isEnough = countHosts(hosts, staying) >= insyncReplicasMin
  const kept = isEnough ? [] : upToDate.filter(isUnwanted)
  const addingReplicas = ascending([...target.filter((id) => !original.includes(id)), ...kept])
  const removingReplicas = ascending([...original.filter((id) => !target.includes(id)), ...kept])
  const replicas = [...target, ...removingReplicas]
  const isr = partition.isr.filter((id) => replicas.includes(id))
  return { isr, replicas, addingReplicas, removingReplicas }
}
