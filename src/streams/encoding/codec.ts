/**
 * How keys and values are stored in state and in repartition topics, unless the user passes a serializer.
 *
 * A string is its UTF-8, so string keys are partitioned as `serializers.string` partitions them. Anything else starts with 0xFF,
 * which UTF-8 never has, and a type byte. Keys that are numbers or 64-bit bigints sort by value.
 */

import type { Serializer, SerializerContext } from '../../client/index.ts'
import { isBytes } from '../../common/bytes.ts'
import { reportedElsewhere } from '../../common/errors.ts'
import { TopologyError } from '../errors.ts'
import { type Bytes, decodeText, encodeText, fromBuffer, toBuffer } from './bytes.ts'
import { fromTagged, isPlainJson, toTagged } from './tagged-json.ts'

export interface Codec<T = unknown> {
  encode(value: T): Bytes
  decode(bytes: Bytes): T
}

const JSON_TEXT = '\xffj'
const TAGGED_JSON = '\xfft'
const RAW = '\xffb'
const SORTED_NUMBER = '\xffn'
const SORTED_BIGINT = '\xffi'
const PREFIX_SIZE = 2

const scratch = Buffer.alloc(8)

/** Flips the sign bit, and all other bits of a negative number, so that byte order is numeric order. Its own inverse. */
function flipBits(isNegative: boolean): void {
  if (isNegative)
    for (let index = 0; index < scratch.length; index++) scratch[index] = ~(scratch[index] as number)
  else scratch[0] = (scratch[0] as number) ^ 0x80
}

function encodeValue(value: unknown): Bytes {
  if (typeof value === 'string' && value.isWellFormed()) return encodeText(value)
  // Counts and sums are the most common values, and a call of `JSON.stringify` or `JSON.parse` costs more than the conversion.
  if (typeof value === 'number' && isPlainJson(value)) return JSON_TEXT + value
  if (isBytes(value)) return RAW + fromBuffer(value)
  return isPlainJson(value)
    ? JSON_TEXT + encodeText(JSON.stringify(value))
    : TAGGED_JSON + encodeText(JSON.stringify(toTagged(value, false)))
}

function encodeKey(key: unknown): Bytes {
  if (typeof key === 'number' && !Number.isNaN(key)) {
    // Adding 0 turns -0 into 0.
    scratch.writeDoubleBE(key + 0)
    flipBits(key < 0)
    return SORTED_NUMBER + fromBuffer(scratch)
  }
  if (typeof key === 'bigint' && key === BigInt.asIntN(64, key)) {
    scratch.writeBigInt64BE(key)
    flipBits(false)
    return SORTED_BIGINT + fromBuffer(scratch)
  }
  if (typeof key !== 'object' || isBytes(key)) return encodeValue(key)
  return TAGGED_JSON + encodeText(JSON.stringify(toTagged(key, true)))
}

function parseJson(bytes: Bytes): unknown {
  const first = bytes.charAt(0)
  const number = first >= '0' && first <= '9' ? Number(bytes) : Number.NaN
  return Number.isNaN(number) ? JSON.parse(decodeText(bytes)) : number
}

function decode(bytes: Bytes): unknown {
  if (bytes.charCodeAt(0) !== 0xff) return decodeText(bytes)
  const body = bytes.slice(PREFIX_SIZE)
  switch (bytes.slice(0, PREFIX_SIZE)) {
    case JSON_TEXT:
      return parseJson(body)
    case TAGGED_JSON:
      return fromTagged(JSON.parse(decodeText(body)))
    case RAW:
      return toBuffer(body)
    case SORTED_NUMBER:
      scratch.write(body, 'latin1')
      flipBits(body.charCodeAt(0) < 0x80)
      return scratch.readDoubleBE()
    case SORTED_BIGINT:
      scratch.write(body, 'latin1')
      flipBits(false)
      return scratch.readBigInt64BE()
    default:
      throw new TypeError('the bytes are not in the default format of sluice/streams')
  }
}

/** Stands for the null group where a key needs bytes. A user's serializer never sees null. */
export const NULL_KEY_BYTES: Bytes = '\xffNULL'

export const defaultKeyCodec: Codec = { encode: encodeKey, decode }
export const defaultValueCodec: Codec = { encode: encodeValue, decode }
export const bytesCodec: Codec<Bytes> = { encode: (bytes) => bytes, decode: (bytes) => bytes }

export function serializerOf<T>(codec: Codec<T>): Serializer<T> {
  return {
    serialize: (value) => toBuffer(codec.encode(value)),
    deserialize: (bytes) => codec.decode(fromBuffer(bytes)),
  }
}

export const defaultKeySerializer = serializerOf(defaultKeyCodec)
export const defaultValueSerializer = serializerOf(defaultValueCodec)

/** A store is read and written between two steps of a record, so it cannot wait for a serializer. */
export function codecOf(serializer: Serializer<unknown> | undefined, context: SerializerContext): Codec {
  if (serializer === undefined) return context.field === 'key' ? defaultKeyCodec : defaultValueCodec
  const synchronous = <T>(result: T | Promise<T>): T => {
    if (!(result instanceof Promise)) return result
    // The error below replaces its outcome.
    void reportedElsewhere(result)
    throw new TopologyError(
      `The ${context.field} serializer of store ${context.topic} is asynchronous. Omit it to use the default.`,
    )
  }
  const isKey = context.field === 'key'
  return {
    encode: (value) =>
      isKey && value === null
        ? NULL_KEY_BYTES
        : fromBuffer(synchronous(serializer.serialize(value, context))),
    decode: (bytes) =>
      isKey && bytes === NULL_KEY_BYTES
        ? null
        : synchronous(serializer.deserialize(toBuffer(bytes), context)),
  }
}
