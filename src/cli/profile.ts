/** Finds and reads the client properties of a command: a `--command-config` file, or a named profile. */

import type { ClusterOptions } from '../client/internal.ts'
import { messageOf } from '../common/errors.ts'
import { decodeProperties, parseProperties } from '../common/properties.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { type ClientSettings, clientSettings } from '../security/client-properties.ts'
import { jaasFileIn } from '../security/sasl/login-modules.ts'
import type { LoginWorld } from '../security/sasl/oauth-login.ts'

export interface ConnectionFlags {
  readonly bootstrap?: string
  readonly commandConfig?: string
  readonly profile?: string
}

type Environment = Terminal['environment']

interface PropertiesFile {
  readonly path: string
  /** Relative paths in a profile start at its directory. In a `--command-config` file they start where Kafka's do. */
  readonly baseDirectory: string | null
}

export const BOOTSTRAP_DEFAULT = 'localhost:9092'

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
  // Kafka's clients accept and ignore a listener name in front of an address.
  const addresses = bootstrap.split(',').map((address) => address.replace(/^\s*\w+:\/\//, ''))
  return { bootstrap: addresses, ssl: settings?.ssl, sasl: settings?.sasl }
}

export function propertiesFileOf(
  flags: ConnectionFlags,
  environment: Environment,
): PropertiesFile | undefined {
  const { SLUICE_COMMAND_CONFIG, SLUICE_PROFILE } = environment
  return (
    fileOf(flags.commandConfig, flags.profile, environment) ??
    fileOf(SLUICE_COMMAND_CONFIG || undefined, SLUICE_PROFILE || undefined, environment)
  )
}

function fileOf(
  path: string | undefined,
  profile: string | undefined,
  environment: Environment,
): PropertiesFile | undefined {
  if (path !== undefined && profile !== undefined)
    throw new Error(
      'use either --command-config (SLUICE_COMMAND_CONFIG) or --profile (SLUICE_PROFILE), not both',
    )
  if (profile !== undefined)
    return { path: profilePath(environment, profile), baseDirectory: profilesDirectory(environment) }
  return path === undefined ? undefined : { path, baseDirectory: null }
}

async function readSettings(
  { path, baseDirectory }: PropertiesFile,
  environment: Environment,
  world: LoginWorld,
): Promise<ClientSettings> {
  const readFile = (name: string): Buffer | null =>
    world.readFile(
      baseDirectory === null || /^([A-Za-z]:)?[\\/]/.test(name) ? name : `${baseDirectory}/${name}`,
    )
  try {
    const bytes = world.readFile(path)
    if (bytes === null) throw new Error('no such file')
    const properties = new Map(parseProperties(decodeProperties(bytes)).map(({ key, value }) => [key, value]))
    // An empty profile would select the default address. Scripts for Kafka's tools do pass empty files.
    if (properties.size === 0 && baseDirectory !== null) throw new Error('the profile is empty')
    return await clientSettings(properties, { ...world, readFile }, jaasFileIn(environment.KAFKA_OPTS))
  } catch (error) {
    throw new Error(`${path}: ${messageOf(error)}`)
  }
}
