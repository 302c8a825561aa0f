/** The rules in `topic.creation.*` for the topics of a source (KIP-158). */
import type { NewTopic } from '../../../client/index.ts'
import { parseConfig, withPrefix } from '../api/index.ts'
import { TOPIC_GROUP_CONFIG } from '../config/common-configs.ts'
import type { ConnectorConfig } from '../config/connector-config.ts'
import { compilePattern } from '../config/patterns.ts'

/** Null if no rule applies, which leaves it to the broker's automatic creation. */
export function newTopicOf({ properties, source }: ConnectorConfig, name: string): NewTopic | null {
  const propertiesOf = (group: string) => withPrefix(properties, `topic.creation.${group}.`)
  const matches = (patterns: readonly string[]): boolean =>
    patterns.some((one) => compilePattern(one).matches(name))
  const group = source['topic.creation.groups'].find((alias) => {
    const { include, exclude } = parseConfig(TOPIC_GROUP_CONFIG, propertiesOf(alias))
    return matches(include) && !matches(exclude)
  })
  const merged = { ...propertiesOf('default'), ...(group && propertiesOf(group)) }
  if (Object.keys(merged).length === 0) return null
  const { partitions, 'replication.factor': replicationFactor } = parseConfig(TOPIC_GROUP_CONFIG, merged)
  return {
    name,
    ...(partitions !== null && partitions > 0 && { partitions }),
    ...(replicationFactor !== null && replicationFactor > 0 && { replicationFactor }),
    configs: Object.fromEntries(
      Object.entries(merged).filter(([key]) => !Object.hasOwn(TOPIC_GROUP_CONFIG.keys, key)),
    ),
  }
}
