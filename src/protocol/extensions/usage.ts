/** Usage (1004): collects and reports the metered usage. */
import { array, bool, float64, int8, int16, int32, string, struct, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

/**
 * `flush` makes a broker store what it has metered. The other two go to the leader of the usage topic: with `write` a
 * broker stores `pages`, and `describe` sums the hours that begin in [`fromMs`, `toMs`).
 */
export const usageAction = { describe: 0, flush: 1, write: 2 } as const

const rows = array(
  struct({
    topic: string(),
    // Null for storage.
    principal: string({ nullable: true }),
    bytesIn: float64(),
    bytesOut: float64(),
    storedByteHours: float64(),
    remoteByteHours: float64({ tag: 0, default: 0 }),
  }),
  { default: [] },
)

export const usage = api({
  key: 1_004,
  name: 'Usage',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {
    action: int8(),
    fromMs: float64({ default: 0 }),
    toMs: float64({ default: 0 }),
    pages: array(struct({ hourMs: float64(), id: string(), rows }), { default: [] }),
  },
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    // Whether the responding broker meters.
    isEnabled: bool({ default: false }),
    // Set with NOT_LEADER_OR_FOLLOWER.
    leaderId: int32({ default: -1 }),
    // Metadata omits these brokers, so the client cannot make them flush.
    fencedBrokerIds: array(int32(), { default: [] }),
    rows,
  },
})

export type UsageRequest = Value<typeof usage.request>
export type UsageResponse = Value<typeof usage.response>
