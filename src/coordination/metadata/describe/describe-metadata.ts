/**
 * Builds the Metadata response, in every version, from the image.
 *
 * This never creates a topic: the handler auto-creates topics first. An invalid name, an unknown name or an
 * unknown id fails only that topic. Versions 10 and 11 have a topic id field but do not support lookup by id.
 * As in Kafka, an id or a null name in those versions fails every topic with INVALID_REQUEST.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type { MetadataRequest, MetadataResponseInput } from '../../../protocol/messages/metadata.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { authorizedOperationsOmitted } from '../../authorized-operations.ts'
import type { MetadataImage, TopicImage } from '../image/image.ts'
import { topicByName } from '../image/image.ts'
import { isActive } from '../partitions/new-partition.ts'
import { isInternalTopic, topicNameProblem } from '../topic-name.ts'
import { clientEndpoint, type EndpointView } from './endpoint.ts'
import { PartitionDescriber } from './partition-describer.ts'

export interface MetadataView extends EndpointView {
  readonly clusterId: string
  /** A broker that accepts admin requests, or -1. */
  readonly controllerId: number
  /** Whether the client may describe the topic. Other topics are omitted or reported as unauthorized. */
  readonly mayDescribe: (topic: string) => boolean
  /** Bit sets of the client's authorized operations. */
  readonly topicOperations: (topic: string) => number
  readonly clusterOperations: number
}

const FIRST_VERSION_BY_ID = 12

type TopicBody = NonNullable<MetadataResponseInput['topics']>[number]

/** As in Kafka, a client learns its rights also on a topic that does not exist yet. */
const WITH_OPERATIONS: readonly number[] = [
  0,
  errorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorCode.INVALID_TOPIC_EXCEPTION,
]

export function describeMetadata(
  image: MetadataImage,
  request: MetadataRequest,
  apiVersion: number,
  view: MetadataView,
): MetadataResponseInput {
  const withOperations = request.includeTopicAuthorizedOperations
  const topics = topicBodies(image, request, apiVersion, view).map((topic) => ({
    ...topic,
    topicAuthorizedOperations:
      withOperations && WITH_OPERATIONS.includes(topic.errorCode)
        ? view.topicOperations(topic.name ?? '')
        : authorizedOperationsOmitted,
  }))
  return {
    throttleTimeMs: 0,
    brokers: brokerBodies(image, view),
    clusterId: view.clusterId,
    controllerId: view.controllerId,
    topics,
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? view.clusterOperations
      : authorizedOperationsOmitted,
    errorCode: 0,
  }
}

/** Active brokers that have the listener. */
function brokerBodies(image: MetadataImage, view: EndpointView): MetadataResponseInput['brokers'] {
  const bodies: NonNullable<MetadataResponseInput['brokers']>[number][] = []
  for (const broker of image.brokers.values()) {
    const endpoint = isActive(broker) ? clientEndpoint(broker, view) : undefined
    if (endpoint !== undefined) bodies.push({ nodeId: broker.id, ...endpoint, rack: broker.rack })
  }
  return bodies
}

/** Version 0 has no null array, so an empty list requests all topics. */
export function requestsAllTopics({ topics }: MetadataRequest, apiVersion: number): boolean {
  return topics === null || (apiVersion === 0 && topics.length === 0)
}

/** Whether the request looks up a topic by id in a version that does not support that. */
export function usesUnsupportedTopicId(request: MetadataRequest, apiVersion: number): boolean {
  return (
    apiVersion < FIRST_VERSION_BY_ID &&
    (request.topics ?? []).some(({ name, topicId }) => name === null || topicId !== ZERO_UUID)
  )
}

function topicBodies(
  image: MetadataImage,
  request: MetadataRequest,
  apiVersion: number,
  view: MetadataView,
): TopicBody[] {
  const describer = new PartitionDescriber(image, view)
  if (requestsAllTopics(request, apiVersion)) return allTopics(image, view, describer)
  const topics = request.topics ?? []
  if (usesUnsupportedTopicId(request, apiVersion))
    return topics.map(({ name }) => absentTopic(name ?? '', ZERO_UUID, errorCode.INVALID_REQUEST))
  const byId = new Set<string>()
  const byName = new Set<string>()
  for (const { name, topicId } of topics) {
    if (topicId !== ZERO_UUID) byId.add(topicId)
    else byName.add(name ?? '')
  }
  return [
    ...[...byId].map((id) => topicById(image, id, view, describer)),
    ...[...byName].map((name) => topicOfName(image, name, view, describer)),
  ]
}

function allTopics(image: MetadataImage, view: MetadataView, describer: PartitionDescriber): TopicBody[] {
  const bodies: TopicBody[] = []
  for (const [name, id] of image.topicIds) {
    const topic = image.topics.get(id)
    if (topic !== undefined && view.mayDescribe(name)) bodies.push(topicBody(topic, describer))
  }
  return bodies
}

function topicById(
  image: MetadataImage,
  id: string,
  view: MetadataView,
  describer: PartitionDescriber,
): TopicBody {
  const topic = image.topics.get(id)
  if (topic === undefined) return absentTopic(null, id, errorCode.UNKNOWN_TOPIC_ID)
  // As in Kafka, only the name is secret: an id cannot be guessed.
  if (!view.mayDescribe(topic.name)) return absentTopic(null, id, errorCode.TOPIC_AUTHORIZATION_FAILED)
  return topicBody(topic, describer)
}

function topicOfName(
  image: MetadataImage,
  name: string,
  view: MetadataView,
  describer: PartitionDescriber,
): TopicBody {
  if (!view.mayDescribe(name))
    return { ...absentTopic(name, ZERO_UUID, errorCode.TOPIC_AUTHORIZATION_FAILED), isInternal: false }
  const topic = topicByName(image, name)
  if (topic !== undefined) return topicBody(topic, describer)
  const code =
    topicNameProblem(name) === undefined
      ? errorCode.UNKNOWN_TOPIC_OR_PARTITION
      : errorCode.INVALID_TOPIC_EXCEPTION
  return absentTopic(name, ZERO_UUID, code)
}

function absentTopic(name: string | null, topicId: string, code: number): TopicBody {
  return {
    errorCode: code,
    name,
    topicId,
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
  }
}

function topicBody(topic: TopicImage, describer: PartitionDescriber): TopicBody {
  return {
    errorCode: 0,
    name: topic.name,
    topicId: topic.id,
    isInternal: isInternalTopic(topic.name),
    partitions: describer.describeAll(topic),
  }
}
