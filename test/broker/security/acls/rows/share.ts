/** The APIs of share partitions and of the share coordinator. */
import { deleteShareGroupState } from '../../../../../src/protocol/messages/delete-share-group-state.ts'
import { initializeShareGroupState } from '../../../../../src/protocol/messages/initialize-share-group-state.ts'
import { readShareGroupState } from '../../../../../src/protocol/messages/read-share-group-state.ts'
import { readShareGroupStateSummary } from '../../../../../src/protocol/messages/read-share-group-state-summary.ts'
import { shareAcknowledge } from '../../../../../src/protocol/messages/share-acknowledge.ts'
import { shareFetch } from '../../../../../src/protocol/messages/share-fetch.ts'
import { writeShareGroupState } from '../../../../../src/protocol/messages/write-share-group-state.ts'
import { shareFetchRequest, stateRequest } from '../../../../cluster/support/typical/share.ts'
import { GROUP, onCluster, onGroup, onTopic, type Row, row } from '../row.ts'

const STATE_APIS = [
  initializeShareGroupState,
  readShareGroupState,
  writeShareGroupState,
  deleteShareGroupState,
  readShareGroupStateSummary,
] as const
const acknowledgementBatches = [{ firstOffset: 0n, lastOffset: 0n, acknowledgeTypes: [1] }]

export const shareRows: readonly Row[] = [
  row(shareFetch, {
    request: (_version, { topicId }) => shareFetchRequest(GROUP, [topicId]),
    needs: [onGroup('READ'), onTopic('READ')],
  }),
  row(shareAcknowledge, {
    async request(_version, { admin, topicId }) {
      await admin.send(shareFetch, 2, shareFetchRequest(GROUP, []))
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
      return { groupId: GROUP, memberId: 'member', shareSessionEpoch: -1, topics }
    },
    needs: [onGroup('READ'), onTopic('READ')],
  }),
  ...STATE_APIS.map((api) =>
    row(api, {
      // The partition does not exist, so the requests change nothing.
      request: (_version, { topicId }) => stateRequest(GROUP, topicId, 99),
      needs: [onCluster('CLUSTER_ACTION')],
    }),
  ),
]
