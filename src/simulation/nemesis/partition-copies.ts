/** The copies of one partition's batches that the disks hold at one moment. */

import type { TopicPartition } from '../../common/partitions.ts'
import { configResourceType } from '../../coordination/configs/definition.ts'
import { configsOf, type PartitionImage, topicByName } from '../../coordination/metadata/image/image.ts'
import { joinPath } from '../../runtime/disk.ts'
import { decodePartitionOffsets } from '../../storage/checkpoint-format.ts'
import { alterationsInPlace } from '../altered-batches.ts'
import { endOf, type ObservedBatch } from '../history.ts'
import { batchAt } from '../invariants/lookups.ts'
import type { AlteredBatch } from '../observers/observed-batch.ts'
import { contentOf, isSameBatch, type ReplicaScan, ReplicaTracker } from '../observers/replica-tracker.ts'
import { DATA, type SimulatedNode } from '../simulated-node.ts'
import { withoutFaults } from '../without-faults.ts'
import { policyOf } from '../workload/topics.ts'

interface Copy extends ReplicaScan {
  readonly node: SimulatedNode
  readonly altered: readonly AlteredBatch[]
}

export function parseTopicPartition(name: string): TopicPartition {
  const at = name.lastIndexOf('-')
  return { topic: name.slice(0, at), partition: Number(name.slice(at + 1)) }
}

/** The newest state of the partition that any node has applied. Undefined if the topic was deleted. */
export function currentAssignment(nodes: readonly SimulatedNode[], name: string): PartitionImage | undefined {
  const { topic, partition } = parseTopicPartition(name)
  return nodes
    .flatMap(({ image }) => topicByName(image, topic)?.partitions.get(partition) ?? [])
    .sort((one, other) => other.partitionEpoch - one.partitionEpoch)[0]
}

export class PartitionCopies {
  /** `topic-partition` */
  readonly name: string
  readonly isCompacted: boolean
  /** Undefined if the topic was deleted. */
  readonly #assignment: PartitionImage | undefined
  readonly #copies: readonly Copy[]

  constructor(nodes: readonly SimulatedNode[], name: string) {
    const { topic } = parseTopicPartition(name)
    // An internal topic is compacted only after a repair or a clock jump has rolled its segment. So a gap in it is no sign of
    // corruption, but `isCompacted`, which narrows the faults that may be injected, stays false.
    const mayHaveGaps = nodes.some(({ image }) =>
      configsOf(image, { type: configResourceType.topic, name: topic })
        .get('cleanup.policy')
        ?.includes('compact'),
    )
    this.name = name
    this.isCompacted = policyOf(topic)?.endsWith('compacted') === true
    this.#assignment = currentAssignment(nodes, name)
    this.#copies = nodes
      .filter(({ id }) => this.#assignment?.replicas.includes(id))
      .map((node) => {
        const altered = alterationsInPlace(node, name)
        const tracker = new ReplicaTracker(joinPath(DATA, name), {
          isSyncedOnly: true,
          isCompacted: mayHaveGaps,
          findAltered: () => altered,
        })
        return { node, altered, ...tracker.scan(node.disk, false) }
      })
  }

  get isRepaired(): boolean {
    return this.#copies.every(({ isIntact, altered }) => isIntact && altered.length === 0)
  }

  /** Whether no election can remove the batch: every replica has it, or one has checkpointed a high watermark above it. */
  isCommitted(batch: ObservedBatch): boolean {
    const holders = this.#copies.filter((copy) => this.#holds(copy, batch))
    return (
      holders.length === this.#assignment?.replicas.length ||
      holders.some(({ node }) => this.#highWatermarkOn(node) > batch.lastOffset)
    )
  }

  /** Whether retention has deleted the batch everywhere. */
  isExpired(batch: ObservedBatch): boolean {
    return this.#copies.every(({ startOffset }) => startOffset > batch.lastOffset)
  }

  /** Whether a replica on another node can repair the batch. One that a reassignment may remove does not count. */
  hasSourceBesides(nodeId: number, batch: ObservedBatch): boolean {
    const { isr = [], addingReplicas = [], removingReplicas = [] } = this.#assignment ?? {}
    const excluded = [nodeId, ...addingReplicas, ...removingReplicas]
    return this.#copies.some((copy) => {
      const { node, altered, isIntact } = copy
      if (excluded.includes(node.id) || !this.#holds(copy, batch)) return false
      // After a purge, parts of different replicas do not fit together, and the repair copies a whole log.
      if (this.isCompacted) return isIntact && altered.length === 0 && isr.includes(node.id)
      return !altered.some((one) => isSameBatch(one, batch))
    })
  }

  #holds(copy: Copy, batch: ObservedBatch): boolean {
    const found = batchAt(copy.batches, batch.baseOffset)
    if (found === undefined) return this.isCompacted && endOf(copy) > batch.lastOffset
    return this.isCompacted ? found.leaderEpoch === batch.leaderEpoch : isSameBatch(found, batch)
  }

  #highWatermarkOn({ disk }: SimulatedNode): number {
    const content = withoutFaults(disk, () =>
      contentOf(disk, joinPath(DATA, 'replication-offset-checkpoint')),
    )
    const lines = content === null ? null : decodePartitionOffsets(content)
    return lines?.find(({ topic, partition }) => `${topic}-${partition}` === this.name)?.offset ?? 0
  }
}
