/** What every service receives and returns, and how it connects to Kafka. */

import type { ClusterOptions } from '../../client/internal.ts'
import { defineConfig, key } from '../../common/config/keys.ts'
import { closeQuietly, Resources } from '../../common/resources.ts'
import type { Log } from '../../runtime/log.ts'
import { readHostFile } from '../../runtime/node/files/host-files.ts'
import { clientSettings } from '../../security/client-properties.ts'
import type { ServiceConfig } from './config.ts'
import type { ServiceWorld } from './world.ts'

export type KafkaConnection = Pick<ClusterOptions, 'bootstrap' | 'ssl' | 'sasl'>

export function hasCredentials(connection: KafkaConnection | undefined): boolean {
  const { sasl, ssl } = connection ?? {}
  return sasl !== undefined || (typeof ssl === 'object' && ssl.key !== undefined)
}

export interface ServiceContext {
  readonly config: ServiceConfig
  readonly log: Log
  readonly world: ServiceWorld
  /** For what the configs leave unset. It comes from the command line's `--bootstrap` and profile. */
  readonly connection: KafkaConnection
  /** The files from which the process has read its configs and its login. */
  readonly configFiles?: readonly string[]
  /** If the service has a Kafka login, `authentication.method` defaults to KAFKA. */
  readonly usesKafkaLogins?: boolean
}

export interface RunningService extends AsyncDisposable {
  /** Of the first listener, with the port that was bound. */
  readonly url: string
  /** `HOST:PORT` of every listener. */
  readonly addresses: readonly string[]
  /** Rejects if the service can no longer work. It never resolves. */
  readonly failure: Promise<never>
  /** Finishes the requests in progress, and leaves its groups. */
  close(): Promise<void>
}

export interface ServiceDefinition {
  /** Such as `SCHEMA_REGISTRY_`. */
  readonly environmentPrefix: string
  /** The config that `--bootstrap` sets. */
  readonly bootstrapConfig: string
  start(context: ServiceContext): Promise<RunningService>
}

/** Each service has it under its own prefix. */
export const BOOTSTRAP_CONFIG = defineConfig({
  'bootstrap.servers': key.list({
    doc: "The cluster. Also `--bootstrap`. The default is the profile's, or else `localhost:9092`.",
    default: [],
  }),
})

export function bootstrapOf(
  config: ServiceConfig,
  prefix: string,
  preset: KafkaConnection,
): KafkaConnection['bootstrap'] {
  const configured = config.get(BOOTSTRAP_CONFIG, 'bootstrap.servers', prefix)
  return configured.length > 0
    ? configured.map((address) => address.replace(/^\w+:\/\//, ''))
    : preset.bootstrap
}

/** `prefix` precedes Kafka's client properties, as in `kafkastore.security.protocol`. `omitsLogin` is for a service whose callers log in. */
export async function kafkaConnection(
  { config, connection, world }: Omit<ServiceContext, 'log'>,
  prefix: string,
  bootstrapPrefix = prefix,
  { omitsLogin = false } = {},
): Promise<KafkaConnection> {
  const properties = config.section(
    prefix,
    omitsLogin ? /^(security\.protocol$|ssl\.)/ : /^(security\.protocol$|ssl\.|sasl\.)/,
  )
  const protocol = properties.get('security.protocol')
  if (omitsLogin && protocol !== undefined)
    properties.set('security.protocol', protocol.replace(/^SASL_/i, ''))
  const { ssl, sasl } =
    properties.size === 0
      ? connection
      : await clientSettings(properties, { ...world, readFile: readHostFile }).catch((error: Error) => {
          throw new Error(`${prefix}*: ${error.message}`)
        })
  if (typeof ssl === 'object') config.addTls(ssl)

  return {
    bootstrap: bootstrapOf(config, bootstrapPrefix, connection),
    ssl,
    sasl: omitsLogin ? undefined : sasl,
  }
}

export async function runService(
  open: (resources: Resources) => Promise<Pick<RunningService, 'url' | 'addresses' | 'failure'>>,
): Promise<RunningService> {
  const resources = new Resources()
  const close = (): Promise<void> => resources.close()
  try {
    return { ...(await open(resources)), close, [Symbol.asyncDispose]: close }
  } catch (error) {
    await closeQuietly(resources)
    throw error
  }
}
