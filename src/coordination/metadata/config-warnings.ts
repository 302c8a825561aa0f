/** Finds configs that have no effect or that put acknowledged records at risk. Each warning names its remedy. */

import {
  listTopics,
  MIN_ISR_CONFIG as MIN_ISR,
  type TopicReplication,
} from '../../common/reports/restart-impact.ts'
import { brokerDefinition, configResourceType } from '../configs/definition.ts'
import { relaxesFlushing } from '../configs/flush-policy.ts'
import { numberValue } from '../configs/typed-value.ts'
import { dynamicBrokerConfigWarning, topicConfigWarning } from '../configs/unsupported-configs.ts'
import { brokerConfig, brokerLayers, DEFAULT_REPLICAS, type NodeFacts, topicConfig } from './config-layers.ts'
import { hostCount } from './hosts.ts'
import type { MetadataImage, TopicImage } from './image/image.ts'
import { targetReplicas } from './partitions/reassignment.ts'
import { CLUSTER_MIN_ISR, followsDefault } from './replication-defaults.ts'

export interface ConfiguredNode extends NodeFacts {
  readonly statics: ReadonlyMap<string, string>
}

/** Warnings about the node's configs and those in the metadata. */
export function configWarnings(image: MetadataImage, node: ConfiguredNode): string[] {
  return [
    ...overriddenStatics(image, node),
    ...unsupportedDynamics(image),
    ...lowMinIsr(image, node),
    ...relaxedFlushing(image, node),
  ]
}

/** A topic is as weak as its smallest assignment. A reassignment counts with its result. */
export function topicReplication(
  image: MetadataImage,
  node: NodeFacts,
  { name, partitions }: TopicImage,
): TopicReplication {
  let replicationFactor = Number.POSITIVE_INFINITY
  for (const partition of partitions.values())
    replicationFactor = Math.min(replicationFactor, targetReplicas(partition).length)
  return { name, replicationFactor, minIsr: numberValue(topicConfig(image, node, name, MIN_ISR)) }
}

function* overriddenStatics(image: MetadataImage, node: ConfiguredNode): Generator<string> {
  const { dynamic, dynamicDefault } = brokerLayers(image, node)
  for (const [name, value] of node.statics) {
    const perBroker = dynamic.get(name)
    const stored = perBroker ?? dynamicDefault.get(name)
    if (stored === undefined || stored.trim() === value.trim() || brokerDefinition(name) === undefined)
      continue
    // ELR forbids deleting the cluster's min ISR. Other values are not logged, because they may be secrets.
    const change = name === MIN_ISR ? `--set ${name}=${value}` : `--unset ${name}`
    const resource = perBroker === undefined ? '""' : node.nodeId
    yield `Static config ${name} has no effect: a different value stored in the cluster overrides it. ` +
      `To apply it, run: sluice config alter ${resource} -t broker ${change}`
  }
}

function* unsupportedDynamics(image: MetadataImage): Generator<string> {
  const topicsByWarning = new Map<string, string[]>()
  for (const { resource, values } of image.configs.values()) {
    for (const [name, value] of values) {
      if (resource.type === configResourceType.broker) {
        const warning = dynamicBrokerConfigWarning(name, value)
        if (warning === null) continue
        yield `Dynamic config ${warning}. To remove it, run: sluice config alter ${resource.name || '""'} -t broker --unset ${name}`
      } else if (resource.type === configResourceType.topic) {
        const warning = topicConfigWarning(name, value)
        if (warning === null) continue
        const topics = topicsByWarning.get(warning) ?? []
        topics.push(resource.name)
        topicsByWarning.set(warning, topics)
      }
    }
  }
  for (const [warning, topics] of topicsByWarning)
    yield `Topic config ${warning}. Unset it on ${listTopics(topics)}`
}

function* lowMinIsr(image: MetadataImage, node: NodeFacts): Generator<string> {
  if (hostCount(image) < DEFAULT_REPLICAS || node.statics.get(MIN_ISR) !== undefined) return
  if (numberValue(brokerConfig(image, node, MIN_ISR)) > 1 || followsDefault(image, CLUSTER_MIN_ISR)) return
  yield `The cluster has ${MIN_ISR}=1, so acks=all can succeed with a single copy. ` +
    `To require two, run: sluice config alter "" -t broker --set ${MIN_ISR}=2`
}

function* relaxedFlushing(image: MetadataImage, node: NodeFacts): Generator<string> {
  const layers = brokerLayers(image, node)
  const risk = 'records are acknowledged before they are synced to disk'
  if (relaxesFlushing(new Map<string, string>(), layers)) {
    yield `Durability is relaxed on this broker: ${risk}. To restore it, unset log.flush.interval.messages and log.flush.interval.ms`
    return
  }
  const topics = [...image.configs.values()]
    .filter(
      ({ resource, values }) => resource.type === configResourceType.topic && relaxesFlushing(values, layers),
    )
    .map(({ resource }) => resource.name)
  if (topics.length > 0)
    yield `Durability is relaxed for ${listTopics(topics)}: ${risk}. To restore it, unset flush.messages and flush.ms`
}
