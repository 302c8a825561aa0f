/**
 * Every ISR member and eligible leader replica has synced all records that a client knows to be committed.
 *
 * A member counts until a change that removes it is observed on any disk. Unregistered log directories are
 * exempt, and so is a replica that a fault shortened, until it rejoins the ISR.
 */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import type { History, ReplicaObservation } from '../../history.ts'
import { committedAt, committedByPartition } from '../committed.ts'
import { afterLoss, isPlaceholder } from '../exemptions.ts'
import { batchAt, metadataAt } from '../lookups.ts'

export function isrCompleteness(history: History): string[] {
  const violations: string[] = []
  const hasLoss = afterLoss(history)
  const committed = committedByPartition(history.sends, history.reads, [], history.highWatermarks)
  const finals = new Map(
    history.finalLogs.map(({ topic, partition, batches }) => [`${topic}-${partition}`, batches]),
  )
  const placeholders = new Set(
    history.writtenBatches
      .filter((batch) => isPlaceholder(history, batch))
      .map(
        ({ topic, partition, node, baseOffset, checksum }) =>
          `${topic}-${partition} ${node} ${baseOffset} ${checksum}`,
      ),
  )
  const stateAt = metadataAt(history.metadataStates)
  for (const { atMs, replicas } of history.observations) {
    const state = stateAt(atMs)
    if (state === undefined) continue
    for (const replica of replicas) {
      const key = `${replica.topic}-${replica.partition}`
      const endOffset = committedAt(committed.get(key) ?? [], atMs)
      if (endOffset <= replica.startOffset || !replica.isIntact || !mustBeComplete(state.image, replica))
        continue
      if (hasLoss(replica, atMs)) continue
      const wanted = batchAt(finals.get(key) ?? [], endOffset - 1)
      const found = batchAt(replica.batches, endOffset - 1, replica.count)
      if (found === undefined)
        violations.push(`${key} on in-sync node ${replica.node} lacked offset ${endOffset - 1} at ${atMs} ms`)
      else if (
        wanted !== undefined &&
        wanted.checksum !== found.checksum &&
        !placeholders.has(`${key} ${replica.node} ${found.baseOffset} ${found.checksum}`)
      )
        violations.push(
          `${key} on in-sync node ${replica.node} had a different record at offset ${endOffset - 1} at ${atMs} ms`,
        )
    }
  }
  return violations
}

function mustBeComplete(
  image: MetadataImage,
  { topic, partition, node, directoryId }: ReplicaObservation,
): boolean {
  const assigned = topicByName(image, topic)?.partitions.get(partition)
  if (assigned === undefined || directoryId === null) return false
  if (!image.brokers.get(node)?.directories.includes(directoryId)) return false
  return assigned.isr.includes(node) || assigned.eligibleLeaderReplicas.includes(node)
}
