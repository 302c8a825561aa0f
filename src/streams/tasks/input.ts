/** Decodes a task's input records. */

import type { ConsumerRecord, Topic } from '../../client/index.ts'
import { reportedElsewhere } from '../../common/errors.ts'
import { derive, type StreamRecord } from '../record.ts'
import { checkTimestamp } from '../state/codecs.ts'
import type { SourceOptions } from '../topology/graph.ts'

/** A failure is kept until the record's turn, so that the records before it are processed. */
export type Input =
  | { readonly raw: ConsumerRecord; readonly record: StreamRecord }
  | { readonly raw: ConsumerRecord; readonly record: null; readonly error: unknown }

type Format = Topic<unknown, unknown> & SourceOptions

function inputOf(format: Format, raw: ConsumerRecord, key: unknown, value: unknown): Input {
  const record = derive(raw, key, value)
  const timestampMs = checkTimestamp(
    format.timestamp === undefined ? raw.timestampMs : format.timestamp(record),
  )
  return { raw, record: timestampMs === raw.timestampMs ? record : derive(raw, key, value, timestampMs) }
}

/** It is asynchronous only if a serializer is, and never fails. */
export function inputDecoder(format: Format, topic: string): (raw: ConsumerRecord) => Input | Promise<Input> {
  const keyContext = { topic, field: 'key' } as const
  const valueContext = { topic, field: 'value' } as const
  return (raw) => {
    let key: unknown = null
    try {
      key = raw.key && format.key.deserialize(raw.key, keyContext)
      const value = raw.value && format.value.deserialize(raw.value, valueContext)
      if (!(key instanceof Promise || value instanceof Promise)) return inputOf(format, raw, key, value)
      return Promise.all([key, value])
        .then((both) => inputOf(format, raw, ...both))
        .catch((error: unknown) => ({ raw, record: null, error }))
    } catch (error) {
      // The record fails with the value's error, whatever becomes of its key.
      if (key instanceof Promise) void reportedElsewhere(key)
      return { raw, record: null, error }
    }
  }
}
