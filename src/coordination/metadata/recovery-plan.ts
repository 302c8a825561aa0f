/** Plans the metadata that a cluster continues with after the majority of its voters is lost. */

import { sharesHost } from '../../common/hosts.ts'
import { recoveredTierRecords } from '../tiering/tier-records.ts'
import { decideFenceBroker } from './decide/fence-broker.ts'
import { hostsOf } from './hosts.ts'
import { apply } from './image/apply.ts'
import type { MetadataImage, PartitionImage } from './image/image.ts'
import { partitionRecord, snapshotRecords } from './image/snapshot.ts'
import { keepsEligibleLeaders } from './partitions/eligible-leaders.ts'
import { NO_LEADER } from './partitions/partition-change.ts'
import type { MetadataRecord } from './record.ts'

/**
 * The survivor may lack the last metadata changes. Clients and other brokers may have seen later leader epochs and producer
 * ids, so both skip ahead.
 */
const LEADER_EPOCH_GAP = 1_000
const PRODUCER_ID_GAP = 1_000_000n

/**
 * - `in-sync`: a surviving replica was in the ISR or eligible, as far as the survivor's metadata knows.
 * - `out-of-sync`: the best surviving replica may lack acknowledged records.
 * - `lost`: every replica was on a lost node.
 */
export type PartitionOutcome = 'in-sync' | 'out-of-sync' | 'lost'

/**
 * The voters, and the brokers on their hosts, which are lost with them. Counted as survivors, those brokers would stay in the
 * ISR and return empty, and the replica that has the records could not lead.
 */
export function nodesLostWith(
  image: MetadataImage,
  voters: readonly number[],
  survivors: readonly number[],
): number[] {
  const hosts = hostsOf(image)
  const brokers = [...hosts.keys()].filter(
    (id) => sharesHost(hosts, id, voters) && !sharesHost(hosts, id, survivors),
  )
  return [...new Set([...voters, ...brokers])].sort((a, b) => a - b)
}

export function partitionOutcome(partition: PartitionImage, lostNodes: readonly number[]): PartitionOutcome {
  const survives = (id: number): boolean => !lostNodes.includes(id)
  if ([...partition.isr, ...partition.eligibleLeaderReplicas].some(survives)) return 'in-sync'
  return partition.replicas.some(survives) ? 'out-of-sync' : 'lost'
}

/** The records of the recovered snapshot. */
export function recoveryRecords(
  before: MetadataImage,
  nodeId: number,
  lostNodes: readonly number[],
): MetadataRecord[] {
  let image: MetadataImage = { ...before, openTransaction: null }
  for (const { id: brokerId, epoch: brokerEpoch } of before.brokers.values()) {
    if (!lostNodes.includes(brokerId)) continue
    const { records } = decideFenceBroker(image, { brokerId, brokerEpoch }, { nodeId, statics: new Map() })
    const applied = apply(image, records)
    if (!applied.ok) throw new Error(`Broker ${brokerId} cannot be fenced: ${applied.problem.reason}`)
    image = applied.image
  }
  const { producerIds } = image
  image = {
    ...image,
    producerIds: { ...producerIds, nextProducerId: producerIds.nextProducerId + PRODUCER_ID_GAP },
  }
  return [...snapshotRecords(image), ...recoveredTierRecords(image)].map((record) => {
    if (record.type !== 'PartitionRecord') return record
    const { topicId, partitionId } = record.value
    const partition = image.topics.get(topicId)?.partitions.get(partitionId)
    if (partition === undefined) return record
    const recovered = withoutLostReplicas(partition, nodeId, lostNodes, keepsEligibleLeaders(image))
    return partitionRecord(topicId, partitionId, {
      ...recovered,
      leaderEpoch: partition.leaderEpoch + LEADER_EPOCH_GAP,
    })
  })
}

function withoutLostReplicas(
  partition: PartitionImage,
  nodeId: number,
  lostNodes: readonly number[],
  keepsEligible: boolean,
): PartitionImage {
  const surviving = (ids: readonly number[]): number[] => ids.filter((id) => !lostNodes.includes(id))
  const outcome = partitionOutcome(partition, lostNodes)
  if (outcome === 'lost') return partition
  if (outcome === 'in-sync')
    return {
      ...partition,
      isr: surviving(partition.isr),
      eligibleLeaderReplicas: surviving(partition.eligibleLeaderReplicas),
      lastKnownEligibleLeaderReplicas: surviving(partition.lastKnownEligibleLeaderReplicas),
    }
  const best = partition.replicas.includes(nodeId) ? [nodeId] : surviving(partition.replicas).slice(0, 1)
  return {
    ...partition,
    leader: NO_LEADER,
    isr: keepsEligible ? [] : best,
    eligibleLeaderReplicas: keepsEligible ? best : [],
    lastKnownEligibleLeaderReplicas: keepsEligible ? best : [],
  }
}
