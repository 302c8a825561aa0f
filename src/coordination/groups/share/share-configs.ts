/** The effective configs with which the partition leaders serve a share group. */
import { deadLetterTopicOf } from '../../../common/dead-letter-topic.ts'
import { groupConfigReader } from '../../configs/group-config-reader.ts'
import type { BrokerConfigLayers } from '../../configs/resolve.ts'
import type { MetadataImage } from '../../metadata/image/image.ts'

const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

export type ShareOffsetReset =
  { readonly kind: 'latest' | 'earliest' } | { readonly kind: 'by-duration'; readonly durationMs: number }

export interface ShareConfigs {
  readonly offsetReset: ShareOffsetReset
  readonly deliveryCountLimit: number
  /** The wait before a record's second delivery. */
  readonly backoffMs: number
  readonly readsCommitted: boolean
  readonly recordLocksMax: number
  readonly lockDurationMs: number
  readonly allowsRenewal: boolean
  /** Null if the group has turned dead letters off (KIP-1191). */
  readonly deadLetterTopic: string | null
  readonly copiesDeadLetters: boolean
}

/** Parses on every call. The result is valid until `image.configs` changes. */
export function shareConfigs(
  image: MetadataImage,
  layers: BrokerConfigLayers,
  groupId: string,
): ShareConfigs {
  const configs = groupConfigReader(image, layers, groupId)
  return {
    offsetReset: offsetResetOf(configs.text('share.auto.offset.reset')),
    deliveryCountLimit: configs.number('share.delivery.count.limit'),
    backoffMs: configs.number('share.delivery.backoff.ms'),
    readsCommitted: configs.text('share.isolation.level') === 'read_committed',
    recordLocksMax: configs.number('share.partition.max.record.locks'),
    lockDurationMs: configs.number('share.record.lock.duration.ms'),
    allowsRenewal: configs.boolean('share.renew.acknowledge.enable'),
    deadLetterTopic: configs.has(DEAD_LETTER_TOPIC)
      ? configs.text(DEAD_LETTER_TOPIC) || null
      : deadLetterTopicOf(groupId),
    copiesDeadLetters: configs.boolean('errors.deadletterqueue.copy.record.enable'),
  }
}

/** `text` has passed validation. Its ISO 8601 duration has no months, so M means minutes. */
function offsetResetOf(text: string): ShareOffsetReset {
  if (text === 'latest' || text === 'earliest') return { kind: text }
  const count = (unit: string): number => Number(new RegExp(`([\\d.]+)${unit}`, 'i').exec(text)?.[1] ?? 0)
  const seconds = ((count('D') * 24 + count('H')) * 60 + count('M')) * 60 + count('S')
  return { kind: 'by-duration', durationMs: Math.round(seconds * 1_000) }
}
