/** StartTicket (1022): a broker that serves a kafkajs consumer's ListOffsets requests the start offsets of its group from the coordinator. */
import { array, int16, int32, int64, string, struct, type Value } from '../../schema/field.ts'
import { api } from '../../schema/message.ts'

export const startTicket = api({
  key: 1_022,
  name: 'StartTicket',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    // A ticket is valid only for the client that it was issued to.
    principal: string(),
    clientId: string(),
    ticket: int32(),
    partitions: array(struct({ topic: string(), partition: int32() })),
  },
  response: {
    errorCode: int16(),
    // In the order of the request. -1 and -2 stand for the end and the beginning of the log, as in ListOffsets.
    offsets: array(int64()),
  },
})

export type StartTicketRequest = Value<typeof startTicket.request>
export type StartTicketResponse = Value<typeof startTicket.response>
