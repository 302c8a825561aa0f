/** The defaults of a service that runs beside others, under `sluice start --with` or in the Compose file of a secure cluster. */
import { isContainerImage } from '../broker/config/sources/container-defaults.ts'
import { defaultPortOf, type ServiceName, type ServiceOptions } from '../cli/services/services.ts'
import type { Terminal } from '../runtime/terminal.ts'
import type { KafkaConnection } from '../services/common/service.ts'
import { trustStoreConfigsOf } from '../services/common/tls-reloader.ts'

type Configs = [name: string, value: string][]

/** `prefix` names another service, whose URL a flag has given. It logs its callers in to Kafka too, with a certificate of the same CA. */
function loginFor(prefix: string, url: string, { sasl, ssl }: KafkaConnection): Configs {
  const configs: Configs = []
  if (sasl !== undefined && 'password' in sasl)
    configs.push([`${prefix}basic.auth.user.info`, `${sasl.username}:${sasl.password}`])
  if (!url.startsWith('https:') || typeof ssl !== 'object' || ssl.ca === undefined) return configs

  // A file is reloaded when it changes.
  const trustStore = trustStoreConfigsOf(ssl) ?? [
    ['ssl.truststore.type', 'PEM'],
    ['ssl.truststore.certificates', ssl.ca],
  ]
  for (const [name, value] of trustStore) configs.push([prefix + name, value])
  return configs
}

export function serviceDefaults(
  name: ServiceName,
  { usesKafkaLogins, serviceUrls, connection }: ServiceOptions,
  environment: Terminal['environment'],
): Configs {
  const logins = usesKafkaLogins
    ? serviceUrls.flatMap(([config, url]) => loginFor(config.replace(/url$/, ''), url, connection))
    : []
  if (environment.SLUICE_SUPERVISED !== 'true' || !isContainerImage(environment)) return logins

  // A published port does not reach the container's loopback.
  return [
    ...logins,
    ['listeners', `0.0.0.0:${defaultPortOf(name)}`],
    ['host.name', '127.0.0.1'],
    ['allowed.hosts', 'localhost'],
  ]
}
