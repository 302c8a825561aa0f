/**
 * CreateTopics (19), versions 2–7. The active controller decides. The response waits until every live broker
 * serves the new topics, so that the client's next request finds them.
 */

import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import { markAssignedTopics } from '../../coordination/balancer/manual-assignments.ts'
import { decideCreateTopics } from '../../coordination/metadata/decide/create-topics.ts'
import { errorCode } from '../../protocol/errors.ts'
import { SHARED_BROKER_ID } from '../../protocol/extensions/index.ts'
import {
  type CreateTopicsRequest,
  type CreateTopicsResponseInput,
  createTopics,
} from '../../protocol/messages/create-topics.ts'
import { randomUuid } from '../../runtime/random.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import type { Requester } from '../controller/commands/envelope.ts'
import type { Permissions } from '../security/authorizer.ts'
import { allOf, filtersResponse, needsEach } from './common/access.ts'
import { type AccessTo, type Call, replyAsync, requesterOf, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

const FIRST_VERSION_WITH_QUOTA_ERROR = 6
const TOPICS_LOGGED_MAX = 10

const creation = decisionCommand(createTopics, {
  decide: (
    image,
    request,
    { node, random, absentBrokers, mutationQuotas, requester },
    _nextOffset,
    apiVersion,
  ) =>
    mutationQuotas.charge(
      image,
      requester,
      apiVersion >= FIRST_VERSION_WITH_QUOTA_ERROR,
      (mutationsAvailable) =>
        markAssignedTopics(
          request,
          decideCreateTopics(image, request, {
            ...node,
            topicIds: request.topics.map(() => randomUuid(random)),
            absentBrokers: absentBrokers?.ids ?? [],
            mutationsAvailable,
          }),
        ),
    ),
  errorResponse: (request, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ name }) => ({ name, errorCode, errorMessage })),
  }),
  timeoutMs: ({ timeoutMs }) => timeoutMs,
  awaitsAllBrokers: true,
})

export const createTopicsCommand: typeof creation = {
  ...creation,
  async execute(request, facts, apiVersion) {
    await facts.absentBrokers?.awaitRegistrations()
    return creation.execute(request, facts, apiVersion)
  },
}

/** Sends the request to the controller with this broker's static defaults, which the controller cannot see. */
export function forwardCreateTopics(
  { controller, config }: BrokerServices,
  apiVersion: number,
  request: CreateTopicsRequest,
  requester: Requester | null = null,
): Promise<CreateTopicsResponseInput> {
  const orStatic = (value: number, name: string): number =>
    value === -1 ? Number(config.statics.get(name) ?? -1) : value
  const topics = request.topics.map((topic) => {
    if (topic.assignments.length > 0) return topic
    return {
      ...topic,
      numPartitions: orStatic(topic.numPartitions, 'num.partitions'),
      replicationFactor: orStatic(topic.replicationFactor, 'default.replication.factor'),
    }
  })
  return controller.call(createTopicsCommand, apiVersion, { ...request, topics }, requester)
}

/** CREATE on the cluster allows every topic, even one that a DENY on topics matches. */
export function authorizeCreation(permissions: Permissions, topic: string): boolean {
  return (
    permissions.allows('CREATE', 'Cluster', CLUSTER_NAME) || permissions.authorize('CREATE', 'Topic', topic)
  )
}

const access: AccessTo<typeof createTopics> = allOf(
  needsEach({
    items: 'topics',
    results: 'topics',
    codeOf: ({ name }, permissions) =>
      authorizeCreation(permissions, name) ? 0 : errorCode.TOPIC_AUTHORIZATION_FAILED,
    errorResponse: (request, code) => creation.errorResponse(request, code, 'Authorization failed.'),
  }),
  filtersResponse((response, permissions) => ({
    ...response,
    topics: response.topics.map((topic) =>
      topic.errorCode !== 0 || permissions.allows('DESCRIBE_CONFIGS', 'Topic', topic.name)
        ? topic
        : {
            ...topic,
            topicConfigErrorCode: errorCode.TOPIC_AUTHORIZATION_FAILED,
            numPartitions: -1,
            replicationFactor: -1,
            configs: [],
          },
    ),
  })),
)

/**
 * A client that sees one broker may request as many replicas as it sees brokers, or assign them all to that one. Such a topic gets
 * the cluster's default replication factor.
 */
function forOneBroker(
  request: CreateTopicsRequest,
  { broker, connection, clientId }: Call<never>,
): CreateTopicsRequest {
  const seesOneBroker = connection.view === 'shared' && connection.namedNodeId === null
  if (!seesOneBroker || broker.quorum.image.brokers.size === 1) return request

  const topics = request.topics.map((topic) => {
    const { assignments } = topic
    const isAssigned =
      assignments.length > 0 &&
      assignments.every(({ brokerIds }) => brokerIds.length === 1 && brokerIds[0] === SHARED_BROKER_ID)
    if (!isAssigned && (topic.replicationFactor !== 1 || assignments.length > 0)) return topic
    const numPartitions = isAssigned ? assignments.length : topic.numPartitions
    return { ...topic, numPartitions, replicationFactor: -1, assignments: [] }
  })
  const changed = topics.filter((topic, index) => topic !== request.topics[index]).map(({ name }) => name)
  if (changed.length > 0 && !request.validateOnly)
    broker.world.log.info(
      'Using the default replication factor instead of 1, because the client sees one broker at a shared address',
      { topics: changed.slice(0, TOPICS_LOGGED_MAX).join(', '), clientId },
    )
  return { ...request, topics }
}

export const createTopicsHandler = serve(createTopics, access, (request, call) =>
  replyAsync(
    call,
    forwardCreateTopics(call.broker, call.apiVersion, forOneBroker(request, call), requesterOf(call)),
  ),
)
