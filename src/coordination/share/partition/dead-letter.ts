/** The records of a dead letter topic, and the rules for using one (KIP-1191). */
import { failureHeaders, SHARE_HEADER_PREFIX } from '../../../common/dead-letter-headers.ts'
import { DEAD_LETTER_OPT_IN, deadLetterTopicOf } from '../../../common/dead-letter-topic.ts'
import type { NewRecord } from '../../../protocol/records/builder.ts'
import { configResourceType } from '../../configs/definition.ts'
import { configsOf, type MetadataImage } from '../../metadata/image/image.ts'

export interface DeadLetterSource {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly deliveryCountLimit: number
}

export interface DeadLetter {
  readonly offset: number
  readonly deliveryCount: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers?: NewRecord['headers']
  readonly timestampMs?: number
}

/** The stored state does not say why a record is archiving, so a rejection on the last delivery counts as exhaustion. */
export function deadLetterRecord(source: DeadLetterSource, letter: DeadLetter, nowMs: number): NewRecord {
  const { groupId, topic, partition } = source
  const { offset, deliveryCount, key, value, timestampMs = -1 } = letter
  const [errorName, message] =
    deliveryCount >= source.deliveryCountLimit
      ? ['Exhausted', 'Offset delivery count exceeded the threshold.']
      : ['Rejected', 'Offset rejected by client.']
  const kafkas = Object.entries({
    topic,
    partition,
    offset,
    group: groupId,
    'delivery.count': deliveryCount,
    message,
  }).map(([name, text]) => ({ key: SHARE_HEADER_PREFIX + name, value: Buffer.from(String(text)) }))
  const failure = {
    ...source,
    offset,
    timestampMs,
    attempts: deliveryCount,
    errorName,
    errorMessage: message,
  }

  // A record that was sent again may still have the headers of its earlier dead letter.
  const own = (letter.headers ?? []).filter((header) => !header.key.startsWith(SHARE_HEADER_PREFIX))
  return { key, value, headers: [...own, ...kafkas, ...failureHeaders(failure)], timestampMs: nowMs }
}

/**
 * Returns why the broker may not write dead letters to the topic, or null. The prefix and the topic's consent keep a
 * client that may alter a group's configs from writing to arbitrary topics.
 */
export function deadLetterTopicProblem(
  image: MetadataImage,
  groupId: string,
  name: string,
  broker: { readonly prefix: string; readonly createsTopics: boolean },
): string | null {
  if (name !== deadLetterTopicOf(groupId) && !name.startsWith(broker.prefix))
    return `its name does not start with errors.deadletterqueue.topic.name.prefix, "${broker.prefix}"`
  if (!image.topicIds.has(name)) return broker.createsTopics ? null : 'it does not exist'
  const optIn = configsOf(image, { type: configResourceType.topic, name }).get(DEAD_LETTER_OPT_IN)
  return optIn?.trim().toLowerCase() === 'true' ? null : `its config ${DEAD_LETTER_OPT_IN} is not true`
}
