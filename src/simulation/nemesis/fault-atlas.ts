/**
 * Limits destructive faults so that a valid copy of all acknowledged data remains. The idea is TigerBeetle's
 * fault atlas.
 *
 * Faults may alter batches on every replica of a partition, as long as each batch keeps one intact copy.
 *
 * At most `corruptionsMax` replicas of a partition ever lose records outright. At most `wipesMax` nodes ever lose
 * their disk, which also destroys a quorum voter. Such a replica counts as lost for the rest of the run, even
 * after it has caught up.
 */

import type { ClusterSize } from '../cluster-size.ts'
import type { ObservedBatch } from '../history.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import { PartitionCopies } from './partition-copies.ts'

export class FaultAtlas {
  readonly #corruptionsMax: number
  readonly #wipesMax: number
  /** Node ids by partition. */
  readonly #corrupted = new Map<string, Set<number>>()
  readonly #wiped = new Set<number>()
  readonly #nodes: () => readonly SimulatedNode[]
  /** Set while only the disks know that the clocks have jumped. Two nodes without that record would agree on the new time. */
  protectsDisks = false

  constructor(
    { corruptionsMax, wipesMax }: Pick<ClusterSize, 'corruptionsMax' | 'wipesMax'>,
    nodes: () => readonly SimulatedNode[] = () => [],
  ) {
    this.#nodes = nodes
    this.#corruptionsMax = corruptionsMax
    this.#wipesMax = wipesMax
  }

  /** Returns whether these batches of the node's replica may be altered. */
  tryAlter(nodeId: number, copies: PartitionCopies, batches: readonly ObservedBatch[]): boolean {
    return batches.every((batch) => copies.isCommitted(batch) && copies.hasSourceBesides(nodeId, batch))
  }

  /** Returns whether the node's replica may lose records, and records it if so. */
  tryCorrupt(nodeId: number, partition: string): boolean {
    if (this.#otherLostCopies(nodeId, partition) >= this.#corruptionsMax) return false
    if (this.#mayHoldLastCopy(nodeId, partition)) return false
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
    if (this.protectsDisks || this.#mayHoldLastCopy(nodeId)) return false
    this.#wiped.add(nodeId)
    return true
  }

  /** Whether the others can serve without the node. A node that has lost its metadata may not be a voter again yet. */
  canSpare(nodeId: number): boolean {
    return [...this.#wiped].every((id) => id === nodeId) && !this.#mayHoldLastCopy(nodeId)
  }

  /** Whether an altered batch, of the partition or of any, has no intact copy on the other nodes. */
  #mayHoldLastCopy(nodeId: number, partition?: string): boolean {
    const nodes = this.#nodes()
    const altered = nodes.flatMap(({ alterations }) => alterations)
    return [...Map.groupBy(altered, ({ topicPartition }) => topicPartition)].some(([name, batches]) => {
      if (partition !== undefined && name !== partition) return false
      const copies = new PartitionCopies(nodes, name)
      return batches.some((batch) => !copies.isExpired(batch) && !copies.hasSourceBesides(nodeId, batch))
    })
  }

  /** How many other nodes lack a valid copy of the partition. */
  #otherLostCopies(nodeId: number, partition: string): number {
    const nodes = new Set([...this.#wiped, ...(this.#corrupted.get(partition) ?? [])])
    nodes.delete(nodeId)
    return nodes.size
  }
}
