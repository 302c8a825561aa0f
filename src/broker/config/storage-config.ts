/** The configs that locate and identify a node's data: `log.dirs`, `metadata.log.dir` and `cluster.id`. */
import { staticDefault } from '../../coordination/configs/supported-configs.ts'
import { decodeMetaProperties, type MetaProperties } from '../../storage/directories/meta-properties.ts'
import type { BrokerConfig } from './broker-config.ts'
import { configList } from './config-list.ts'
import { cordonProblem } from './cordoned-directories.ts'
import type { QuorumConfig } from './quorum-config.ts'
import type { ConfigEntries, ConfigEntry, Diagnostics, ReadFile } from './sources/config-entry.ts'
import { CLUSTER_ID_VARIABLES } from './sources/environment.ts'

export const DEFAULT_LOG_DIRECTORY = staticDefault('log.dir')

/** Shell and YAML habits that a properties file takes literally. */
const PATH_MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^["'“”‘’]|["'“”‘’]$/, 'quotes would become part of the path; remove them'],
  [/\s#/, 'the comment would become part of the path; move it to its own line'],
  [/^[~$]|\$\{/, 'shell syntax is not expanded; write the full path or use config.providers'],
]

export function logDirectoriesEntry(entries: ConfigEntries): ConfigEntry | undefined {
  return entries.get('log.dirs') ?? entries.get('log.dir')
}

/** An unreadable file counts as existing, so that the caller goes on to open it and reports the error. */
export function fileExists(path: string, readFile: ReadFile): boolean {
  try {
    return readFile(path) !== null
  } catch {
    return true
  }
}

export function isFormatted(directory: string, readFile: ReadFile): boolean {
  return fileExists(`${directory}/meta.properties`, readFile)
}

/** Null if the directory is unformatted or unreadable. The log manager reports failed directories. */
export function storedProperties(directory: string, readFile: ReadFile): MetaProperties | null {
  try {
    const content = readFile(`${directory}/meta.properties`)
    return content === null ? null : decodeMetaProperties(content)
  } catch {
    return null
  }
}

export function storageConfig(
  entries: ConfigEntries,
  quorum: QuorumConfig,
  readFile: ReadFile,
  { problems, warnings }: Diagnostics,
): Pick<BrokerConfig, 'logDirectories' | 'metadataLogDirectory' | 'clusterId'> {
  const configured = logDirectoriesEntry(entries)
  const logDirectories = configList(configured?.value ?? DEFAULT_LOG_DIRECTORY)
  if (logDirectories.length === 0) problems.push('log.dirs: at least one directory is required')
  if (entries.has('log.dir') && entries.get('log.dir')?.value !== configured?.value)
    warnings.push('log.dir has no effect because log.dirs is set')
  const cordoned = cordonProblem(configList(entries.get('cordoned.log.dirs')?.value), logDirectories)
  if (cordoned !== null) problems.push(cordoned)
  const metadata = entries.get('metadata.log.dir')
  for (const entry of [configured, metadata])
    if (entry !== undefined) problems.push(...pathProblems(entry, readFile))
  const stored = logDirectories
    .map((path) => storedProperties(path, readFile)?.clusterId)
    .find((id) => id !== undefined)
  return {
    logDirectories,
    metadataLogDirectory: metadata?.value.trim() || null,
    clusterId: clusterIdOf(entries.get('cluster.id'), stored, quorum, warnings),
  }
}

/** A directory that already holds data stays usable, however odd its name. */
function pathProblems({ name, value }: ConfigEntry, readFile: ReadFile): string[] {
  return configList(value).flatMap((path) => {
    const [, advice] = PATH_MISTAKES.find(([pattern]) => pattern.test(path)) ?? []
    return advice === undefined || isFormatted(path, readFile) ? [] : [`${name}: ${path}: ${advice}`]
  })
}

/**
 * Version 0.1.0 did not read `CLUSTER_ID`. It derived an id from the voters, or generated one for a single node, and those
 * directories must still open. Any other mismatch is refused when the storage is opened.
 */
function clusterIdOf(
  entry: ConfigEntry | undefined,
  stored: string | undefined,
  quorum: QuorumConfig,
  warnings: string[],
): string | null {
  if (entry === undefined || entry.value === '') return null
  if (stored === undefined || stored === entry.value || !CLUSTER_ID_VARIABLES.includes(entry.origin))
    return entry.value
  const isGenerated =
    quorum.clusterId === null ? quorum.bootstrapServers.length <= 1 : quorum.clusterId === stored
  if (!isGenerated) return entry.value
  warnings.push(
    `cluster.id stays ${stored}, the id of the stored data; set ${entry.origin} to it on every node, or a node with a new disk cannot rejoin`,
  )
  return stored
}
