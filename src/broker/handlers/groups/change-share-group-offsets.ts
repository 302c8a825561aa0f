/** AlterShareGroupOffsets (91) and DeleteShareGroupOffsets (92), version 0: reset or delete the state of an empty share group. */
import { partitionKey } from '../../../common/partitions.ts'
import { isProblem, type Problem } from '../../../coordination/problem.ts'
import { errorMessage } from '../../../protocol/error-messages.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type AlterShareGroupOffsetsRequest,
  type AlterShareGroupOffsetsResponseInput,
  alterShareGroupOffsets,
} from '../../../protocol/messages/alter-share-group-offsets.ts'
import {
  type DeleteShareGroupOffsetsRequest,
  type DeleteShareGroupOffsetsResponseInput,
  deleteShareGroupOffsets,
} from '../../../protocol/messages/delete-share-group-offsets.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { denialCode, needsGroup } from '../common/access.ts'
import { errorResponses } from '../common/error-responses.ts'
import { replyAsync, serve } from '../common/handler.ts'
import type { BrokerServices } from '../common/services.ts'

const succeeded = { errorCode: errorCode.NONE, errorMessage: null }

function problemOf(code: number, message = errorMessage(code)): Problem {
  return { errorCode: code, errorMessage: message }
}

function groupProblem({ groups }: BrokerServices, groupId: string): Problem | null {
  const disabled = groups.whyDisabled('share')
  if (disabled !== null) return problemOf(errorCode.UNSUPPORTED_VERSION, disabled)
  return groupId === '' ? problemOf(errorCode.INVALID_GROUP_ID) : null
}

/** The id is zero if there is a problem. */
function resolveTopic({ quorum }: BrokerServices, topicName: string, permissions: Permissions) {
  const topicId = quorum.image.topicIds.get(topicName) ?? ZERO_UUID
  const code =
    denialCode(permissions, 'READ', 'Topic', topicName) ||
    (topicId === ZERO_UUID ? errorCode.UNKNOWN_TOPIC_OR_PARTITION : 0)
  return code === 0
    ? { topicName, topicId, problem: null }
    : { topicName, topicId: ZERO_UUID, problem: problemOf(code) }
}

async function alterOffsets(
  broker: BrokerServices,
  request: AlterShareGroupOffsetsRequest,
  permissions: Permissions,
): Promise<AlterShareGroupOffsetsResponseInput> {
  const { groupId } = request
  const topics = request.topics.map(({ topicName, partitions }) => {
    const { topicId, problem } = resolveTopic(broker, topicName, permissions)
    const exists = (index: number) => broker.quorum.image.topics.get(topicId)?.partitions.has(index)
    const checked = partitions.map(({ partitionIndex: partition, startOffset }) => ({
      topicId,
      partition,
      startOffset,
      problem: problem ?? (exists(partition) ? null : problemOf(errorCode.UNKNOWN_TOPIC_OR_PARTITION)),
    }))
    return { topicName, topicId, checked }
  })
  const valid = topics.flatMap(({ checked }) => checked.filter(({ problem }) => problem === null))
  // Of two offsets for one partition, the last wins.
  const offsets = [...new Map(valid.map((offset) => [partitionKey(offset), offset])).values()]
  const outcome =
    groupProblem(broker, groupId) ??
    (await broker.groups.changeShareState({ type: 'reset-share-state', groupId, offsets }))
  if (isProblem(outcome)) return { throttleTimeMs: 0, ...outcome, responses: [] }
  const results = new Map(outcome.map((result) => [partitionKey(result), result]))
  const responses = topics.map(({ topicName, topicId, checked }) => ({
    topicName,
    topicId,
    partitions: checked.map((offset) => {
      const { errorCode, errorMessage } = offset.problem ?? results.get(partitionKey(offset)) ?? succeeded
      return { partitionIndex: offset.partition, errorCode, errorMessage }
    }),
  }))
  return { throttleTimeMs: 0, ...succeeded, responses }
}

async function deleteOffsets(
  broker: BrokerServices,
  request: DeleteShareGroupOffsetsRequest,
  permissions: Permissions,
): Promise<DeleteShareGroupOffsetsResponseInput> {
  const { groupId } = request
  const topics = request.topics.map(({ topicName }) => resolveTopic(broker, topicName, permissions))
  const topicIds = new Set(topics.map(({ topicId }) => topicId))
  const outcome =
    groupProblem(broker, groupId) ??
    (await broker.groups.changeShareState({ type: 'delete-share-state', groupId, topicIds }))
  if (isProblem(outcome)) return { throttleTimeMs: 0, ...outcome, responses: [] }
  const byTopic = Map.groupBy(outcome, ({ topicId }) => topicId)
  const noState = problemOf(errorCode.UNKNOWN_TOPIC_OR_PARTITION, 'There is no offset information to delete.')
  const responses = topics.map(({ topicName, topicId, problem }) => {
    const results = byTopic.get(topicId)
    if (results === undefined) return { topicName, topicId: ZERO_UUID, ...(problem ?? noState) }
    const { errorCode, errorMessage } = results.find((result) => result.errorCode !== 0) ?? succeeded
    return { topicName, topicId, errorCode, errorMessage }
  })
  return { throttleTimeMs: 0, ...succeeded, responses }
}

export const alterShareGroupOffsetsHandler = serve(
  alterShareGroupOffsets,
  needsGroup('READ', errorResponses.AlterShareGroupOffsets),
  (request, call, permissions) => replyAsync(call, alterOffsets(call.broker, request, permissions)),
)

export const deleteShareGroupOffsetsHandler = serve(
  deleteShareGroupOffsets,
  needsGroup('DELETE', errorResponses.DeleteShareGroupOffsets),
  (request, call, permissions) => replyAsync(call, deleteOffsets(call.broker, request, permissions)),
)
