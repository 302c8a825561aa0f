/**
 * DrainProducers (1009): a stopping broker of release 0.6.0 requests what its kafkajs producers have sent to the other brokers.
 * This API ends with the rolling upgrade from that release.
 */
import { array, bool, float64, int16, int32, string, struct, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const drainProducers = api({
  key: 1_009,
  name: 'DrainProducers',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    brokerId: int32(),
    producers: array(
      struct({
        key: string(),
        hold: bool(),
        list: bool(),
        redirect: bool(),
        redirectProxied: bool(),
      }),
    ),
    clientIds: array(string()),
  },
  response: {
    errorCode: int16(),
    producers: array(
      struct({
        key: string(),
        msSinceProduce: float64(),
        msSinceCoordinatorRequest: float64(),
        msSinceEndTxn: float64(),
      }),
    ),
  },
})

export type DrainResponse = Value<typeof drainProducers.response>
