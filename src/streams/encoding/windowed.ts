/** Serializes the keys of windowed aggregates as Kafka Streams does, so that Java consumers can read them. */
import type { Serializer } from '../../client/index.ts'
import type { Windowed } from '../record.ts'
import type { Windows } from '../windows.ts'
import { toBuffer } from './bytes.ts'
import { NULL_KEY_BYTES } from './codec.ts'

const TIME_SIZE = 8
const NULL_KEY = toBuffer(NULL_KEY_BYTES)

/** Applies `next` to a result that may be a promise, without making a synchronous one asynchronous. */
export function whenReady<T, R>(result: T | Promise<T>, next: (value: T) => R): R | Promise<R> {
  return result instanceof Promise ? result.then(next) : next(result)
}

/** The key is followed by the window's start. For a session, it is followed by the end and then the start. */
export function windowedSerializer<Key>(
  inner: Serializer<NonNullable<Key>> | Serializer<Key>,
  windows: Windows,
): Serializer<Windowed<Key>> {
  const suffixSize = (windows.kind === 'session' ? 2 : 1) * TIME_SIZE
  return {
    serialize: ({ key, startMs, endMs }, context) =>
      whenReady(key === null ? NULL_KEY : inner.serialize(key as NonNullable<Key>, context), (bytes) => {
        const result = Buffer.allocUnsafe(bytes.length + suffixSize)
        result.set(bytes)
        if (windows.kind === 'session') result.writeBigInt64BE(BigInt(endMs), bytes.length)
        result.writeBigInt64BE(BigInt(startMs), result.length - TIME_SIZE)
        return result
      }),
    deserialize(bytes, context) {
      const keySize = bytes.length - suffixSize
      if (keySize < 0)
        throw new Error(`a windowed key has at least ${suffixSize} bytes, but this has ${bytes.length}`)
      const startMs = Number(bytes.readBigInt64BE(bytes.length - TIME_SIZE))
      const endMs =
        windows.kind === 'session' ? Number(bytes.readBigInt64BE(keySize)) : startMs + windows.sizeMs
      const keyBytes = bytes.subarray(0, keySize)
      if (keyBytes.equals(NULL_KEY)) return { key: null as Key, startMs, endMs }
      return whenReady(inner.deserialize(keyBytes, context), (key) => ({
        key,
        startMs,
        endMs,
      }))
    },
  }
}
