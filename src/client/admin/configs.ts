/** Admin operations on configs: describe them with their sources, and alter them incrementally. */
import { describeConfigs } from '../../protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'

export const resourceTypes = { topic: 2, broker: 4, group: 32 } as const
export type ResourceKind = keyof typeof resourceTypes

const sources: Readonly<Record<number, string>> = {
  1: 'topic',
  2: 'dynamic broker',
  3: 'dynamic default broker',
  4: 'static broker',
  5: 'default',
  8: 'group',
}

export interface ConfigEntry {
  readonly name: string
  /** Null if the config is sensitive or unset. */
  readonly value: string | null
  readonly source: string
  readonly readOnly: boolean
}

export type ConfigChange =
  | { readonly kind: 'set' | 'append' | 'subtract'; readonly name: string; readonly value: string }
  | { readonly kind: 'delete'; readonly name: string }

const OPERATIONS = { set: 0, delete: 1, append: 2, subtract: 3 } as const

/** A broker's own configs must be requested from that broker. Null means any broker. */
function nodeFor(kind: ResourceKind, name: string): number | null {
  if (kind !== 'broker' || name === '') return null
  if (!/^\d+$/.test(name)) throw new ClientError('UNSUPPORTED', `"${name}" is not a broker id`, false)
  return Number(name)
}

export async function readConfigs(
  cluster: Cluster,
  kind: ResourceKind,
  name: string,
): Promise<ConfigEntry[]> {
  const response = await cluster.request(nodeFor(kind, name), describeConfigs, {
    resources: [{ resourceType: resourceTypes[kind], resourceName: name, configurationKeys: null }],
  })
  const [result] = response.results
  if (result === undefined) return []
  if (result.errorCode !== 0) throw brokerError(result.errorCode, `${kind} ${name}`, result.errorMessage)
  return result.configs
    .map((config) => ({
      name: config.name,
      value: config.value,
      source: sources[config.configSource] ?? String(config.configSource),
      readOnly: config.readOnly,
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

export async function changeConfigs(
  cluster: Cluster,
  kind: ResourceKind,
  name: string,
  changes: readonly ConfigChange[],
): Promise<void> {
  const response = await cluster.request(nodeFor(kind, name), incrementalAlterConfigs, {
    resources: [
      {
        resourceType: resourceTypes[kind],
        resourceName: name,
        configs: changes.map((change) => ({
          name: change.name,
          configOperation: OPERATIONS[change.kind],
          value: change.kind === 'delete' ? null : change.value,
        })),
      },
    ],
    validateOnly: false,
  })
  const [result] = response.responses
  if (result !== undefined && result.errorCode !== 0)
    throw brokerError(result.errorCode, `${kind} ${name}`, result.errorMessage)
}
