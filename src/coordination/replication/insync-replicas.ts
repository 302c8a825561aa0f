/**
 * The effective minimum ISR size: `min.insync.replicas`, capped at the number of replicas.
 *
 * Replicas that a reassignment is adding do not count, because they may take hours to catch up or never do.
 * The leader and the controller must use the same number: a replica that leaves an ISR below the minimum is
 * assumed to have every committed record (KIP-966).
 */
export function insyncReplicasNeeded(
  partition: { readonly replicas: readonly number[]; readonly addingReplicas?: readonly number[] },
  insyncReplicasMin: number,
): number {
  const { replicas, addingReplicas = [] } = partition
  return Math.min(insyncReplicasMin, replicas.length - addingReplicas.length)
}
