/** Merges the user's configs. From lowest to highest precedence: properties file, environment, command line. */

import { messageOf } from '../../common/errors.ts'
import type { RealPath } from '../../common/paths.ts'
import { decodeProperties, parseProperties } from '../../common/properties.ts'
import {
  COMMAND_LINE,
  type ConfigEntries,
  type ConfigEntry,
  type Diagnostics,
  type Environment,
  type ReadFile,
} from './config-entry.ts'
import { resolvePlaceholders } from './config-providers.ts'
import { mountedConfigFile } from './container-defaults.ts'
import { environmentEntries } from './environment.ts'

export interface ConfigSources {
  /** Path of the properties file given on the command line. */
  readonly file: string | null
  readonly environment: Environment
  /** Command-line options, as configs. The last entry for a name wins. */
  readonly overrides: readonly (readonly [string, string])[]
  /** Omitted by embedded and simulated nodes, which see no files of the host. */
  readonly readFile?: ReadFile
  /** Required with the files of a real host, where a link could lead out of a provider's `allowed.paths`. */
  readonly realPath?: RealPath
}

export function mergeSources(
  sources: Required<ConfigSources>,
  { problems, warnings }: Diagnostics,
): ConfigEntries {
  const merged = new Map<string, ConfigEntry>()
  for (const entry of [
    ...fileEntries(sources, { problems, warnings }),
    ...environmentEntries(sources.environment),
    ...sources.overrides.map(([name, value]) => ({ name, value, origin: COMMAND_LINE })),
  ]) {
    const previous = merged.get(entry.name)
    // The values stay out of the message because they may be secrets.
    if (previous !== undefined && isConflict(previous, entry, sources.environment))
      warnings.push(`${entry.name} from ${entry.origin} overrides a different value from ${previous.origin}`)
    merged.set(entry.name, entry)
  }
  return resolvePlaceholders(merged, sources, problems)
}

function isConflict(previous: ConfigEntry, entry: ConfigEntry, environment: Environment): boolean {
  // `sluice start --brokers` overrides what differs between its brokers.
  if (entry.origin === COMMAND_LINE && environment.SLUICE_HOST_BROKERS !== undefined) return false
  // `sluice start --nodes` shifts the ports of the configured listeners for each node.
  const ignoresPorts = entry.name === 'listeners' && environment.SLUICE_SUPERVISED === 'true'
  const compared = ({ value }: ConfigEntry): string => (ignoresPorts ? value.replace(/:\d+/g, '') : value)
  return previous.origin !== entry.origin && compared(previous) !== compared(entry)
}

function fileEntries(
  { file, environment, readFile }: Required<ConfigSources>,
  { problems, warnings }: Diagnostics,
): ConfigEntry[] {
  const path = file ?? (environment.SLUICE_CONFIG || mountedConfigFile(environment, readFile))
  if (path === undefined) return []
  try {
    const bytes = readFile(path)
    if (bytes === null) throw new Error('no such file')
    const properties = parseProperties(decodeProperties(bytes))
    if (properties.length === 0) warnings.push(`file ${path} contains no properties`)
    return properties.map(({ key, value, line }) => ({
      name: key,
      value,
      origin: `${path}:${line}`,
    }))
  } catch (error) {
    problems.push(`cannot read ${path}: ${messageOf(error)}`)
    return []
  }
}
