/** The config files that `sluice security` writes. Kafka's tools can read the properties files too. */
import { parseProperties } from '../../common/config/properties.ts'
import { SERVICE_HOSTS_KEY, SERVICE_URL_KEYS, type UrlService } from '../profile.ts'
import { containerPorts, INSTALLED_DIRECTORY, type NodeLayout } from './cluster-layout.ts'

export const ADMIN = 'admin'
/** All nodes have this common name, so that adding one changes no `super.users`. */
export const NODE_NAME = 'sluice-node'
/** The user as which the services of a Compose cluster log in. */
export const SERVICES_USER = 'sluice-services'
/** The common name of their certificate, which has no rights. */
export const SERVICE_NAME = 'sluice-service'
export const MECHANISM = 'SCRAM-SHA-512'

export type Configs = Readonly<Record<string, string>>

/** Java reads properties as ISO-8859-1, so other characters are escaped. */
function propertyLine(name: string, value: string): string {
  const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  return `${name}=${value.replace(/[^ -~]|\\/g, escaped)}`
}

export function section(comment: string, configs: Configs): string {
  const lines = Object.entries(configs).map(([name, value]) => `${propertyLine(name, value)}\n`)
  return `# ${comment}\n${lines.join('')}`
}

function trustStore(directory: string): Configs {
  return { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': `${directory}/ca.pem` }
}

function keyStore(path: string): Configs {
  return { 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': path }
}

/** `credentials` has an entry of `sasl.scram.initial.users` for each super user. */
export function serverProperties({ configs, runtimeDirectory }: NodeLayout, credentials: Configs): string {
  const superUsers = [...Object.keys(credentials), `CN=${NODE_NAME}`].map((name) => `User:${name}`)
  return [
    section('Clients log in with SASL over TLS. Nodes use mutual TLS on REPLICATION and CONTROLLER.', {
      ...configs,
      'inter.broker.listener.name': 'REPLICATION',
      'controller.listener.names': 'CONTROLLER',
    }),
    section('A running node reloads these files when they change.', {
      ...keyStore(`${runtimeDirectory}/node.pem`),
      ...trustStore(runtimeDirectory),
      'listener.name.replication.ssl.client.auth': 'required',
    }),
    section('Both mechanisms accept the users of `sluice user`.', {
      'sasl.enabled.mechanisms': `${MECHANISM},PLAIN`,
      'sasl.plain.scram.users.enable': 'true',
    }),
    section('The initial users are created only at the first start of a cluster.', {
      'sasl.scram.initial.users': Object.values(credentials).join(';'),
    }),
    section('Everyone except these principals needs ACLs.', {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': superUsers.join(';'),
    }),
  ].join('\n')
}

export function jaasLogin(user: string, password: string): string {
  return `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`
}

export function scramLogin(directory: string, bootstrap: string, user: string, password: string): Configs {
  return {
    'bootstrap.servers': bootstrap,
    'security.protocol': 'SASL_SSL',
    ...trustStore(directory),
    'sasl.mechanism': MECHANISM,
    'sasl.jaas.config': jaasLogin(user, password),
  }
}

/** The value of `sluice.service.hosts` for services that run beside these brokers. */
export function serviceHostsOf(bootstrap: string): string {
  return [...new Set(bootstrap.split(',').map((address) => address.replace(/:\d+$/, '')))].join()
}

export function adminProperties(
  directory: string,
  bootstrap: string,
  password: string,
  serviceUrls: Partial<Record<UrlService, string>> = {},
): string {
  const login = scramLogin(directory, bootstrap, ADMIN, password)
  const urls = Object.entries(serviceUrls).map(([service, url]) => [
    SERVICE_URL_KEYS[service as UrlService],
    url,
  ])
  const urlHosts = Object.values(serviceUrls).map((url) => new URL(url).host)
  return [
    section("The administrator's login, for --command-config of sluice and of Kafka's tools.", login),
    section('sluice sends the password to a registry, Connect or SQL only on these hosts.', {
      [SERVICE_HOSTS_KEY]: serviceHostsOf([bootstrap, ...urlHosts].join()),
    }),
    ...(urls.length === 0 ? [] : [section('Where sluice finds the services.', Object.fromEntries(urls))]),
  ].join('\n')
}

export function servicesProperties(nodes: readonly NodeLayout[], password: string): string {
  const bootstrap = nodes.map(({ hosts: [host] }) => `${host}:${containerPorts.clients}`).join()
  const login = scramLogin(INSTALLED_DIRECTORY, bootstrap, SERVICES_USER, password)
  return section("The services' login. They use it only as far as a caller's own rights go.", login)
}

export function certificateClientProperties(directory: string, keyStorePath: string): string {
  return section('For an SSL listener that requests client certificates.', {
    'security.protocol': 'SSL',
    ...keyStore(keyStorePath),
    ...trustStore(directory),
  })
}

/** `configs` are the node's. */
export function nodeClientProperties(configs: Configs): string {
  const [, port] = /REPLICATION:\/\/[^,]*:(\d+)/.exec(configs.listeners ?? '') ?? []
  return section("For commands on the node, or in its container: they log in with the node's certificate.", {
    'bootstrap.servers': `localhost:${port}`,
    'security.protocol': 'SSL',
    ...keyStore(`${INSTALLED_DIRECTORY}/node.pem`),
    ...trustStore(INSTALLED_DIRECTORY),
  })
}

/** Keeps the comments and the other lines. A null value removes its key, and a new key is appended. */
export function withProperties(text: string, changes: Readonly<Record<string, string | null>>): string {
  const lines: (string | null)[] = text.replace(/[\r\n]+$/, '').split(/\r*\n|\r/)
  const properties = parseProperties(text)
  for (const [name, value] of Object.entries(changes)) {
    const indexes = properties.filter(({ key }) => key === name).map(({ line }) => line - 1)
    for (let index of indexes) {
      // An odd number of final backslashes continues the value in the next line.
      while (/(?<!\\)(\\\\)*\\$/.test(lines[index] ?? '')) lines[index++] = null
      lines[index] = null
    }
    if (value !== null) lines[indexes.at(-1) ?? lines.length] = propertyLine(name, value)
  }
  return `${lines.filter((line) => line !== null).join('\n')}\n`
}
