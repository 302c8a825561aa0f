/** Applies a topic's serializers to decoded records. It stays synchronous for as long as the serializers are. */
import { blameOf } from '../../common/failures.ts'
import { type SerializerContext, serializers, type Topic } from '../topic.ts'
import { type ConsumerRecord, DecodeError } from './consumer-record.ts'
import type { DecodedRecords } from './record-set.ts'

export type Serializers = Pick<Topic<unknown, unknown>, 'key' | 'value'>
export type Deserialized = DecodedRecords<unknown, unknown>
export type DecodeErrorHandler = (error: DecodeError) => unknown

function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'
}

export function deserialize(
  decoded: DecodedRecords,
  topic: string,
  using: Serializers,
  onError: DecodeErrorHandler | undefined,
): Deserialized | Promise<Deserialized> {
  if (using.key === serializers.bytes && using.value === serializers.bytes) return decoded
  const steps = deserializeAll(decoded, topic, using, onError)
  const first = steps.next()
  return first.done ? first.value : finish(steps, first.value)
}

type Steps = Generator<unknown, Deserialized, unknown>

/** Yields each promise that it needs resolved, like `await`. */
function* deserializeAll(
  decoded: DecodedRecords,
  topic: string,
  using: Serializers,
  onError: DecodeErrorHandler | undefined,
): Steps {
  const keyContext: SerializerContext = { topic, field: 'key' }
  const valueContext: SerializerContext = { topic, field: 'value' }
  const records: ConsumerRecord<unknown, unknown>[] = []
  for (const record of decoded.records) {
    const { partition, offset, leaderEpoch, timestampMs, headers } = record
    let field: SerializerContext['field'] = 'key'
    try {
      let key = record.key && using.key.deserialize(record.key, keyContext)
      if (isPromise(key)) key = yield key
      field = 'value'
      let value = record.value && using.value.deserialize(record.value, valueContext)
      if (isPromise(value)) value = yield value
      records.push({ topic, partition, offset, leaderEpoch, timestampMs, key, value, headers })
    } catch (cause) {
      try {
        const error = new DecodeError(record, field, cause)
        if (onError === undefined || blameOf(cause, 'record') !== 'record') throw error
        yield onError(error)
      } catch (error) {
        return { records, next: { offset, leaderEpoch }, error }
      }
    }
  }
  return { ...decoded, records }
}

async function finish(steps: Steps, first: unknown): Promise<Deserialized> {
  for (let pending = first; ;) {
    const step = await Promise.resolve(pending).then(
      (value) => steps.next(value),
      (error: unknown) => steps.throw(error),
    )
    if (step.done) return step.value
    pending = step.value
  }
}
