/** Reads where another service is, and how the console logs in to it. */

import type { ServerAddress } from '../../runtime/http-client.ts'
import type { ServiceConfig } from '../common/config.ts'
import { basicAuthorizationOf } from '../common/http/authentication.ts'
import { CONSOLE_CONFIG } from './config.ts'

/** Null if `NAME.url` is not set. */
export async function loadServiceAddress(
  config: ServiceConfig,
  name: 'connect' | 'sql',
  usualPort: number,
): Promise<ServerAddress | null> {
  const address = config.get(CONSOLE_CONFIG, `${name}.url`)
  if (!address) return null
  const url = /^https?:\/\/[^,]+$/.test(address) && URL.canParse(address) ? new URL(address) : null
  if (url === null || url.username || url.password)
    throw new Error(
      `${name}.url: expected one URL such as http://localhost:${usualPort}. A login goes in ${name}.basic.auth.user.info`,
    )
  // With an http URL they stay unread, which refuses the start.
  const settings = url.protocol === 'https:' ? config.section(`${name}.`, /^ssl\./) : new Map()
  return {
    url: url.origin + url.pathname,
    authorization: basicAuthorizationOf(config, `${name}.basic.auth.user.info`),
    tls: settings.size > 0 ? await config.loadTls(settings) : undefined,
  }
}
