/** Connects a service to a Schema Registry, with the config names of Confluent's serializers. */

import { RegistryClient } from '../../serde/registry/client.ts'
import type { ServiceConfig } from './config.ts'
import type { ServiceWorld } from './world.ts'

/** A caller is waiting, and can retry by itself. */
const REQUEST = { retries: 1, requestTimeoutMs: 10_000 } as const

/** Null if `schema.registry.url` is not set. */
export async function registryClientOf(
  config: ServiceConfig,
  world: Pick<ServiceWorld, 'clock' | 'http'>,
): Promise<RegistryClient | null> {
  const url = config.text('schema.registry.url')
  if (!url) return null
  config.choice(
    ['schema.registry.basic.auth.credentials.source', 'basic.auth.credentials.source'],
    ['URL', 'USER_INFO'],
    'URL',
  )
  const userInfo = config.text('schema.registry.basic.auth.user.info', 'basic.auth.user.info')
  const [, username, password = ''] = /^([^:]*):(.*)$/s.exec(userInfo ?? '') ?? []
  if (userInfo && username === undefined)
    throw new Error('schema.registry.basic.auth.user.info: expected USER:PASSWORD')
  const tls = config.section('schema.registry.', /^ssl\./)
  return new RegistryClient(
    {
      ...REQUEST,
      url,
      auth: username === undefined ? undefined : { username, password },
      ssl: tls.size === 0 ? undefined : await config.loadTls(tls),
    },
    world,
  )
}
