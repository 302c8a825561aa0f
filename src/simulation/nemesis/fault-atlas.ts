/**
 * Limits destructive faults so that a valid copy of all acknowledged data remains. The idea is TigerBeetle's
 * fault atlas.
 *
 * At most `corruptionsMax` replicas of a partition are ever corrupted. At most `wipesMax` nodes ever lose
 * their disk, which also destroys a quorum voter. A replica counts as corrupted for the rest of the run, even
 * after the cluster has repaired it.
 */
import type { ClusterSize } from '../cluster-size.ts'

export class FaultAtlas {
  readonly #corruptionsMax: number
  readonly #wipesMax: number
  /** Node ids by partition. */
  readonly #corrupted = new Map<string, Set<number>>()
  readonly #wiped = new Set<number>()

  constructor({ corruptionsMax, wipesMax }: Pick<ClusterSize, 'corruptionsMax' | 'wipesMax'>) {
    this.#corruptionsMax = corruptionsMax
    this.#wipesMax = wipesMax
  }

  /** Returns whether the node's replica may be corrupted, and records it if so. */
  tryCorrupt(nodeId: number, partition: string): boolean {
    if (this.#otherLostCopies(nodeId, partition) >= this.#corruptionsMax) return false
    const nodes = this.#corrupted.get(partition) ?? new Set()
    this.#corrupted.set(partition, nodes.add(nodeId))
    return true
  }

  /** Returns whether the node's disk may be wiped, and records it if so. */
  tryWipe(nodeId: number): boolean {
    if (!this.#wiped.has(nodeId) && this.#wiped.size >= this.#wipesMax) return false
    const partitions = ['', ...this.#corrupted.keys()]
    if (partitions.some((partition) => this.#otherLostCopies(nodeId, partition) >= this.#corruptionsMax))
      return false
    this.#wiped.add(nodeId)
    return true
  }

  /** How many other nodes lack a valid copy of the partition. */
  #otherLostCopies(nodeId: number, partition: string): number {
    const nodes = new Set([...this.#wiped, ...(this.#corrupted.get(partition) ?? [])])
    nodes.delete(nodeId)
    return nodes.size
  }
}
