/** Checks a topic's new configs against the rules of tiered storage and what the brokers can do. */
import { errorCode } from '../../../protocol/errors.ts'
import { type ConfigDefinition, topicDefinitions } from '../../configs/definition.ts'
import { type ConfigLookup, resolveTopicConfig } from '../../configs/resolve.ts'
import { tieringProblem } from '../../configs/tiering-rules.ts'
import { booleanValue } from '../../configs/typed-value.ts'
import type { Problem } from '../../problem.ts'
import { brokerLayers, type NodeFacts, topicConfig } from '../config-layers.ts'
import { rangeOf, registeredRanges } from '../feature-support.ts'
import { TIERING_FEATURE } from '../features.ts'
import type { MetadataImage } from '../image/image.ts'
import { isInternalTopic } from '../topic-name.ts'

function obstacleOf(image: MetadataImage, topic: string): string | null {
  const brokers = [...image.brokers.values()]
  const lacking = brokers.filter(
    (broker) => rangeOf(registeredRanges(broker), TIERING_FEATURE.name).max === 0,
  )
  if (lacking.length === brokers.length)
    return 'Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.'
  if (lacking.length > 0)
    return `Tiered storage needs remote.log.storage.system.enable=true on every broker. These lack it: ${lacking.map(({ id }) => id).join(', ')}.`
  return isInternalTopic(topic) ? 'Tiered storage is not supported for internal topics.' : null
}

/** Call only with configs whose values are valid. */
export function topicTieringProblem(
  image: MetadataImage,
  node: NodeFacts,
  topic: string,
  after: ConfigLookup,
): Problem | undefined {
  const layers = brokerLayers(image, node)
  const errorMessage = tieringProblem({
    configOf: (name) => resolveTopicConfig(topicDefinitions.get(name) as ConfigDefinition, after, layers),
    wasEnabled: booleanValue(topicConfig(image, node, topic, 'remote.storage.enable')),
    obstacle: () => obstacleOf(image, topic),
  })
  return errorMessage === null ? undefined : { errorCode: errorCode.INVALID_CONFIG, errorMessage }
}
