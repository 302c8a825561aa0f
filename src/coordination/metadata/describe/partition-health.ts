/** Finds the partitions that are not fully replicated or cannot be written, and what stopping a broker would do to them. */

import { countHosts, type Hosts, sharesHost } from '../../../common/hosts.ts'
import { compareTopics, MIN_ISR_CONFIG } from '../../../common/reports/restart-impact.ts'
import { numberValue } from '../../configs/typed-value.ts'
import { type Impairments, impairmentsOf, replicaImpairment } from '../../health/impairments.ts'
import { healthLimits } from '../../health/limits.ts'
import { isrSurplus } from '../../replication/insync-replicas.ts'
import { type NodeFacts, topicConfig } from '../config-layers.ts'
import { hostsOf } from '../hosts.ts'
import type { MetadataImage, PartitionImage } from '../image/image.ts'
import { NO_LEADER } from '../partitions/partition-change.ts'
import { isInternalTopic } from '../topic-name.ts'

/** From the worst to the mildest. `unwritable`: the ISR is large enough only with an impaired replica. */
export const partitionStates = ['offline', 'under-min-isr', 'unwritable', 'under-replicated'] as const
export type PartitionState = (typeof partitionStates)[number]

export interface UnhealthyPartition {
  readonly topic: string
  readonly partition: number
  readonly state: PartitionState
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

export interface PartitionHealth {
  /** The worst first. */
  readonly unhealthy: readonly UnhealthyPartition[]
  /** By broker: its replicas that are not in the ISR. */
  readonly outOfSyncCounts: ReadonlyMap<number, number>
  /** By broker: the partitions that need it to keep their min ISR, until other replicas catch up. */
  readonly dependentCounts: ReadonlyMap<number, number>
  /** By broker: the topics with a partition that has its min ISR now, and would lose it without the broker's host. */
  readonly interruptedTopics: ReadonlyMap<number, readonly string[]>
}

/** A replica that a reassignment is still filling is not missing. */
function missingReplicas({ replicas, isr, addingReplicas }: PartitionImage): number[] {
  return replicas.filter((id) => !isr.includes(id) && !addingReplicas.includes(id))
}

/** Internal topics use the reserve of a full disk, and a broken link matters only within the ISR. */
function isUnwritable(topic: string, partition: PartitionImage, impairments: Impairments): boolean {
  if (impairments.size === 0) return false
  return partition.isr.some((id) => {
    const { cause, peers } = replicaImpairment(impairments, partition, id) ?? {}
    if (peers !== undefined) return peers.some((peer) => partition.isr.includes(peer))
    return cause !== undefined && !(cause === 'disk-full' && isInternalTopic(topic))
  })
}

/** An elected replica that waits for another one serves nothing. */
function isOffline(
  topic: string,
  index: number,
  { leader, isr, replicas }: PartitionImage,
  impairments: Impairments,
): boolean {
  const waiting = impairments.get(leader)?.find(({ cause }) => cause === 'leader-waiting')?.partitions ?? []
  // A full list may omit partitions. No follower can join a leader that waits.
  if (waiting.length === healthLimits.reportedPartitionsMax && isr.length === 1 && replicas.length > 1)
    return true
  return leader === NO_LEADER || waiting.some((one) => one.topic === topic && one.partition === index)
}

function stateOf(offline: boolean, spare: number, hasObstacle: boolean): PartitionState {
  if (offline) return 'offline'
  if (spare < 0) return 'under-min-isr'
  return hasObstacle ? 'unwritable' : 'under-replicated'
}

/** The ISR members that a write with acks=all needs. The brokers of a host restart together, so none replaces another. */
function neededReplicas(partition: PartitionImage, minIsr: number, hosts: Hosts): number[] {
  const { isr, leader } = partition
  if (leader === NO_LEADER || countHosts(hosts, isr) > minIsr) return []
  return isr.filter((id) => {
    const remaining = isr.filter((other) => !sharesHost(hosts, other, [id]))
    return isrSurplus(partition, remaining, minIsr, hosts) < 0
  })
}

export function partitionHealth(
  image: MetadataImage,
  node: NodeFacts,
  impairments: Impairments = impairmentsOf(image),
): PartitionHealth {
  const hosts = hostsOf(image)
  const unhealthy: UnhealthyPartition[] = []
  const outOfSyncCounts = new Map<number, number>()
  const dependentCounts = new Map<number, number>()
  const interruptedTopics = new Map<number, string[]>()
  const count = (counts: Map<number, number>, ids: readonly number[]): void => {
    for (const id of ids) counts.set(id, (counts.get(id) ?? 0) + 1)
  }

  for (const { name, partitions } of image.topics.values()) {
    const minIsr = numberValue(topicConfig(image, node, name, MIN_ISR_CONFIG))
    const interrupting = new Set<number>()
    for (const [index, partition] of partitions) {
      const { replicas, isr } = partition
      const spare = isrSurplus(partition, isr, minIsr, hosts)
      const needed = neededReplicas(partition, minIsr, hosts)
      if (spare >= 0) for (const id of needed) interrupting.add(id)

      const missing = missingReplicas(partition)
      const hasObstacle = isUnwritable(name, partition, impairments)
      const offline = isOffline(name, index, partition, impairments)
      if (!offline && missing.length === 0 && !hasObstacle) continue
      const state = stateOf(offline, spare, hasObstacle)
      unhealthy.push({ topic: name, partition: index, state, replicas, isr })
      count(outOfSyncCounts, missing)
      if (missing.length > 0) count(dependentCounts, needed)
    }
    for (const id of interrupting) {
      const topics = interruptedTopics.get(id) ?? []
      topics.push(name)
      interruptedTopics.set(id, topics)
    }
  }

  for (const topics of interruptedTopics.values()) topics.sort(compareTopics)
  unhealthy.sort((a, b) => partitionStates.indexOf(a.state) - partitionStates.indexOf(b.state))
  return { unhealthy, outOfSyncCounts, dependentCounts, interruptedTopics }
}
