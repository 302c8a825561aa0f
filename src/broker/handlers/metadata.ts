/**
 * Metadata (3), versions 0–13: brokers, topics and leaders, with the addresses of the client's listener.
 *
 * A topic that is created automatically is created within the request and returned with its leaders. Kafka
 * returns UNKNOWN_TOPIC_OR_PARTITION instead, which kafkajs does not retry. If the connection to a leader has
 * just broken, the response waits briefly for a new leader (`suspected-leaders.ts`). kafkajs gets one broker as the leader
 * of all partitions (`describe/gateway.ts`).
 */

import { connectionNeeds } from '../../coordination/client-profile.ts'
import {
  describeMetadata,
  requestsAllTopics,
  usesUnsupportedTopicId,
} from '../../coordination/metadata/describe/describe-metadata.ts'
import { withSingleBroker } from '../../coordination/metadata/describe/shared-address.ts'
import { isInternalTopic, topicNameProblem } from '../../coordination/metadata/topic-name.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type MetadataRequest,
  type MetadataResponseInput,
  metadata,
} from '../../protocol/messages/metadata.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import type { Permissions } from '../security/authorizer.ts'
import { checkedByHandler } from './common/access.ts'
import { createMissingTopics, offsetsTopic, type TopicSpec } from './common/auto-topic-creation.ts'
import { clientView } from './common/client-view.ts'
import { type Call, replyAsync, requesterOf, serve } from './common/handler.ts'
import { authorizeCreation } from './create-topics.ts'

const BROKER_ALIASES = 4

/** The requested topics that do not exist and may be created automatically. */
function missingTopics(request: MetadataRequest, call: Call<MetadataResponseInput>): TopicSpec[] {
  const { broker } = call
  if (!request.allowAutoTopicCreation || request.topics === null) return []
  if (usesUnsupportedTopicId(request, call.apiVersion)) return []
  if (!broker.settings.boolean('auto.create.topics.enable')) return []
  const specs = new Map<string, TopicSpec>()
  for (const { name, topicId } of request.topics) {
    if (
      name === null ||
      topicId !== ZERO_UUID ||
      name === '' ||
      broker.quorum.image.topicIds.has(name) ||
      topicNameProblem(name) !== undefined
    )
      continue
    if (name === '__consumer_offsets') specs.set(name, offsetsTopic(broker))
    else if (!isInternalTopic(name))
      specs.set(name, { name, partitions: -1, replicationFactor: -1, configs: {} })
  }
  return [...specs.values()]
}

/**
 * From version 2.10, librdkafka discards its brokers when all are down, and a transaction that commits offsets then hangs. With one
 * broker, any lost connection does that. An alias to which it has never connected does not count as down.
 *
 * Only a request that names topics gets aliases, as those of producers and consumers do. A list of groups would have each once per broker.
 */
function aliasCountFor({ topics }: MetadataRequest, { connection }: Call<never>): number {
  return topics?.length && connectionNeeds(connection).brokerAliases ? BROKER_ALIASES : 0
}

function describe(
  request: MetadataRequest,
  call: Call<MetadataResponseInput>,
  permissions: Permissions,
): MetadataResponseInput {
  const view = clientView(call, permissions, requestsAllTopics(request, call.apiVersion))
  const response = describeMetadata(call.broker.quorum.image, request, call.apiVersion, view)
  const { sharedAddress, namedNodeId } = call.connection
  if (sharedAddress)
    return namedNodeId === null
      ? withSingleBroker(response, sharedAddress, aliasCountFor(request, call))
      : response
  return call.broker.gateway.applyView(request, call, response)
}

function* leadersIn({ topics }: MetadataResponseInput): Generator<number, void, void> {
  for (const topic of topics) for (const { leaderId } of topic.partitions ?? []) yield leaderId
}

async function createAndDescribe(
  missing: readonly TopicSpec[],
  call: Call<MetadataResponseInput>,
  permissions: Permissions,
  describeAll: () => MetadataResponseInput,
): Promise<MetadataResponseInput> {
  const failures = new Map<string, number>()
  for (const { name } of missing)
    if (!authorizeCreation(permissions, name)) failures.set(name, errorCode.TOPIC_AUTHORIZATION_FAILED)
  const creatable = missing.filter(({ name }) => !failures.has(name))
  if (creatable.length > 0)
    for (const [name, code] of await createMissingTopics(call.broker, creatable, requesterOf(call)))
      failures.set(name, code)
  const body = describeAll()
  if (failures.size === 0) return body
  // Too few brokers becomes a retriable error, because more may register before the next request.
  const topics = body.topics.map((topic) =>
    topic.name !== null &&
    failures.has(topic.name) &&
    topic.errorCode === errorCode.UNKNOWN_TOPIC_OR_PARTITION
      ? {
          ...topic,
          errorCode:
            failures.get(topic.name) === errorCode.INVALID_REPLICATION_FACTOR
              ? errorCode.LEADER_NOT_AVAILABLE
              : (failures.get(topic.name) ?? 0),
        }
      : topic,
  )
  return { ...body, topics }
}

function respond(
  request: MetadataRequest,
  call: Call<MetadataResponseInput>,
  permissions: Permissions,
): void {
  const missing = missingTopics(request, call).filter(({ name }) =>
    permissions.allows('DESCRIBE', 'Topic', name),
  )
  const body = (): MetadataResponseInput => describe(request, call, permissions)
  if (missing.length > 0) replyAsync(call, createAndDescribe(missing, call, permissions, body))
  else call.broker.suspectedLeaders.reply(call, body, leadersIn)
}

export const metadataHandler = serve(metadata, checkedByHandler(), (request, call, permissions) => {
  if (call.connection.view !== 'shared') call.broker.loopbackHint.onMetadataRequest(call.connection)
  respond(request, call, permissions)
})
