/**
 * Derives a topic's flush policy from `flush.messages`, `flush.ms` and their broker synonyms.
 *
 * The logs follow the policy. The controller needs the same rule to know what an unclean shutdown may have lost.
 */
import { topicDefinitions } from './definition.ts'
import { type BrokerConfigLayers, type ConfigLookup, configSource, resolveTopicConfig } from './resolve.ts'
import { numberValue } from './typed-value.ts'

/** Kafka lists it as a synonym of `flush.ms`, but setting it is no request for weaker durability. */
const SCHEDULER_INTERVAL = 'log.flush.scheduler.interval.ms'

export interface FlushPolicy {
  readonly flushMessages: number
  readonly flushMs: number
}

/** Null when neither config is set. `own` holds the topic's configs and `layers` the broker's. */
export function configuredFlushPolicy(own: ConfigLookup, layers: BrokerConfigLayers): FlushPolicy | null {
  const messages = resolveFlushConfig('flush.messages', own, layers)
  const ms = resolveFlushConfig('flush.ms', own, layers)
  if (!messages.isSet && !ms.isSet) return null
  return { flushMessages: ms.value === 0 ? 1 : messages.value, flushMs: ms.value }
}

/** Whether acks=all may succeed before the records are synced. */
export function relaxesFlushing(own: ConfigLookup, layers: BrokerConfigLayers): boolean {
  const policy = configuredFlushPolicy(own, layers)
  return policy !== null && policy.flushMessages > 1
}

function resolveFlushConfig(
  name: string,
  own: ConfigLookup,
  layers: BrokerConfigLayers,
): { readonly isSet: boolean; readonly value: number } {
  const definition = topicDefinitions.get(name)
  if (definition === undefined) throw new Error(`Unknown topic config ${name}`)
  const resolved = resolveTopicConfig(definition, own, layers)
  const isSet = resolved.synonyms.some(
    (synonym) => synonym.source !== configSource.default && synonym.name !== SCHEDULER_INTERVAL,
  )
  return { isSet, value: numberValue(resolved) }
}
