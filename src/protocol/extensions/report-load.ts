/** What a broker reports to the balancer. */
import { array, float64, int16, int32, int64, struct, uuid, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

/** ReportLoad (1000): a broker tells the controller its disk usage and the load of the partitions that it leads. */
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

/** ReportWork (1029): a broker tells the controller how busy it is, and how much work each topic's clients have brought to it. */
export const reportWork = api({
  key: 1_029,
  name: 'ReportWork',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['controller'],
  request: {
    brokerId: int32(),
    // The share of the time since the last report in which the event loop was not idle.
    busyShare: float64(),
    // Work per second. A request counts one, and a large one more. Requests that other brokers have forwarded do not count.
    topics: array(
      struct({
        topicId: uuid(),
        // Of clients that see a single broker: a gateway or a shared address.
        gatewayWrites: float64(),
        gatewayReads: float64(),
        // Of clients that connect to the leaders.
        directWrites: float64(),
        directReads: float64(),
      }),
    ),
  },
  response: { errorCode: int16() },
})

export type ReportWorkRequest = Value<typeof reportWork.request>
export type TopicWork = Omit<ReportWorkRequest['topics'][number], 'topicId' | '_unknownTaggedFields'>
