/** Validates OAUTHBEARER tokens: signed ones against a JWKS (KIP-768), or unsigned ones where the operator chose that (KIP-255). */
import type { JWTClaimVerificationOptions, JWTPayload } from 'jose'
import type { World } from '../../../runtime/world.ts'
import { type EndpointAccess, OAuthEndpoint } from '../../../security/sasl/oauth-endpoint.ts'
import { kafkaClassName } from '../../../security/sasl/plugin-classes.ts'
import { configList } from '../../config/config-list.ts'
import { type Jose, JwksCache } from './jwks-cache.ts'
import type { MechanismSettings } from './sasl-settings.ts'

export interface ValidToken {
  readonly subject: string
  readonly lifetimeMs: number
}

export interface TokenValidator {
  /** Rejects with a reason for the audit log, which never contains the token. */
  validate(token: string): Promise<ValidToken>
  close(): void
}

type ValidatorWorld = Pick<World, 'clock' | 'log'> & EndpointAccess

/** With an HMAC algorithm, anyone could sign a token with the public key. */
const ALGORITHMS = ['RS', 'PS', 'ES']
  .flatMap((family) => [256, 384, 512].map((bits) => family + bits))
  .concat('EdDSA', 'Ed25519')
const JWKS_URL = 'sasl.oauthbearer.jwks.endpoint.url'
const HANDLER = 'sasl.server.callback.handler.class'
const UNSECURED_HANDLER = 'OAuthBearerUnsecuredValidatorCallbackHandler'
const SUBJECT_CHARACTERS_MAX = 1_024

export async function openTokenValidator(
  settings: MechanismSettings,
  world: ValidatorWorld,
): Promise<TokenValidator> {
  const jose = await import('jose')
  const isUnsecured = kafkaClassName(settings.get(HANDLER)) === UNSECURED_HANDLER
  return isUnsecured ? unsecuredValidator(jose, settings, world) : signedValidator(jose, settings, world)
}

async function signedValidator(
  jose: Jose,
  settings: MechanismSettings,
  world: ValidatorWorld,
): Promise<TokenValidator> {
  const url = settings.get(JWKS_URL)
  if (url === undefined)
    throw new Error(
      `${JWKS_URL}: listener ${settings.listener} enables OAUTHBEARER and needs the keys of the identity provider. To accept unsigned tokens in development, set ${settings.prefix}${HANDLER}=${UNSECURED_HANDLER}`,
    )
  const issuer = settings.get('sasl.oauthbearer.expected.issuer')?.value
  const audience = configList(settings.get('sasl.oauthbearer.expected.audience')?.value)
  const subjectClaim = settings.get('sasl.oauthbearer.sub.claim.name')?.value ?? 'sub'
  const skewMs = 1_000 * settings.integer('sasl.oauthbearer.clock.skew.seconds', 0)
  const timing = {
    refreshMs: settings.integer('sasl.oauthbearer.jwks.endpoint.refresh.ms', 1),
    backoffMs: settings.integer('sasl.oauthbearer.jwks.endpoint.retry.backoff.ms', 1),
    backoffMsMax: settings.integer('sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms', 1),
  }
  const endpoint = new OAuthEndpoint(url, world)
  const keys = new JwksCache(jose, endpoint, timing, world)
  await keys.open().catch((error: Error) => {
    throw new Error(`${url.name}: cannot use ${endpoint.location}: ${error.message}`)
  })
  if (issuer === undefined)
    world.log.warn(
      `Listener ${settings.listener} accepts tokens of any issuer with these keys; set sasl.oauthbearer.expected.issuer`,
    )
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
        ...timeChecks(world, skewMs),
      })
      // A token that names an audience is valid only there (RFC 7519, section 4.1.3).
      if (audience.length === 0 && payload.aud !== undefined)
        throw new Error('the token has an audience, but sasl.oauthbearer.expected.audience is not set')
      return validToken(payload, subjectClaim, world, skewMs)
    },
  }
}

function unsecuredValidator(jose: Jose, settings: MechanismSettings, world: ValidatorWorld): TokenValidator {
  const option = (name: string): string | undefined =>
    login?.options.get(`unsecuredValidator${name}`)?.trim() || undefined
  const login = settings.login()
  const subjectClaim = option('PrincipalClaimName') ?? 'sub'
  const scopeClaim = option('ScopeClaimName') ?? 'scope'
  const requiredScopes = option('RequiredScope')?.split(/\s+/) ?? []
  const skewMs = Number(option('AllowableClockSkewMs') ?? 0)
  if (!(skewMs >= 0))
    throw new Error(`${login?.origin}: unsecuredValidatorAllowableClockSkewMs is not a number`)
  world.log.warn(
    `Listener ${settings.listener} accepts unsigned OAUTHBEARER tokens: any client can log in as any user`,
  )
  return {
    close() {},
    async validate(token) {
      const { payload } = jose.UnsecuredJWT.decode(token, timeChecks(world, skewMs))
      const claim = payload[scopeClaim]
      const scopes: unknown[] = typeof claim === 'string' ? claim.split(' ') : [claim].flat()
      const missing = requiredScopes.find((scope) => !scopes.includes(scope))
      if (missing !== undefined) throw new Error(`the token lacks the scope ${missing}`)
      return validToken(payload, subjectClaim, world, skewMs)
    },
  }
}

function timeChecks({ clock }: ValidatorWorld, skewMs: number): JWTClaimVerificationOptions {
  return { currentDate: new Date(clock.wallMs()), clockTolerance: skewMs / 1_000, requiredClaims: ['exp'] }
}

function validToken(
  payload: JWTPayload,
  subjectClaim: string,
  { clock }: ValidatorWorld,
  skewMs: number,
): ValidToken {
  const subject = payload[subjectClaim]
  if (typeof subject !== 'string' || subject.trim() === '' || subject.length > SUBJECT_CHARACTERS_MAX)
    throw new Error(
      `the "${subjectClaim}" claim is not a string of 1 to ${SUBJECT_CHARACTERS_MAX} characters`,
    )
  const leftMs = 1_000 * (payload.exp ?? 0) - clock.wallMs()
  // A token that only the allowed skew keeps valid still gets a usable session.
  const lifetimeMs = Math.ceil(leftMs > 0 ? leftMs : leftMs + skewMs)
  if (lifetimeMs <= 0) throw new Error('the token has expired')
  return { subject, lifetimeMs: Math.min(lifetimeMs, Number.MAX_SAFE_INTEGER) }
}
