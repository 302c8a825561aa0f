/** A client's OAUTHBEARER credentials from Kafka's configs: a token endpoint, a token file, or an unsigned token. */
import type { Clock } from '../../runtime/clock.ts'
import { ClientCredentialsGrant } from './client-credentials-grant.ts'
import type { Login } from './login-modules.ts'
import { type EndpointAccess, OAuthEndpoint } from './oauth-endpoint.ts'
import type { SettingLookup } from './plugin-classes.ts'
import { SaslError } from './sasl-error.ts'
import type { OAuthBearerOptions } from './sasl-options.ts'

type JaasOptions = Login['options']
type TokenSource = () => Promise<string>

export interface LoginWorld extends EndpointAccess {
  readonly clock: Clock
}

const TOKEN_ENDPOINT = 'sasl.oauthbearer.token.endpoint.url'
const UNSECURED_LIFETIME_SECONDS = 3_600

export function oauthBearerOptions(
  get: SettingLookup,
  login: Login | null,
  world: LoginWorld,
): OAuthBearerOptions {
  const options: JaasOptions = login?.options ?? new Map()
  const token = endpointSource(get, options, world) ?? unsecuredSource(options, world.clock)
  if (token === null)
    throw new Error(
      `${TOKEN_ENDPOINT}: an OAUTHBEARER login needs a token endpoint or a token file, or unsecuredLoginStringClaim_sub in sasl.jaas.config`,
    )
  const extensions = Object.fromEntries([
    ...withPrefix(options, 'extension_'),
    ...withPrefix(options, 'unsecuredLoginExtension_'),
  ])
  return { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: await token(), extensions }) }
}

function withPrefix(options: JaasOptions, prefix: string): [string, string][] {
  return [...options]
    .filter(([name]) => name.startsWith(prefix))
    .map(([name, value]) => [name.slice(prefix.length), value])
}

function endpointSource(get: SettingLookup, options: JaasOptions, world: LoginWorld): TokenSource | null {
  const url = get(TOKEN_ENDPOINT)
  if (url === undefined) return null
  const endpoint = new OAuthEndpoint(url, world)
  // Another process renews the file, so it is read for every login.
  if (endpoint.isFile)
    return () =>
      endpoint.read().catch((error: Error) => {
        throw new SaslError(`cannot read the token file ${endpoint.location}: ${error.message}`)
      })
  // The second names are librdkafka's.
  const credential = (name: string): string | undefined =>
    (get(`sasl.oauthbearer.client.credentials.${name}`) ?? get(`sasl.oauthbearer.${name}`))?.value
  const clientId = credential('client.id') ?? options.get('clientId')
  const clientSecret = credential('client.secret') ?? options.get('clientSecret')
  if (!clientId || !clientSecret)
    throw new Error(
      `${url.name} needs sasl.oauthbearer.client.credentials.client.id and .client.secret, or clientId and clientSecret in sasl.jaas.config`,
    )
  const scope = get('sasl.oauthbearer.scope')?.value ?? options.get('scope')
  const encodesHeader = get('sasl.oauthbearer.header.urlencode')?.value.toLowerCase() === 'true'
  const grant = new ClientCredentialsGrant(
    endpoint,
    { clientId, clientSecret, scope, encodesHeader },
    world.clock,
  )
  return () => grant.token()
}

/** Kafka's unsigned tokens for development (KIP-255). */
function unsecuredSource(options: JaasOptions, clock: Clock): TokenSource | null {
  const claims = [
    ...withPrefix(options, 'unsecuredLoginStringClaim_'),
    ...withPrefix(options, 'unsecuredLoginNumberClaim_').map(([name, text]) => [name, Number(text)]),
    // The first character of a list is its separator.
    ...withPrefix(options, 'unsecuredLoginListClaim_').map(([name, text]) => [
      name,
      text.split(text.charAt(0)).slice(1),
    ]),
  ]
  if (claims.length === 0) return null
  const lifetimeSeconds = Number(options.get('unsecuredLoginLifetimeSeconds') ?? UNSECURED_LIFETIME_SECONDS)
  if (!(lifetimeSeconds > 0))
    throw new Error('sasl.jaas.config: unsecuredLoginLifetimeSeconds is not a positive number')
  const encode = (part: object): string => Buffer.from(JSON.stringify(part)).toString('base64url')
  return async () => {
    const iat = Math.floor(clock.wallMs() / 1_000)
    return `${encode({ alg: 'none' })}.${encode({ ...Object.fromEntries(claims), iat, exp: iat + lifetimeSeconds })}.`
  }
}
