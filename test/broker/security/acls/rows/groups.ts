/** The APIs of the group coordinator. */
import { consumerGroupDescribe } from '../../../../../src/protocol/messages/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../../../../src/protocol/messages/consumer-group-heartbeat.ts'
import { deleteGroups } from '../../../../../src/protocol/messages/delete-groups.ts'
import { describeGroups } from '../../../../../src/protocol/messages/describe-groups.ts'
import { findCoordinator } from '../../../../../src/protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../../../src/protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../../src/protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../../src/protocol/messages/leave-group.ts'
import { listGroups } from '../../../../../src/protocol/messages/list-groups.ts'
import { offsetCommit } from '../../../../../src/protocol/messages/offset-commit.ts'
import { offsetDelete } from '../../../../../src/protocol/messages/offset-delete.ts'
import { offsetFetch } from '../../../../../src/protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../../../src/protocol/messages/sync-group.ts'
import { GROUP, OTHER_TOPIC, onCluster, onGroup, onTopic, type Row, row, TOPIC } from '../row.ts'

const stranger = { groupId: GROUP, generationId: 1, memberId: 'stranger' }
const partitions = [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: '' }]

function offsetsOf(
  version: number,
  topics: { name: string; topicId: string; partitionIndexes: number[] }[] | null,
) {
  return version < 8 ? { groupId: GROUP, topics } : { groups: [{ groupId: GROUP, topics }] }
}

export function coordinatorOf(version: number, keyType: number, key: string) {
  return version < 4 ? { key, keyType } : { keyType, coordinatorKeys: [key] }
}

export const groupRows: readonly Row[] = [
  row(findCoordinator, {
    request: (version) => coordinatorOf(version, 0, GROUP),
    needs: [onGroup('DESCRIBE')],
  }),
  row(joinGroup, {
    request: () => ({
      groupId: GROUP,
      sessionTimeoutMs: 10_000,
      memberId: 'stranger',
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.alloc(0) }],
    }),
    needs: [onGroup('READ')],
  }),
  row(syncGroup, {
    request: () => ({ ...stranger, protocolType: 'consumer', protocolName: 'range', assignments: [] }),
    needs: [onGroup('READ')],
  }),
  row(heartbeat, { request: () => stranger, needs: [onGroup('READ')] }),
  row(consumerGroupHeartbeat, {
    request: () => ({ groupId: GROUP, memberId: 'stranger', memberEpoch: 1, subscribedTopicNames: [TOPIC] }),
    needs: [onGroup('READ'), onTopic('DESCRIBE')],
  }),
  row(consumerGroupDescribe, {
    request: () => ({ groupIds: [GROUP], includeAuthorizedOperations: false }),
    needs: [onGroup('DESCRIBE')],
  }),
  row(leaveGroup, {
    request: (version) => ({
      groupId: GROUP,
      ...(version < 3 ? { memberId: 'stranger' } : { members: [{ memberId: 'stranger' }] }),
    }),
    needs: [onGroup('READ')],
  }),
  row(offsetCommit, {
    request: (_version, { topicId }) => ({
      groupId: GROUP,
      memberId: '',
      topics: [{ name: TOPIC, topicId, partitions }],
    }),
    needs: [onGroup('READ'), onTopic('READ')],
  }),
  row(offsetCommit, {
    title: 'with a second topic',
    request: (_version, { topicId, otherTopicId }) => ({
      groupId: GROUP,
      memberId: '',
      topics: [
        { name: OTHER_TOPIC, topicId: otherTopicId, partitions },
        { name: TOPIC, topicId, partitions },
      ],
    }),
    shows: ({ topics }) => topics.map((topic) => topic.partitions[0]?.errorCode).sort(),
    needs: [onGroup('READ', 'GROUP 30,30'), onTopic('READ', 'TOPIC 29,29')],
    allowed: 'TOPIC 0,29',
  }),
  row(offsetFetch, {
    request: (version, { topicId }) => offsetsOf(version, [{ name: TOPIC, topicId, partitionIndexes: [0] }]),
    needs: [onGroup('DESCRIBE'), onTopic('DESCRIBE')],
  }),
  row(offsetFetch, {
    title: 'of all topics',
    since: 2,
    request: (version) => offsetsOf(version, null),
    shows: ({ topics, groups }) => (groups[0]?.topics ?? topics).length,
    needs: [onGroup('DESCRIBE', 'GROUP 0'), onTopic('DESCRIBE', 'allowed 0')],
    allowed: 'allowed 1',
  }),
  row(offsetDelete, {
    request: () => ({ groupId: GROUP, topics: [{ name: TOPIC, partitions: [{ partitionIndex: 1 }] }] }),
    needs: [onGroup('DELETE'), onTopic('READ')],
  }),
  row(describeGroups, { request: () => ({ groups: [GROUP] }), needs: [onGroup('DESCRIBE')] }),
  row(describeGroups, {
    title: 'with authorized operations',
    since: 3,
    request: () => ({ groups: [GROUP], includeAuthorizedOperations: true }),
    shows: ({ groups }) => groups[0]?.authorizedOperations,
    needs: [onGroup('READ', 'allowed 256')],
    allowed: 'allowed 264',
    withoutRights: 'GROUP -2147483648',
  }),
  ...[onGroup('DESCRIBE', 'allowed false'), onCluster('DESCRIBE', 'allowed false')].map((need) =>
    row(listGroups, {
      title: `by a right on the ${need.resourceType}`,
      request: () => ({}),
      shows: ({ groups }) => groups.some(({ groupId }) => groupId === GROUP),
      needs: [need],
      allowed: 'allowed true',
    }),
  ),
  row(deleteGroups, {
    request: () => ({ groupsNames: ['missing'] }),
    needs: [onGroup('DELETE', 'GROUP', 'missing')],
  }),
]
