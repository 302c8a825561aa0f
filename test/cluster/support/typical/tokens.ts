/** The delegation token APIs. A PLAINTEXT listener refuses them all. */
import { errorCode } from '../../../../src/protocol/errors.ts'
import { createDelegationToken } from '../../../../src/protocol/messages/create-delegation-token.ts'
import { describeDelegationToken } from '../../../../src/protocol/messages/describe-delegation-token.ts'
import { expireDelegationToken } from '../../../../src/protocol/messages/expire-delegation-token.ts'
import { renewDelegationToken } from '../../../../src/protocol/messages/renew-delegation-token.ts'
import { type TypicalRequest, typical } from './typical.ts'

const REFUSED = [errorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED]
const hmac = Buffer.alloc(64)

export const tokenRequests: readonly TypicalRequest[] = [
  typical(createDelegationToken, () => ({ renewers: [], maxLifetimeMs: -1n }), REFUSED),
  typical(renewDelegationToken, () => ({ hmac, renewPeriodMs: -1n }), REFUSED),
  typical(expireDelegationToken, () => ({ hmac, expiryTimePeriodMs: -1n }), REFUSED),
  typical(describeDelegationToken, () => ({ owners: null }), REFUSED),
]
