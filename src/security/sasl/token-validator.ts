/** Validates JSON Web Tokens: signed ones against a JWKS (KIP-768), or Kafka's unsigned ones for development (KIP-255). */
import type { JWTClaimVerificationOptions, JWTPayload } from 'jose'
import type { Clock } from '../../runtime/clock.ts'
import type { World } from '../../runtime/world.ts'
import { JwksCache, type JwksTiming } from './jwks-cache.ts'
import type { OAuthEndpoint } from './oauth-endpoint.ts'

export interface ValidToken {
  readonly subject: string
  readonly lifetimeMs: number
}

export interface TokenValidator {
  /** Rejects with a reason for the audit log, which never contains the token. */
  validate(token: string): Promise<ValidToken>
  close(): void
}

interface ClaimRules {
  readonly subjectClaim: string
  readonly skewMs: number
}

export interface SignedTokenRules extends ClaimRules {
  readonly keys: OAuthEndpoint
  readonly timing: JwksTiming
  readonly issuer: string | undefined
  readonly audience: string[]
}

export interface UnsignedTokenRules extends ClaimRules {
  readonly scopeClaim: string
  readonly requiredScopes: readonly string[]
}

/** Only asymmetric ones. With an HMAC algorithm, anyone could sign a token with the public key. */
const ALGORITHMS = 'RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA Ed25519'.split(' ')
const SUBJECT_CHARACTERS_MAX = 1_024

/** Rejects if the keys are in a file that is unusable. */
export async function signedTokenValidator(
  rules: SignedTokenRules,
  world: Pick<World, 'clock' | 'log'>,
): Promise<TokenValidator> {
  const jose = await import('jose')
  const { issuer, audience } = rules
  const keys = new JwksCache(jose, rules.keys, rules.timing, world)
  await keys.open()
  const expected = {
    algorithms: ALGORITHMS,
    ...(issuer && { issuer }),
    ...(audience.length > 0 && { audience }),
  }
  return {
    close: () => keys.close(),
    async validate(token) {
      const { payload } = await jose.jwtVerify(token, keys.getKey, {
        ...expected,
        ...timeChecks(rules, world.clock),
      })
      // A token that names an audience is valid only there (RFC 7519, section 4.1.3).
      if (audience.length === 0 && payload.aud !== undefined)
        throw new Error('the token has an audience, but sasl.oauthbearer.expected.audience is not set')
      return validToken(payload, rules, world.clock)
    },
  }
}

export async function unsignedTokenValidator(
  rules: UnsignedTokenRules,
  clock: Clock,
): Promise<TokenValidator> {
  const { UnsecuredJWT } = await import('jose')
  return {
    close() {},
    async validate(token) {
      const { payload } = UnsecuredJWT.decode(token, timeChecks(rules, clock))
      const claim = payload[rules.scopeClaim]
      const scopes: unknown[] = typeof claim === 'string' ? claim.split(' ') : [claim].flat()
      const missing = rules.requiredScopes.find((scope) => !scopes.includes(scope))
      if (missing !== undefined) throw new Error(`the token lacks the scope ${missing}`)
      return validToken(payload, rules, clock)
    },
  }
}

function timeChecks({ skewMs }: ClaimRules, clock: Clock): JWTClaimVerificationOptions {
  return { currentDate: new Date(clock.wallMs()), clockTolerance: skewMs / 1_000, requiredClaims: ['exp'] }
}

function validToken(payload: JWTPayload, { subjectClaim, skewMs }: ClaimRules, clock: Clock): ValidToken {
  const subject = payload[subjectClaim]
  if (typeof subject !== 'string' || subject.trim() === '' || subject.length > SUBJECT_CHARACTERS_MAX)
    throw new Error(
      `the "${subjectClaim}" claim is not a string of 1 to ${SUBJECT_CHARACTERS_MAX} characters`,
    )
  const leftMs = 1_000 * (payload.exp ?? 0) - clock.wallMs()
  // A token that only the allowed skew keeps valid still gets a usable session.
  const lifetimeMs = Math.ceil(leftMs > 0 ? leftMs : leftMs + skewMs)
  if (lifetimeMs <= 0) throw new Error('the token has expired')
  return { subject, lifetimeMs }
}
