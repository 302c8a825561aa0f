/**
 * Plans the partition changes that follow a change of broker state, election config or the ELR feature.
 *
 * Inactive replicas leave the ISR, their leaderships move, and leaderless partitions get a new election.
 * `partition-change.ts` plans the change for each partition.
 */
import { configResourceType } from '../../configs/definition.ts'
import type { NodeFacts } from '../config-layers.ts'
import { applyPlanned } from '../image/apply.ts'
import { type MetadataImage, type PartitionImage, topicByName } from '../image/image.ts'
import type { MetadataRecord } from '../record.ts'
import type { Loss } from './data-loss.ts'
import { automaticElection, topicElection } from './election-rules.ts'
import { isActive } from './new-partition.ts'
import { changePartition, NO_LEADER } from './partition-change.ts'
import { isReassigning } from './reassignment.ts'
import { Successors } from './successors.ts'

export interface BrokerStateChange {
  readonly broker: number
  /** The broker restarted. Its partitions get a new leader epoch even if it remains their leader. */
  readonly isNewIncarnation: boolean
  /** Which acknowledged records the broker's logs of a topic may lack. */
  readonly lossOf: (topic: string) => Loss
}

/** Whether the broker is the leader or is in the ISR or ELR, or the partition has no leader. */
function isAffected(partition: PartitionImage, broker: number): boolean {
  const { leader, isr, eligibleLeaderReplicas } = partition
  return (
    leader === broker ||
    leader === NO_LEADER ||
    isr.includes(broker) ||
    eligibleLeaderReplicas.includes(broker)
  )
}

/** The `lossOf` of a broker that has every record it acknowledged. */
export const nothingLost = (): Loss => 'none'

/** Returns the changes to all affected partitions. `image` must already have the broker's new state. */
export function electionRecords(
  image: MetadataImage,
  node: NodeFacts,
  change: BrokerStateChange,
): MetadataRecord[] {
  const records: MetadataRecord[] = []
  const successors = new Successors(image)
  for (const topic of image.topics.values()) {
    const rules = topicElection(image, node, topic.name)
    const loss = change.lossOf(topic.name)
    for (const [partitionId, partition] of topic.partitions) {
      if (!isAffected(partition, change.broker)) continue
      // A broker in controlled shutdown keeps a leadership that no other replica can take, until it is
      // fenced.
      const leadsUntilFenced = rules.isStopping(partition.leader) && !partition.isr.some(rules.isActive)
      // A replica that restarted with data loss must still leave the ISR, or it could be elected next.
      if (leadsUntilFenced && loss === 'none') continue
      const record = changePartition(
        topic.id,
        partitionId,
        partition,
        {
          isr: leadsUntilFenced
            ? partition.isr.filter((id) => id !== change.broker)
            : remainingIsr(
                image,
                partition,
                rules.keepsEligible,
                loss === 'everything' ? change.broker : null,
              ),
        },
        {
          ...rules,
          election: automaticElection(rules),
          lossOf: (id) => (id === change.broker ? loss : 'none'),
          chooseLeader: (candidates) => successors.choose(topic, partitionId, candidates),
          bumpsLeaderEpoch: change.isNewIncarnation && partition.leader === change.broker,
        },
      )
      if (record !== null) records.push(record)
    }
  }
  return records
}

/**
 * Returns the active members of the ISR. With ELR, the result may be empty.
 *
 * Without ELR, an ISR with no active member keeps its leader, or else all its members. A broker that
 * restarted with an empty disk (`emptied`) is then dropped, unless it is the only member.
 */
function remainingIsr(
  image: MetadataImage,
  partition: PartitionImage,
  keepsEligible: boolean,
  emptied: number | null,
): readonly number[] {
  const inSync = partition.isr.filter((id) => isActive(image.brokers.get(id)))
  if (inSync.length > 0 || keepsEligible) return inSync
  if (partition.isr.includes(partition.leader)) return [partition.leader]
  const others = partition.isr.filter((id) => id !== emptied)
  return others.length > 0 ? others : partition.isr
}

/**
 * Returns the records that must precede disabling the ELR feature.
 *
 * Each partition's ELR is cleared with its own record, because its leader would not notice otherwise. Without
 * the feature only ISR members can be elected, so an empty ISR is replaced by the ELR, or else by the last
 * known leader.
 */
export function disableElrRecords(image: MetadataImage, node: NodeFacts): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const topic of image.topics.values()) {
    const facts = {
      ...topicElection(image, node, topic.name),
      keepsEligible: false,
      election: 'online',
    } as const
    for (const [partitionId, partition] of topic.partitions) {
      const { eligibleLeaderReplicas: eligible, lastKnownEligibleLeaderReplicas: lastKnown } = partition
      if (eligible.length === 0 && lastKnown.length === 0) continue
      const lastMembers = eligible.length > 0 ? eligible : lastKnown
      const isr = partition.isr.length > 0 ? partition.isr : lastMembers
      const record = changePartition(topic.id, partitionId, partition, { isr }, facts)
      if (record !== null) records.push(record)
    }
  }
  return records
}

/** The topic configs that affect leader election. */
const ELECTION_CONFIGS: ReadonlySet<string> = new Set([
  'min.insync.replicas',
  'unclean.leader.election.enable',
])

/**
 * Returns the partition changes that follow from `configRecords`, which are not yet applied to `image`.
 *
 * After `min.insync.replicas` is lowered, the ISR may commit records that the ELR members lack, so they must
 * leave the ELR. After unclean election is enabled, a leaderless partition may get a leader.
 *
 * Kafka instead clears every ELR of the topic, even one that holds the only candidates, and looks for unclean
 * elections every 5 minutes.
 */
export function electionsAfterConfigChange(
  image: MetadataImage,
  configRecords: readonly MetadataRecord[],
  node: NodeFacts,
): MetadataRecord[] {
  const changed = configRecords.flatMap(({ type, value }) =>
    type === 'ConfigRecord' && ELECTION_CONFIGS.has(value.name) ? [value] : [],
  )
  if (changed.length === 0) return []
  const configured = applyPlanned(image, configRecords)
  // A broker config is the default for every topic.
  const topics = changed.every(({ resourceType }) => resourceType === configResourceType.topic)
    ? changed.map(({ resourceName }) => topicByName(image, resourceName))
    : image.topics.values()
  const records: MetadataRecord[] = []
  for (const topic of new Set(topics)) {
    if (topic === undefined) continue
    const rules = topicElection(configured, node, topic.name)
    const facts = { ...rules, election: automaticElection(rules) }
    for (const [partitionId, partition] of topic.partitions) {
      const { eligibleLeaderReplicas, leader } = partition
      // A lower min ISR may also complete a reassignment.
      if (eligibleLeaderReplicas.length === 0 && leader !== NO_LEADER && !isReassigning(partition)) continue
      const record = changePartition(topic.id, partitionId, partition, {}, facts)
      if (record !== null) records.push(record)
    }
  }
  return records
}
