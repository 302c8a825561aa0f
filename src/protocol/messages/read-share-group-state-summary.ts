/**
 * ReadShareGroupStateSummary (87): reads the start offset of a share partition, between brokers (KIP-932).
 */
import { array, int16, int32, int64, string, struct, uuid } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const readShareGroupStateSummary = api({
  key: 87,
  name: 'ReadShareGroupStateSummary',
  versions: [0, 1],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    groupId: string(),
    topics: array(
      struct({ topicId: uuid(), partitions: array(struct({ partition: int32(), leaderEpoch: int32() })) }),
    ),
  },
  response: {
    results: array(
      struct({
        topicId: uuid(),
        partitions: array(
          struct({
            partition: int32(),
            errorCode: int16(),
            errorMessage: string({ nullable: true, default: null }),
            stateEpoch: int32(),
            leaderEpoch: int32(),
            startOffset: int64(),
            deliveryCompleteCount: int32({ since: 1, default: -1, ignorable: true }),
          }),
        ),
      }),
    ),
  },
})
