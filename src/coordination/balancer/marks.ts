/**
 * The balancer's durable state: which partitions an operator has placed, which it is moving itself, and where it serves each topic.
 *
 * It is stored as configs of a private resource type, which Kafka and earlier versions keep and ignore. The resource
 * with the empty name has the flags of the cluster. Every other one is a topic id, with a mark per partition and the topic's place.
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
 * - `topic-gateways`: every broker chooses a client's gateway by its topic, because leaders come to their writers.
 */
export type Flag = 'default' | 'requested' | 'topic-gateways'

/** Where a topic's clients go. They were spread when the topic had `workPerSecond`. */
export type GatewayMark =
  | { readonly kind: 'broker'; readonly id: number }
  | { readonly kind: 'spread'; readonly workPerSecond: number }

const GATHERED_KEY = 'leaders'
const GATEWAY_KEY = 'gateway'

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

export function gatewayMarkOf(image: MetadataImage, topicId: string): GatewayMark | null {
  const [kind, value] = marksOf(image, topicId).get(GATEWAY_KEY)?.split(' ') ?? []
  if (kind === undefined) return null
  return kind === 'spread' ? { kind, workPerSecond: Number(value) } : { kind: 'broker', id: Number(value) }
}

export function gatewayMarkRecord(topicId: string, mark: GatewayMark): MetadataRecord {
  const value = mark.kind === 'spread' ? Math.round(mark.workPerSecond) : mark.id
  return record(topicId, GATEWAY_KEY, `${mark.kind} ${value}`)
}

/** Also yields the entries of each topic's place, whose keys are no partitions. */
export function* allMarks(image: MetadataImage): Generator<{ topicId: string; key: string; mark: string }> {
  for (const { resource, values } of image.configs.values(`${privateResourceType.balancer}:`)) {
    if (resource.type !== privateResourceType.balancer) return
    if (resource.name !== '') for (const [key, mark] of values) yield { topicId: resource.name, key, mark }
  }
}
