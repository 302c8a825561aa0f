/** DrainProducers (1009): a broker that shuts down has the others help it to send its legacy producers away. */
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
    // Replaces the list of the broker's previous request.
    producers: array(
      struct({
        // The producer id, or the client id of a producer without one.
        key: string(),
        // Delay its Produce responses.
        hold: bool(),
        // Keep the leaving broker in its Metadata responses.
        list: bool(),
        // Store its requests and return an error for them, so that the retry of their send is complete.
        redirect: bool(),
        // The same for its next request through a proxy. This lasts until the leaving broker is back.
        redirectProxied: bool(),
      }),
    ),
    // The leaving broker is also listed to these clients' connections that have not produced.
    clientIds: array(string()),
  },
  response: {
    errorCode: int16(),
    // Those of the producers that are connected. Infinity stands for never.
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

export type DrainRequest = Value<typeof drainProducers.request>
export type DrainResponse = Value<typeof drainProducers.response>
