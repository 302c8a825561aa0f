/** The admin's methods for the configs of topics and brokers. */
import {
  type AnyResource,
  type DescribedResource,
  fetchConfigs,
  replaceConfigs,
} from '../../client/internal.ts'
import { rule } from '../../common/options.ts'
import { KafkaJSBrokerNotFound } from '../errors.ts'
import type { AdminCall } from './admin-call.ts'
import { check, configEntries, memberOf, nonEmptyArray } from './arguments.ts'
import { ConfigResourceTypes, ConfigSource } from './enums.ts'
import { describeCluster } from './metadata.ts'

interface Resource {
  type: ConfigResourceTypes
  /** A topic's name or a broker's id. */
  name: string
}

export interface ResourceConfigQuery extends Resource {
  /** Default: all. */
  configNames?: string[]
}

export interface IResourceConfigEntry {
  name: string
  value: string
}

export interface IResourceConfig extends Resource {
  /** All other configs return to their defaults. */
  configEntries: IResourceConfigEntry[]
}

export interface ConfigSynonyms {
  configName: string
  /** Null at run time if the config is sensitive or unset. */
  configValue: string
  configSource: ConfigSource
}

export interface ConfigEntries extends ConfigSynonyms {
  readOnly: boolean
  isDefault: boolean
  isSensitive: boolean
  configSynonyms: ConfigSynonyms[]
}

interface ResourceResult<Message> {
  resourceType: ConfigResourceTypes
  resourceName: string
  errorCode: number
  errorMessage: Message
}

export interface DescribeConfigResponse {
  resources: (ResourceResult<string> & { configEntries: ConfigEntries[] })[]
  /** Absent at run time, as in kafkajs. */
  throttleTime: number
}

export type AlterConfigsResponse = { resources: ResourceResult<null>[] }
export type DescribeConfigsOptions = { resources: ResourceConfigQuery[]; includeSynonyms?: boolean }
export type AlterConfigsOptions = { resources: IResourceConfig[]; validateOnly?: boolean }

const CLIENT_TYPES: Record<ConfigResourceTypes, AnyResource['type']> = {
  [ConfigResourceTypes.UNKNOWN]: 'unknown',
  [ConfigResourceTypes.TOPIC]: 'topic',
  [ConfigResourceTypes.BROKER]: 'broker',
  [ConfigResourceTypes.BROKER_LOGGER]: 'brokerLogger',
}

export function configsByName(entries: readonly IResourceConfigEntry[]): Record<string, string> {
  return Object.fromEntries(entries.map(({ name, value }) => [name, value]))
}

function parseResource({ type, name }: Resource): AnyResource {
  check('the type of a resource', type, memberOf(ConfigResourceTypes))
  check('the name of a resource', name, rule.text)
  return { type: CLIENT_TYPES[type], name }
}

async function requireBrokers(call: AdminCall, resources: readonly AnyResource[]): Promise<void> {
  const named = resources.filter(({ type }) => type === 'broker' || type === 'brokerLogger')
  if (named.length === 0) return
  const ids = (await describeCluster(call)).brokers.map(({ nodeId }) => String(nodeId))
  for (const { name } of named)
    if (!ids.includes(name))
      throw new KafkaJSBrokerNotFound(`there is no broker ${name}; the live brokers are ${ids.join(', ')}`)
}

function resultOf({
  errorCode,
  errorMessage,
  resourceType,
  resourceName,
  configs,
}: DescribedResource): object {
  const entries = configs.map(({ name, value, readOnly, configSource, isSensitive, synonyms }) => ({
    configName: name,
    configValue: value,
    readOnly,
    isDefault: configSource === ConfigSource.DEFAULT_CONFIG,
    configSource,
    isSensitive,
    configSynonyms: synonyms.map((one) => ({
      configName: one.name,
      configValue: one.value,
      configSource: one.source,
    })),
  }))
  return { errorCode, errorMessage, resourceType, resourceName, configEntries: entries }
}

export async function describeConfigs(
  call: AdminCall,
  { resources, includeSynonyms }: DescribeConfigsOptions,
): Promise<DescribeConfigResponse> {
  check('resources', resources, nonEmptyArray)
  const queries = resources.map((resource) => {
    const keys = resource.configNames ?? []
    check(`configNames of ${resource.name}`, keys, rule.array)
    return { ...parseResource(resource), keys: keys.length === 0 ? null : keys }
  })

  await requireBrokers(call, queries)
  const options = { ...call.options, includeSynonyms: Boolean(includeSynonyms) }
  const results = await fetchConfigs(call.cluster, queries, ({ keys }) => keys, resultOf, options)
  return { resources: results } as DescribeConfigResponse
}

export async function alterConfigs(
  call: AdminCall,
  { resources, validateOnly }: AlterConfigsOptions,
): Promise<AlterConfigsResponse> {
  check('resources', resources, nonEmptyArray)
  const replacements = resources.map((resource) => {
    check(`configEntries of ${resource.name}`, resource.configEntries, configEntries)
    return { ...parseResource(resource), configs: configsByName(resource.configEntries) }
  })

  await requireBrokers(call, replacements)
  await replaceConfigs(call.cluster, replacements, { ...call.options, validateOnly: Boolean(validateOnly) })
  return {
    resources: resources.map(({ type, name }) => ({
      errorCode: 0,
      errorMessage: null,
      resourceType: type,
      resourceName: name,
    })),
  }
}
