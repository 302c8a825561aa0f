/**
 * Reads the connection settings from Kafka's client properties. librdkafka's names for the credentials work too.
 * Other properties, such as a producer's, are ignored.
 */
import type { TlsClientOptions } from '../runtime/tls.ts'
import {
  JAAS_FILE_CONFIG,
  JaasFile,
  type Login,
  loginFromConfig,
  loginModuleOf,
} from './sasl/login-modules.ts'
import { type LoginWorld, oauthBearerOptions } from './sasl/oauth-login.ts'
import { passwordOptions } from './sasl/password-login.ts'
import { refusePluginClasses, type SettingLookup } from './sasl/plugin-classes.ts'
import {
  parseSaslMechanism,
  type SaslMechanism,
  type SaslOptions,
  saslMechanisms,
} from './sasl/sasl-options.ts'
import { type SecurityProtocol, securityProtocols, usesSasl, usesTls } from './security-protocol.ts'
import { clientTlsOptions } from './tls/client-options.ts'

type Properties = ReadonlyMap<string, string>

export interface ClientSettings {
  /** Separated by commas. */
  readonly bootstrap: string | undefined
  readonly ssl: TlsClientOptions | undefined
  readonly sasl: SaslOptions | undefined
}

/** A misspelling of these would connect to another cluster, or without protection. */
const CRITICAL = ['bootstrap.servers', 'security.protocol']

/** Errors name the property and never contain a secret. `jaasFile` is the JAAS file of the JVM options, if any. */
export async function clientSettings(
  properties: Properties,
  world: LoginWorld,
  jaasFile?: string,
): Promise<ClientSettings> {
  refuseMisspellings(properties)
  const get: SettingLookup = (name) => {
    const value = properties.get(name)
    return value ? { name, value } : undefined
  }
  const protocol = protocolOf(properties)
  return {
    bootstrap: get('bootstrap.servers')?.value,
    ssl: usesTls(protocol) ? await clientTlsOptions(properties, world.readFile) : undefined,
    sasl: usesSasl(protocol) ? saslOf(get, world, get(JAAS_FILE_CONFIG)?.value ?? jaasFile) : undefined,
  }
}

function refuseMisspellings(properties: Properties): void {
  const letters = (name: string): string => name.toLowerCase().replace(/[^a-z]/g, '')
  for (const name of properties.keys()) {
    const intended = CRITICAL.find((critical) => letters(name).endsWith(letters(critical)))
    if (intended !== undefined && !properties.has(intended))
      throw new Error(`${JSON.stringify(name)} is unknown; write ${intended}`)
  }
}

function protocolOf(properties: Properties): SecurityProtocol {
  const expected = `one of ${securityProtocols.join(', ')}`
  const text = properties.get('security.protocol')
  if (text === undefined) {
    // Kafka's clients would silently connect without either.
    const unused = [...properties.keys()].map((name) => /^(sasl|ssl)\./i.exec(name)?.[0]).find(Boolean)
    if (unused === undefined) return 'PLAINTEXT'
    throw new Error(
      `security.protocol is not set, so the ${unused}* properties would have no effect; set it to ${expected}`,
    )
  }
  const protocol = securityProtocols.find((known) => known === text.toUpperCase())
  if (protocol === undefined)
    throw new Error(`security.protocol: expected ${expected}, without quotes or a comment`)
  return protocol
}

function saslOf(get: SettingLookup, world: LoginWorld, jaasFile: string | undefined): SaslOptions {
  refusePluginClasses(get)
  const setting = get('sasl.mechanism') ?? get('sasl.mechanisms')
  if (setting === undefined)
    throw new Error(
      `sasl.mechanism is not set, and Kafka's default, GSSAPI (Kerberos), is not supported; set it to one of ${saslMechanisms.join(', ')}`,
    )
  const mechanism = parseSaslMechanism(setting.name, setting.value)
  const login =
    inlineLogin(get, mechanism) ??
    (jaasFile ? new JaasFile(jaasFile, world.readFile).login(['KafkaClient'], mechanism) : null)
  if (mechanism === 'OAUTHBEARER') return oauthBearerOptions(get, login, world)
  if (login !== null) return passwordOptions(mechanism, login)
  throw new Error(
    `${mechanism} needs credentials; set sasl.username and sasl.password, or sasl.jaas.config=${loginModuleOf(mechanism)} required username="NAME" password="PASSWORD";`,
  )
}

function inlineLogin(get: SettingLookup, mechanism: SaslMechanism): Login | null {
  const jaas = get('sasl.jaas.config')
  if (jaas !== undefined) return loginFromConfig(jaas.name, jaas.value, mechanism)
  const username = get('sasl.username')?.value
  const password = get('sasl.password')?.value
  if (username === undefined || password === undefined) return null
  return { origin: 'sasl.username', options: new Map(Object.entries({ username, password })) }
}
