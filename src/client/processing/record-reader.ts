/** Deserializes one record at a time. Processing consumes bytes, so that it can forward a failed record unchanged. */
import { type ConsumerRecord, DecodeError } from '../consumer/consumer-record.ts'
import { serializers, type Topic } from '../topic.ts'
import type { ProcessingOptions } from './processing-options.ts'

/** Rejects with a `DecodeError`. */
export type RecordReader<Key, Value> = (record: ConsumerRecord) => Promise<ConsumerRecord<Key, Value>>

export function recordReader<Key, Value>(
  options: Pick<ProcessingOptions<Key, Value>, 'topics' | 'serializers'>,
  remedy?: string,
): RecordReader<Key, Value> {
  const fallback = { key: serializers.bytes, value: serializers.bytes, ...options.serializers } as Omit<
    Topic<Key, Value>,
    'name'
  >
  const declared = new Map<string, Topic<Key, Value>>()
  for (const topic of Array.isArray(options.topics) ? options.topics : [])
    if (typeof topic !== 'string') declared.set(topic.name, topic)
  return async (record) => {
    const { topic } = record
    const using = declared.get(topic) ?? fallback
    let field: 'key' | 'value' = 'key'
    try {
      const key = record.key && (await using.key.deserialize(record.key, { topic, field }))
      field = 'value'
      const value = record.value && (await using.value.deserialize(record.value, { topic, field }))
      return { ...record, key, value }
    } catch (cause) {
      throw new DecodeError(record, field, cause, remedy)
    }
  }
}
