/** The error responses of the delegation token APIs. */
import { describeTokensError } from '../../../broker/handlers/security/delegation-tokens.ts'
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { describeDelegationToken } from '../../../protocol/messages/describe-delegation-token.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import { commandResponder, responder } from './responder.ts'

export const tokenResponders = {
  CreateDelegationToken: commandResponder(createDelegationToken),
  RenewDelegationToken: commandResponder(renewDelegationToken),
  ExpireDelegationToken: commandResponder(expireDelegationToken),
  DescribeDelegationToken: responder(describeDelegationToken, (_request, code) => describeTokensError(code)),
}
