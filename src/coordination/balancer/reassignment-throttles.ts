/**
 * The throttles that belong to reassignments. One limits only the replicas that its partition is adding, so it ends
 * with the reassignment, however that ends. Removing its record afterwards only frees the space.
 *
 * They are stored as configs of a private resource type: a resource is a topic id, with a rate per partition.
 */

import type {
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponseInput,
} from '../../protocol/messages/alter-partition-reassignments.ts'
import { configsOf, type MetadataImage } from '../metadata/image/image.ts'
import { isReassigning } from '../metadata/partitions/reassignment.ts'
import { privateResourceType } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'

function throttleRecord(topicId: string, partition: number, bytesPerSecond: number | null): MetadataRecord {
  const value = bytesPerSecond === null ? null : String(bytesPerSecond)
  return {
    type: 'ConfigRecord',
    value: {
      resourceType: privateResourceType.reassignmentThrottles,
      resourceName: topicId,
      name: String(partition),
      value,
    },
  }
}

function hasReassignment(image: MetadataImage, topicId: string, index: number): boolean {
  const partition = image.topics.get(topicId)?.partitions.get(index)
  return partition !== undefined && isReassigning(partition)
}

/** In bytes per second. */
export function throttleOf(image: MetadataImage, topicId: string, partition: number): number | null {
  const text = configsOf(image, { type: privateResourceType.reassignmentThrottles, name: topicId }).get(
    String(partition),
  )
  return text === undefined ? null : Number(text)
}

/** Without a rate, a reassignment in progress keeps its throttle, and a new one has none. */
export function throttleRecords(
  image: MetadataImage,
  { topics }: AlterPartitionReassignmentsRequest,
  { responses }: AlterPartitionReassignmentsResponseInput,
  bytesPerSecond: number | null,
): MetadataRecord[] {
  return topics.flatMap(({ name, partitions }, topicIndex) => {
    const topicId = image.topicIds.get(name) ?? ''
    return partitions.flatMap(({ partitionIndex }, index) => {
      if (responses[topicIndex]?.partitions[index]?.errorCode !== 0) return []
      if (bytesPerSecond === null && hasReassignment(image, topicId, partitionIndex)) return []
      if (bytesPerSecond === throttleOf(image, topicId, partitionIndex)) return []
      return throttleRecord(topicId, partitionIndex, bytesPerSecond)
    })
  })
}

/** Removes the throttles whose reassignment has ended. */
export function endedThrottleRecords(image: MetadataImage): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const { resource, values } of image.configs.values(`${privateResourceType.reassignmentThrottles}:`)) {
    if (resource.type !== privateResourceType.reassignmentThrottles) break
    for (const [key] of values)
      if (!hasReassignment(image, resource.name, Number(key)))
        records.push(throttleRecord(resource.name, Number(key), null))
  }
  return records
}
