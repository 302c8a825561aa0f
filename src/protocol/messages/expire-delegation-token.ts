/** ExpireDelegationToken (40): expires a delegation token (KIP-48). */
import { bytes, int16, int32, int64 } from '../schema/field.ts'
import { api } from '../schema/message.ts'

export const expireDelegationToken = api({
  key: 40,
  name: 'ExpireDelegationToken',
  versions: [1, 2],
  flexibleSince: 2,
  listeners: ['broker', 'controller'],
  request: { hmac: bytes(), expiryTimePeriodMs: int64() },
  response: { errorCode: int16(), expiryTimestampMs: int64(), throttleTimeMs: int32() },
})
