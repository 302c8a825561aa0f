/**
 * Formats one config for DescribeConfigs and CreateTopics responses.
 *
 * Sensitive values are null, also in synonyms. An unknown config may hold a plugin's secret, so it is
 * reported as sensitive and read-only.
 */
import { brokerDefinition, type ConfigDefinition, configResourceType, configTypeId } from './definition.ts'
import { canonicalText } from './parse-value.ts'
import { type BrokerConfigLayers, configSource, type ResolvedConfig } from './resolve.ts'

export interface ConfigRow {
  readonly name: string
  readonly value: string | null
  readonly readOnly: boolean
  readonly configSource: number
  readonly isSensitive: boolean
  readonly synonyms: readonly {
    readonly name: string
    readonly value: string | null
    readonly source: number
  }[]
  readonly configType: number
  readonly documentation: null
}

/** Only broker configs can be read-only. */
export function describeRow(
  resourceType: number,
  resolved: ResolvedConfig,
  includeSynonyms: boolean,
): ConfigRow {
  const { definition } = resolved
  const hidden = definition.sensitive
  return {
    name: definition.name,
    value: hidden || resolved.value === null ? null : canonicalText(definition, resolved.value),
    readOnly: resourceType === configResourceType.broker && definition.update === 'read-only',
    configSource: resolved.source,
    isSensitive: hidden,
    synonyms: includeSynonyms ? synonymsOf(resolved, hidden) : [],
    configType: configTypeId[definition.type],
    documentation: null,
  }
}

function synonymsOf(resolved: ResolvedConfig, hidden: boolean): ConfigRow['synonyms'] {
  return resolved.synonyms.map((synonym) => {
    const sensitive =
      hidden || (isBrokerSynonym(synonym.name) && brokerDefinition(synonym.name)?.sensitive === true)
    const value =
      synonym.source === configSource.topic && synonym.value !== null
        ? canonicalText(resolved.definition, synonym.value)
        : synonym.value
    return { name: synonym.name, value: sensitive ? null : value, source: synonym.source }
  })
}

function isBrokerSynonym(name: string): boolean {
  return brokerDefinition(name) !== undefined
}

/** Describes a broker config that Kafka does not define. Returns undefined if it is not set. */
export function describeUnknownRow(
  name: string,
  layers: BrokerConfigLayers,
  includeSynonyms: boolean,
): ConfigRow | undefined {
  const places = [
    { lookup: layers.dynamic, source: configSource.dynamicBroker },
    { lookup: layers.dynamicDefault, source: configSource.dynamicDefaultBroker },
    { lookup: layers.static, source: configSource.staticBroker },
  ].filter(({ lookup }) => lookup.get(name) !== undefined)
  const [first] = places
  if (first === undefined) return undefined
  return {
    name,
    value: null,
    readOnly: true,
    configSource: first.source,
    isSensitive: true,
    synonyms: includeSynonyms ? places.map(({ source }) => ({ name, value: null, source })) : [],
    configType: 0,
    documentation: null,
  }
}

/** Internal configs are listed only when set. */
export function isShown(definition: ConfigDefinition, resolved: ResolvedConfig): boolean {
  return !definition.internal || resolved.source !== configSource.default
}
