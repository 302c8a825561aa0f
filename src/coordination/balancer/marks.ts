/**
 * The balancer's durable state: which partitions an operator has placed, and which it is moving itself.
 *
 * It is stored as configs of a private resource type, which Kafka and earlier versions keep and ignore. The resource
 * with the empty name has the flags of the cluster. Every other one is a topic id, with a mark per partition.
 */

import { configsOf, type MetadataImage } from '../metadata/image/image.ts'
import { privateResourceType } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'

/** Stands for all partitions of a topic. */
export const ALL_PARTITIONS = '*'

export type Mark = 'manual' | 'moving'
/** `default`: the cluster was created with the balancer on. `requested`: an operator asked for one complete run. */
export type Flag = 'default' | 'requested'

function record(resourceName: string, name: string, value: string | null): MetadataRecord {
  return {
    type: 'ConfigRecord',
    value: { resourceType: privateResourceType.balancer, resourceName, name, value },
  }
}

export function markRecord(topicId: string, partition: number | string, mark: Mark | null): MetadataRecord {
  return record(topicId, String(partition), mark)
}

export function flagRecords(image: MetadataImage, flag: Flag, isSet: boolean): MetadataRecord[] {
  return hasFlag(image, flag) === isSet ? [] : [record('', flag, isSet ? 'true' : null)]
}

export function hasFlag(image: MetadataImage, flag: Flag): boolean {
  return configsOf(image, { type: privateResourceType.balancer, name: '' }).has(flag)
}

export function marksOf(image: MetadataImage, topicId: string): ReturnType<typeof configsOf> {
  return configsOf(image, { type: privateResourceType.balancer, name: topicId })
}

export function markOf(marks: ReturnType<typeof marksOf>, partition: number): Mark | undefined {
  return marks.size === 0
    ? undefined
    : ((marks.get(ALL_PARTITIONS) ?? marks.get(String(partition))) as Mark | undefined)
}

export function* allMarks(image: MetadataImage): Generator<{ topicId: string; key: string; mark: Mark }> {
  for (const { resource, values } of image.configs.values(`${privateResourceType.balancer}:`)) {
    if (resource.type !== privateResourceType.balancer) return
    if (resource.name !== '')
      for (const [key, mark] of values) yield { topicId: resource.name, key, mark: mark as Mark }
  }
}
