/**
 * Records which replication factors, and whether the cluster's `min.insync.replicas`, are defaults that follow the number of hosts.
 *
 * The values cannot show that: a topic has only its replicas, and ELR (KIP-966) needs a stored minimum from the first metadata record
 * on. So a default gets a mark, which goes when the default has reached its final value or an operator sets one. A value without a
 * mark never changes.
 */

import { configResourceType } from '../configs/definition.ts'
import { DEFAULT_REPLICAS, type NodeFacts } from './config-layers.ts'
import { hostCount } from './hosts.ts'
import { configsOf, type MetadataImage } from './image/image.ts'
import { privateResourceType } from './private-resources.ts'
import type { MetadataRecord } from './record.ts'
import { isInternalTopic } from './topic-name.ts'

const MIN_ISR = 'min.insync.replicas'
const MARKS = privateResourceType.replicationDefaults
export const DEFAULT_MIN_ISR = 2
/** Stands for the cluster's minimum ISR where a mark names a topic id. */
export const CLUSTER_MIN_ISR = ''

export function followsDefault(image: MetadataImage, subject: string): boolean {
  return configsOf(image, { type: MARKS, name: subject }).size > 0
}

export function defaultMark(subject: string, value: 'true' | null = 'true'): MetadataRecord {
  return {
    type: 'ConfigRecord',
    value: { resourceType: MARKS, resourceName: subject, name: 'default', value },
  }
}

export function unmarkDefault(image: MetadataImage, subject: string): MetadataRecord[] {
  return followsDefault(image, subject) ? [defaultMark(subject, null)] : []
}

export function* markedTopicIds(image: MetadataImage): Generator<string> {
  for (const { resource } of image.configs.values(`${MARKS}:`)) {
    if (resource.type !== MARKS) return
    if (resource.name !== CLUSTER_MIN_ISR) yield resource.name
  }
}

/** Raises the minimum ISR if it is still the default, and a cluster of that many `hosts` has a higher one. */
export function raiseMinIsrRecords(image: MetadataImage, node: NodeFacts, hosts: number): MetadataRecord[] {
  if (hosts < DEFAULT_REPLICAS || !followsDefault(image, CLUSTER_MIN_ISR)) return []
  const resourceType = configResourceType.broker
  const stored = configsOf(image, { type: resourceType, name: '' }).get(MIN_ISR)
  const unmark = defaultMark(CLUSTER_MIN_ISR, null)
  if (stored !== '1' || node.statics.get(MIN_ISR) !== undefined) return [unmark]
  const value = String(DEFAULT_MIN_ISR)
  return [{ type: 'ConfigRecord', value: { resourceType, resourceName: '', name: MIN_ISR, value } }, unmark]
}

/** The records to write with a decision that first counts that many `hosts`. A cluster with topics waits for `grow-topics.ts` instead. */
export function defaultMinIsrRecords(image: MetadataImage, node: NodeFacts, hosts: number): MetadataRecord[] {
  if (hostCount(image) >= DEFAULT_REPLICAS || hosts < DEFAULT_REPLICAS) return []
  for (const { name } of image.topics.values()) if (!isInternalTopic(name)) return []
  return raiseMinIsrRecords(image, node, hosts)
}
