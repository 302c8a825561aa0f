/** CreateDelegationToken (38), RenewDelegationToken (39), ExpireDelegationToken (40) and DescribeDelegationToken (41). */
import {
  decideExpireToken,
  decideRenewToken,
  isPartyTo,
  type Token,
} from '../../../coordination/tokens/tokens.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type CreateDelegationTokenRequest,
  type CreateDelegationTokenResponseInput,
  createDelegationToken,
} from '../../../protocol/messages/create-delegation-token.ts'
import {
  type DescribeDelegationTokenResponseInput,
  describeDelegationToken,
} from '../../../protocol/messages/describe-delegation-token.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import { formatPrincipal, parsePrincipal } from '../../../protocol/principal.ts'
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import { ANONYMOUS } from '../../../security/security-protocol.ts'
import {
  type ControllerCommand,
  type ControllerContext,
  decisionCommand,
  untyped,
} from '../../controller/commands/command.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { TokenSigner } from '../../security/token-signer.ts'
import { checkedByHandler } from '../common/access.ts'
import { type Call, type Handler, replyAsync, requesterOf, serve } from '../common/handler.ts'

const NO_TIMESTAMP = -1n
/** KIP-373. */
const REQUESTER_VERSION = 3

/** A client needs an identity of its own. Otherwise a token could extend itself, or create its successor. */
function mayUseTokenApis({ connection: { sasl, principal } }: Pick<Call<never>, 'connection'>): boolean {
  return sasl === null ? principal !== ANONYMOUS : sasl.credential?.kind !== 'token'
}

function principalOf({ requester }: ControllerContext): string {
  if (requester === null) throw new Error('the request does not name its client')
  return requester.principal
}

function ownerOf(
  { ownerPrincipalType, ownerPrincipalName }: CreateDelegationTokenRequest,
  requester: string,
): string {
  return ownerPrincipalName ? `${ownerPrincipalType}:${ownerPrincipalName}` : requester
}

function partiesOf({ owner, requester }: Pick<Token, 'owner' | 'requester'>, apiVersion: number) {
  const { principalType, principalName } = parsePrincipal(apiVersion < REQUESTER_VERSION ? '' : requester)
  return {
    ...parsePrincipal(owner),
    tokenRequesterPrincipalType: principalType,
    tokenRequesterPrincipalName: principalName,
  }
}

function createError(
  request: CreateDelegationTokenRequest,
  code: number,
  requester = ANONYMOUS,
  apiVersion = 0,
): CreateDelegationTokenResponseInput {
  return {
    ...partiesOf({ owner: ownerOf(request, requester), requester }, apiVersion),
    errorCode: code,
    throttleTimeMs: 0,
    issueTimestampMs: NO_TIMESTAMP,
    expiryTimestampMs: NO_TIMESTAMP,
    maxTimestampMs: NO_TIMESTAMP,
    tokenId: '',
    hmac: Buffer.alloc(0),
  }
}

const createCommand = decisionCommand(createDelegationToken, {
  decide(image, request, context, _nextOffset, apiVersion) {
    const requester = principalOf(context)
    const { records, reply: token } = context.tokens.decideCreate(image, requester, {
      owner: ownerOf(request, requester),
      renewers: request.renewers.map(formatPrincipal),
      maxLifetimeMs: request.maxLifetimeMs,
    })
    if (typeof token === 'number')
      return { records, reply: createError(request, token, requester, apiVersion) }
    const reply = {
      ...partiesOf(token, apiVersion),
      errorCode: errorCode.NONE,
      throttleTimeMs: 0,
      issueTimestampMs: token.issueTimestamp,
      expiryTimestampMs: token.expirationTimestamp,
      maxTimestampMs: token.maxTimestamp,
      tokenId: token.tokenId,
      hmac: (context.tokens.signer as TokenSigner).hmacOf(token),
    }
    return { records, reply }
  },
  errorResponse: (request, code) => createError(request, code),
  awaitsAllBrokers: true,
})

function expiryResponse(result: Token | number) {
  return typeof result === 'number'
    ? { errorCode: result, expiryTimestampMs: NO_TIMESTAMP, throttleTimeMs: 0 }
    : { errorCode: errorCode.NONE, expiryTimestampMs: result.expirationTimestamp, throttleTimeMs: 0 }
}

const renewCommand = decisionCommand(renewDelegationToken, {
  decide(image, { hmac, renewPeriodMs }, context) {
    const { records, reply } = context.tokens.decideChange(image, principalOf(context), hmac, (token, now) =>
      decideRenewToken(token, renewPeriodMs, now),
    )
    return { records, reply: expiryResponse(reply) }
  },
  errorResponse: (_request, code) => expiryResponse(code),
  awaitsAllBrokers: true,
})

const expireCommand = decisionCommand(expireDelegationToken, {
  decide(image, { hmac, expiryTimePeriodMs }, context) {
    const { records, reply } = context.tokens.decideChange(image, principalOf(context), hmac, (token, now) =>
      decideExpireToken(token, expiryTimePeriodMs, now),
    )
    return { records, reply: expiryResponse(reply) }
  },
  errorResponse: (_request, code) => expiryResponse(code),
  awaitsAllBrokers: true,
})

function forward<Q extends Fields, R extends Fields>(
  command: ControllerCommand<Q, R>,
  request: StructValue<Q>,
  call: Call<StructInput<R>>,
): void {
  replyAsync(call, call.broker.controller.call(command, call.apiVersion, request, requesterOf(call)))
}

const createHandler = serve(createDelegationToken, checkedByHandler(), (request, call, permissions) => {
  const { principal } = call.connection
  const owner = ownerOf(request, principal)
  if (!mayUseTokenApis(call))
    call.reply(
      createError(request, errorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, principal, call.apiVersion),
    )
  else if (owner !== principal && !permissions.authorize('CREATE_TOKENS', 'User', owner))
    call.reply(
      createError(request, errorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED, principal, call.apiVersion),
    )
  else forward(createCommand, request, call)
})

/** No ACL applies: the controller admits the token's owner and its renewers. */
function serveChange<Q extends Fields, R extends Fields>(command: ControllerCommand<Q, R>): Handler {
  return serve(command.api, checkedByHandler(), (request, call) => {
    if (mayUseTokenApis(call)) forward(command, request, call)
    else call.reply(command.errorResponse(request, errorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, ''))
  })
}

export function describeTokensError(code: number): DescribeDelegationTokenResponseInput {
  return { errorCode: code, tokens: [], throttleTimeMs: 0 }
}

function maySee(token: Token, principal: string, permissions: Permissions): boolean {
  return (
    isPartyTo(token, principal) ||
    permissions.allows('DESCRIBE', 'DelegationToken', token.tokenId) ||
    permissions.allows('DESCRIBE_TOKENS', 'User', token.owner)
  )
}

const describeHandler = serve(
  describeDelegationToken,
  checkedByHandler(),
  ({ owners }, call, permissions) => {
    const { broker, connection } = call
    const signer = TokenSigner.of(broker.config.statics)
    if (!mayUseTokenApis(call))
      return call.reply(describeTokensError(errorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED))
    if (signer === null) return call.reply(describeTokensError(errorCode.DELEGATION_TOKEN_AUTH_DISABLED))
    const wanted = owners && new Set(owners.map(formatPrincipal))
    const tokens = [...broker.quorum.image.delegationTokens.values()]
      .filter(
        ({ owner, requester, renewers }) =>
          wanted === null || [owner, requester, ...renewers].some((party) => wanted.has(party)),
      )
      .filter((token) => maySee(token, connection.principal, permissions))
      .map((token) => ({
        ...partiesOf(token, call.apiVersion),
        issueTimestamp: token.issueTimestamp,
        expiryTimestamp: token.expirationTimestamp,
        maxTimestamp: token.maxTimestamp,
        tokenId: token.tokenId,
        hmac: signer.hmacOf(token),
        renewers: token.renewers.map(parsePrincipal),
      }))
    call.reply({ errorCode: errorCode.NONE, tokens, throttleTimeMs: 0 })
  },
)

export const tokenCommands: readonly ControllerCommand[] = [
  untyped(createCommand),
  untyped(renewCommand),
  untyped(expireCommand),
]

export const tokenHandlers: readonly Handler[] = [
  createHandler,
  serveChange(renewCommand),
  serveChange(expireCommand),
  describeHandler,
]
