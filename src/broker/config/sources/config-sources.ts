/** Merges the user's configs. From lowest to highest precedence: properties files, environment, command line. */

import type { RealPath } from '../../../common/config/allowed-paths.ts'
import { parseProperties } from '../../../common/config/properties.ts'
import { resolveUnit } from '../../../common/config/units.ts'
import { messageOf } from '../../../common/errors.ts'
import { decodeText } from '../../../common/text-file.ts'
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
  /** The properties files given on the command line. A later one overrides an earlier one. */
  readonly files: readonly string[]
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
    ...configPaths(sources).flatMap((path) => fileEntries(path, sources.readFile, { problems, warnings })),
    ...environmentEntries(sources.environment),
    ...sources.overrides.map(([name, value]) => ({ name, value, origin: COMMAND_LINE })),
  ]) {
    const previous = merged.get(entry.name)
    // The values stay out of the message because they may be secrets.
    if (previous !== undefined && isConflict(previous, entry, sources.environment))
      warnings.push(`${entry.name} from ${entry.origin} overrides a different value from ${previous.origin}`)
    merged.set(entry.name, entry)
  }
  const resolved = resolvePlaceholders(merged, sources, problems)
  return new Map(
    [...resolved].map(([name, entry]) => [name, { ...entry, value: resolveUnit(name, entry.value) }]),
  )
}

function isConflict(previous: ConfigEntry, entry: ConfigEntry, environment: Environment): boolean {
  // `sluice start --brokers` overrides what differs between its brokers.
  if (entry.origin === COMMAND_LINE && environment.SLUICE_HOST_BROKERS !== undefined) return false
  // `sluice start --nodes` shifts the ports of the configured listeners for each node.
  const ignoresPorts = entry.name === 'listeners' && environment.SLUICE_SUPERVISED === 'true'
  const compared = ({ value }: ConfigEntry): string => (ignoresPorts ? value.replace(/:\d+/g, '') : value)
  return previous.origin !== entry.origin && compared(previous) !== compared(entry)
}

function configPaths({ files, environment, readFile }: Required<ConfigSources>): readonly string[] {
  if (files.length > 0) return files
  const path = environment.SLUICE_CONFIG || mountedConfigFile(environment, readFile)
  return path === undefined ? [] : [path]
}

function fileEntries(path: string, readFile: ReadFile, { problems, warnings }: Diagnostics): ConfigEntry[] {
  try {
    const bytes = readFile(path)
    if (bytes === null) throw new Error('no such file')
    const properties = parseProperties(decodeText(bytes))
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
