/** The APIs of streams groups. */
import { streamsGroupDescribe } from '../../../../../src/protocol/messages/streams-group-describe.ts'
import { streamsGroupHeartbeat } from '../../../../../src/protocol/messages/streams-group-heartbeat.ts'
import { streamsJoin, subtopology } from '../../../../cluster/support/typical/streams-groups.ts'
import { onGroup, onTopic, type Row, row, TOPIC } from '../row.ts'

const STREAMS_GROUP = 'matrix.streams-group'
const join = streamsJoin(STREAMS_GROUP, [subtopology('0', { sourceTopics: [TOPIC] })])

export const streamsGroupRows: readonly Row[] = [
  row(streamsGroupHeartbeat, {
    request: () => join,
    needs: [onGroup('READ', 'GROUP', STREAMS_GROUP), onTopic('DESCRIBE')],
  }),
  row(streamsGroupDescribe, {
    request: async (_version, { admin }) => {
      await admin.send(streamsGroupHeartbeat, 0, join)
      return { groupIds: [STREAMS_GROUP], includeAuthorizedOperations: false }
    },
    needs: [onGroup('DESCRIBE', 'GROUP', STREAMS_GROUP), onTopic('DESCRIBE')],
  }),
]
