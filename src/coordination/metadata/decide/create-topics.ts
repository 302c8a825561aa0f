/**
 * CreateTopics: validates new topics and assigns their replicas (KIP-4, KIP-464, KIP-525).
 *
 * Each topic succeeds or fails independently, with Kafka's error code and message. `-1` selects the broker's
 * default. The caller authorizes the request and supplies the topic ids, which keeps the decision pure.
 */

import { DEAD_LETTER_TOPIC_PREFIX } from '../../../common/dead-letter-topic.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type {
  CreateTopicsRequest,
  CreateTopicsResponseInput,
} from '../../../protocol/messages/create-topics.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { configResourceType, topicDefinitions } from '../../configs/definition.ts'
import { describeRow, isShown } from '../../configs/describe-row.ts'
import { type BrokerConfigLayers, configSource, resolveTopicConfig } from '../../configs/resolve.ts'
import { topicConfigProblem } from '../../configs/topic-rules.ts'
import { numberValue } from '../../configs/typed-value.ts'
import { valueSizeProblem } from '../../configs/value-size.ts'
import { coordinationLimits } from '../../limits.ts'
import { isProblem, mutationQuotaExceeded, type Problem } from '../../problem.ts'
import {
  brokerConfig,
  brokerLayers,
  DEFAULT_REPLICAS,
  type NodeFacts,
  topicConfig,
} from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { hostCount } from '../hosts.ts'
import { applyPlanned } from '../image/apply.ts'
import { type MetadataImage, type PartitionImage, topicByName } from '../image/image.ts'
import { partitionRecord } from '../image/snapshot.ts'
import { assignmentProblem, newPartition, noActiveReplicaProblem } from '../partitions/new-partition.ts'
import { type PlacementBroker, placementBrokers, placePartitions } from '../partitions/placement.ts'
import type { MetadataRecord } from '../record.ts'
import { defaultMark, defaultMinIsrRecords } from '../replication-defaults.ts'
import { hasCollisionChars, metadataTopic, normalizeTopicName, topicNameProblem } from '../topic-name.ts'
import { topicDelayProblem } from './topic-delay.ts'
import { topicTieringProblem } from './topic-tiering.ts'

export interface CreateTopicsContext extends NodeFacts {
  /** Fresh random ids, at least one for each topic of the request. */
  readonly topicIds: readonly string[]
  /** Brokers that a new cluster of three or more still waits for. They have never registered. */
  readonly absentBrokers?: readonly number[]
  /** Once the request has created more partitions than this, its remaining topics are throttled. */
  readonly mutationsAvailable?: number
}

type RequestedTopic = CreateTopicsRequest['topics'][number]
type TopicResponse = NonNullable<CreateTopicsResponseInput['topics']>[number]

/** The names, partition count and broker load that earlier topics of the same request have used. */
interface Progress {
  readonly normalizedNames: Map<string, string>
  partitions: number
  brokers: readonly PlacementBroker[]
}

export function decideCreateTopics(
  before: MetadataImage,
  request: CreateTopicsRequest,
  context: CreateTopicsContext,
): MetadataDecision<CreateTopicsResponseInput> {
  // A forming cluster's first topic raises the default minimum ISR, which its own partitions must already use.
  const defaults = defaultMinIsrRecords(
    before,
    context,
    hostCount(before) + absentBrokers(before, context).length,
  )
  const image = applyPlanned(before, defaults)

  const records: MetadataRecord[] = []
  const topics: TopicResponse[] = []
  const progress: Progress = { normalizedNames: new Map(), partitions: 0, brokers: placementBrokers(image) }
  const counts = new Map<string, number>()
  for (const { name } of request.topics) counts.set(name, (counts.get(name) ?? 0) + 1)
  const unusedIds = [...context.topicIds]
  for (const topic of request.topics) {
    const times = counts.get(topic.name)
    if (times === undefined) continue
    counts.delete(topic.name)
    if (times > 1) {
      topics.push(rejectedTopic(topic.name, problem(errorCode.INVALID_REQUEST, 'Duplicate topic name.')))
      continue
    }
    const partitions = plannedPartitions(image, topic, context, progress)
    if (isProblem(partitions)) {
      topics.push(rejectedTopic(topic.name, partitions))
      continue
    }
    const topicId = unusedIds.shift()
    if (topicId === undefined) throw new Error('The context has fewer topic ids than the request has topics')
    if (!request.validateOnly) records.push(...topicRecords(topic, topicId, partitions))
    if (!request.validateOnly && mayGrow(image, topic, context)) records.push(defaultMark(topicId))
    topics.push(createdTopic(image, topic, topicId, partitions, context))
  }
  if (records.length > 0) records.unshift(...defaults)
  return { records, reply: { throttleTimeMs: 0, topics } }
}

/**
 * Absent brokers are placed like fenced brokers: last, and outside the ISR until they have started and caught
 * up.
 */
function absentBrokers(image: MetadataImage, context: CreateTopicsContext): PlacementBroker[] {
  return (context.absentBrokers ?? [])
    .filter((id) => !image.brokers.has(id))
    .map((id) => ({ id, rack: null, fenced: true, leaders: 0, replicas: 0 }))
}

function defaultReplicationFactor(image: MetadataImage, context: CreateTopicsContext): number {
  const resolved = brokerConfig(image, context, 'default.replication.factor')
  const isForming = absentBrokers(image, context).length > 0
  return isForming && resolved.source === configSource.default ? DEFAULT_REPLICAS : numberValue(resolved)
}

/** Whether the topic takes a default replication factor that rises with the number of hosts. */
function mayGrow(image: MetadataImage, topic: RequestedTopic, context: CreateTopicsContext): boolean {
  if (topic.replicationFactor !== -1 || topic.assignments.length > 0) return false
  const { source } = brokerConfig(image, context, 'default.replication.factor')
  return source === configSource.default && defaultReplicationFactor(image, context) < DEFAULT_REPLICAS
}

function problem(code: number, errorMessage: string): Problem {
  return { errorCode: code, errorMessage }
}

function plannedPartitions(
  image: MetadataImage,
  topic: RequestedTopic,
  context: CreateTopicsContext,
  progress: Progress,
): PartitionImage[] | Problem {
  const badName = nameProblem(image, topic.name, progress)
  if (badName !== undefined) return badName
  const own = ownConfigs(topic)
  const badConfig =
    valueSizeProblem(topic.configs.map(({ value }) => value)) ??
    topicConfigProblem(topic.configs.map(({ name, value }) => [name, value] as const)) ??
    topicTieringProblem(image, context, topic.name, own) ??
    topicDelayProblem(brokerLayers(image, context), topic.name, own)
  if (badConfig !== undefined) return badConfig
  const replicas =
    topic.assignments.length > 0
      ? assignedReplicas(image, topic)
      : placedReplicas(image, topic, context, progress)
  if (isProblem(replicas)) return replicas
  const insyncReplicasMin = numberValue(topicConfig(image, context, topic.name, 'min.insync.replicas', own))
  const partitions: PartitionImage[] = []
  for (const [index, list] of replicas.entries()) {
    const partition = newPartition(image, list, insyncReplicasMin)
    if (partition === undefined) return noActiveReplicaProblem(index)
    partitions.push(partition)
  }
  if (progress.partitions > (context.mutationsAvailable ?? Number.POSITIVE_INFINITY))
    return mutationQuotaExceeded
  progress.partitions += partitions.length
  if (hasCollisionChars(topic.name)) progress.normalizedNames.set(normalizeTopicName(topic.name), topic.name)
  progress.brokers = withPlanned(progress.brokers, partitions)
  return partitions
}

function ownConfigs(topic: RequestedTopic): Map<string, string> {
  const own = new Map<string, string>()
  for (const { name, value } of topic.configs) if (value !== null) own.set(name, value)
  return own
}

function nameProblem(image: MetadataImage, name: string, progress: Progress): Problem | undefined {
  const illegal = topicNameProblem(name)
  if (illegal !== undefined) return problem(errorCode.INVALID_TOPIC_EXCEPTION, illegal)
  if (name === metadataTopic) {
    return problem(errorCode.INVALID_REQUEST, `Creation of internal topic ${name} is prohibited.`)
  }
  if (topicByName(image, name) !== undefined) {
    return problem(errorCode.TOPIC_ALREADY_EXISTS, `Topic '${name}' already exists.`)
  }
  // The groups `a.b` and `a_b` may both exist, and each needs its dead letter topic.
  if (!hasCollisionChars(name) || name.startsWith(DEAD_LETTER_TOPIC_PREFIX)) return undefined
  const normalized = normalizeTopicName(name)
  const colliding = image.collidingNames.get(normalized)?.[0] ?? progress.normalizedNames.get(normalized)
  if (colliding === undefined) return undefined
  return problem(
    errorCode.INVALID_TOPIC_EXCEPTION,
    `Topic '${name}' collides with existing topic: ${colliding}`,
  )
}

function assignedReplicas(
  image: MetadataImage,
  topic: RequestedTopic,
): readonly (readonly number[])[] | Problem {
  const prefix = 'A manual partition assignment was specified, but'
  if (topic.replicationFactor !== -1) {
    return problem(errorCode.INVALID_REQUEST, `${prefix} replication factor was not set to -1.`)
  }
  if (topic.numPartitions !== -1) {
    return problem(errorCode.INVALID_REQUEST, `${prefix} numPartitions was not set to -1.`)
  }
  const lists = new Map<number, readonly number[]>()
  let factor: number | undefined
  for (const { partitionIndex, brokerIds } of topic.assignments) {
    if (lists.has(partitionIndex)) {
      const text = `Found multiple manual partition assignments for partition ${partitionIndex}`
      return problem(errorCode.INVALID_REPLICA_ASSIGNMENT, text)
    }
    const unusable = assignmentProblem(image, brokerIds, factor)
    if (unusable !== undefined) return unusable
    factor = brokerIds.length
    lists.set(partitionIndex, brokerIds)
  }
  const ordered: (readonly number[])[] = []
  for (let index = 0; index < lists.size; index++) {
    const list = lists.get(index)
    if (list === undefined) {
      const text = 'partitions should be a consecutive 0-based integer sequence'
      return problem(errorCode.INVALID_REPLICA_ASSIGNMENT, text)
    }
    ordered.push(list)
  }
  return ordered
}

function placedReplicas(
  image: MetadataImage,
  topic: RequestedTopic,
  context: CreateTopicsContext,
  progress: Progress,
): readonly (readonly number[])[] | Problem {
  const { numPartitions, replicationFactor } = topic
  if (replicationFactor < -1 || replicationFactor === 0) {
    const text = 'Replication factor must be larger than 0, or -1 to use the default value.'
    return problem(errorCode.INVALID_REPLICATION_FACTOR, text)
  }
  if (numPartitions < -1 || numPartitions === 0) {
    const text = 'Number of partitions was set to an invalid non-positive value.'
    return problem(errorCode.INVALID_PARTITIONS, text)
  }
  const partitions =
    numPartitions === -1 ? numberValue(brokerConfig(image, context, 'num.partitions')) : numPartitions
  const factor = replicationFactor === -1 ? defaultReplicationFactor(image, context) : replicationFactor
  if (progress.partitions + partitions > coordinationLimits.partitionsPerRequestMax) {
    return problem(errorCode.POLICY_VIOLATION, 'Excessively large number of partitions per request.')
  }
  // As in Kafka, an explicit replication factor needs that many registered brokers.
  const absent = replicationFactor === -1 ? absentBrokers(image, context) : []
  const placement = placePartitions([...progress.brokers, ...absent], partitions, factor)
  return placement.ok ? placement.assignments : placement.problem
}

/**
 * Adds the planned partitions to the broker loads, so that placement of the request's next topic accounts for
 * them.
 */
function withPlanned(
  brokers: readonly PlacementBroker[],
  partitions: readonly PartitionImage[],
): PlacementBroker[] {
  return brokers.map((broker) => ({
    ...broker,
    leaders: broker.leaders + partitions.filter(({ leader }) => leader === broker.id).length,
    replicas: broker.replicas + partitions.filter(({ replicas }) => replicas.includes(broker.id)).length,
  }))
}

function topicRecords(
  topic: RequestedTopic,
  topicId: string,
  partitions: readonly PartitionImage[],
): MetadataRecord[] {
  const configs: MetadataRecord[] = topic.configs.map(({ name, value }) => ({
    type: 'ConfigRecord',
    value: { resourceType: configResourceType.topic, resourceName: topic.name, name, value },
  }))
  return [
    { type: 'TopicRecord', value: { name: topic.name, topicId } },
    ...configs,
    ...partitions.map((partition, index) => partitionRecord(topicId, index, partition)),
  ]
}

function rejectedTopic(name: string, { errorCode: code, errorMessage }: Problem): TopicResponse {
  return {
    name,
    topicId: ZERO_UUID,
    errorCode: code,
    errorMessage,
    numPartitions: -1,
    replicationFactor: -1,
    configs: [],
  }
}

function createdTopic(
  image: MetadataImage,
  topic: RequestedTopic,
  topicId: string,
  partitions: readonly PartitionImage[],
  context: CreateTopicsContext,
): TopicResponse {
  return {
    name: topic.name,
    topicId,
    errorCode: 0,
    errorMessage: null,
    numPartitions: partitions.length,
    replicationFactor: partitions[0]?.replicas.length ?? -1,
    configs: configsOfNewTopic(topic, brokerLayers(image, context)),
  }
}

function configsOfNewTopic(topic: RequestedTopic, layers: BrokerConfigLayers): TopicResponse['configs'] {
  const own = ownConfigs(topic)
  const rows: NonNullable<TopicResponse['configs']>[number][] = []
  for (const definition of topicDefinitions.values()) {
    const resolved = resolveTopicConfig(definition, own, layers)
    if (!isShown(definition, resolved)) continue
    const { name, value, readOnly, configSource, isSensitive } = describeRow(
      configResourceType.topic,
      resolved,
      false,
    )
    // Unlike DescribeConfigs, Kafka echoes the requested text here.
    rows.push({ name, value: value === null ? null : resolved.value, readOnly, configSource, isSensitive })
  }
  return rows
}
