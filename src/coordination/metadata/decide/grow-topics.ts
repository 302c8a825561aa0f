/**
 * Adds replicas as brokers join, to internal topics, restored topics and topics with the default replication factor. Once they have
 * them, it raises the default minimum ISR.
 *
 * It prefers unused racks and lightly loaded brokers, never removes a replica, and skips partitions that are being reassigned.
 */

import { sharesHost } from '../../../common/hosts.ts'
import { numberValue } from '../../configs/typed-value.ts'
import { isrSurplus } from '../../replication/insync-replicas.ts'
import { brokerConfig, DEFAULT_REPLICAS, type NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { hostCount, hostsOf } from '../hosts.ts'
import { configsOf, type MetadataImage, type TopicImage, topicByName } from '../image/image.ts'
import { automaticElection, topicElection } from '../partitions/election-rules.ts'
import { isActive } from '../partitions/new-partition.ts'
import { changePartition, NO_LEADER } from '../partitions/partition-change.ts'
import { isCordoned } from '../partitions/placement.ts'
import { isReassigning, originalReplicas, planReassignment } from '../partitions/reassignment.ts'
import { restoreResource } from '../private-resources.ts'
import type { MetadataRecord } from '../record.ts'
import { DEFAULT_MIN_ISR, defaultMark, markedTopicIds, raiseMinIsrRecords } from '../replication-defaults.ts'
import { USAGE_TOPIC } from '../topic-name.ts'

/** Each internal topic and the config for its replication factor. */
const INTERNAL_TOPICS: readonly (readonly [string, string])[] = [
  ['__consumer_offsets', 'offsets.topic.replication.factor'],
  ['__transaction_state', 'transaction.state.log.replication.factor'],
  ['__share_group_state', 'share.coordinator.state.topic.replication.factor'],
  [USAGE_TOPIC, 'offsets.topic.replication.factor'],
]

const TARGETS = restoreResource.replicaTargets

/** Null removes the target. */
export function replicaTargetRecord(topicId: string, replicationFactor: number | null): MetadataRecord {
  const value = replicationFactor === null ? null : String(replicationFactor)
  return {
    type: 'ConfigRecord',
    value: { resourceType: TARGETS.type, resourceName: TARGETS.name, name: topicId, value },
  }
}

/** The replication factor that a restored topic has yet to reach, or 0. */
export function replicaTargetOf(image: MetadataImage, topicId: string): number {
  return Number(configsOf(image, TARGETS).get(topicId) ?? 0)
}

/** Counts the restored topics that have fewer than their saved replicas, with a limit of `replicasMax`. */
export function countTopicsBelowTarget(image: MetadataImage, replicasMax: number): number {
  return [...configsOf(image, TARGETS)].filter(([topicId, target]) =>
    [...(image.topics.get(topicId)?.partitions.values() ?? [])].some(
      ({ replicas, addingReplicas }) =>
        replicas.length - addingReplicas.length < Math.min(Number(target), replicasMax),
    ),
  ).length
}

/** The replication factor that each topic should have once there are enough hosts, by topic id. */
function wantedFactors(image: MetadataImage, node: NodeFacts): Map<string, number> {
  const configured = (name: string): number => numberValue(brokerConfig(image, node, name))
  const wanted = new Map<string, number>()
  for (const [name, configName] of INTERNAL_TOPICS) {
    const topic = topicByName(image, name)
    if (topic !== undefined) wanted.set(topic.id, configured(configName))
  }
  for (const [topicId, target] of configsOf(image, TARGETS)) wanted.set(topicId, Number(target))

  const defaultFactor = Math.min(DEFAULT_REPLICAS, configured('default.replication.factor'))
  for (const topicId of markedTopicIds(image))
    wanted.set(topicId, Math.max(defaultFactor, wanted.get(topicId) ?? 0))
  return wanted
}

/** Replicas that are still being added do not count. True of a deleted topic. */
function hasReplicas(image: MetadataImage, topicId: string, count: number): boolean {
  const partitions = [...(image.topics.get(topicId)?.partitions.values() ?? [])]
  return partitions.every((partition) => originalReplicas(partition).length >= count)
}

/**
 * Whether a higher minimum ISR would stop no writes. The minimum is capped at a partition's replicas, so one that has grown to two of
 * its three would need both.
 */
function mayRaiseMinIsr(image: MetadataImage, wanted: ReadonlyMap<string, number>): boolean {
  for (const [topicId, factor] of wanted)
    if (!hasReplicas(image, topicId, Math.min(factor, DEFAULT_REPLICAS))) return false
  for (const { partitions } of image.topics.values())
    for (const partition of partitions.values())
      if (
        isrSurplus(partition, partition.isr, DEFAULT_MIN_ISR, hostsOf(image)) < 0 &&
        partition.leader !== NO_LEADER
      )
        return false
  return true
}

/** The response counts the partitions that get more replicas. */
export function decideGrowTopics(
  image: MetadataImage,
  node: NodeFacts,
): MetadataDecision<{ readonly partitions: number }> {
  const records: MetadataRecord[] = []
  const added = new Map<number, number>()
  const wanted = wantedFactors(image, node)
  for (const [topicId, factor] of wanted) {
    const topic = image.topics.get(topicId)
    if (topic !== undefined) grow(image, node, topic, factor, added, records)
  }
  const partitions = records.length

  for (const [topicId, target] of configsOf(image, TARGETS))
    if (hasReplicas(image, topicId, Number(target))) records.push(replicaTargetRecord(topicId, null))
  for (const topicId of markedTopicIds(image))
    if (hasReplicas(image, topicId, DEFAULT_REPLICAS)) records.push(defaultMark(topicId, null))

  const raise = raiseMinIsrRecords(image, node, hostCount(image))
  if (raise.length > 0 && mayRaiseMinIsr(image, wanted)) records.push(...raise)
  return { records, reply: { partitions } }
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
  const isRestored = replicaTargetOf(image, topic.id) > 0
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
    // The restored node would otherwise stay the preferred leader of every partition.
    if (isRestored) replicas.push(...replicas.splice(0, (records.length + 1) % replicas.length))
    const reassignment = planReassignment(partition, replicas, rules.insyncReplicasMin)
    const record = changePartition(topic.id, index, partition, reassignment, facts)
    if (record !== null) records.push(record)
  }
}

/**
 * Picks an active broker on a host without a replica of the partition. Prefers an unused rack, then the fewest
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
    if (!isActive(broker) || isCordoned(broker) || sharesHost(hostsOf(image), broker.id, replicas)) continue
    const newRack = broker.rack !== null && !racks.has(broker.rack)
    const replicaCount = (image.loads.get(broker.id)?.replicas ?? 0) + (added.get(broker.id) ?? 0)
    const isBetter =
      best === undefined || (newRack !== best.newRack ? newRack : replicaCount < best.replicaCount)
    if (isBetter) best = { id: broker.id, newRack, replicaCount }
  }
  return best?.id
}
