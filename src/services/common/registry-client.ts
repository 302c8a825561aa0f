/** Connects a service to a Schema Registry, with the config names of Confluent's serializers. */

import { defineConfig, key } from '../../common/config/keys.ts'
import { RegistryClient } from '../../serde/registry/client.ts'
import type { ServiceConfig } from './config.ts'
import type { ServiceWorld } from './world.ts'

/** A caller is waiting, and can retry by itself. */
const REQUEST = { retries: 1, requestTimeoutMs: 10_000 } as const

export const REGISTRY_CLIENT_CONFIG = defineConfig(
  {
    'schema.registry.url': key.string({
      doc: 'The registry, for a service that uses one. Also `--registry`.',
      default: null,
    }),
    'schema.registry.basic.auth.user.info': key.password({
      doc: 'The login to the registry, as `USER:PASSWORD`.',
      default: null,
      aliases: ['basic.auth.user.info'],
    }),
    'schema.registry.basic.auth.credentials.source': key.choice(['URL', 'USER_INFO'], {
      doc: "Has no effect. Confluent's other sources of a login are refused.",
      default: 'URL',
      aliases: ['basic.auth.credentials.source'],
    }),
  },
  { families: { 'schema.registry.ssl.*': "Kafka's `ssl.*` configs, for the registry." } },
)

/** Null if `schema.registry.url` is not set. */
export async function registryClientOf(
  config: ServiceConfig,
  world: Pick<ServiceWorld, 'clock' | 'http'>,
): Promise<RegistryClient | null> {
  const url = config.get(REGISTRY_CLIENT_CONFIG, 'schema.registry.url')
  if (!url) return null
  const userInfo = config.getAll(REGISTRY_CLIENT_CONFIG)['schema.registry.basic.auth.user.info']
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
