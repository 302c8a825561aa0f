/**
 * The replication configs and fault limits for a cluster of a given size.
 *
 * An acknowledged write must stay on `insyncMin` disks, so faults may destroy only the replicas beyond that
 * number. With one or two nodes they may destroy none.
 */
export interface ClusterSize {
  readonly replicationFactor: number
  readonly insyncMin: number
  /** How many replicas of one partition may be corrupted. */
  readonly corruptionsMax: number
  /** How many nodes may lose their disk. */
  readonly wipesMax: number
}

const REPLICAS = 3
const IN_SYNC = 2

export function sizeOf(nodes: number): ClusterSize {
  const insyncMin = Math.min(IN_SYNC, nodes)
  const replicationFactor = Math.min(REPLICAS, nodes)
  const corruptionsMax = replicationFactor - insyncMin
  return {
    replicationFactor,
    insyncMin,
    corruptionsMax,
    wipesMax: Math.min(corruptionsMax, lostVotersMax(nodes)),
  }
}

/** How many voters a quorum can lose and keep its majority. */
export function lostVotersMax(voters: number): number {
  return Math.floor((voters - 1) / 2)
}
