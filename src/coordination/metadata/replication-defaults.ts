/**
 * The default `min.insync.replicas` of a new cluster with three or more hosts.
 *
 * ELR (KIP-966) needs a cluster-wide value from the first metadata record on, when no broker has registered yet. So a
 * cluster starts with 1, and the decision that first counts three hosts raises it.
 */

import { configResourceType } from '../configs/definition.ts'
import { DEFAULT_REPLICAS, type NodeFacts } from './config-layers.ts'
import { hostCount } from './hosts.ts'
import { configsOf, type MetadataImage } from './image/image.ts'
import type { MetadataRecord } from './record.ts'
import { isInternalTopic } from './topic-name.ts'

const MIN_ISR = 'min.insync.replicas'

/**
 * The records to write together with a decision that counts that many `hosts`. A cluster that has topics keeps
 * its value, because raising it could stop their producers.
 */
export function defaultMinIsrRecords(image: MetadataImage, node: NodeFacts, hosts: number): MetadataRecord[] {
  if (hostCount(image) >= DEFAULT_REPLICAS || hosts < DEFAULT_REPLICAS) return []
  const resourceType = configResourceType.broker
  const stored = configsOf(image, { type: resourceType, name: '' }).get(MIN_ISR)
  if (stored !== '1' || node.statics.get(MIN_ISR) !== undefined) return []
  for (const { name } of image.topics.values()) if (!isInternalTopic(name)) return []
  return [{ type: 'ConfigRecord', value: { resourceType, resourceName: '', name: MIN_ISR, value: '2' } }]
}
