/**
 * DeleteTopics (20), versions 1–6, by name or id. Responds once every live broker has applied the deletion.
 * The partition directories are renamed immediately and removed after `file.delete.delay.ms`.
 */

import { CLUSTER_NAME } from '../../coordination/acls/acl.ts'
import { decideDeleteTopics } from '../../coordination/metadata/decide/delete-topics.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import { type DeleteTopicsRequest, deleteTopics } from '../../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import { decisionCommand } from '../controller/commands/command.ts'
import { codeForVersion } from '../requests/legacy-error-codes.ts'
import type { Permissions } from '../security/authorizer.ts'
import { allOf, denialCode, dependsOn, filtersResponse, needsEach, publicAccess } from './common/access.ts'
import { type AccessTo, serveByController } from './common/handler.ts'

const FIRST_VERSION_WITH_QUOTA_ERROR = 5

export const deleteTopicsCommand = decisionCommand(deleteTopics, {
  decide: (image, request, { node, mutationQuotas, requester }, _nextOffset, apiVersion) =>
    mutationQuotas.charge(
      image,
      requester,
      apiVersion >= FIRST_VERSION_WITH_QUOTA_ERROR,
      (mutationsAvailable) => decideDeleteTopics(image, request, node, mutationsAvailable),
    ),
  errorResponse: ({ topics, topicNames }, errorCode, errorMessage) => ({
    throttleTimeMs: 0,
    responses: [
      ...topics.map(({ name, topicId }) => ({ name, topicId, errorCode, errorMessage })),
      ...topicNames.map((name) => ({ name, errorCode, errorMessage })),
    ],
  }),
  timeoutMs: ({ timeoutMs }) => timeoutMs,
  awaitsAllBrokers: true,
})

const FIRST_VERSION_WITH_TOPIC_IDS = 6

/** A client that may describe a topic learns that it does not exist, whether or not it could delete it. */
function codeByName(permissions: Permissions, name: string, image: MetadataImage): number {
  if (
    !image.topicIds.has(name) &&
    permissions.allows('DESCRIBE', 'Topic', name) &&
    !permissions.allows('DELETE', 'Topic', name)
  )
    return errorCode.UNKNOWN_TOPIC_OR_PARTITION
  return (
    denialCode(permissions, 'DELETE', 'Topic', name) || denialCode(permissions, 'DESCRIBE', 'Topic', name)
  )
}

function codeOf(
  permissions: Permissions,
  { name, topicId }: DeleteTopicsRequest['topics'][number],
  image: MetadataImage,
): number {
  if (name !== null) return codeByName(permissions, name, image)
  // The controller rejects an entry without a name or an id.
  if (topicId === ZERO_UUID) return 0
  // The controller may know an id that this broker does not know yet, so an unknown id must not be forwarded.
  const topic = image.topics.get(topicId)
  return topic === undefined
    ? errorCode.UNKNOWN_TOPIC_ID
    : denialCode(permissions, 'DELETE', 'Topic', topic.name)
}

/** The result for a topic id includes the topic's name if the client may describe it. */
const namesDeniedTopics: AccessTo<typeof deleteTopics> = filtersResponse(
  (response, permissions, { broker }) => ({
    ...response,
    responses: response.responses.map((result) => {
      const isDeniedId = result.errorCode === errorCode.TOPIC_AUTHORIZATION_FAILED && result.name === null
      const name = isDeniedId ? broker.quorum.image.topics.get(result.topicId ?? ZERO_UUID)?.name : undefined
      return name !== undefined && permissions.allows('DESCRIBE', 'Topic', name)
        ? { ...result, name }
        : result
    }),
  }),
)

const access: AccessTo<typeof deleteTopics> = dependsOn((_request, permissions, apiVersion) => {
  if (permissions.allows('DELETE', 'Cluster', CLUSTER_NAME)) return publicAccess()
  const { errorResponse } = deleteTopicsCommand
  if (apiVersion < FIRST_VERSION_WITH_TOPIC_IDS)
    return needsEach({
      items: 'topicNames',
      results: 'responses',
      codeOf: (name, _permissions, { broker }) => codeByName(permissions, name, broker.quorum.image),
      errorResponse: errorResponse,
    })
  return allOf(
    namesDeniedTopics,
    needsEach({
      items: 'topics',
      results: 'responses',
      codeOf: (topic, _permissions, { broker }) => codeOf(permissions, topic, broker.quorum.image),
      errorResponse: errorResponse,
    }),
  )
})

export const deleteTopicsHandler = serveByController(deleteTopicsCommand, access, (reply, apiVersion) => ({
  ...reply,
  responses: reply.responses.map((response) => ({
    ...response,
    errorCode: codeForVersion(deleteTopics.key, apiVersion, response.errorCode),
  })),
}))
