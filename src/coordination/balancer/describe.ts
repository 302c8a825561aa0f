/** Describes the balancer's running moves and a plan to a client. */

import { partitionKey } from '../../common/partitions.ts'
import type { BalanceResponseInput } from '../../protocol/extensions/balance.ts'
import { coordinationLimits } from '../limits.ts'
import { gatewayShares, gatewayTable } from '../metadata/gateway-table.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import { isReassigning, targetReplicas } from '../metadata/partitions/reassignment.ts'
import { isBusyGateway, plannedTable } from './client-spread.ts'
import type { PartitionLoad } from './cluster-facts.ts'
import { allMarks, gatheredTopics } from './marks.ts'
import type { BrokerShare, Plan } from './plan.ts'
import type { BrokerWork } from './work-history.ts'

type Description = Pick<
  BalanceResponseInput,
  'manualTopics' | 'runningCount' | 'plannedCount' | 'remainingBytes' | 'moves' | 'brokers'
>

export function describeBalance(
  image: MetadataImage,
  plan: Plan,
  loads: ReadonlyMap<string, PartitionLoad>,
  work: ReadonlyMap<number, BrokerWork>,
): Description {
  const manualTopics = new Set<string>()
  const running = []
  for (const { topicId, key, mark } of allMarks(image)) {
    const topic = image.topics.get(topicId)
    const partition = topic?.partitions.get(Number(key))
    if (topic !== undefined && mark === 'manual') manualTopics.add(topic.name)
    if (mark !== 'moving' || partition === undefined || !isReassigning(partition)) continue
    const { replicas, addingReplicas } = partition
    running.push({
      topicId,
      partition: Number(key),
      before: replicas.filter((id) => !addingReplicas.includes(id)),
      after: targetReplicas(partition),
      reason: 'running',
      sizeBytes:
        addingReplicas.length *
        (loads.get(partitionKey({ topicId, partition: Number(key) }))?.sizeBytes ?? 0),
    })
  }
  const moves = [...running, ...plan.moves]
  const withInt64 = (share: BrokerShare) => ({ ...share, bytes: BigInt(share.bytes) })
  const gathered = Map.groupBy(gatheredTopics(image), ([, brokerId]) => brokerId)
  const clientShares = gatewayShares(gatewayTable(image))
  const plannedShares = gatewayShares(plannedTable(image, work))
  return {
    manualTopics: [...manualTopics].sort(),
    runningCount: running.length,
    plannedCount: plan.moves.length,
    remainingBytes: BigInt(moves.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)),
    moves: moves
      .slice(0, coordinationLimits.describedMovesMax)
      .map(({ topicId, sizeBytes, ...move }, index) => ({
        ...move,
        topic: image.topics.get(topicId)?.name ?? '',
        sizeBytes: BigInt(sizeBytes),
        isRunning: index < running.length,
      })),
    brokers: plan.brokers.map(({ id, before, after }) => ({
      brokerId: id,
      before: withInt64(before),
      after: withInt64(after),
      busyShare: work.get(id)?.busyShare ?? -1,
      clientShare: clientShares.get(id) ?? 0,
      plannedClientShare: plannedShares.get(id) ?? 0,
      isBusyGateway: isBusyGateway(image, id, work),
      gatheredTopics: (gathered.get(id) ?? []).map(([{ name }]) => name).sort(),
    })),
  }
}
