/** Finds and reads the client properties of a command: a `--command-config` file, or a named profile. */

import type { ClusterOptions } from '../client/internal.ts'
import { parseProperties } from '../common/config/properties.ts'
import { messageOf } from '../common/errors.ts'
import { closestName } from '../common/options.ts'
import { decodeText } from '../common/text-file.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { type ClientSettings, clientSettings } from '../security/client-properties.ts'
import { jaasFileIn } from '../security/sasl/login-modules.ts'
import type { LoginWorld } from '../security/sasl/oauth-login.ts'
import { warn } from './output.ts'

export interface ConnectionFlags {
  readonly bootstrap?: string | undefined
  readonly commandConfig?: readonly string[] | undefined
  readonly profile?: string | undefined
}

type Environment = Terminal['environment']

interface PropertiesFile {
  /** A later file overrides an earlier one. */
  readonly paths: readonly string[]
  /** Relative paths in a profile start at its directory. In a `--command-config` file they start where Kafka's do. */
  readonly baseDirectory: string | null
}

/** A file of client properties names no cluster, so its address comes from elsewhere. */
interface Fallback {
  readonly message: string
  /** The file has another address, under a key that is not read. */
  readonly isOtherCluster: boolean
}

type Properties = ReadonlyMap<string, string>

/** Lists the registries, Connect workers and SQL servers that may receive the file's password. */
export const SERVICE_HOSTS_KEY = 'sluice.service.hosts'
export const SERVICE_URL_KEYS = {
  registry: 'sluice.registry.url',
  connect: 'sluice.connect.url',
  sql: 'sluice.sql.url',
} as const
export type UrlService = keyof typeof SERVICE_URL_KEYS
export const BOOTSTRAP_DEFAULT = 'localhost:9092'
/** The spellings of an address in Kafka, librdkafka, kafkajs and the flags. Only the first is read. */
const ADDRESS_KEYS = ['bootstrap.servers', 'metadata.broker.list', 'broker.list', 'brokers', 'bootstrap']

export function profilesDirectory({ XDG_CONFIG_HOME, HOME, USERPROFILE }: Environment): string {
  const home = HOME || USERPROFILE
  if (!XDG_CONFIG_HOME && !home) throw new Error('cannot find the profiles: set HOME or XDG_CONFIG_HOME')
  return `${XDG_CONFIG_HOME || `${home}/.config`}/sluice/profiles`
}

export function profilePath(environment: Environment, name: string): string {
  if (!/^\w[\w.-]*$/.test(name))
    throw new Error(
      `${JSON.stringify(name)} is not a profile name; use --command-config for the path of a file`,
    )
  return `${profilesDirectory(environment)}/${name}.properties`
}

/** Flags override variables. At each of the two levels, an explicit address overrides the file's. */
export async function connectionOptions(
  flags: ConnectionFlags,
  environment: Environment,
  world: LoginWorld,
  onFallback?: (fallback: Fallback) => void,
): Promise<Pick<ClusterOptions, 'bootstrap' | 'ssl' | 'sasl'>> {
  const isFlagged = (flags.commandConfig ?? flags.profile) !== undefined
  const file = propertiesFileOf(flags, environment)
  const settings = file && (await readSettings(file, environment, world))
  const bootstrap =
    flags.bootstrap ??
    (isFlagged ? settings?.bootstrap : undefined) ??
    environment.SLUICE_BOOTSTRAP ??
    settings?.bootstrap ??
    BOOTSTRAP_DEFAULT

  const hasPrecedence = flags.bootstrap === undefined && (isFlagged || !environment.SLUICE_BOOTSTRAP)
  if (settings && settings.bootstrap === undefined && hasPrecedence)
    onFallback?.(fallbackOf(file.paths.join(' with '), settings.properties, bootstrap))

  // Kafka's clients accept and ignore a listener name in front of an address.
  const addresses = bootstrap.split(',').map((address) => address.replace(/^\s*\w+:\/\//, ''))
  return { bootstrap: addresses, ssl: settings?.ssl, sasl: settings?.sasl }
}

/** Undefined if the file has no such list. */
export async function readServiceHosts(
  flags: ConnectionFlags,
  environment: Environment,
  world: LoginWorld,
): Promise<string[] | undefined> {
  const file = propertiesFileOf(flags, environment)
  const settings = file && (await readSettings(file, environment, world))
  const list = settings?.properties.get(SERVICE_HOSTS_KEY)
  return list?.toLowerCase().split(/[\s,]+/)
}

/** The services' URLs in the client properties, by service. */
export function readServiceUrls(
  flags: ConnectionFlags,
  environment: Environment,
  world: Pick<LoginWorld, 'readFile'>,
): Partial<Record<UrlService, string>> {
  const paths = propertiesFileOf(flags, environment)?.paths ?? []
  const properties = new Map(paths.flatMap((path) => [...readProperties(world, path)]))
  return Object.fromEntries(
    Object.entries(SERVICE_URL_KEYS).map(([service, key]) => [service, properties.get(key) || undefined]),
  )
}

function fallbackOf(path: string, properties: Properties, bootstrap: string): Fallback {
  for (const [key, value] of properties) {
    if (value === '' || closestName(key.toLowerCase(), ADDRESS_KEYS) === null) continue
    const message = `${path}: ${JSON.stringify(key)} is unknown; write bootstrap.servers`
    return { message, isOtherCluster: value.trim() !== bootstrap }
  }
  const problem = properties.size === 0 ? 'is empty' : 'has no bootstrap.servers'
  const message = `${path} ${problem}, so the address is ${bootstrap}; set bootstrap.servers in the file`
  return { message, isOtherCluster: false }
}

/** A file may hold only the login for the default address, so a missing address alone is no error. */
export function reportFallback(terminal: Terminal, { message, isOtherCluster }: Fallback): void {
  if (isOtherCluster) throw new Error(message)
  warn(terminal, message)
}

export function propertiesOf(bytes: Buffer): Properties {
  return new Map(parseProperties(decodeText(bytes)).map(({ key, value }) => [key, value]))
}

export function propertiesFileOf(
  flags: ConnectionFlags,
  environment: Environment,
): PropertiesFile | undefined {
  const { SLUICE_COMMAND_CONFIG, SLUICE_PROFILE } = environment
  return (
    fileOf(flags.commandConfig, flags.profile, environment) ??
    fileOf(
      SLUICE_COMMAND_CONFIG ? [SLUICE_COMMAND_CONFIG] : undefined,
      SLUICE_PROFILE || undefined,
      environment,
    )
  )
}

function fileOf(
  paths: readonly string[] | undefined,
  profile: string | undefined,
  environment: Environment,
): PropertiesFile | undefined {
  if (paths !== undefined && profile !== undefined)
    throw new Error(
      'use either --command-config (SLUICE_COMMAND_CONFIG) or --profile (SLUICE_PROFILE), not both',
    )
  if (profile !== undefined)
    return { paths: [profilePath(environment, profile)], baseDirectory: profilesDirectory(environment) }
  return paths === undefined ? undefined : { paths, baseDirectory: null }
}

function readProperties(world: Pick<LoginWorld, 'readFile'>, path: string): Properties {
  try {
    const bytes = world.readFile(path)
    if (bytes === null) throw new Error('no such file')
    return propertiesOf(bytes)
  } catch (error) {
    throw new Error(`${path}: ${messageOf(error)}`)
  }
}

/** Generated files name their stores by absolute paths, as Kafka's tools need. In a moved directory, a store is beside the file. */
function locateStore(world: LoginWorld, path: string, propertiesPaths: readonly string[]): string {
  const exists = (candidate: string): boolean => {
    try {
      return world.readFile(candidate) !== null
    } catch {
      // The reader of the store reports the cause.
      return true
    }
  }
  if (!/^\/.*\/(ca|client)\.pem$/.test(path) || exists(path)) return path
  const name = path.slice(path.lastIndexOf('/') + 1)
  return propertiesPaths.map((file) => file.replace(/[^\\/]*$/, name)).find(exists) ?? path
}

async function readSettings(
  { paths, baseDirectory }: PropertiesFile,
  environment: Environment,
  world: LoginWorld,
): Promise<ClientSettings & { readonly properties: Properties }> {
  const pathOf = (name: string): string =>
    baseDirectory === null || name.startsWith(`${baseDirectory}/`) || /^([A-Za-z]:)?[\\/]/.test(name)
      ? name
      : `${baseDirectory}/${name}`
  const readFile = (name: string): Buffer | null => world.readFile(pathOf(name))
  const properties = new Map(paths.flatMap((path) => [...readProperties(world, path)]))
  try {
    // An empty profile would select the default address. Scripts for Kafka's tools do pass empty files.
    if (properties.size === 0 && baseDirectory !== null) throw new Error('the profile is empty')
    // With a misspelled list, any service could request the password.
    const ownKeys: readonly string[] = [SERVICE_HOSTS_KEY, ...Object.values(SERVICE_URL_KEYS)]
    for (const key of properties.keys()) {
      const meant = ownKeys.includes(key) ? null : closestName(key.toLowerCase(), ownKeys)
      if (meant !== null && (meant === SERVICE_HOSTS_KEY || /^sluice/i.test(key)))
        throw new Error(`${JSON.stringify(key)} is unknown; write ${meant}`)
    }
    const jaasFile = jaasFileIn(environment.KAFKA_OPTS)
    // A service reads the stores again, without knowing the profile's directory.
    const located = new Map(properties)
    for (const [key, name] of properties)
      if (/^ssl\.\w+\.location$/.test(key) && name.trim())
        located.set(key, locateStore(world, pathOf(name.trim()), paths))
    return { ...(await clientSettings(located, { ...world, readFile }, jaasFile)), properties }
  } catch (error) {
    throw new Error(`${paths.join(' with ')}: ${messageOf(error)}`)
  }
}
