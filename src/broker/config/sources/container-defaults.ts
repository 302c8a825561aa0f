/**
 * Defaults of the container image. They fill in only what the user has not set, and follow the conventions of the
 * apache/kafka, cp-kafka and Bitnami images.
 */

import { configList } from '../config-list.ts'
import { parseEndpoints } from '../endpoints.ts'
import { fileExists, isFormatted, logDirectoriesEntry } from '../storage-config.ts'
import {
  COMMAND_LINE,
  type ConfigEntries,
  type Diagnostics,
  type Environment,
  type ReadFile,
} from './config-entry.ts'

const DATA_VOLUME = '/data'
const CLIENT_PORT = 9092
const UNPRIVILEGED_PORT_MIN = 1024

/** The log directories of other images, each with the parent directories at which Compose files also mount them. */
const KAFKA_VOLUMES: Readonly<Record<string, readonly string[]>> = {
  '/var/lib/kafka/data': ['/var/lib/kafka'],
  '/bitnami/kafka/data': ['/bitnami/kafka', '/bitnami'],
  '/tmp/kraft-combined-logs': [],
  '/tmp/kafka-logs': [],
}

const CONFIG_FILES = [
  '/mnt/shared/config/server.properties',
  '/bitnami/kafka/config/server.properties',
  '/opt/bitnami/kafka/config/server.properties',
]

export function isContainerImage(environment: Environment): boolean {
  return environment.SLUICE_CONTAINER_DEFAULTS === 'true'
}

export function mountedConfigFile(environment: Environment, readFile: ReadFile): string | undefined {
  return isContainerImage(environment) ? CONFIG_FILES.find((path) => fileExists(path, readFile)) : undefined
}

export function withContainerDefaults(
  entries: ConfigEntries,
  readFile: ReadFile,
  diagnostics: Diagnostics,
): ConfigEntries {
  const result = new Map(entries)
  const set = (name: string, value: string) => result.set(name, { name, value, origin: 'the image' })
  if (!entries.has('observability.listener')) set('observability.listener', ':9644')
  if (!entries.has('listeners')) set('listeners', defaultListeners(result))
  if (logDirectoriesEntry(entries) === undefined)
    set('log.dirs', defaultLogDirectory(readFile, diagnostics.problems))
  else if (mustKeepDataVolume(entries, readFile, diagnostics)) set('log.dirs', DATA_VOLUME)
  return result
}

/** As in cp-kafka, each advertised listener is bound on all interfaces. */
function defaultListeners(entries: ConfigEntries): string {
  const parsed = parseEndpoints(entries.get('advertised.listeners')?.value ?? '')
  const advertised = parsed.ok ? parsed.value : []
  if (advertised.some(({ name }) => name !== 'PLAINTEXT'))
    return advertised.map(({ name, port }) => `${name}://0.0.0.0:${port}`).join(',')
  // A lone PLAINTEXT address may also be a host port that is mapped to 9092, so both ports are bound if possible.
  const taken = ['controller.quorum.voters', 'observability.listener'].flatMap((name) =>
    configList(entries.get(name)?.value),
  )
  const ports = advertised
    .map(({ port }) => port)
    .filter((port) => port >= UNPRIVILEGED_PORT_MIN && !taken.some((address) => address.endsWith(`:${port}`)))
  return [...new Set([CLIENT_PORT, ...ports])].map((port) => `PLAINTEXT://0.0.0.0:${port}`).join(',')
}

/** Prefers a directory that holds data, then one on a mounted volume. */
function defaultLogDirectory(readFile: ReadFile, problems: string[]): string {
  if (isFormatted(DATA_VOLUME, readFile)) return DATA_VOLUME
  const formatted = Object.keys(KAFKA_VOLUMES).filter((directory) => isFormatted(directory, readFile))
  if (formatted.length > 1)
    problems.push(`log.dirs: ${formatted.join(' and ')} hold data; choose with KAFKA_LOG_DIRS`)
  const mounts = readFile('/proc/self/mounts')?.toString() ?? ''
  const mountPoints = new Set(mounts.split('\n').map((line) => line.split(' ')[1]))
  const [mounted] =
    Object.entries(KAFKA_VOLUMES).find(([directory, parents]) =>
      [directory, ...parents].some((path) => mountPoints.has(path)),
    ) ?? []
  return formatted[0] ?? mounted ?? DATA_VOLUME
}

/**
 * The 0.1.0 image wrote to /data unless `SLUICE_LOG_DIRS` or the command line said otherwise. Following any other source
 * after an upgrade would hide that data.
 */
function mustKeepDataVolume(
  entries: ConfigEntries,
  readFile: ReadFile,
  { problems, warnings }: Diagnostics,
): boolean {
  const entry = logDirectoriesEntry(entries)
  if (entry === undefined || entry.origin === COMMAND_LINE || entry.origin === 'SLUICE_LOG_DIRS') return false
  const directories = configList(entry.value).map((path) => path.replace(/\/+$/, ''))
  if (directories.includes(DATA_VOLUME) || !isFormatted(DATA_VOLUME, readFile)) return false
  if (directories.some((directory) => isFormatted(directory, readFile))) {
    problems.push(`log.dirs: both ${DATA_VOLUME} and ${entry.value} hold data; choose with SLUICE_LOG_DIRS`)
    return false
  }
  warnings.push(
    `log.dirs stays ${DATA_VOLUME}, which holds this node's data; to use ${entry.value} (${entry.origin}), stop the node and move the files there`,
  )
  return true
}
