/**
 * Broker and partition counts for metrics. Images are immutable, so each is counted at most once, on demand.
 */
import type { MetadataImage, PartitionImage } from '../../coordination/metadata/image/image.ts'

export interface Counts {
  readonly activeBrokers: number
  readonly fencedBrokers: number
  readonly shuttingDownBrokers: number
  readonly partitions: number
  /** Without a leader. */
  readonly offline: number
  /** Not led by their preferred replica, including those without a leader. */
  readonly imbalanced: number
  /** Led by this node and being reassigned. */
  readonly reassigningHere: number
}

export class ClusterCounts {
  readonly #nodeId: number
  readonly #image: () => MetadataImage
  #counted: { readonly image: MetadataImage; readonly counts: Counts } | null = null

  constructor(nodeId: number, image: () => MetadataImage) {
    this.#nodeId = nodeId
    this.#image = image
  }

  get counts(): Counts {
    const image = this.#image()
    if (this.#counted?.image !== image) this.#counted = { image, counts: this.#count(image) }
    return this.#counted.counts
  }

  #count(image: MetadataImage): Counts {
    const brokers = [...image.brokers.values()]
    const partitions = [...image.topics.values()].flatMap((topic) => [...topic.partitions.values()])
    const countPartitions = (predicate: (partition: PartitionImage) => boolean): number =>
      partitions.filter(predicate).length
    return {
      activeBrokers: brokers.filter(({ fenced }) => !fenced).length,
      fencedBrokers: brokers.filter(({ fenced }) => fenced).length,
      shuttingDownBrokers: brokers.filter(({ inControlledShutdown }) => inControlledShutdown).length,
      partitions: partitions.length,
      offline: countPartitions(({ leader }) => leader < 0),
      imbalanced: countPartitions(({ leader, replicas }) => leader !== replicas[0]),
      reassigningHere: countPartitions(
        ({ leader, addingReplicas, removingReplicas }) =>
          leader === this.#nodeId && addingReplicas.length + removingReplicas.length > 0,
      ),
    }
  }
}
