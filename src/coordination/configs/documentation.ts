/** The sentence that DescribeConfigs returns for a config when the client requests documentation. */
import { configResourceType, withoutListenerPrefix } from './definition.ts'
import { supportedGroupConfigs } from './group-configs.ts'
import { brokerSynonymsOf, supportedBrokerConfigs, supportedTopicConfigs } from './supported-configs.ts'

const ofTopics: ReadonlyMap<string, string> = new Map(Object.entries(supportedTopicConfigs))

const ofBrokers: ReadonlyMap<string, string> = new Map([
  ...[...ofTopics].flatMap(([name, text]) =>
    brokerSynonymsOf(name).map(
      (synonym) => [synonym, `Default of the topic config \`${name}\`. ${text}`] as const,
    ),
  ),
  ...Object.entries(supportedBrokerConfigs),
])

const ofGroups: ReadonlyMap<string, string> = new Map(Object.entries(supportedGroupConfigs))

/** Null for a config that has no effect. */
export function documentationOf(resourceType: number, name: string): string | null {
  if (resourceType === configResourceType.topic) return ofTopics.get(name) ?? null
  if (resourceType === configResourceType.group) return ofGroups.get(name) ?? null
  if (resourceType !== configResourceType.broker) return null
  return ofBrokers.get(withoutListenerPrefix(name) ?? name) ?? null
}
