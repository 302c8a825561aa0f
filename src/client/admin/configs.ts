/** Admin operations on configs: describe them with their sources, alter them incrementally, and replace them. */
import { alterConfigs as alterConfigsApi } from '../../protocol/messages/alter-configs.ts'
import {
  type DescribeConfigsResponse,
  describeConfigs as describeConfigsApi,
} from '../../protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { listConfigResources as listConfigResourcesApi } from '../../protocol/messages/list-config-resources.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import { type BatchOptions, type ChangeOptions, checked, ONCE, requireVersion, runBatch } from './batch.ts'
import { toBroker } from './routes.ts'

export const resourceTypes = { topic: 2, broker: 4, group: 32 } as const
export type ResourceKind = keyof typeof resourceTypes

const allResourceTypes = { ...resourceTypes, unknown: 0, brokerLogger: 8 } as const

/** Also has the types that `Admin` does not offer. */
export interface AnyResource {
  readonly type: keyof typeof allResourceTypes
  readonly name: string
}

export type DescribedResource = DescribeConfigsResponse['results'][number]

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
  readonly configs: Readonly<
    Record<
      string,
      Omit<ConfigEntry, 'name'> & {
        readonly sensitive: boolean
        /** The values at each level, starting with the one in effect. Only with `includeSynonyms`. */
        readonly synonyms?: readonly Omit<ConfigEntry, 'readOnly'>[]
      }
    >
  >
}

export interface DescribeConfigsOptions extends BatchOptions {
  /** Also returns the values that each config overrides, such as the broker's default. */
  readonly includeSynonyms?: boolean | undefined
}

export interface ConfigReplacement extends ConfigResource {
  /** All other configs return to their defaults. */
  readonly configs: Readonly<Record<string, string | number | boolean>>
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
const toOwner = toBroker(({ type, name }: AnyResource) => {
  if ((type !== 'broker' && type !== 'brokerLogger') || name === '') return null
  if (!/^\d+$/.test(name)) throw new ClientError('UNSUPPORTED', `"${name}" is not a broker id`, false)
  return Number(name)
})

function wireResource({ type, name }: AnyResource): { resourceType: number; resourceName: string } {
  return { resourceType: allResourceTypes[type], resourceName: name }
}

function resultsByResource<R extends ReturnType<typeof wireResource> & { readonly errorCode: number }>(
  results: readonly R[],
): (resource: AnyResource) => R {
  const byKey = new Map(results.map((result) => [`${result.resourceType} ${result.resourceName}`, result]))
  return ({ type, name }) => checked(byKey.get(`${allResourceTypes[type]} ${name}`), `${type} ${name}`)
}

/** Returns each resource's result, converted by `convert`. `keysOf` returns null for all configs. */
export function fetchConfigs<Resource extends AnyResource, Value>(
  cluster: Cluster,
  resources: readonly Resource[],
  keysOf: (resource: Resource) => readonly string[] | null,
  convert: (result: DescribedResource, resource: Resource) => Value,
  options: DescribeConfigsOptions,
): Promise<Value[]> {
  return runBatch(cluster, resources, options, {
    route: toOwner,
    async send(node, items: readonly Resource[]) {
      const { results } = await cluster.request(node, describeConfigsApi, {
        resources: items.map((resource) => ({
          ...wireResource(resource),
          configurationKeys: keysOf(resource),
        })),
        includeSynonyms: options.includeSynonyms ?? false,
      })
      const resultOf = resultsByResource(results)
      return (resource) => convert(resultOf(resource), resource)
    },
  })
}

/** Without `keys`, it returns the configs that the broker lists by itself. */
export function describeConfigs(
  cluster: Cluster,
  resources: readonly ConfigResource[],
  options: DescribeConfigsOptions = {},
  keys: readonly string[] | null = null,
): Promise<ResourceConfigs[]> {
  const sourceOf = (code: number): string => sources[code] ?? String(code)
  const detailsOf = (config: DescribedResource['configs'][number]): ResourceConfigs['configs'][string] => ({
    value: config.value,
    source: sourceOf(config.configSource),
    readOnly: config.readOnly,
    sensitive: config.isSensitive,
    ...(options.includeSynonyms && {
      synonyms: config.synonyms.map(({ name, value, source }) => ({ name, value, source: sourceOf(source) })),
    }),
  })
  const convert = ({ configs }: DescribedResource, { type, name }: ConfigResource): ResourceConfigs => {
    const sorted = configs.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    return { type, name, configs: Object.fromEntries(sorted.map((one) => [one.name, detailsOf(one)])) }
  }
  return fetchConfigs(cluster, resources, () => keys, convert, options)
}

/** Every config that a replacement does not name returns to its default, in the same atomic change. */
export async function replaceConfigs(
  cluster: Cluster,
  replacements: readonly (AnyResource & Pick<ConfigReplacement, 'configs'>)[],
  options: ChangeOptions,
): Promise<void> {
  await runBatch(cluster, replacements, options, {
    route: toOwner,
    async send(node, items: typeof replacements) {
      const { responses } = await cluster.request(node, alterConfigsApi, {
        resources: items.map((resource) => ({
          ...wireResource(resource),
          configs: Object.entries(resource.configs).map(([name, value]) => ({ name, value: String(value) })),
        })),
        validateOnly: options.validateOnly ?? false,
      })
      const resultOf = resultsByResource(responses)
      return (resource) => void resultOf(resource)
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
  options: ChangeOptions = {},
): Promise<void> {
  return alter(cluster, [{ type, name }], () => changes, { ...ONCE, ...options })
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
