/**
 * DeleteTopics: deletes topics by name or, from version 6, by id (KIP-516).
 *
 * Each topic succeeds or fails independently. The caller authorizes the request.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  DeleteTopicsRequest,
  DeleteTopicsResponseInput,
} from '../../../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { booleanValue } from '../../configs/typed-value.ts'
import { invalidRequest, mutationQuotaExceeded, type Problem } from '../../problem.ts'
import { brokerConfig, type NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { type MetadataImage, type TopicImage, topicByName } from '../image/image.ts'
import type { MetadataRecord } from '../record.ts'
import { unmarkDefault } from '../replication-defaults.ts'

type TopicResponse = NonNullable<DeleteTopicsResponseInput['responses']>[number]

/** A valid entry has either a name or a topic id, but not both. */
interface RequestedTopic {
  readonly name: string | null
  readonly topicId: string
}

/** Once the request has deleted more than `mutationsAvailable` partitions, its remaining topics are throttled. */
export function decideDeleteTopics(
  image: MetadataImage,
  request: DeleteTopicsRequest,
  context: NodeFacts,
  mutationsAvailable = Number.POSITIVE_INFINITY,
): MetadataDecision<DeleteTopicsResponseInput> {
  const requested: RequestedTopic[] = [
    ...request.topicNames.map((name) => ({ name, topicId: ZERO_UUID })),
    ...request.topics.map(({ name, topicId }) => ({ name, topicId })),
  ]
  const counts = new Map<string, number>()
  for (const topic of requested) counts.set(keyOf(topic), (counts.get(keyOf(topic)) ?? 0) + 1)
  const enabled = booleanValue(brokerConfig(image, context, 'delete.topic.enable'))

  const records: MetadataRecord[] = []
  const responses: TopicResponse[] = []
  const deleted = new Set<string>()
  let mutations = 0
  for (const topic of requested) {
    const times = counts.get(keyOf(topic))
    if (times === undefined) continue
    counts.delete(keyOf(topic))
    const found = enabled ? findTopic(image, topic, times) : deletionDisabled
    if (!('partitions' in found)) {
      responses.push({ name: topic.name, topicId: topic.topicId, ...found })
      continue
    }
    if (deleted.has(found.id)) {
      const text = 'The provided topic name maps to an ID that was already supplied.'
      responses.push({ name: topic.name, topicId: topic.topicId, ...invalidRequest(text) })
      continue
    }
    if (mutations > mutationsAvailable) {
      responses.push({ name: found.name, topicId: found.id, ...mutationQuotaExceeded })
      continue
    }
    mutations += found.partitions.size
    deleted.add(found.id)
    records.push(
      { type: 'RemoveTopicRecord', value: { topicId: found.id } },
      ...unmarkDefault(image, found.id),
    )
    responses.push({ name: found.name, topicId: found.id, errorCode: 0, errorMessage: null })
  }
  return { records, reply: { throttleTimeMs: 0, responses } }
}

function keyOf(topic: RequestedTopic): string {
  return `${topic.topicId}/${topic.name ?? ''}`
}

const deletionDisabled: Problem = {
  errorCode: errorCode.TOPIC_DELETION_DISABLED,
  errorMessage: 'Topic deletion is disabled.',
}

function findTopic(
  image: MetadataImage,
  { name, topicId }: RequestedTopic,
  times: number,
): TopicImage | Problem {
  const byId = topicId !== ZERO_UUID
  if (name === null && !byId) return invalidRequest('Neither topic name nor id were specified.')
  if (name !== null && byId) return invalidRequest('You may not specify both topic name and topic id.')
  if (times > 1) return invalidRequest(byId ? 'Duplicate topic id.' : 'Duplicate topic name.')
  const topic = name === null ? image.topics.get(topicId) : topicByName(image, name)
  if (topic !== undefined) return topic
  return byId
    ? { errorCode: errorCode.UNKNOWN_TOPIC_ID, errorMessage: 'This server does not host this topic ID.' }
    : {
        errorCode: errorCode.UNKNOWN_TOPIC_OR_PARTITION,
        errorMessage: 'This server does not host this topic-partition.',
      }
}
