/**
 * Chooses the preferred read replica of a consumer (KIP-392).
 *
 * Only the leader redirects, and only if a rack-aware selector is configured and the consumer sends its rack.
 */

import type { Settings } from '../config/settings.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'

const RACK_AWARE = /(^|\.)RackAwareReplicaSelector$/
const NO_PREFERRED_REPLICA = -1

const noPreference = (): number => NO_PREFERRED_REPLICA

export function isFollowerFetchingEnabled(settings: Pick<Settings, 'text'>): boolean {
  const selector = settings.text('replica.selector.class')
  return selector !== null && RACK_AWARE.test(selector)
}

/** The returned function gives -1 if the consumer should stay on this broker. */
export function preferredReplicaFor(
  broker: {
    readonly partitions: PartitionRegistry
    readonly settings: Settings
    readonly config: { readonly nodeId: number }
  },
  clientRack: string,
): (partition: Partition, fetchOffset: number) => number {
  if (clientRack === '' || !isFollowerFetchingEnabled(broker.settings)) return noPreference
  return (partition, fetchOffset) => {
    const { leader } = partition
    if (leader === null || partition.assigned.replicas.length === 1) return NO_PREFERRED_REPLICA
    const { nodeId } = broker.config
    const replicas = readableReplicas(partition, nodeId, broker.partitions)
    const nearest = nearestReplica(clientRack, fetchOffset, nodeId, replicas)
    return nearest === nodeId ? NO_PREFERRED_REPLICA : nearest
  }
}

/** The leader, and the followers that are unfenced and have fetched. */
function readableReplicas(
  partition: Partition,
  nodeId: number,
  { image, brokerEpochs }: PartitionRegistry,
): ReadableReplica[] {
  const found: ReadableReplica[] = []
  for (const id of partition.assigned.replicas) {
    const rack = image?.brokers.get(id)?.rack ?? null
    if (id === nodeId) {
      const { logEndOffset: endOffset, logStartOffset } = partition.log
      found.push({ id, rack, endOffset, logStartOffset })
      continue
    }
    const endOffset = partition.leader?.progressOf(id)?.endOffset ?? null
    if (endOffset === null || !brokerEpochs.has(id)) continue
    found.push({ id, rack, endOffset, logStartOffset: partition.logStartOf(id) })
  }
  return found
}

export interface ReadableReplica {
  readonly id: number
  readonly rack: string | null
  /** The replica's last known log end offset. */
  readonly endOffset: number
  readonly logStartOffset: number
}

/**
 * Kafka's RackAwareReplicaSelector (KIP-392). Among the replicas in the consumer's rack that hold the fetch offset, it
 * picks the leader, or else the most up-to-date one. Returns the leader if no replica in the rack qualifies.
 */
export function nearestReplica(
  clientRack: string,
  fetchOffset: number,
  leader: number,
  replicas: readonly ReadableReplica[],
): number {
  const inRack = replicas.filter(
    ({ rack, endOffset, logStartOffset }) =>
      rack === clientRack && endOffset >= fetchOffset && logStartOffset <= fetchOffset,
  )
  if (inRack.some(({ id }) => id === leader)) return leader
  let best: ReadableReplica | null = null
  for (const replica of inRack) if (best === null || replica.endOffset > best.endOffset) best = replica
  return best?.id ?? leader
}
