/** DescribeLogins (1023): how the SCRAM users have used one broker since it started, for `sluice user list`. */
import { array, float64, int16, int32, string, struct, type Value } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const describeLogins = api({
  key: 1_023,
  name: 'DescribeLogins',
  versions: [0, 0],
  flexibleSince: 0,
  listeners: ['broker'],
  request: {},
  response: {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
    /** How far back the broker's record goes. */
    recordedMs: float64({ default: 0 }),
    /** The user with which this broker logs in to the others. */
    brokerUser: string({ nullable: true, default: null }),
    /** The principal that sent this request. */
    caller: string({ default: '' }),
    logins: array(
      struct({
        user: string(),
        connectionCount: int32(),
        /** Of the open connections. */
        addresses: array(string()),
        /** Since the user's last request. */
        idleMs: float64(),
      }),
      { default: [] },
    ),
  },
})

export type DescribeLoginsResponse = Value<typeof describeLogins.response>
export type LoginUse = DescribeLoginsResponse['logins'][number]
