/**
 * Within a leader epoch, a replica joins the ISR only if the leader proposed it for the current partition
 * epoch (KIP-497). An older proposal may be out of date.
 *
 * A leader that is also the controller is exempt, because its proposals do not cross the network.
 */
import type { History, IsrProposal } from '../../history.ts'

export function isrExpansionsProposed({ metadataStates, proposals, leaders }: History): string[] {
  const controllers = new Map(leaders.map(({ epoch, leader }) => [epoch, leader]))
  const proposed = Map.groupBy(proposals, keyOf)
  return metadataStates.flatMap(({ image, epoch, endOffset }, index) => {
    const before = metadataStates[index - 1]?.image
    if (before === undefined || before.topics === image.topics) return []
    const violations: string[] = []
    for (const topic of image.topics.values())
      for (const [partition, now] of topic.partitions) {
        const was = before.topics.get(topic.id)?.partitions.get(partition)
        if (was === undefined || was === now || was.leaderEpoch !== now.leaderEpoch) continue
        const added = now.isr.filter((node) => !was.isr.includes(node))
        const controller = controllers.get(epoch)
        if (added.length === 0 || controller === undefined || controller === now.leader) continue
        const { leaderEpoch, partitionEpoch } = was
        const made = proposed.get(keyOf({ topicId: topic.id, partition, leaderEpoch, partitionEpoch })) ?? []
        const isProposed = added.every((node) =>
          made.some(({ isr }) => isr.some(({ brokerId }) => brokerId === node)),
        )
        if (isProposed) continue
        violations.push(
          `${topic.name}-${partition} at metadata offset ${endOffset - 1}: ${added.join(', ')} joined the ISR without a proposal from leader ${now.leader} for partition epoch ${partitionEpoch}`,
        )
      }
    return violations
  })
}

function keyOf({
  topicId,
  partition,
  leaderEpoch,
  partitionEpoch,
}: Pick<IsrProposal, 'topicId' | 'partition' | 'leaderEpoch' | 'partitionEpoch'>): string {
  return `${topicId} ${partition} ${leaderEpoch} ${partitionEpoch}`
}
