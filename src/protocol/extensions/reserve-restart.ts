/** ReserveRestart (1020): takes, renews or releases the cluster's one reservation to restart a node. */
import { bool, type Input, int16, int32, string, uuid, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

/** A reservation expires this long after its last renewal. A command that has just signalled a node has stopped it by then. */
export const RESTART_RESERVATION_MS = 30_000

export const reserveRestart = api({
  key: 1_020,
  name: 'ReserveRestart',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    // The client chooses it at random, so that it can repeat a request.
    reservationId: uuid(),
    nodeId: int32(),
    isRelease: bool(),
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    // The node of another reservation that is in the way, or -1.
    blockingNodeId: int32({ default: -1 }),
  },
})

export type ReserveRestartRequest = Value<typeof reserveRestart.request>
export type ReserveRestartResponseInput = Input<typeof reserveRestart.response>
