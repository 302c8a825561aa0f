/** The APIs of streams groups, and the parts of their requests. */
import { errorCode } from '../../../../src/protocol/errors.ts'
import { streamsGroupDescribe } from '../../../../src/protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../../../src/protocol/messages/streams-group-heartbeat.ts'
import { type TypicalRequest, typical } from './typical.ts'

export const noTasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }

export const internal = (name, fields = {}) => ({
  name,
  partitions: 0,
  replicationFactor: 0,
  topicConfigs: [],
  ...fields,
})

export const subtopology = (subtopologyId, fields) => ({
  subtopologyId,
  sourceTopics: [],
  sourceTopicRegex: [],
  stateChangelogTopics: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  copartitionGroups: [],
  ...fields,
})

export const streamsJoin = (groupId, subtopologies, memberId = 'a') => ({
  groupId,
  memberId,
  memberEpoch: 0,
  endpointInformationEpoch: 0,
  rebalanceTimeoutMs: 60_000,
  processId: `process-${memberId}`,
  clientTags: [],
  topology: { epoch: 0, subtopologies },
  ...noTasks,
})

export const streamsGroupRequests: readonly TypicalRequest[] = [
  typical(streamsGroupHeartbeat, (_, { topic }, unique) =>
    streamsJoin(unique, [subtopology('0', { sourceTopics: [topic] })]),
  ),
  typical(
    streamsGroupDescribe,
    (_, { group }) => ({ groupIds: [group], includeAuthorizedOperations: true }),
    [errorCode.GROUP_ID_NOT_FOUND],
  ),
]
