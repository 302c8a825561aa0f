/**
 * StreamsGroupHeartbeat (88), version 0: membership of a streams group (KIP-1071).
 *
 * Missing internal topics are created with the rights and the quota of the member whose heartbeat finds them missing.
 */

import { statusCode } from '../../../coordination/groups/streams/configure-topology.ts'
import { streamsHeartbeatError } from '../../../coordination/groups/streams/heartbeat.ts'
import { type InternalTopic, topicsOf } from '../../../coordination/groups/streams/streams-group.ts'
import { boundedMessage } from '../../../coordination/problem.ts'
import { errorMessage } from '../../../protocol/error-messages.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import {
  type StreamsGroupHeartbeatResponseInput,
  streamsGroupHeartbeat,
} from '../../../protocol/messages/streams-group-heartbeat.ts'
import { replyBody } from '../../coordinators/groups/group-coordinators.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { allOf, needsAllTopics, needsGroup } from '../common/access.ts'
import { errorResponses } from '../common/error-responses.ts'
import { type AccessTo, type Call, requesterOf, serve } from '../common/handler.ts'
import { authorizeCreation, forwardCreateTopics } from '../create-topics.ts'

type Response = StreamsGroupHeartbeatResponseInput

/** Version 1 is newer than Kafka 4.3. */
const versions = { min: 0, max: 0 }
const CREATION_TIMEOUT_MS = 30_000
const FAILURES_LISTED_MAX = 3

const access: AccessTo<typeof streamsGroupHeartbeat> = allOf(
  needsGroup('READ', errorResponses.StreamsGroupHeartbeat),
  needsAllTopics(
    'DESCRIBE',
    ({ topology }) => topicsOf(topology?.subtopologies ?? []),
    errorResponses.StreamsGroupHeartbeat,
  ),
)

/** Returns the reason for each topic that could not be created. */
async function create(call: Call<Response>, wanted: readonly InternalTopic[]): Promise<Map<string, string>> {
  const topics = wanted.map(({ name, partitions, replicationFactor, topicConfigs }) => ({
    name,
    numPartitions: partitions,
    replicationFactor: replicationFactor || -1,
    assignments: [],
    configs: topicConfigs.map(({ key, value }) => ({ name: key, value })),
  }))
  const request = { topics, timeoutMs: CREATION_TIMEOUT_MS, validateOnly: false }
  const response = await forwardCreateTopics(
    call.broker,
    createTopics.versions.max,
    request,
    requesterOf(call),
  )
  const failures = new Map<string, string>()
  for (const { name, errorCode: code, errorMessage: message } of response.topics) {
    if (code === 0) call.broker.world.log.info(`Created topic ${name} for a streams group`, { topic: name })
    else if (code !== errorCode.TOPIC_ALREADY_EXISTS)
      failures.set(name, boundedMessage(message) ?? errorMessage(code))
  }
  return failures
}

/** Starts creating the topics, and adds to the response's status what keeps them from being created. */
function withCreation(
  response: Response,
  topics: readonly InternalTopic[],
  call: Call<Response>,
  permissions: Permissions,
): Response {
  const byRight = Map.groupBy(topics, ({ name }) => authorizeCreation(permissions, name))
  const failures = [
    ...(byRight.get(false) ?? []).map(({ name }) => `${name} (not authorized to CREATE it)`),
    ...call.broker.groups.internalTopics.request(byRight.get(true) ?? [], (due) => create(call, due)),
  ]
  if (failures.length === 0) return response
  const detail = `; Creation failed: ${failures.slice(0, FAILURES_LISTED_MAX).join(', ')}`
  const status = (response.status ?? []).map((one) =>
    one.statusCode === statusCode.MISSING_INTERNAL_TOPICS
      ? { ...one, statusDetail: one.statusDetail + detail }
      : one,
  )
  return { ...response, status }
}

export const streamsGroupHeartbeatHandler = serve(
  streamsGroupHeartbeat,
  access,
  (request, call, permissions) => {
    const { broker, apiVersion } = call
    const disabled = broker.groups.refuseMember('streams')
    if (disabled !== null) {
      call.reply(streamsHeartbeatError({ errorCode: errorCode.UNSUPPORTED_VERSION, errorMessage: disabled }))
      return
    }
    broker.groups.request(
      request.groupId,
      (token) => ({
        type: 'streams-group-heartbeat',
        token,
        apiVersion,
        request,
        clientId: call.clientId ?? '',
        clientHost: `/${call.connection.socket.remoteAddress}`,
      }),
      (reply) => {
        const { response, topicsToCreate } = replyBody(reply, 'streams-group-heartbeat')
        call.reply(withCreation(response, topicsToCreate, call, permissions))
      },
    )
  },
  { versions },
)
