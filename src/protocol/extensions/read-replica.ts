/** ReadReplica (1010): reads verified batches from any replica, to repair a log or an object. */
import {
  array,
  bool,
  bytes,
  float64,
  int16,
  int32,
  int64,
  struct,
  uuid,
  type Value,
} from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const readReplica = api({
  key: 1_010,
  name: 'ReadReplica',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    topicId: uuid(),
    partitionIndex: int32(),
    fromOffset: int64(),
    // Exclusive.
    toOffset: int64(),
    // False only verifies them.
    includeRecords: bool(),
    includeAborts: bool({ tag: 0, default: false }),
  },
  response: {
    errorCode: int16(),
    logStartOffset: int64(),
    logEndOffset: int64(),
    purgedOffset: int64(),
    // The first intact part of the requested offsets. Both equal the request's `toOffset` if there is none.
    fromOffset: int64(),
    toOffset: int64(),
    // Of the part's last offset.
    leaderEpoch: int32(),
    records: bytes(),
    // The aborted transactions that overlap the requested offsets, for the index of a tiered segment.
    aborts: array(struct({ producerId: int64(), firstOffset: float64(), lastOffset: float64() }), {
      tag: 0,
      default: [],
    }),
  },
})

export type ReadReplicaRequest = Value<typeof readReplica.request>
export type ReadReplicaResponse = Value<typeof readReplica.response>
