/**
 * ReplicaPush (1017): replication while a follower's Fetch stays open.
 *
 * The two directions are independent. The leader sends a response whenever it has new records, and the follower sends a request
 * whenever it has persisted some. A request gets a response of its own only if it fails while no Fetch is open.
 */
import { array, type Input, int16, int32, int64, records, struct, uuid, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

/** Every push and acknowledgement has this id. A broker numbers its other requests from 1. */
export const PUSH_CORRELATION_ID = 0

export const replicaPush = api({
  key: 1_017,
  name: 'ReplicaPush',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    // These two name the open Fetch, which has the partitions' leader epochs.
    sessionId: int32(),
    sessionEpoch: int32(),
    partitions: array(struct({ topicId: uuid(), partitionIndex: int32(), persistedOffset: int64() })),
  },
  response: {
    errorCode: int16(),
    partitions: array(
      struct({
        topicId: uuid(),
        partitionIndex: int32(),
        // The offset that the leader read from, and the one that it will read from next.
        fetchOffset: int64(),
        nextOffset: int64(),
        // The rest, and the tagged fields, are as in a Fetch response.
        highWatermark: int64(),
        lastStableOffset: int64(),
        logStartOffset: int64(),
        records: records(),
      }),
    ),
  },
})

export type PushAcknowledgement = Value<typeof replicaPush.request>
export type Push = Value<typeof replicaPush.response>
export type PushInput = Input<typeof replicaPush.response>
