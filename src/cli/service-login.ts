/** Lets a command log in to the registry, Connect or SQL with the Kafka login of its profile, as `sluice start --with` expects. */
import type { CliContext } from './context.ts'
import { type ConnectionFlags, connectionOptions } from './profile.ts'

export interface ServiceLogin {
  readonly auth?: { readonly username: string; readonly password: string }
  readonly authorization?: string
  /** The authority of the cluster's certificates. */
  readonly ca?: string
}

const LOCAL_URL = /^https?:\/\/(localhost|127\.0\.0\.1|\[::1\])(:\d+)?\/?$/

/** Empty unless `url` names this machine and has no login, because a URL elsewhere may belong to somebody else's service. */
export async function serviceLogin(
  { terminal, world }: CliContext,
  flags: object,
  url: string,
): Promise<ServiceLogin> {
  if (!LOCAL_URL.test(url)) return {}
  const { sasl, ssl } = await connectionOptions(flags as ConnectionFlags, terminal.environment, {
    readFile: () => null,
    ...world,
  })
  const ca = url.startsWith('https:') && typeof ssl === 'object' ? ssl.ca : undefined
  const trust = ca === undefined ? {} : { ca }
  if (sasl === undefined || !('password' in sasl)) return trust

  const { username, password } = sasl
  const authorization = `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`
  return { ...trust, auth: { username, password }, authorization }
}
