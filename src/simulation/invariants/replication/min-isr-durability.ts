/**
 * A record acknowledged as durable stays on at least `min.insync.replicas` disks.
 *
 * A replica whose disk was replaced, or which a fault shortened, counts as holding the record until it rejoins the ISR. A
 * record that was dropped after its upload counts too.
 */
import { emptyImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import type { History } from '../../history.ts'
import { committedAt, committedByPartition } from '../committed.ts'
import { afterLoss } from '../exemptions.ts'
import { batchAt, metadataAt } from '../lookups.ts'

export function minIsrDurability(history: History): string[] {
  const { sends, observations, topics } = history
  const violations: string[] = []
  const hasLoss = afterLoss(history)
  const committed = committedByPartition(sends, [])
  const lastSeen = new Map<string, { readonly directoryId: string; readonly held: boolean }>()
  /** Replicas whose disk was replaced, and which have not rejoined the ISR with the new one. */
  const replaced = new Set<string>()
  const stateAt = metadataAt(history.metadataStates)
  for (const { atMs, replicas } of observations) {
    const image = stateAt(atMs)?.image ?? emptyImage
    const lacking = new Map<string, number>()
    for (const { topic, partition, node, directoryId, batches, count, isIntact, startOffset } of replicas) {
      if (directoryId === null) continue
      const key = `${topic}-${partition}`
      const replica = `${key} on node ${node}`
      const before = lastSeen.get(replica)
      if (before?.held === true && before.directoryId !== directoryId) replaced.add(replica)
      if (
        replaced.has(replica) &&
        image.brokers.get(node)?.directories.includes(directoryId) &&
        topicByName(image, topic)?.partitions.get(partition)?.isr.includes(node)
      )
        replaced.delete(replica)
      lastSeen.set(replica, { directoryId, held: count > 0 || !isIntact })
      const endOffset = committedAt(committed.get(key) ?? [], atMs)
      if (endOffset === 0 || !isIntact || replaced.has(replica)) continue
      if (topics.get(topic)?.isTiered && endOffset <= startOffset) continue
      if (batchAt(batches, endOffset - 1, count) !== undefined) continue
      if (hasLoss({ topic, partition, node }, atMs)) continue
      const lack = (lacking.get(key) ?? 0) + 1
      lacking.set(key, lack)
      const disksMin = topics.get(topic)?.disksMin ?? 0
      if (disksMin > 0 && nodeCount(replicas, key) - lack === disksMin - 1)
        violations.push(`${key} had acknowledged offset ${endOffset - 1} on too few disks at ${atMs} ms`)
    }
  }
  return violations
}

/** The number of nodes that could hold the partition. */
function nodeCount(replicas: readonly { topic: string; partition: number }[], key: string): number {
  return replicas.filter(({ topic, partition }) => `${topic}-${partition}` === key).length
}
