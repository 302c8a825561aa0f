/** ReportLoad (1000): a broker tells the controller its disk usage and the load of the partitions that it leads. */
import { array, float64, int16, int32, int64, struct, uuid, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const reportLoad = api({
  key: 1_000,
  name: 'ReportLoad',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['controller'],
  request: {
    brokerId: int32(),
    // 0 if the file system does not report it.
    capacityBytes: int64(),
    usedBytes: int64(),
    topics: array(
      struct({
        topicId: uuid(),
        partitions: array(struct({ partition: int32(), sizeBytes: int64(), bytesInPerSecond: float64() })),
      }),
    ),
  },
  response: { errorCode: int16() },
})

export type ReportLoadRequest = Value<typeof reportLoad.request>
