/** The APIs of share partitions and of the share coordinator. */
import { errorCode } from '../../../../src/protocol/errors.ts'
import { deleteShareGroupState } from '../../../../src/protocol/messages/delete-share-group-state.ts'
import { initializeShareGroupState } from '../../../../src/protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../../../src/protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../../src/protocol/messages/read-share-group-state-summary.ts'
import { shareAcknowledge } from '../../../../src/protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../../src/protocol/messages/share-fetch.ts'
import { writeShareGroupState } from '../../../../src/protocol/messages/write-share-group-state.ts'
import { type Subject, type TypicalRequest, typical } from './typical.ts'

export function stateRequest(groupId: string, topicId: string, partition = 0) {
  const state = { stateEpoch: 1, leaderEpoch: 0, startOffset: 0n, deliveryCompleteCount: 0, stateBatches: [] }
  return { groupId, topics: [{ topicId, partitions: [{ partition, ...state }] }] }
}

/** Opens a session, and acquires nothing. */
export function shareFetchRequest(groupId: string, topicIds: readonly string[]) {
  const partitions = [{ partitionIndex: 0, partitionMaxBytes: 0, acknowledgementBatches: [] }]
  return {
    groupId,
    memberId: 'member',
    shareSessionEpoch: 0,
    maxWaitMs: 0,
    minBytes: 1,
    maxRecords: 0,
    batchSize: 1,
    topics: topicIds.map((topicId) => ({ topicId, partitions })),
    forgottenTopicsData: [],
  }
}

/** In the order of their keys, in which they are sent, each finds the state that it needs. */
const STATE_APIS = [
  initializeShareGroupState,
  readShareGroupState,
  writeShareGroupState,
  deleteShareGroupState,
  readShareGroupStateSummary,
] as const

export const shareRequests: readonly TypicalRequest[] = [
  typical(shareFetch, (_version, _subject, unique) => shareFetchRequest(unique, [])),
  typical(
    shareAcknowledge,
    (_version, _subject, unique) => ({
      groupId: unique,
      memberId: 'absent',
      shareSessionEpoch: 1,
      topics: [],
    }),
    [errorCode.SHARE_SESSION_NOT_FOUND],
  ),
  ...STATE_APIS.map((api) =>
    typical(api, (_version, { group, topicId }: Subject) => stateRequest(group, topicId)),
  ),
]
