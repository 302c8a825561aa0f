/** The delegation token APIs. */
import { createDelegationToken } from '../../../../../src/protocol/messages/create-delegation-token.ts'
import { describeDelegationToken } from '../../../../../src/protocol/messages/describe-delegation-token.ts'
import { expireDelegationToken } from '../../../../../src/protocol/messages/expire-delegation-token.ts'
import { renewDelegationToken } from '../../../../../src/protocol/messages/renew-delegation-token.ts'
import { type Need, type Row, row } from '../row.ts'
import { soon } from '../session.ts'

const hmac = Buffer.alloc(64)
const ownToken = { renewers: [], maxLifetimeMs: -1n }
const tokenOf = (ownerPrincipalName: string) => ({
  ...ownToken,
  ownerPrincipalType: 'User',
  ownerPrincipalName,
})

function describing(title: string, need: Omit<Need, 'denied'>): Row {
  const owners = [{ principalType: 'User', principalName: 'described' }]
  return row(describeDelegationToken, {
    title,
    async request(_version, { admin }) {
      await admin.send(createDelegationToken, 3, tokenOf('described'))
      await soon(
        'a token',
        async () => (await admin.send(describeDelegationToken, 3, { owners })).tokens.length > 0,
      )
      return { owners }
    },
    needs: [{ ...need, denied: 'allowed hidden' }],
    allowed: 'allowed shown',
    shows: ({ tokens }) => (tokens.length > 0 ? 'shown' : 'hidden'),
  })
}

export const tokenRows: readonly Row[] = [
  row(createDelegationToken, {
    request: () => ownToken,
    needs: [],
    allowed: 'allowed alice 0',
    shows: (token) => `${token.principalName} ${token.errorCode}`,
  }),
  row(createDelegationToken, {
    title: 'for another user',
    since: 3,
    request: () => tokenOf('other'),
    needs: [
      { operation: 'CREATE_TOKENS', resourceType: 'User', name: 'User:other', denied: 'DELEGATION_TOKEN' },
    ],
  }),
  row(renewDelegationToken, { request: () => ({ hmac, renewPeriodMs: -1n }), needs: [] }),
  row(expireDelegationToken, { request: () => ({ hmac, expiryTimePeriodMs: -1n }), needs: [] }),
  describing('by owner', { operation: 'DESCRIBE_TOKENS', resourceType: 'User', name: 'User:described' }),
  describing('by token', { operation: 'DESCRIBE', resourceType: 'DelegationToken', name: '*' }),
]
