/**
 * Carries the brokers' defaults for retention from a cluster to its restored copy.
 *
 * The old brokers' config file keeps records for 30 days, and the restoring node's default for 7. That node would delete 23 days of
 * orders, so a point saves the defaults. The node then sets 30 days on each topic without a value of its own. If its default were 30
 * days or more, it would set nothing, and the topics would keep following the brokers' config.
 */

import { configResourceType } from '../configs/definition.ts'
import { type NodeFacts, topicConfig } from '../metadata/config-layers.ts'
import type { MetadataDecision } from '../metadata/decision.ts'
import { configsOf, type MetadataImage } from '../metadata/image/image.ts'
import { restoreResource } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { isInternalTopic } from '../metadata/topic-name.ts'

const RESOURCE = restoreResource.savedRetention
const CLEANUP_POLICY = 'cleanup.policy'
/** Apart from the policy, a higher value keeps more, and a negative one everything. */
const NAMES = [
  CLEANUP_POLICY,
  'retention.ms',
  'retention.bytes',
  'delete.retention.ms',
  'min.compaction.lag.ms',
]

function configRecord(
  resource: { type: number; name: string },
  name: string,
  value: string | null,
): MetadataRecord {
  return {
    type: 'ConfigRecord',
    value: { resourceType: resource.type, resourceName: resource.name, name, value },
  }
}

function defaultOf(image: MetadataImage, node: NodeFacts, name: string): string {
  return topicConfig(image, node, '', name, new Map()).value ?? ''
}

export function savedRetentionRecords(image: MetadataImage, node: NodeFacts): MetadataRecord[] {
  return NAMES.map((name) => configRecord(RESOURCE, name, defaultOf(image, node, name)))
}

export function hasSavedRetention(image: MetadataImage): boolean {
  return configsOf(image, RESOURCE).size > 0
}

function keepsMore(name: string, saved: string, current: string): boolean {
  const limitOf = (value: string): number => (Number(value) < 0 ? Number.POSITIVE_INFINITY : Number(value))
  return name === CLEANUP_POLICY ? saved !== current : limitOf(saved) > limitOf(current)
}

/** The defaults in `point` that keep more than those of the node, whose cluster has the `image`. */
export function retentionToKeep(
  point: MetadataImage,
  image: MetadataImage,
  node: NodeFacts,
): [string, string][] {
  return [...configsOf(point, RESOURCE)].filter(
    ([name, value]) => NAMES.includes(name) && keepsMore(name, value, defaultOf(image, node, name)),
  )
}

/** For the first start after a restore. The response has the configs that topics got, as `name=value`. */
export function decideKeepRetention(image: MetadataImage, node: NodeFacts): MetadataDecision<string[]> {
  const topics = [...image.topicIds.keys()]
    .filter((name) => !isInternalTopic(name))
    .map((name) => ({ type: configResourceType.topic, name }))
  const records = [...configsOf(image, RESOURCE).keys()].map((name) => configRecord(RESOURCE, name, null))
  const reply: string[] = []
  for (const [name, value] of retentionToKeep(image, image, node)) {
    const inheriting = topics.filter((topic) => !configsOf(image, topic).has(name))
    for (const topic of inheriting) records.push(configRecord(topic, name, value))
    if (inheriting.length > 0) reply.push(`${name}=${value}`)
  }
  return { records, reply }
}

/** Whether a restored topic will follow the new nodes' retention, because a release before 0.5.0 wrote the point. */
export function lacksRetention(point: MetadataImage): boolean {
  const inherits = (name: string): boolean =>
    !isInternalTopic(name) && !configsOf(point, { type: configResourceType.topic, name }).has('retention.ms')
  return !hasSavedRetention(point) && [...point.topicIds.keys()].some(inherits)
}
