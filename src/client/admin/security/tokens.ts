/** Admin operations on delegation tokens (KIP-48). */
import { createDelegationToken } from '../../../protocol/messages/create-delegation-token.ts'
import { describeDelegationToken } from '../../../protocol/messages/describe-delegation-token.ts'
import { expireDelegationToken } from '../../../protocol/messages/expire-delegation-token.ts'
import { renewDelegationToken } from '../../../protocol/messages/renew-delegation-token.ts'
import { formatPrincipal, type PrincipalFields, parsePrincipal } from '../../../protocol/principal.ts'
import type { Cluster } from '../../cluster.ts'
import { checked, requireVersion } from '../batch.ts'

export interface DelegationToken {
  /** The `username` of a login. */
  readonly tokenId: string
  /** In base64: the `password` of a login. Keep it secret. */
  readonly hmac: string
  /** Such as `User:alice`. A login with the token has the owner's rights. */
  readonly owner: string
  /** Null if the broker is older than Kafka 3.3. */
  readonly requester: string | null
  readonly renewers: readonly string[]
  readonly issuedMs: number
  readonly expiresMs: number
  /** No renewal extends the token beyond this time. */
  readonly maxExpiresMs: number
}

export interface NewDelegationToken {
  /** Default: the client's principal. Another owner needs CREATE_TOKENS on that user. */
  readonly owner?: string | undefined
  /** The principals that may renew and expire the token, besides its owner. */
  readonly renewers?: readonly string[] | undefined
  /** Default and maximum: the broker's `delegation.token.max.lifetime.ms`. */
  readonly maxLifetimeMs?: number | undefined
}

/** KIP-373. */
const OWNER_VERSION = 3
const SUBJECT = 'delegation token'

function partiesOf(
  token: PrincipalFields & {
    readonly tokenRequesterPrincipalType: string
    readonly tokenRequesterPrincipalName: string
  },
): Pick<DelegationToken, 'owner' | 'requester'> {
  const { tokenRequesterPrincipalType: type, tokenRequesterPrincipalName: name } = token
  return { owner: formatPrincipal(token), requester: type === '' ? null : `${type}:${name}` }
}

/** A retry after a lost response creates a second token. The first one expires unused. */
export async function createToken(
  cluster: Cluster,
  { owner, renewers = [], maxLifetimeMs = -1 }: NewDelegationToken,
): Promise<DelegationToken> {
  if (owner !== undefined)
    await requireVersion(cluster, null, createDelegationToken, OWNER_VERSION, 'tokens for other users')
  const fields = owner === undefined ? undefined : parsePrincipal(owner)
  const response = await cluster.request(null, createDelegationToken, {
    ...(fields && { ownerPrincipalType: fields.principalType, ownerPrincipalName: fields.principalName }),
    renewers: renewers.map(parsePrincipal),
    maxLifetimeMs: BigInt(maxLifetimeMs),
  })
  checked(response, SUBJECT)
  return {
    tokenId: response.tokenId,
    hmac: response.hmac.toString('base64'),
    ...partiesOf(response),
    renewers,
    issuedMs: Number(response.issueTimestampMs),
    expiresMs: Number(response.expiryTimestampMs),
    maxExpiresMs: Number(response.maxTimestampMs),
  }
}

/** Returns the new expiry time. */
export async function renewToken(cluster: Cluster, hmac: string, periodMs = -1): Promise<number> {
  const body = { hmac: Buffer.from(hmac, 'base64'), renewPeriodMs: BigInt(periodMs) }
  return Number(checked(await cluster.request(null, renewDelegationToken, body), SUBJECT).expiryTimestampMs)
}

/** Returns the new expiry time. Without a period, the token is removed. */
export async function expireToken(cluster: Cluster, hmac: string, periodMs = -1): Promise<number> {
  const body = { hmac: Buffer.from(hmac, 'base64'), expiryTimePeriodMs: BigInt(periodMs) }
  return Number(checked(await cluster.request(null, expireDelegationToken, body), SUBJECT).expiryTimestampMs)
}

/** The oldest first. */
export async function describeTokens(
  cluster: Cluster,
  owners?: readonly string[],
): Promise<DelegationToken[]> {
  const body = { owners: owners?.map(parsePrincipal) ?? null }
  const { tokens } = checked(await cluster.request(null, describeDelegationToken, body), `${SUBJECT}s`)
  return tokens
    .map((token) => ({
      tokenId: token.tokenId,
      hmac: token.hmac.toString('base64'),
      ...partiesOf(token),
      renewers: token.renewers.map(formatPrincipal),
      issuedMs: Number(token.issueTimestamp),
      expiresMs: Number(token.expiryTimestamp),
      maxExpiresMs: Number(token.maxTimestamp),
    }))
    .sort((a, b) => a.issuedMs - b.issuedMs)
}
