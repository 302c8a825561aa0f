/** The APIs of share groups that the group coordinator serves. */
import { errorCode } from '../../../../src/protocol/errors.ts'
import { alterShareGroupOffsets } from '../../../../src/protocol/messages/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets } from '../../../../src/protocol/messages/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../../src/protocol/messages/describe-share-group-offsets.ts'
import { shareGroupDescribe } from '../../../../src/protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../../src/protocol/messages/share-group-heartbeat.ts'
import { type TypicalRequest, typical } from './typical.ts'

export const shareGroupRequests: readonly TypicalRequest[] = [
  typical(shareGroupHeartbeat, (_, { topic }, unique) => ({
    groupId: unique,
    memberId: 'member',
    memberEpoch: 0,
    subscribedTopicNames: [topic],
  })),
  typical(shareGroupDescribe, (_, { group }) => ({ groupIds: [group], includeAuthorizedOperations: true }), [
    errorCode.GROUP_ID_NOT_FOUND,
  ]),
  typical(describeShareGroupOffsets, (_, { topic }, unique) => ({
    groups: [{ groupId: unique, topics: [{ topicName: topic, partitions: [0] }] }],
  })),
  typical(alterShareGroupOffsets, (_, { topic }, unique) => ({
    groupId: unique,
    topics: [{ topicName: topic, partitions: [{ partitionIndex: 0, startOffset: 0n }] }],
  })),
  typical(
    deleteShareGroupOffsets,
    (_, { topic }, unique) => ({ groupId: unique, topics: [{ topicName: topic }] }),
    [errorCode.GROUP_ID_NOT_FOUND],
  ),
]
