/** A store's codecs, and the layout of a stored value: its timestamp, and then its bytes. */
import { type Bytes, decodeNumber, encodeNumber, NUMBER_SIZE } from '../encoding/bytes.ts'
import type { Codec } from '../encoding/codec.ts'
import type { Timestamped } from '../record.ts'

export interface Codecs<Key = unknown, Value = unknown> {
  readonly key: Codec<Key>
  readonly value: Codec<Value>
  /** Nothing modifies a value once it is stored, and encoding one cannot fail. So a store may keep it decoded. */
  readonly isImmutable?: boolean | undefined
}

export interface Row<Key, Value> extends Timestamped<Value> {
  readonly key: Key
}

/** Null and undefined give null, which deletes the entry. */
export function encodeTimestamped<Value>(
  codec: Codec<Value>,
  value: Value | null,
  timestampMs: number,
): Bytes | null {
  return value === null || value === undefined ? null : encodeNumber(timestampMs) + codec.encode(value)
}

export function decodeTimestamped<Value>(codec: Codec<Value>, stored: Bytes): Timestamped<Value> {
  return { value: codec.decode(stored.slice(NUMBER_SIZE)), timestampMs: decodeNumber(stored) }
}

export function decodeRow<Key, Value>(codec: Codec<Value>, key: Key, stored: Bytes): Row<Key, Value> {
  return { key, value: codec.decode(stored.slice(NUMBER_SIZE)), timestampMs: decodeNumber(stored) }
}

/** Timestamps are stored without a sign or a fraction. */
export function checkTimestamp(timestampMs: number): number {
  if (Number.isSafeInteger(timestampMs) && timestampMs >= 0) return timestampMs
  throw new RangeError(`a timestamp must be an integer of at least 0, not ${timestampMs}`)
}
