/** CompleteReassignment (1018): a replica that a reassignment keeps reports that its whole log is intact. */
import { int16, int32, uuid, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const completeReassignment = api({
  key: 1_018,
  name: 'CompleteReassignment',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['controller'],
  request: {
    brokerId: int32(),
    topicId: uuid(),
    partition: int32(),
    // Keeps a delayed request from completing a later reassignment.
    partitionEpoch: int32(),
  },
  response: { errorCode: int16() },
})

export type CompleteReassignmentRequest = Value<typeof completeReassignment.request>
