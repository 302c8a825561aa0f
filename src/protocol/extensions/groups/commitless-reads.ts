/** The requests that prove to a coordinator that a group reads on without commits. */
import {
  array,
  bool,
  float64,
  int16,
  int32,
  int64,
  string,
  struct,
  uuid,
  type Value,
} from '../../schema/field.ts'
import { api } from '../../schema/message.ts'

const partition = { topicId: uuid(), partition: int32() }

/** Only in version 0, in which 0.8.0 passes on its clients' fetches. */
const read = struct({
  ...partition,
  nodeId: int32(),
  connectionId: int32(),
  isOpen: bool(),
  isOnDemand: bool(),
  offset: int64(),
  ageMs: float64(),
  isHandling: bool(),
  handlingUntil: int64(),
  lookupAgeMs: float64(),
  lookedUpEnd: int64(),
})

/**
 * FindReaders (1027): the groups in which a client owns partitions. A broker requests them for a fetch, which names no group.
 *
 * Version 0 is what 0.8.0 sends. Its response keeps that node from moving a start offset and from removing a member.
 */
export const findReaders = api({
  key: 1_027,
  name: 'FindReaders',
  versions: [0, 1],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    clients: array(
      struct({
        principal: string(),
        clientId: string(),
        clientHost: string({ until: 0 }),
        // From version 1, there is one.
        queried: array(struct(partition)),
        starts: array(struct({ ...partition, groupId: string(), offset: int64() }), { until: 0 }),
        handedOver: array(read, { until: 0 }),
        // The client's members of these groups have fetched past records without a commit.
        provenGroupIds: array(string(), { since: 1 }),
      }),
    ),
  },
  response: {
    errorCode: int16(),
    // In the order of the request.
    clients: array(
      struct({
        // 0.8.0 removes a member if no broker reports a connection.
        isConnected: bool({ until: 0, default: true }),
        reads: array(read, { until: 0 }),
        groupCounts: array(struct({ ...partition, count: int32() }), { until: 0 }),
        groups: array(
          struct({
            groupId: string(),
            // It has neither a commit nor the proof.
            keepsStart: bool(),
            // For how long the member is known not to have tried a commit. Negative if nothing is known.
            commitlessMs: float64(),
          }),
          { since: 1 },
        ),
        // The partitions of `__consumer_offsets` whose groups the broker has searched.
        searched: array(int32(), { since: 1 }),
      }),
    ),
  },
})

type FindReadersResponse = Value<typeof findReaders.response>
export type ReadersQuery = Omit<
  Value<typeof findReaders.request>['clients'][number],
  'clientHost' | 'starts' | 'handedOver'
>
export type FoundReaders = Pick<FindReadersResponse['clients'][number], 'groups' | 'searched'>
export type ReaderGroup = FoundReaders['groups'][number]

/** ReportPositions (1028): how far the application of a member that does not commit by itself has read. */
export const reportPositions = api({
  key: 1_028,
  name: 'ReportPositions',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    groupId: string(),
    memberId: string(),
    positions: array(struct({ ...partition, offset: int64() })),
  },
  response: { throttleTimeMs: int32(), errorCode: int16() },
})

export type ReportPositionsResponse = Value<typeof reportPositions.response>
