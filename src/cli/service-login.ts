/** Lets a command log in to the registry, Connect or SQL with the Kafka login of its profile, as `sluice start --with` expects. */

import { ChallengeLogin } from '../admin-tools/challenge-login.ts'
import type { Terminal } from '../runtime/terminal.ts'
import type { CliContext } from './context.ts'
import { readConnection } from './context.ts'
import { warn } from './output.ts'
import {
  type ConnectionFlags,
  readServiceHosts,
  readServiceUrls,
  SERVICE_HOSTS_KEY,
  type UrlService,
} from './profile.ts'

export interface ServiceLogin {
  readonly login?: ChallengeLogin
  /** The authority of the cluster's certificates. */
  readonly ca?: string
}

/**
 * Which services may request the profile's password, besides those on this machine. Their host must also be in the
 * profile's own list or, without one, be that of a broker or of a URL in the profile.
 *
 * `local`: none. The profile is there for the brokers, and a URL elsewhere may belong to somebody else's service.
 * `named`: one with an https URL, if the profile is named by a flag of the same command.
 *
 * In both scopes, so may a service whose https URL is in the profile itself.
 */
export type LoginScope = 'local' | 'named'

const LOCAL_ADDRESS = /^(https?:\/\/)?(localhost|127\.0\.0\.1|\[::1\])(:\d+)?\/?$/
const HTTPS_URL_WITHOUT_LOGIN = /^https:\/\/[^@,]+$/

export function isLocalAddress(address: string): boolean {
  return LOCAL_ADDRESS.test(address)
}

/** If the cluster is elsewhere, the service on this machine may belong to another one. Throws if flags select that cluster. */
async function checkDefaultService(
  context: CliContext,
  flags: ConnectionFlags,
  flag: string,
  url: string,
): Promise<void> {
  const { bootstrap } = await readConnection(context, flags)
  if (bootstrap.some(isLocalAddress)) return

  const message = `the brokers are at ${bootstrap.join()}, so the service at ${url} may not be theirs; name theirs with ${flag} URL`
  if ((flags.bootstrap ?? flags.commandConfig ?? flags.profile) !== undefined) throw new Error(message)
  // Released versions accept a cluster that only variables select.
  warn(context.terminal, message)
}

const SERVICE_FLAGS = { registry: '--registry', connect: '--connect', sql: '--server' } as const

export function profileUrls(
  { terminal, world }: CliContext,
  flags: ConnectionFlags,
): ReturnType<typeof readServiceUrls> {
  return readServiceUrls(flags, terminal.environment, { readFile: () => null, ...world })
}

/** The URL of a service that no flag and no variable names: the profile's, or else `preset`. */
export async function defaultServiceUrl(
  context: CliContext,
  flags: ConnectionFlags,
  service: UrlService,
  preset: string,
  scope: LoginScope,
): Promise<string> {
  const own = profileUrls(context, flags)[service]
  const url = own ?? preset
  const overridesBrokers = (flags.bootstrap ?? context.terminal.environment.SLUICE_BOOTSTRAP) !== undefined
  if (scope === 'named' && isLocalAddress(url) && (own === undefined || overridesBrokers))
    await checkDefaultService(context, flags, SERVICE_FLAGS[service], url)
  return url
}

/** An entry is a host, or a host and a port. `localhost` stands for every loopback address. */
function listsHost(entries: readonly string[], url: URL): boolean {
  const port = url.port || (url.protocol === 'https:' ? '443' : '80')
  const names = isLocalAddress(url.hostname) ? [url.hostname, 'localhost'] : [url.hostname]
  return names.some((name) => entries.includes(name) || entries.includes(`${name}:${port}`))
}

function hostOf(address: string): string {
  return address.replace(/^\w+:\/\/|(:\d+)?(\/[^/].*|\/)?$/g, '').toLowerCase()
}

function maySendPassword(terminal: Terminal, serviceHosts: readonly string[], url: URL): boolean {
  if (listsHost(serviceHosts, url)) return true
  warn(
    terminal,
    `${url.host} gets no password, because the profile's ${SERVICE_HOSTS_KEY} does not list it; if you trust it, add ${url.hostname}`,
  )
  return false
}

/** Empty if `url` has a login of its own, or is outside `scope`. */
export async function serviceLogin(
  context: CliContext,
  flags: ConnectionFlags,
  url: string,
  scope: LoginScope,
): Promise<ServiceLogin> {
  const isNamed = (): boolean =>
    (scope === 'named' && (flags.commandConfig ?? flags.profile) !== undefined) ||
    Object.values(profileUrls(context, flags)).includes(url)
  if (!isLocalAddress(url) && !(HTTPS_URL_WITHOUT_LOGIN.test(url) && isNamed())) return {}

  const { sasl, ssl, bootstrap } = await readConnection(context, flags)
  const ca = url.startsWith('https:') && typeof ssl === 'object' ? ssl.ca : undefined
  const trust = ca === undefined ? {} : { ca }
  if (sasl === undefined || !('password' in sasl)) return trust

  const { terminal, world } = context
  const ownUrls = Object.values(profileUrls(context, flags)).flatMap((own) => own ?? [])
  const listed = await readServiceHosts(flags, terminal.environment, { readFile: () => null, ...world })
  const serviceHosts = listed ?? ['localhost', ...[...bootstrap, ...ownUrls].map(hostOf)]
  const { username, password } = sasl
  const authorization = `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`
  const login = new ChallengeLogin((challenger) =>
    maySendPassword(terminal, serviceHosts, challenger) ? authorization : null,
  )
  return { ...trust, login }
}
