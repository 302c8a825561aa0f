/** Admin operations on configs: describe them with their sources, and alter them incrementally. */
import { describeConfigs as describeConfigsApi } from '../../protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { listConfigResources as listConfigResourcesApi } from '../../protocol/messages/list-config-resources.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { type BatchOptions, type ChangeOptions, checked, ONCE, requireVersion, runBatch } from './batch.ts'
import { toBroker } from './routes.ts'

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

export interface ConfigResource {
  readonly type: ResourceKind
  /** For a broker, its id, or the empty string for the default of all brokers. */
  readonly name: string
}

export interface ResourceConfigs extends ConfigResource {
  /** By name. */
  readonly configs: Readonly<Record<string, Omit<ConfigEntry, 'name'> & { readonly sensitive: boolean }>>
}

export interface ConfigAlteration extends ConfigResource {
  readonly set?: Readonly<Record<string, string | number | boolean>>
  /** These configs return to their defaults. */
  readonly delete?: readonly string[]
  /** Adds elements to configs that are lists. */
  readonly append?: Readonly<Record<string, string>>
  readonly subtract?: Readonly<Record<string, string>>
}

export type ConfigChange =
  | { readonly kind: 'set' | 'append' | 'subtract'; readonly name: string; readonly value: string }
  | { readonly kind: 'delete'; readonly name: string }

const OPERATIONS = { set: 0, delete: 1, append: 2, subtract: 3 } as const

/** A broker's own configs must be requested from that broker. */
const toOwner = toBroker(({ type, name }: ConfigResource) => {
  if (type !== 'broker' || name === '') return null
  if (!/^\d+$/.test(name)) throw new ClientError('UNSUPPORTED', `"${name}" is not a broker id`, false)
  return Number(name)
})

function wireResource({ type, name }: ConfigResource): { resourceType: number; resourceName: string } {
  return { resourceType: resourceTypes[type], resourceName: name }
}

function resultsByResource<R extends ReturnType<typeof wireResource> & { readonly errorCode: number }>(
  results: readonly R[],
): (resource: ConfigResource) => R {
  const byKey = new Map(results.map((result) => [`${result.resourceType} ${result.resourceName}`, result]))
  return ({ type, name }) => checked(byKey.get(`${resourceTypes[type]} ${name}`), `${type} ${name}`)
}

export function describeConfigs(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  options: BatchOptions = {},
): Promise<ResourceConfigs[]> {
  return runBatch(cluster, resources, options, {
    route: toOwner,
    async send(node, items) {
      const { results } = await cluster.request(node, describeConfigsApi, {
        resources: items.map((resource) => ({ ...wireResource(resource), configurationKeys: null })),
      })
      const resultOf = resultsByResource(results)
      return (resource) => {
        const entries = [...resultOf(resource).configs]
          .sort((a, b) => (a.name < b.name ? -1 : 1))
          .map(({ name, value, configSource, readOnly, isSensitive }) => [
            name,
            {
              value,
              source: sources[configSource] ?? String(configSource),
              readOnly,
              sensitive: isSensitive,
            },
          ])
        return { type: resource.type, name: resource.name, configs: Object.fromEntries(entries) }
      }
    },
  })
}

async function alter<Resource extends ConfigResource>(
  cluster: Cluster,
  resources: readonly Resource[],
  changesOf: (resource: Resource) => readonly ConfigChange[],
  options: ChangeOptions,
): Promise<void> {
  await runBatch(cluster, resources, options, {
    route: toOwner,
    async send(node, items: readonly Resource[]) {
      const { responses } = await cluster.request(node, incrementalAlterConfigs, {
        resources: items.map((resource) => ({
          ...wireResource(resource),
          configs: changesOf(resource).map((change) => ({
            name: change.name,
            configOperation: OPERATIONS[change.kind],
            value: change.kind === 'delete' ? null : change.value,
          })),
        })),
        validateOnly: options.validateOnly ?? false,
      })
      const resultOf = resultsByResource(responses)
      return (resource) => void resultOf(resource)
    },
  })
}

export function alterConfigs(
  cluster: Cluster,
  alterations: readonly ConfigAlteration[],
  options: ChangeOptions = {},
): Promise<void> {
  const changesOf = (alteration: ConfigAlteration): ConfigChange[] => [
    ...(['set', 'append', 'subtract'] as const).flatMap((kind) =>
      Object.entries(alteration[kind] ?? {}).map(([name, value]) => ({ kind, name, value: String(value) })),
    ),
    ...(alteration.delete ?? []).map((name) => ({ kind: 'delete' as const, name })),
  ]
  return alter(cluster, alterations, changesOf, options)
}

/** One attempt. Unlike an alteration, the list may name a config twice, which the broker then refuses. */
export function changeConfigs(
  cluster: Cluster,
  type: ResourceKind,
  name: string,
  changes: readonly ConfigChange[],
): Promise<void> {
  return alter(cluster, [{ type, name }], () => changes, ONCE)
}

/** The topics and brokers, and the groups that have configs (KIP-1142). */
export async function listConfigResources(
  cluster: Cluster,
  types: readonly ResourceKind[],
): Promise<ConfigResource[]> {
  await requireVersion(cluster, null, listConfigResourcesApi, 1, 'listing config resources')
  const body = { resourceTypes: types.map((type) => resourceTypes[type]) }
  const { configResources } = checked(
    await cluster.request(null, listConfigResourcesApi, body),
    'config resources',
  )
  return types.flatMap((type) =>
    configResources
      .filter(({ resourceType }) => resourceType === resourceTypes[type])
      .map(({ resourceName }) => ({ type, name: resourceName })),
  )
}
