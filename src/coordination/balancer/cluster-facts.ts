/** Combines the metadata image with the brokers' load reports into the planner's input. */

import { partitionKey } from '../../common/partitions.ts'
import type { ReportLoadRequest } from '../../protocol/extensions/report-load.ts'
import { impairmentsOf, isWhollyImpaired } from '../health/impairments.ts'
import { hostsOf } from '../metadata/hosts.ts'
import type { MetadataImage, PartitionImage } from '../metadata/image/image.ts'
import { NO_LEADER } from '../metadata/partitions/partition-change.ts'
import { isCordoned } from '../metadata/partitions/placement.ts'
import { isReassigning, targetReplicas } from '../metadata/partitions/reassignment.ts'
import { gatheredOn, type Mark, markOf, marksOf } from './marks.ts'
import type { BrokerFacts, PartitionFacts } from './model.ts'

export interface PartitionLoad {
  readonly sizeBytes: number
  readonly bytesInPerSecond: number
}

/** What the controller knows beyond the metadata. */
export interface Observations {
  /** The latest report of each broker. */
  readonly reports: ReadonlyMap<number, ReportLoadRequest>
  readonly lostBrokers: ReadonlySet<number>
  /** By `partitionKey`. */
  readonly recentlyMoved: { has(key: string): boolean }
}

export interface ClusterFacts {
  readonly brokers: readonly BrokerFacts[]
  readonly partitions: readonly PartitionFacts[]
  /** By `partitionKey`. */
  readonly loads: ReadonlyMap<string, PartitionLoad>
}

/** Also the brokers that have replicas without being registered. */
export function brokerIdsOf(image: MetadataImage): number[] {
  const withReplicas = [...image.loads].flatMap(([id, { replicas }]) => (replicas > 0 ? id : []))
  return [...new Set([...image.brokers.keys(), ...withReplicas])].sort((a, b) => a - b)
}

export function isUp(image: MetadataImage, brokerId: number): boolean {
  const broker = image.brokers.get(brokerId)
  return broker !== undefined && !broker.fenced && !broker.inControlledShutdown
}

export function takesReplicas(image: MetadataImage, brokerId: number): boolean {
  const broker = image.brokers.get(brokerId)
  const isImpaired = isWhollyImpaired(impairmentsOf(image), brokerId)
  return broker !== undefined && isUp(image, brokerId) && !isCordoned(broker) && !isImpaired
}

/** Whether the broker is up, and all its log directories are full. */
export function isFull(image: MetadataImage, brokerId: number): boolean {
  const impairments = impairmentsOf(image).get(brokerId) ?? []
  return (
    isUp(image, brokerId) && impairments.some((one) => one.cause === 'disk-full' && one.directoryIds === null)
  )
}

/** Takes each partition's largest report, because the reports before and after a leader change both have it. */
function* partitionLoads({ reports }: Observations): Generator<void, Map<string, PartitionLoad>> {
  const loads = new Map<string, PartitionLoad>()
  for (const { topics } of reports.values())
    for (const { topicId, partitions } of topics)
      for (const { partition, sizeBytes, bytesInPerSecond } of partitions) {
        const key = partitionKey({ topicId, partition })
        const other = loads.get(key)
        loads.set(key, {
          sizeBytes: Math.max(Number(sizeBytes), other?.sizeBytes ?? 0),
          bytesInPerSecond: Math.max(bytesInPerSecond, other?.bytesInPerSecond ?? 0),
        })
        yield
      }
  return loads
}

/** Reassignments in progress count as complete, also on the disks. */
export function* clusterFacts(
  image: MetadataImage,
  observations: Observations,
): Generator<void, ClusterFacts> {
  const loads = yield* partitionLoads(observations)
  const pendingBytes = new Map<number, number>()
  const partitions: PartitionFacts[] = []
  for (const { id: topicId, partitions: all } of image.topics.values()) {
    const marks = marksOf(image, topicId)
    const isGathered = gatheredOn(image, topicId) !== null
    for (const [index, partition] of all) {
      const key = partitionKey({ topicId, partition: index })
      const { sizeBytes, bytesInPerSecond } = loads.get(key) ?? { sizeBytes: 0, bytesInPerSecond: 0 }
      const mobility = mobilityOf(partition, markOf(marks, index), observations.recentlyMoved.has(key))
      partitions.push({
        topicId,
        partition: index,
        replicas: targetReplicas(partition),
        sizeBytes,
        bytesInPerSecond,
        mobility,
        isGathered,
      })
      for (const id of partition.addingReplicas) pendingBytes.set(id, (pendingBytes.get(id) ?? 0) + sizeBytes)
      for (const id of partition.removingReplicas)
        pendingBytes.set(id, (pendingBytes.get(id) ?? 0) - sizeBytes)
      yield
    }
  }
  const brokers = brokerIdsOf(image).map((id): BrokerFacts => {
    const report = observations.reports.get(id)
    const capacityBytes = Number(report?.capacityBytes ?? 0n)
    // A full broker stays available, to be relieved. Its reserve counts as used, so nothing moves to it.
    const hasNoRoom = capacityBytes > 0 && isFull(image, id)
    const isAvailable = report !== undefined && (takesReplicas(image, id) || hasNoRoom)
    return {
      id,
      rack: image.brokers.get(id)?.rack ?? null,
      hostId: hostsOf(image).get(id),
      state: observations.lostBrokers.has(id) ? 'lost' : isAvailable ? 'available' : 'unavailable',
      capacityBytes: capacityBytes > 0 ? capacityBytes : Number.POSITIVE_INFINITY,
      usedBytes: (hasNoRoom ? capacityBytes : Number(report?.usedBytes ?? 0n)) + (pendingBytes.get(id) ?? 0),
      isFull: hasNoRoom,
    }
  })
  return { brokers, partitions, loads }
}

/** Only a leader can fill a new replica, and only a repair may drop a replica while another is out of sync. */
export function mobilityOf(
  partition: PartitionImage,
  mark: Mark | undefined,
  wasMoved: boolean,
): PartitionFacts['mobility'] {
  if (mark !== undefined || isReassigning(partition) || partition.leader === NO_LEADER) return 'none'
  if (partition.isr.length < partition.replicas.length) return 'repair'
  return wasMoved ? 'essential' : 'any'
}
