/** Reads the effective configs of one group: its own values over the broker's defaults. */
import { configsOf, type MetadataImage } from '../metadata/image/image.ts'
import { configResourceType, groupDefinitions } from './definition.ts'
import { withinBrokerBounds } from './group-rules.ts'
import { type BrokerConfigLayers, type ResolvedConfig, resolveGroupConfig } from './resolve.ts'
import { booleanValue, numberValue, textValue } from './typed-value.ts'

export interface GroupConfigReader {
  number(name: string): number
  boolean(name: string): boolean
  text(name: string): string
  /** Whether the group has a value of its own. */
  has(name: string): boolean
}

/** The group need not exist. Reading a config that Kafka does not define throws. */
export function groupConfigReader(
  image: MetadataImage,
  layers: BrokerConfigLayers,
  groupId: string,
): GroupConfigReader {
  const own = configsOf(image, { type: configResourceType.group, name: groupId })
  const resolve = (name: string): ResolvedConfig => {
    const definition = groupDefinitions.get(name)
    if (definition === undefined) throw new Error(`Unknown group config ${name}`)
    return resolveGroupConfig(definition, own, layers)
  }
  return {
    number(name) {
      const value = numberValue(resolve(name))
      return own.get(name) === undefined ? value : withinBrokerBounds(name, value, layers)
    },
    boolean: (name) => booleanValue(resolve(name)),
    text: (name) => textValue(resolve(name)) ?? '',
    has: (name) => own.get(name) !== undefined,
  }
}
