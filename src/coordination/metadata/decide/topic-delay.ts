/** Checks that a topic's records outlive its `delivery.delay.ms`. */
import { errorCode } from '../../../protocol/errors.ts'
import { type ConfigDefinition, configResourceType, topicDefinitions } from '../../configs/definition.ts'
import { type BrokerConfigLayers, type ConfigLookup, resolveTopicConfig } from '../../configs/resolve.ts'
import { listValue, numberValue, textValue } from '../../configs/typed-value.ts'
import type { Problem } from '../../problem.ts'
import { configsOf, type MetadataImage } from '../image/image.ts'
import { isInternalTopic } from '../topic-name.ts'

const DELAY = 'delivery.delay.ms'

/** Call only with configs whose values are valid. */
export function topicDelayProblem(
  layers: BrokerConfigLayers,
  topic: string,
  own: ConfigLookup,
): Problem | undefined {
  if (own.get(DELAY) === undefined) return undefined
  const of = (name: string) => resolveTopicConfig(topicDefinitions.get(name) as ConfigDefinition, own, layers)
  const delayMs = numberValue(of(DELAY))
  if (delayMs === 0) return undefined

  if (isInternalTopic(topic)) return rejection(`${DELAY} is not supported for internal topics.`)

  const retentionMs = numberValue(of('retention.ms'))
  if (retentionMs < 0 || !listValue(of('cleanup.policy')).includes('delete')) return undefined
  if (textValue(of('retention.basis')) === 'timestamp')
    return rejection(
      `Topic ${topic} cannot have both ${DELAY} and retention.basis=timestamp, because an old record would expire as soon as it is due.`,
    )
  if (delayMs < retentionMs) return undefined
  return rejection(
    `The ${DELAY} of topic ${topic} (${delayMs}) must be below its retention.ms (${retentionMs}), or its records would expire before they are read.`,
  )
}

/** Checks the delayed topics against changed broker configs. A topic that has the problem already does not block the change. */
export function inheritedDelayProblem(
  image: MetadataImage,
  before: BrokerConfigLayers,
  after: BrokerConfigLayers,
): Problem | undefined {
  for (const name of image.topicIds.keys()) {
    const own = configsOf(image, { type: configResourceType.topic, name })
    const problem = topicDelayProblem(after, name, own)
    if (problem !== undefined && topicDelayProblem(before, name, own) === undefined) return problem
  }
  return undefined
}

function rejection(errorMessage: string): Problem {
  return { errorCode: errorCode.INVALID_CONFIG, errorMessage }
}
