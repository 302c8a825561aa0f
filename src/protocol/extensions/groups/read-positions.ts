/** ReadPositions (1027): what a group's coordinator and the brokers that serve its members' fetches know of those members. */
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

/** What a broker can tell of a client whose request names no group. */
export const clientIdentity = {
  // Empty for any.
  principal: string(),
  clientId: string(),
  // In DescribeGroups format: `/127.0.0.1`.
  clientHost: string(),
}

const partition = { topicId: uuid(), partition: int32() }

/** One connection's last fetch of a partition. */
const read = struct({
  ...partition,
  // The node that has served it. -1 at a shared address, where a client may use any node.
  nodeId: int32(),
  connectionId: int32(),
  isOpen: bool(),
  // The client fetches only when its application has handled the previous records.
  isOnDemand: bool(),
  offset: int64(),
  ageMs: float64(),
  // Such a client has got records, and has not fetched since.
  isHandling: bool(),
  // The end of those records if the application is probably handling them, or -1.
  handlingUntil: int64(),
  // How long ago the connection looked up an offset from which it then fetched, or -1.
  lookupAgeMs: float64(),
  // That offset if it was the partition's end, and -1 if it was the beginning.
  lookedUpEnd: int64(),
})

export const readPositions = api({
  key: 1_027,
  name: 'ReadPositions',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    clients: array(
      struct({
        ...clientIdentity,
        // The partitions whose reads the response should have.
        queried: array(struct(partition)),
        // A member is about to look up these partitions. `offset` replaces the end, unless it is -1.
        starts: array(struct({ ...partition, groupId: string(), offset: int64() })),
        // The sender is stopping, and these are the reads that it has served.
        handedOver: array(read),
      }),
    ),
  },
  response: {
    errorCode: int16(),
    // In the order of the request.
    clients: array(
      struct({
        isConnected: bool(),
        reads: array(read),
        // How many of the groups that this broker coordinates have assigned a queried partition to the client.
        groupCounts: array(struct({ ...partition, count: int32() })),
      }),
    ),
  },
})

export type ReadPositionsResponse = Value<typeof readPositions.response>
export type ClientQuery = Value<typeof readPositions.request>['clients'][number]
export type ClientReport = ReadPositionsResponse['clients'][number]
export type PartitionRead = ClientReport['reads'][number]
export type ClientIdentity = Pick<ClientQuery, 'principal' | 'clientId' | 'clientHost'>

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

export type ReportedPosition = Value<typeof reportPositions.request>['positions'][number]
export type ReportPositionsResponse = Value<typeof reportPositions.response>
