/**
 * The balancer's durable state: which partitions an operator has placed, which it is moving itself, and where it serves each topic.
 *
 * It is stored as configs of a private resource type, which Kafka and earlier versions keep and ignore. The resource
 * with the empty name has the flags of the cluster. Every other one is a topic id, with a mark per partition and the broker of its gathered leaders.
 * Release 0.8.0 also stored the flag `topic-gateways` and a topic's `gateway`, so those names must not be reused.
 */

import { configsOf, type MetadataImage, type TopicImage } from '../metadata/image/image.ts'
import { privateResourceType } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'

/** Stands for all partitions of a topic. */
export const ALL_PARTITIONS = '*'

export type Mark = 'manual' | 'moving'
/**
 * - `default`: the cluster was created with the balancer on.
 * - `requested`: an operator asked for one complete run.
 */
export type Flag = 'default' | 'requested'

const GATHERED_KEY = 'leaders'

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

/** Whether the operator has assigned all of the topic's partitions at its creation. */
export function isCreatedManually(image: MetadataImage, topicId: string): boolean {
  return marksOf(image, topicId).has(ALL_PARTITIONS)
}

/** The broker that should lead the topic's partitions, or null if its leaders are spread. */
export function gatheredOn(image: MetadataImage, topicId: string): number | null {
  const value = marksOf(image, topicId).get(GATHERED_KEY)
  return value === undefined ? null : Number(value)
}

export function gatheredRecord(topicId: string, brokerId: number | null): MetadataRecord {
  return record(topicId, GATHERED_KEY, brokerId === null ? null : String(brokerId))
}

export function* gatheredTopics(image: MetadataImage): Generator<[topic: TopicImage, brokerId: number]> {
  for (const { topicId, key, mark } of allMarks(image)) {
    const topic = key === GATHERED_KEY ? image.topics.get(topicId) : undefined
    if (topic !== undefined) yield [topic, Number(mark)]
  }
}

/** Also yields a topic's other entries, whose keys are no partitions. */
export function* allMarks(image: MetadataImage): Generator<{ topicId: string; key: string; mark: string }> {
  for (const { resource, values } of image.configs.values(`${privateResourceType.balancer}:`)) {
    if (resource.type !== privateResourceType.balancer) return
    if (resource.name !== '') for (const [key, mark] of values) yield { topicId: resource.name, key, mark }
  }
}
