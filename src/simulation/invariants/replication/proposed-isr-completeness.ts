/**
 * When a leader proposes an ISR, every member has synced all records that a client knows to be committed.
 *
 * Proposals with a stale leader, partition or broker epoch are exempt, because the controller rejects them. A proposal names a
 * member's incarnation, so it does not cover what a disk loses after that incarnation has ended.
 */

import { topicByName } from '../../../coordination/metadata/image/image.ts'
import type { History, IsrProposal, MetadataState, ReplicaObservation } from '../../history.ts'
import { committedAt, committedByPartition } from '../committed.ts'
import { afterLoss, type Exemption } from '../exemptions.ts'
import { batchAt, metadataAt } from '../lookups.ts'

export function proposedIsrCompleteness(history: History): string[] {
  const { sends, reads, observations, proposals, metadataStates, highWatermarks } = history
  const violations: string[] = []
  const hasLoss = afterLoss(history)
  const committed = committedByPartition(sends, reads, [], highWatermarks)
  const stateAt = metadataAt(metadataStates)
  let next = 0
  for (const proposal of proposals) {
    const state = stateAt(proposal.atMs)
    while ((observations[next]?.atMs ?? Number.POSITIVE_INFINITY) < proposal.atMs) next++
    const observation = observations[next]
    if (state === undefined || observation?.atMs !== proposal.atMs) continue
    for (const replica of observation.replicas) {
      const key = `${replica.topic}-${replica.partition}`
      const endOffset = committedAt(committed.get(key) ?? [], proposal.atMs)
      if (
        endOffset <= replica.startOffset ||
        !replica.isIntact ||
        !isProposed(hasLoss, state, proposal, replica) ||
        hasLossAfterIncarnation(history, proposal, replica)
      )
        continue
      if (batchAt(replica.batches, endOffset - 1, replica.count) === undefined)
        violations.push(
          `${key} on node ${replica.node} lacked offset ${endOffset - 1} at ${proposal.atMs} ms, when it was proposed for the ISR`,
        )
    }
  }
  return violations
}

function hasLossAfterIncarnation(
  { losses }: History,
  { atMs, isr }: IsrProposal,
  { node, topic, partition }: ReplicaObservation,
): boolean {
  const member = isr.find(({ brokerId }) => brokerId === node)
  return losses.some(
    (loss) =>
      loss.node === node &&
      loss.topicPartition === `${topic}-${partition}` &&
      loss.brokerEpoch === member?.brokerEpoch &&
      loss.atMs <= atMs,
  )
}

function isProposed(
  hasLoss: Exemption,
  { image }: MetadataState,
  proposal: IsrProposal,
  replica: ReplicaObservation,
): boolean {
  const topic = topicByName(image, replica.topic)
  if (topic?.id !== proposal.topicId || replica.partition !== proposal.partition) return false
  const now = topic.partitions.get(proposal.partition)
  if (now?.leaderEpoch !== proposal.leaderEpoch || now.partitionEpoch !== proposal.partitionEpoch)
    return false
  // A member that is down or starting stays in the ISR until it is fenced. The leader cannot see what its disk loses meanwhile.
  if ((replica.isDown || hasLoss(replica, proposal.atMs)) && now.isr.includes(replica.node)) return false
  const member = proposal.isr.find(({ brokerId }) => brokerId === replica.node)
  const broker = image.brokers.get(replica.node)
  if (member === undefined || broker?.epoch !== member.brokerEpoch || replica.directoryId === null)
    return false
  return broker.directories.includes(replica.directoryId)
}
