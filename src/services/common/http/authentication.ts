/** Basic, bearer and Kafka authentication, as `authentication.method` selects them. */

import type { ConfigOf } from '../../../common/config/keys.ts'
import { messageOf } from '../../../common/errors.ts'
import { readHostFile } from '../../../runtime/node/files/host-files.ts'
import { OAuthEndpoint } from '../../../security/sasl/oauth-endpoint.ts'
import { signedTokenValidator, type TokenValidator } from '../../../security/sasl/token-validator.ts'
import { readConfigFile, type ServiceConfig } from '../config.ts'
import { type Credentials, callerMechanismOf, KafkaLogins, type Lease, Login } from '../security/logins.ts'
import { Rights } from '../security/rights.ts'
import type { KafkaConnection, ServiceContext } from '../service.ts'
import type { HttpCaller } from './caller.ts'
import { HttpError } from './errors.ts'
import { PasswordFile } from './password-file.ts'
import { SERVER_CONFIG } from './server-config.ts'

export interface Authenticator {
  /** The `WWW-Authenticate` header. */
  readonly challenge: string
  /** Rejects with an `HttpError` if the credentials are wrong. */
  authenticate(credentials: Credentials | null): Promise<Lease<HttpCaller>>
  close(): void | Promise<void>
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
  const path = config.get(SERVER_CONFIG, PASSWORD_FILE)
  if (!path) throw new Error(`${PASSWORD_FILE}: required for BASIC. Each line is "name: password,role".`)
  try {
    return new PasswordFile(readConfigFile(path))
  } catch (error) {
    throw new Error(`${PASSWORD_FILE}: ${path}: ${messageOf(error)}`)
  }
}

function openTokenValidator({ config, log, world }: ServiceContext): Promise<TokenValidator> {
  const url = config.get(SERVER_CONFIG, JWKS_URL)
  if (!url) throw new Error(`${JWKS_URL}: required for BEARER`)
  const rules = {
    keys: new OAuthEndpoint({ name: JWKS_URL, value: url }, { http: world.http, readFile: readHostFile }),
    timing: JWKS_TIMING,
    issuer: config.get(SERVER_CONFIG, 'oauthbearer.expected.issuer') ?? undefined,
    audience: [...config.get(SERVER_CONFIG, 'oauthbearer.expected.audience')],
    subjectClaim: config.get(SERVER_CONFIG, 'oauthbearer.sub.claim.name'),
    skewMs: CLOCK_SKEW_MS,
  }
  return signedTokenValidator(rules, { clock: world.clock, log })
}

function openKafkaLogins(
  { config, world }: ServiceContext,
  connection: KafkaConnection | undefined,
): KafkaLogins {
  if (connection?.sasl === undefined)
    throw new Error(
      "authentication.method: callers can log in to Kafka only if the service does so with SASL. Choose BASIC or BEARER, or NONE to let every caller act with the service's rights.",
    )

  const clientId = 'sluice-caller'
  const mechanism =
    config.get(SERVER_CONFIG, 'authentication.sasl.mechanism') ?? callerMechanismOf(connection)
  const open = (own: KafkaConnection, identity: string): Login => new Login(world, own, identity, clientId)
  return new KafkaLogins(world, { connection, mechanism, open })
}

/** The header with which a service logs in to another, from a config of the form USER:PASSWORD. */
export function basicAuthorizationOf(config: ServiceConfig, name: string): string | undefined {
  const userInfo = config.text(name)
  if (!userInfo) return undefined
  if (!userInfo.includes(':')) throw new Error(`${name}: expected USER:PASSWORD`)
  return `Basic ${Buffer.from(userInfo).toString('base64')}`
}

type AuthenticationMethod = ConfigOf<typeof SERVER_CONFIG>['authentication.method']

/** `preset` replaces the entry's default. */
export function authenticationMethodOf(
  config: ServiceConfig,
  preset?: AuthenticationMethod,
): AuthenticationMethod {
  if (preset !== undefined && config.text('authentication.method') === undefined) return preset
  return config.get(SERVER_CONFIG, 'authentication.method')
}

/** `connection` is the service's own. */
export async function openAuthenticator(
  context: ServiceContext,
  method: Exclude<AuthenticationMethod, 'NONE'>,
  connection: KafkaConnection | undefined,
): Promise<Authenticator> {
  const { config } = context
  const realm = config.get(SERVER_CONFIG, 'authentication.realm').replace(/[^\w .-]/g, '')
  if (method === 'KAFKA') {
    const logins = openKafkaLogins(context, connection)
    return {
      challenge: `Basic realm="${realm}"`,
      authenticate: (credentials) => logins.acquire(credentials),
      close: () => logins.close(),
    }
  }

  const passwords = method.includes('BASIC') ? openPasswordFile(config) : null
  const roles =
    passwords === null
      ? []
      : config.get(SERVER_CONFIG, 'authentication.roles').filter((role) => !/^\*+$/.test(role))
  const tokens = method.includes('BEARER') ? await openTokenValidator(context) : null
  const unauthorized = (): HttpError => new HttpError(401, 'Unauthorized')
  const named = (name: string): Lease<HttpCaller> => ({
    login: { identity: `user ${name}`, rights: Rights.UNRESTRICTED },
    release() {},
  })
  return {
    challenge: `${passwords === null ? 'Bearer' : 'Basic'} realm="${realm}"`,
    async authenticate(credentials) {
      if (credentials?.scheme === 'bearer' && tokens !== null)
        return named(
          (await tokens.validate(credentials.token).catch(() => Promise.reject(unauthorized()))).subject,
        )
      const held =
        credentials?.scheme === 'basic' && passwords?.verify(credentials.username, credentials.password)
      if (!held) throw unauthorized()
      if (roles.length > 0 && !roles.some((role) => held.includes(role)))
        throw new HttpError(40301, 'The user has none of the roles in authentication.roles.')
      return named(credentials.username)
    },
    close: () => tokens?.close(),
  }
}
