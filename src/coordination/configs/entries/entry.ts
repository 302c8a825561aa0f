/**
 * What the entry of a broker, topic or group config has beyond that of any other config.
 *
 * `definition.ts` turns the entries into definitions. `parse-value.ts` reads the values, because clients expect Kafka's rules and messages.
 */
import { type ConfigKey, keyBuilders } from '../../../common/config/keys.ts'

/** Whether a broker config can change dynamically. A `cluster-wide` config can also be set per broker. */
export type UpdateMode = 'read-only' | 'per-broker' | 'cluster-wide'

export interface KafkaOptions {
  /** Of a broker config, which is otherwise read-only. On a topic config, it applies to the `brokerConfig`. */
  readonly update?: UpdateMode
  /** It cannot be set in a file. */
  readonly dynamicOnly?: boolean
  /** Hidden unless set. */
  readonly internal?: boolean
  /** It is read only from the static configs, and has no definition. DescribeConfigs treats it as unknown. */
  readonly undescribed?: boolean
  /** The type that DescribeConfigs reports, where `key` has no such type. */
  readonly kafkaType?: 'SHORT' | 'CLASS'
  /** The valid values in Kafka's notation, where neither a range nor a choice states them. */
  readonly valid?: string
  /** The broker config that provides the default of a topic or group config. */
  readonly brokerConfig?: string
  /** Replaces `brokerConfig` if there are several, in order of precedence. The factors convert their units. */
  readonly synonyms?: Readonly<Record<string, number>>
  /** What a node uses if the config is not set. `default` is then only what DescribeConfigs reports, as Kafka does. */
  readonly ownDefault?: string
  /** Replaces the default in the manual, where the node computes it. */
  readonly defaultText?: string
}

export type Entry = ConfigKey & KafkaOptions
export type Entries = Readonly<Record<string, Entry>>

export const key = keyBuilders<KafkaOptions>()

/** Stands for Java's `Long.MAX_VALUE`, which a number cannot hold. */
export const UNLIMITED = Number.MAX_SAFE_INTEGER

/** In the form of a config file. Null if there is no default. */
export function defaultTextOf({ default: value = null }: Pick<Entry, 'default'>): string | null {
  if (value === UNLIMITED) return '9223372036854775807'
  return value === null ? null : String(value)
}
