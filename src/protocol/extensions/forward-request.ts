/** ForwardRequest (1021): a broker passes on a request that a client has sent to a gateway or a shared address, for another node to serve. */
import { array, bytes, float64, int16, int32, int64, string, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const forwardRequest = api({
  key: 1_021,
  name: 'ForwardRequest',
  versions: [0, 1],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    // The sender.
    brokerId: int32({ default: -1 }),
    brokerEpoch: int64({ default: -1n }),
    // The sender's monotonic time when the client's request arrived, and how long it has waited since.
    arrivedMs: float64({ since: 1, ignorable: true }),
    waitedMs: float64({ since: 1, ignorable: true }),
    principal: string(),
    address: string(),
    softwareName: string(),
    clientId: string({ nullable: true }),
    apiKey: int16(),
    apiVersion: int16(),
    // For a list: the partitions of the coordinators' topic that the response must cover.
    partitions: array(int32()),
    body: bytes(),
  },
  response: {
    errorCode: int16(),
    // Empty after an error.
    body: bytes(),
  },
})

export type ForwardEnvelope = Value<typeof forwardRequest.request>
export type ForwardedResponse = Value<typeof forwardRequest.response>
