/** Builds and validates a node's static configuration. Every config is applied, refused, or reported as having no effect. */

import { normalizePath } from '../../common/config/allowed-paths.ts'
import { staticConfigProblems } from '../../coordination/configs/broker-rules.ts'
import { staticDefault } from '../../coordination/configs/supported-configs.ts'
import {
  brokerConfigWarning,
  isIrrelevantConfig,
  unsupportedStaticProblems,
} from '../../coordination/configs/unsupported-configs.ts'
import { type ContainerLimits, UNLIMITED } from '../../runtime/limits.ts'
import type { BrokerConfig, HostSiblings } from './broker-config.ts'
import { defaultGateways, dockerDesktopGateways } from './container-gateways.ts'
import { DEFAULT_LISTENER, type Endpoint, endpointsOf } from './endpoints.ts'
import { listenerConfig } from './listener-config.ts'
import { objectStoreConfig } from './object-store-config.ts'
import { quorumConfig } from './quorum-config.ts'
import { SecurityProtocols } from './security-protocols.ts'
import { COMMAND_LINE, type ConfigEntries, type Diagnostics, valuesOf } from './sources/config-entry.ts'
import { type ConfigSources, mergeSources } from './sources/config-sources.ts'
import { isContainerImage, withContainerDefaults } from './sources/container-defaults.ts'
import { withMemoryDefaults } from './sources/memory-defaults.ts'
import { storageConfig } from './storage-config.ts'

export type LoadedConfig =
  | {
      readonly ok: true
      readonly config: BrokerConfig
      readonly warnings: readonly string[]
      /** Names of configs that tune something Sluice does not have. They need no warning. */
      readonly irrelevant: readonly string[]
    }
  | { readonly ok: false; readonly problems: readonly string[] }

const NO_SIBLINGS: HostSiblings = { staying: [], leaving: [], startLater: false }

export function loadConfig(given: ConfigSources, container: ContainerLimits = UNLIMITED): LoadedConfig {
  const sources = { readFile: () => null, realPath: normalizePath, ...given }
  const diagnostics: Diagnostics = { problems: [], warnings: [] }
  const { problems, warnings } = diagnostics
  const entries = withMemoryDefaults(effectiveEntries(sources, diagnostics), container)
  // Validating an unread file or unresolved placeholders would only add follow-up errors.
  const config = problems.length === 0 ? buildConfig(entries, sources, diagnostics) : null
  if (config === null || problems.length > 0)
    return { ok: false, problems: problems.map((problem) => withOrigin(problem, entries)) }
  const irrelevant: string[] = []
  for (const [name, value] of config.statics) {
    const warning = brokerConfigWarning(name, value)
    if (warning === null) continue
    if (isIrrelevantConfig(name)) irrelevant.push(name)
    else warnings.push(warning)
  }
  return { ok: true, config, warnings, irrelevant }
}

/** The user's configs over the defaults of the container image, not yet validated. */
export function effectiveEntries(sources: Required<ConfigSources>, diagnostics: Diagnostics): ConfigEntries {
  const entries = mergeSources(sources, diagnostics)
  return isContainerImage(sources.environment)
    ? withContainerDefaults(entries, sources.readFile, diagnostics)
    : entries
}

function buildConfig(
  entries: ConfigEntries,
  { environment, readFile }: Required<ConfigSources>,
  diagnostics: Diagnostics,
): BrokerConfig {
  const { problems } = diagnostics
  const statics = valuesOf(entries)
  problems.push(...staticConfigProblems(statics), ...unsupportedStaticProblems(statics))
  checkSilenceTimeout(statics, problems)
  const nodeId = nodeIdOf(statics, problems)
  const protocols = new SecurityProtocols(statics, diagnostics)
  const allListeners = statics.has('listeners')
    ? endpointsOf(statics, 'listeners', problems)
    : [DEFAULT_LISTENER]
  const quorum = quorumConfig(statics, nodeId, allListeners, protocols, problems)
  const listeners = listenerConfig(statics, allListeners, quorum, protocols, diagnostics)
  protocols.checkTlsConfigs(statics, [...listeners.securityProtocols.keys(), quorum.listenerName])
  return {
    nodeId,
    rack: statics.get('broker.rack') ?? null,
    hostId: hostIdOf(statics, problems),
    hostSiblings: environment.SLUICE_HOST_SIBLINGS
      ? JSON.parse(environment.SLUICE_HOST_SIBLINGS)
      : NO_SIBLINGS,
    quorum,
    ...listeners,
    ...storageConfig(entries, quorum, readFile, diagnostics),
    ...objectStoreConfig(statics, readFile, problems),
    hostGateways: isContainerImage(environment) ? dockerDesktopGateways(readFile) : [],
    containerGateways: isContainerImage(environment) ? defaultGateways(readFile) : [],
    observability: observabilityOf(statics, problems),
    // Tools read node.id through DescribeConfigs, even when it is the default.
    statics: new Map([['node.id', String(nodeId)], ...statics]),
  }
}

function checkSilenceTimeout(statics: ReadonlyMap<string, string>, problems: string[]): void {
  const text = statics.get('replica.silence.timeout.ms')
  const minMs = Number(staticDefault('replica.silence.timeout.ms'))
  if (text !== undefined && !(/^\d{1,9}$/.test(text) && Number(text) >= minMs))
    problems.push(`replica.silence.timeout.ms: "${text}" is not an integer from ${minMs} to 999999999`)
}

function hostIdOf(statics: ReadonlyMap<string, string>, problems: string[]): string | null {
  const text = statics.get('broker.host.id')?.trim()
  if (!text) return null
  if (!/^[\w.:-]{1,255}$/.test(text))
    problems.push(
      `broker.host.id: "${text}" is not a name of up to 255 letters, digits and the characters . _ : -`,
    )
  return text
}

function nodeIdOf(statics: ReadonlyMap<string, string>, problems: string[]): number {
  const brokerId = statics.get('broker.id')
  const text = statics.get('node.id') ?? brokerId ?? staticDefault('node.id')
  const nodeId = Number(text)
  if (brokerId !== undefined && Number(brokerId) !== nodeId)
    problems.push(`node.id (${text}) and broker.id (${brokerId}) must be equal`)
  if (!Number.isInteger(nodeId) || nodeId < 0 || nodeId > 2 ** 31 - 1)
    problems.push(`node.id: "${text}" is not a non-negative integer`)
  return nodeId
}

export function observabilityOf(statics: ReadonlyMap<string, string>, problems: string[]): Endpoint | null {
  const endpoints = endpointsOf(statics, 'observability.listener', problems)
  if (endpoints.length > 1) problems.push('observability.listener: expected a single HOST:PORT')
  return endpoints[0] ?? null
}

/** Appends the file and line, or the variable, of the first config that the message names. */
function withOrigin(problem: string, entries: ConfigEntries): string {
  const entry = problem
    .split(/[\s:=]+/)
    .map((word) => entries.get(word))
    .find((found) => found !== undefined)
  return entry === undefined || entry.origin === COMMAND_LINE
    ? problem
    : `${problem} (set by ${entry.origin})`
}
