/** Validates a change to a resource's configs and returns its records. Shared by AlterConfigs and IncrementalAlterConfigs. */

import { errorCode } from '../../../protocol/errors.ts'
import { brokerConfigProblem } from '../../configs/broker-rules.ts'
import { clientMetricsConfigProblem } from '../../configs/client-metrics-rules.ts'
import { configResourceType } from '../../configs/definition.ts'
import { groupConfigProblem } from '../../configs/group-rules.ts'
import { topicConfigProblem } from '../../configs/topic-rules.ts'
import { unsupportedDynamicProblem } from '../../configs/unsupported-configs.ts'
import { valueSizeProblem } from '../../configs/value-size.ts'
import { invalidRequest, type Problem } from '../../problem.ts'
import { brokerLayers, type NodeFacts } from '../config-layers.ts'
import { type ConfigResource, configsOf, type MetadataImage, topicByName } from '../image/image.ts'
import { keepsEligibleLeaders } from '../partitions/eligible-leaders.ts'
import type { MetadataRecord } from '../record.ts'
import { CLUSTER_MIN_ISR, unmarkDefault } from '../replication-defaults.ts'
import { topicNameProblem } from '../topic-name.ts'
import { inheritedDelayProblem, topicDelayProblem } from './topic-delay.ts'
import { topicTieringProblem } from './topic-tiering.ts'

/** The new value of each config. Null deletes the config. */
export type ConfigChanges = ReadonlyMap<string, string | null>

/** Validates the resource type and name. */
export function configResourceProblem(
  image: MetadataImage,
  { type, name }: ConfigResource,
  context: NodeFacts,
): Problem | undefined {
  switch (type) {
    case configResourceType.topic:
      return topicResourceProblem(image, name)
    case configResourceType.broker:
      return nodeResourceProblem(name, context, 'Unexpected broker id, expected')
    case configResourceType.brokerLogger:
      return { errorCode: errorCode.INVALID_CONFIG, errorMessage: 'Log levels cannot be changed here.' }
    case configResourceType.group:
      return name === '' ? invalidRequest('Default group resources are not allowed.') : undefined
    case configResourceType.clientMetrics:
      return name === '' ? invalidRequest("Subscription name can't be empty") : undefined
    default:
      return invalidRequest(`Unknown resource type ${type}`)
  }
}

function topicResourceProblem(image: MetadataImage, name: string): Problem | undefined {
  if (name === '') return invalidRequest('Default topic resources are not allowed.')
  const illegal = topicNameProblem(name)
  if (illegal !== undefined) return { errorCode: errorCode.INVALID_TOPIC_EXCEPTION, errorMessage: illegal }
  if (topicByName(image, name) !== undefined) return undefined
  const errorMessage = `The topic '${name}' does not exist.`
  return { errorCode: errorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage }
}

function nodeResourceProblem(name: string, context: NodeFacts, unexpected: string): Problem | undefined {
  if (name === '') return undefined
  if (!/^-?\d+$/.test(name)) return invalidRequest(`Node id must be an integer, but it is: ${name}`)
  if (Number(name) === context.nodeId) return undefined
  return invalidRequest(`${unexpected} ${context.nodeId}, but received ${name}`)
}

/** The records that change the resource's configs, or why the change is refused. */
export function configChangeRecords(
  image: MetadataImage,
  resource: ConfigResource,
  changes: ConfigChanges,
  context: NodeFacts,
): readonly MetadataRecord[] | Problem {
  const before = configsOf(image, resource)
  const problem =
    valueSizeProblem(changes.values()) ?? resultingConfigsProblem(image, resource, changes, context)
  if (problem !== undefined) return problem
  const records: MetadataRecord[] = []
  for (const [name, value] of changes) {
    // As in Kafka, setting a broker config writes a record even if the value is unchanged.
    const skipsUnchanged = resource.type !== configResourceType.broker || value === null
    if (skipsUnchanged && (before.get(name) ?? null) === value) continue
    records.push({
      type: 'ConfigRecord',
      value: { resourceType: resource.type, resourceName: resource.name, name, value },
    })
  }
  const setsMinIsr = resource.type === configResourceType.broker && changes.has('min.insync.replicas')
  return setsMinIsr ? [...records, ...unmarkDefault(image, CLUSTER_MIN_ISR)] : records
}

function resultingConfigsProblem(
  image: MetadataImage,
  resource: ConfigResource,
  changes: ConfigChanges,
  context: NodeFacts,
): Problem | undefined {
  const after = new Map<string, string>(configsOf(image, resource))
  for (const [name, value] of changes) {
    if (value === null) after.delete(name)
    else after.set(name, value)
  }
  const layers = brokerLayers(image, context)
  switch (resource.type) {
    case configResourceType.topic:
      return (
        topicConfigProblem(after) ??
        topicTieringProblem(image, context, resource.name, after) ??
        topicDelayProblem(layers, resource.name, after)
      )
    case configResourceType.group:
      return groupConfigProblem(after, layers)
    case configResourceType.clientMetrics:
      return clientMetricsConfigProblem(after)
    default:
      return (
        brokerConfigProblem(changes, resource.name === '') ??
        unsupportedDynamicProblem(changes) ??
        minInsyncProblem(image, resource, changes) ??
        inheritedDelayProblem(image, layers, {
          ...layers,
          [resource.name === '' ? 'dynamicDefault' : 'dynamic']: after,
        })
      )
  }
}

/** With ELR, the cluster-level `min.insync.replicas` must exist and brokers cannot override it (KIP-966). */
function minInsyncProblem(
  image: MetadataImage,
  resource: ConfigResource,
  changes: ConfigChanges,
): Problem | undefined {
  const value = changes.get('min.insync.replicas')
  if (value === undefined || !keepsEligibleLeaders(image)) return undefined
  if (resource.name !== '') {
    const errorMessage = 'Broker-level min.insync.replicas cannot be altered while ELR is enabled.'
    return { errorCode: errorCode.INVALID_CONFIG, errorMessage }
  }
  if (value !== null) return undefined
  const errorMessage = 'Cluster-level min.insync.replicas cannot be removed while ELR is enabled.'
  return { errorCode: errorCode.INVALID_CONFIG, errorMessage }
}
