/**
 * Records impairments, and moves the work of impaired brokers to replicas that can do it.
 *
 * An impaired replica leaves the ISR, and with it the leadership, only if the healthy members satisfy
 * `min.insync.replicas`. So when every disk is full, each partition keeps a leader and a high watermark, and
 * the internal topics stay writable.
 *
 * A broker whose metadata does not advance is fenced. It would never learn of a new leader or a revoked ACL.
 */

import { assert } from '../../common/assert.ts'
import type { NodeFacts } from '../metadata/config-layers.ts'
import { decideFenceBroker } from '../metadata/decide/fence-broker.ts'
import { applyPlanned } from '../metadata/image/apply.ts'
import type { MetadataImage, PartitionImage } from '../metadata/image/image.ts'
import { type TopicElection, topicElection } from '../metadata/partitions/election-rules.ts'
import { changePartition, NO_LEADER } from '../metadata/partitions/partition-change.ts'
import { Successors } from '../metadata/partitions/successors.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { isrSurplus } from '../replication/insync-replicas.ts'
import { isCutOff } from './broken-links.ts'
import {
  hasImpairment,
  type Impairments,
  impairmentRecords,
  impairmentsOf,
  replicaImpairment,
} from './impairments.ts'

/** Idempotent. The controller repeats it after every change, because a healthy replica may have joined an ISR. */
export function handOverRecords(
  image: MetadataImage,
  wanted: Impairments,
  node: NodeFacts,
): MetadataRecord[] {
  let records = impairmentRecords(image, wanted)
  let current = applyPlanned(image, records)

  const impairments = impairmentsOf(current)
  for (const { id: brokerId, epoch: brokerEpoch } of image.brokers.values()) {
    if (!hasImpairment(impairments, brokerId, 'metadata-stalled')) continue
    const fencing = decideFenceBroker(current, { brokerId, brokerEpoch }, node).records
    records = records.concat(fencing)
    current = applyPlanned(current, fencing)
  }

  if (impairments.size === 0) return records
  const successors = new Successors(current)
  for (const topic of current.topics.values()) {
    const rules = topicElection(current, node, topic.name)
    for (const [index, partition] of topic.partitions) {
      const isr = relievedIsr(partition, impairments, rules)
      if (isr === null) continue
      assert(
        isr.every((id) => partition.isr.includes(id)),
        'a hand-over adds no replica to an ISR',
      )
      const chooseLeader = (candidates: readonly number[]) => successors.choose(topic, index, candidates)
      const record = changePartition(
        topic.id,
        index,
        partition,
        { isr },
        { ...rules, election: 'online', relievesLeader: true, chooseLeader },
      )
      if (record !== null) records.push(record)
    }
  }
  return records
}

/** The ISR to elect the leader from, or null if the partition needs no change. */
function relievedIsr(
  partition: PartitionImage,
  impairments: Impairments,
  rules: TopicElection,
): readonly number[] | null {
  const { leader, isr, replicas, eligibleLeaderReplicas } = partition
  const impairmentOf = (id: number) => replicaImpairment(impairments, partition, id)
  if (leader === NO_LEADER || !isr.some(impairmentOf)) return null

  const isHealthy = (id: number): boolean => rules.isActive(id) && impairmentOf(id) === undefined
  const isHeld = (id: number): boolean =>
    rules.isActive(id) &&
    impairments.get(id)?.every(({ cause, links }) => cause === 'broker-unreachable' && !links) === true
  const isEnough = (members: readonly number[]): boolean =>
    isrSurplus(partition, members, rules.insyncReplicasMin, rules.hosts) >= 0
  const healthy = isr.filter(isHealthy)
  if (isEnough(healthy)) return healthy
  // A leader with a full disk stays: it still serves reads, and a successor would have to refuse writes too.
  if (healthy.length > 0) return impairmentOf(leader)?.cause === 'disk-full' ? null : isr

  // The followers cannot catch up with a leader that they cannot reach. An eligible one has every committed record.
  // A replica whose own links have healed counts, because its hold can last for minutes.
  const isAble = (id: number): boolean => id !== leader && (isHealthy(id) || isHeld(id))
  const canRecover = eligibleLeaderReplicas.some(isAble) && isEnough(replicas.filter(isAble))
  return canRecover && isCutOff(impairments, replicas, leader, rules.isActive) ? [] : null
}
