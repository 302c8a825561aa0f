/**
 * Raises the replication factor of internal topics to the configured value as brokers join.
 *
 * A single node creates these topics with one replica per partition. This adds replicas, preferring unused
 * racks and lightly loaded brokers. It never removes a replica, and skips partitions that are being
 * reassigned.
 */

import { numberValue } from '../../configs/typed-value.ts'
import type { NodeFacts } from '../config-layers.ts'
import { brokerConfig } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { type MetadataImage, type TopicImage, topicByName } from '../image/image.ts'
import { automaticElection, topicElection } from '../partitions/election-rules.ts'
import { isActive } from '../partitions/new-partition.ts'
import { changePartition } from '../partitions/partition-change.ts'
import { isCordoned } from '../partitions/placement.ts'
import { isReassigning, planReassignment } from '../partitions/reassignment.ts'
import type { MetadataRecord } from '../record.ts'
import { USAGE_TOPIC } from '../topic-name.ts'

/** Each internal topic and the config for its replication factor. */
const INTERNAL_TOPICS: readonly (readonly [string, string])[] = [
  ['__consumer_offsets', 'offsets.topic.replication.factor'],
  ['__transaction_state', 'transaction.state.log.replication.factor'],
  ['__share_group_state', 'share.coordinator.state.topic.replication.factor'],
  [USAGE_TOPIC, 'offsets.topic.replication.factor'],
]

/** The response counts the partitions that get more replicas. */
export function decideGrowInternalTopics(
  image: MetadataImage,
  node: NodeFacts,
): MetadataDecision<{ readonly partitions: number }> {
  const records: MetadataRecord[] = []
  const added = new Map<number, number>()
  for (const [name, configName] of INTERNAL_TOPICS) {
    const topic = topicByName(image, name)
    if (topic !== undefined)
      grow(image, node, topic, numberValue(brokerConfig(image, node, configName)), added, records)
  }
  return { records, reply: { partitions: records.length } }
}

function grow(
  image: MetadataImage,
  node: NodeFacts,
  topic: TopicImage,
  replicationFactor: number,
  added: Map<number, number>,
  records: MetadataRecord[],
): void {
  const rules = topicElection(image, node, topic.name)
  const facts = { ...rules, election: automaticElection(rules) }
  for (const [index, partition] of topic.partitions) {
    if (isReassigning(partition) || partition.replicas.length >= replicationFactor) continue
    const replicas = [...partition.replicas]
    while (replicas.length < replicationFactor) {
      const next = bestBroker(image, replicas, added)
      if (next === undefined) break
      replicas.push(next)
      added.set(next, (added.get(next) ?? 0) + 1)
    }
    if (replicas.length === partition.replicas.length) continue
    const reassignment = planReassignment(partition, replicas, rules.insyncReplicasMin)
    const record = changePartition(topic.id, index, partition, reassignment, facts)
    if (record !== null) records.push(record)
  }
}

/**
 * Picks an active broker without a replica of the partition. Prefers an unused rack, then the fewest
 * replicas.
 */
function bestBroker(
  image: MetadataImage,
  replicas: readonly number[],
  added: ReadonlyMap<number, number>,
): number | undefined {
  const racks = new Set(replicas.map((id) => image.brokers.get(id)?.rack ?? null))
  let best: { readonly id: number; readonly newRack: boolean; readonly replicaCount: number } | undefined
  for (const broker of image.brokers.values()) {
    if (!isActive(broker) || isCordoned(broker) || replicas.includes(broker.id)) continue
    const newRack = broker.rack !== null && !racks.has(broker.rack)
    const replicaCount = (image.loads.get(broker.id)?.replicas ?? 0) + (added.get(broker.id) ?? 0)
    const isBetter =
      best === undefined || (newRack !== best.newRack ? newRack : replicaCount < best.replicaCount)
    if (isBetter) best = { id: broker.id, newRack, replicaCount }
  }
  return best?.id
}
