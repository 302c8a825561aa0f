/** Basic and bearer authentication, as `authentication.method` selects them. */

import { messageOf } from '../../../common/errors.ts'
import { readHostFile } from '../../../runtime/node/host-files.ts'
import { OAuthEndpoint } from '../../../security/sasl/oauth-endpoint.ts'
import { signedTokenValidator, type TokenValidator } from '../../../security/sasl/token-validator.ts'
import { readConfigFile, type ServiceConfig } from '../config.ts'
import type { ServiceContext } from '../service.ts'
import { HttpError } from './errors.ts'
import { PasswordFile } from './password-file.ts'

export type Credentials =
  | { readonly scheme: 'basic'; readonly username: string; readonly password: string }
  | { readonly scheme: 'bearer'; readonly token: string }

export interface Authenticator {
  /** The `WWW-Authenticate` header. */
  readonly challenge: string
  /** Resolves to the user's name. Rejects with an `HttpError`. */
  authenticate(credentials: Credentials | null): Promise<string>
  close(): void
}

const PASSWORD_FILE = 'authentication.password.file'
const JWKS_URL = 'oauthbearer.jwks.endpoint.url'
const JWKS_TIMING = { refreshMs: 3_600_000, backoffMs: 100, backoffMsMax: 10_000 }
const CLOCK_SKEW_MS = 30_000

/** Null if the header is absent or malformed. */
export function credentialsOf(authorization: string | undefined): Credentials | null {
  const [, scheme = '', value = ''] = /^(\w+) +(\S+)$/.exec(authorization ?? '') ?? []
  if (scheme.toLowerCase() === 'bearer') return { scheme: 'bearer', token: value }
  const decoded = Buffer.from(value, 'base64').toString()
  const colon = decoded.indexOf(':')
  if (scheme.toLowerCase() !== 'basic' || colon < 0) return null
  return { scheme: 'basic', username: decoded.slice(0, colon), password: decoded.slice(colon + 1) }
}

function openPasswordFile(config: ServiceConfig): PasswordFile {
  const path = config.text(PASSWORD_FILE)
  if (!path) throw new Error(`${PASSWORD_FILE}: required for BASIC. Each line is "name: password,role".`)
  try {
    return new PasswordFile(readConfigFile(path))
  } catch (error) {
    throw new Error(`${PASSWORD_FILE}: ${path}: ${messageOf(error)}`)
  }
}

function openTokenValidator({ config, log, world }: ServiceContext): Promise<TokenValidator> {
  const url = config.text(JWKS_URL)
  if (!url) throw new Error(`${JWKS_URL}: required for BEARER`)
  const rules = {
    keys: new OAuthEndpoint({ name: JWKS_URL, value: url }, { http: world.http, readFile: readHostFile }),
    timing: JWKS_TIMING,
    issuer: config.text('oauthbearer.expected.issuer'),
    audience: config.list('oauthbearer.expected.audience'),
    subjectClaim: config.text('oauthbearer.sub.claim.name') || 'sub',
    skewMs: CLOCK_SKEW_MS,
  }
  return signedTokenValidator(rules, { clock: world.clock, log })
}

/** Null if the configs turn authentication off. */
export async function openAuthenticator(context: ServiceContext): Promise<Authenticator | null> {
  const { config } = context
  const method = config.choice(['authentication.method'], ['NONE', 'BASIC', 'BEARER', 'BASIC,BEARER'], 'NONE')
  if (method === 'NONE') return null
  const realm = (config.text('authentication.realm') || 'sluice').replace(/[^\w .-]/g, '')
  const passwords = method.includes('BASIC') ? openPasswordFile(config) : null
  const roles =
    passwords === null ? [] : config.list('authentication.roles').filter((role) => !/^\*+$/.test(role))
  const tokens = method.includes('BEARER') ? await openTokenValidator(context) : null
  const unauthorized = (): HttpError => new HttpError(401, 'Unauthorized')
  return {
    challenge: `${passwords === null ? 'Bearer' : 'Basic'} realm="${realm}"`,
    async authenticate(credentials) {
      if (credentials?.scheme === 'bearer' && tokens !== null)
        return (await tokens.validate(credentials.token).catch(() => Promise.reject(unauthorized()))).subject
      const held =
        credentials?.scheme === 'basic' && passwords?.verify(credentials.username, credentials.password)
      if (!held) throw unauthorized()
      if (roles.length > 0 && !roles.some((role) => held.includes(role)))
        throw new HttpError(40301, 'The user has none of the roles in authentication.roles.')
      return credentials.username
    },
    close: () => tokens?.close(),
  }
}
