/**
 * Recognizes the undeclared keys that cannot change the result, because they are known to belong to something else. Kafka ignores
 * every undeclared key. Here any other is refused, since it may be a misspelling or a feature that the plugin lacks.
 */

import { keysOf } from '../../../common/config/keys.ts'
import { closestName } from '../../../common/options.ts'
import type { ConfigDefinition, Connector, ConverterPlugin, Properties } from '../api/index.ts'
import { BUILT_IN_CONNECTORS } from '../connectors/built-in.ts'
import { SINK_CONFIG, SOURCE_CONFIG } from './common-configs.ts'

/** The licence and the reporter of Confluent's commercial connectors, and the packaging for its cloud. */
const COMMERCIAL = /^(confluent\.(license|topic|custom|connector)|reporter)(\.|$)/
const REGISTRY =
  /^(schema\.registry\.|basic\.auth\.|auto\.register\.schemas$|use\.latest\.version$|enhanced\.avro\.)/

const namesOf = (definition: ConfigDefinition): string[] =>
  keysOf(definition).flatMap(([name, { aliases = [] }]) => [name, ...aliases])

/** Returns the key of `definitions` that was probably meant by `name`, unless that is set too. */
export function intendedKey(
  name: string,
  definitions: readonly ConfigDefinition[],
  properties: Properties,
): string | undefined {
  const unset = definitions.flatMap(namesOf).filter((own) => !Object.hasOwn(properties, own))
  return closestName(name, unset) ?? unset.find((own) => own.startsWith(name))
}

/** Returns what a key that `plugin` does not declare belongs to. Only the keys of the built-in connectors' originals are known. */
export async function ownerOfConnectorKey(name: string, plugin: Connector): Promise<string | undefined> {
  if (!BUILT_IN_CONNECTORS.some(({ names }) => names[0] === plugin.name)) return undefined
  if (COMMERCIAL.test(name)) return "Confluent's commercial connectors"
  if (namesOf(SINK_CONFIG).includes(name)) return 'sinks'
  if (namesOf(SOURCE_CONFIG).includes(name) || name.startsWith('topic.creation.')) return 'sources'

  for (const { load } of BUILT_IN_CONNECTORS) {
    const other = await load()
    if (namesOf(other.config).includes(name)) return other.name.slice(other.name.lastIndexOf('.') + 1)
  }
  return undefined
}

export function ownerOfConverterKey(name: string, plugin: ConverterPlugin): string | undefined {
  return plugin.name.startsWith('org.apache.kafka.') && REGISTRY.test(name)
    ? 'the converters with a registry'
    : undefined
}
