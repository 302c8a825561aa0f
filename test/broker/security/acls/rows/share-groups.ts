/** The APIs of share groups that the group coordinator serves. */
import { alterShareGroupOffsets } from '../../../../../src/protocol/messages/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets } from '../../../../../src/protocol/messages/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../../../../src/protocol/messages/describe-share-group-offsets.ts'
import { shareGroupDescribe } from '../../../../../src/protocol/messages/share-group-describe.ts'
import { shareGroupHeartbeat } from '../../../../../src/protocol/messages/share-group-heartbeat.ts'
import { type Fixture, GROUP, onGroup, onTopic, type Row, row, TOPIC } from '../row.ts'

const EMPTY_GROUP = 'matrix.empty-share-group'
const ACTIVE_GROUP = 'matrix.active-share-group'

const reset = (groupId: string) => ({
  groupId,
  topics: [{ topicName: TOPIC, partitions: [{ partitionIndex: 0, startOffset: 0n }] }],
})

/** Creates the group with an offset in `TOPIC`, and returns `request`. */
async function withOffset<Request>({ admin }: Fixture, groupId: string, request: Request): Promise<Request> {
  await admin.send(alterShareGroupOffsets, 0, reset(groupId))
  return request
}

export const shareGroupRows: readonly Row[] = [
  row(shareGroupHeartbeat, {
    request: () => ({ groupId: GROUP, memberId: 'stranger', memberEpoch: 1, subscribedTopicNames: [TOPIC] }),
    needs: [onGroup('READ'), onTopic('DESCRIBE')],
  }),
  row(shareGroupDescribe, {
    request: async (_version, fixture) => {
      const join = { groupId: ACTIVE_GROUP, memberId: 'a', memberEpoch: 0, subscribedTopicNames: [TOPIC] }
      await fixture.admin.send(shareGroupHeartbeat, 1, await withOffset(fixture, ACTIVE_GROUP, join))
      return { groupIds: [ACTIVE_GROUP], includeAuthorizedOperations: false }
    },
    needs: [onGroup('DESCRIBE', 'GROUP', ACTIVE_GROUP), onTopic('DESCRIBE')],
  }),
  row(describeShareGroupOffsets, {
    request: () => ({ groups: [{ groupId: GROUP, topics: [{ topicName: TOPIC, partitions: [0] }] }] }),
    needs: [onGroup('DESCRIBE'), onTopic('DESCRIBE')],
  }),
  row(describeShareGroupOffsets, {
    title: 'for all topics',
    request: (_version, fixture) =>
      withOffset(fixture, EMPTY_GROUP, { groups: [{ groupId: EMPTY_GROUP, topics: null }] }),
    needs: [onGroup('DESCRIBE', 'GROUP 0', EMPTY_GROUP), onTopic('DESCRIBE', 'allowed 0')],
    allowed: 'allowed 1',
    shows: ({ groups }) => groups[0].topics.length,
  }),
  row(alterShareGroupOffsets, {
    request: () => reset(EMPTY_GROUP),
    needs: [onGroup('READ', 'GROUP', EMPTY_GROUP), onTopic('READ')],
  }),
  row(deleteShareGroupOffsets, {
    request: (_version, fixture) =>
      withOffset(fixture, EMPTY_GROUP, { groupId: EMPTY_GROUP, topics: [{ topicName: TOPIC }] }),
    needs: [onGroup('DELETE', 'GROUP', EMPTY_GROUP), onTopic('READ')],
  }),
]
