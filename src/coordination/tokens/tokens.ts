/** The rules of delegation tokens (KIP-48): their lifetimes, and who may renew or see them. */
import { errorCode } from '../../protocol/errors.ts'
import type { MetadataDecision } from '../metadata/decision.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { DelegationTokenRecord, MetadataRecord } from '../metadata/record.ts'

/** The HMAC is not stored. Every node derives it from the id and the secret key. */
export type Token = DelegationTokenRecord

/** Kafka has no limits. Any authenticated client may create tokens, and every node keeps all of them in memory. */
export const tokenLimits = {
  tokensMax: 50_000,
  tokensPerRequesterMax: 10_000,
  renewersMax: 32,
  principalCharactersMax: 1_024,
  /** Per check, so that the records fit in one batch. */
  removalsMax: 5_000,
} as const

export interface TokenContext {
  readonly nowMs: bigint
  /** The client, as `type:name`. */
  readonly principal: string
  /** `delegation.token.max.lifetime.ms` */
  readonly maxLifetimeMs: bigint
  /** `delegation.token.expiry.time.ms` */
  readonly expiryTimeMs: bigint
}

export interface NewToken {
  readonly tokenId: string
  readonly owner: string
  readonly renewers: readonly string[]
  /** The default if it is not positive. */
  readonly maxLifetimeMs: bigint
}

/** The token as it is after the change, or an error code. */
export type TokenDecision = MetadataDecision<Token | number>

/** 3.6-IV2 */
const TOKENS_LEVEL = 14
const INT64_MAX = 2n ** 63n - 1n

function min(first: bigint, ...others: bigint[]): bigint {
  return others.reduce((a, b) => (a < b ? a : b), first)
}

function capped(requestedMs: bigint, maxMs: bigint): bigint {
  return requestedMs > 0n ? min(requestedMs, maxMs) : maxMs
}

function refuse(code: number): TokenDecision {
  return { records: [], reply: code }
}

function store(token: Token): TokenDecision {
  return { records: [{ type: 'DelegationTokenRecord', value: token }], reply: token }
}

function removal({ tokenId }: Token): MetadataRecord {
  return { type: 'RemoveDelegationTokenRecord', value: { tokenId } }
}

export function supportsTokens(image: MetadataImage): boolean {
  return (image.features.get('metadata.version') ?? 0) >= TOKENS_LEVEL
}

export function expiryOf(token: Token): bigint {
  return min(token.expirationTimestamp, token.maxTimestamp)
}

export function isExpired(token: Token, nowMs: bigint): boolean {
  return expiryOf(token) < nowMs
}

/** The records that remove the tokens of these principals. */
export function revokeTokensOf(image: MetadataImage, owners: ReadonlySet<string>): MetadataRecord[] {
  return [...image.delegationTokens.values()].filter(({ owner }) => owners.has(owner)).map(removal)
}

/** Whether the principal is the token's owner, its requester or one of its renewers. */
export function isPartyTo(token: Token, principal: string): boolean {
  return token.requester === principal || mayRenew(token, principal)
}

function mayRenew(token: Token, principal: string): boolean {
  return token.owner === principal || token.renewers.includes(principal)
}

export function decideCreateToken(
  image: MetadataImage,
  { tokenId, owner, renewers, maxLifetimeMs }: NewToken,
  context: TokenContext,
): TokenDecision {
  const { nowMs, principal: requester } = context
  const principals = [owner, ...renewers]
  // A login always yields a User, so a token of `Group:admin` would act as `User:admin`.
  if (!principals.every((principal) => principal.startsWith('User:')))
    return refuse(errorCode.INVALID_PRINCIPAL_TYPE)
  if (
    renewers.length > tokenLimits.renewersMax ||
    principals.some(({ length }) => length > tokenLimits.principalCharactersMax)
  )
    return refuse(errorCode.INVALID_REQUEST)
  let requested = 0
  for (const token of image.delegationTokens.values()) if (token.requester === requester) requested++
  if (image.delegationTokens.size >= tokenLimits.tokensMax || requested >= tokenLimits.tokensPerRequesterMax)
    return refuse(errorCode.POLICY_VIOLATION)
  const maxTimestamp = min(nowMs + capped(maxLifetimeMs, context.maxLifetimeMs), INT64_MAX)
  return store({
    tokenId,
    owner,
    requester,
    renewers: [...renewers],
    issueTimestamp: nowMs,
    maxTimestamp,
    expirationTimestamp: min(maxTimestamp, nowMs + context.expiryTimeMs),
  })
}

/** A period that is not positive stands for `delegation.token.expiry.time.ms`. */
export function decideRenewToken(token: Token, periodMs: bigint, context: TokenContext): TokenDecision {
  if (isExpired(token, context.nowMs)) return refuse(errorCode.DELEGATION_TOKEN_EXPIRED)
  if (!mayRenew(token, context.principal)) return refuse(errorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
  const expiryMs = context.nowMs + capped(periodMs, context.expiryTimeMs)
  return store({ ...token, expirationTimestamp: min(token.maxTimestamp, expiryMs) })
}

/** A negative period removes the token. As in Kafka, a positive one may also extend it. */
export function decideExpireToken(token: Token, periodMs: bigint, context: TokenContext): TokenDecision {
  const { nowMs, principal } = context
  if (!mayRenew(token, principal)) return refuse(errorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
  if (periodMs < 0n) return { records: [removal(token)], reply: { ...token, expirationTimestamp: nowMs } }
  if (isExpired(token, nowMs)) return refuse(errorCode.DELEGATION_TOKEN_EXPIRED)
  return store({ ...token, expirationTimestamp: min(token.maxTimestamp, nowMs + periodMs) })
}

/** Replies with the number of removed tokens. */
export function decideRemoveExpiredTokens(image: MetadataImage, nowMs: bigint): MetadataDecision<number> {
  const expired = [...image.delegationTokens.values()].filter((token) => isExpired(token, nowMs))
  const records = expired.slice(0, tokenLimits.removalsMax).map(removal)
  return { records, reply: records.length }
}
