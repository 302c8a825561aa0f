/**
 * The format of coordinator records. The key starts with an int16 record type, and the value with an int16
 * version. A null value is a tombstone.
 *
 * A family is the set of record types of one topic. Types are named after their schemas, without `Key` and
 * `Value`.
 */
import { compile } from '../codec/compile.ts'
import { Reader } from '../codec/reader.ts'
import { Writer } from '../codec/writer.ts'
import type { Input, Value } from '../schema/field.ts'
import { hasVersion, type Message } from '../schema/message.ts'
import { catchWireFault, type Decoded, wireError } from '../wire-error.ts'

/** A record type: its id, its key schema (version 0 only) and its value schema. */
export interface RecordKind {
  readonly id: number
  readonly key: Message
  readonly value: Message
}

export type RecordKinds = { readonly [type: string]: RecordKind }

/** The union of decoded records. `value` is null for a tombstone. */
export type RecordOf<K extends RecordKinds> = {
  readonly [T in keyof K]: {
    readonly type: T
    readonly key: Value<K[T]['key']>
    readonly value: Value<K[T]['value']> | null
  }
}[keyof K]

/** The union of encoder inputs. */
export type RecordInputOf<K extends RecordKinds> = {
  readonly [T in keyof K]: {
    readonly type: T
    readonly key: Input<K[T]['key']>
    readonly value: Input<K[T]['value']> | null
  }
}[keyof K]

export interface KeyAndValue {
  readonly key: Buffer
  readonly value: Buffer | null
}

export interface RecordFamily<K extends RecordKinds> {
  /** The value defaults to its newest version. Throws `EncodeError`. */
  encode(record: RecordInputOf<K>, valueVersion?: number): KeyAndValue
  /**
   * Fails with `unknown-type` or `unknown-version` for a record from a later Kafka release, which the caller
   * may skip.
   */
  decode(key: Buffer, value: Buffer | null): Decoded<RecordOf<K>>
}

/** Creates the codec for a set of record types. */
export function recordFamily<const K extends RecordKinds>(kinds: K): RecordFamily<K> {
  const byId = new Map(Object.entries(kinds).map(([type, kind]) => [kind.id, { type, kind }]))
  return {
    encode(record, valueVersion) {
      const kind = kinds[record.type as string]
      if (kind === undefined) throw new Error(`unknown record type ${String(record.type)}`)
      const key = prefixed(kind.id, kind.key, 0, record.key)
      if (record.value === null) return { key, value: null }
      const version = valueVersion ?? kind.value.versions.max
      return { key, value: prefixed(version, kind.value, version, record.value) }
    },
    decode: (key, value) =>
      catchWireFault<RecordOf<K>>(() => {
        const id = new Reader(key).int16()
        const known = byId.get(id)
        if (known === undefined) return wireError('unknown-type', `unknown record type ${id}`)
        const keyRead = decodeWhole(known.kind.key, 0, key)
        if (!keyRead.ok) return keyRead
        const valueRead = value === null ? null : decodeVersioned(known.kind.value, value)
        if (valueRead !== null && !valueRead.ok) return valueRead
        const record = { type: known.type, key: keyRead.value, value: valueRead?.value ?? null }
        // The key and value were decoded with the schemas of this type, so the cast is safe.
        return { ok: true, value: record as RecordOf<K>, position: value?.length ?? 0 }
      }),
  }
}

/** Encodes a message after an int16 prefix. */
function prefixed(prefix: number, message: Message, version: number, value: unknown): Buffer {
  const writer = new Writer()
  writer.int16(prefix, message.name)
  compile(message, version).encode(value as never, writer)
  return writer.finishFlat()
}

/** Decodes the message after the int16 prefix. Trailing bytes are an error. */
function decodeWhole(message: Message, version: number, buffer: Buffer): Decoded<unknown> {
  const decoded = compile(message, version).decode(buffer, 2)
  if (!decoded.ok || decoded.position === buffer.length) return decoded
  return wireError(
    'trailing-bytes',
    `${buffer.length - decoded.position} trailing bytes after ${message.name}`,
    decoded.position,
  )
}

/** Encodes a message with an int16 version prefix. */
export function encodeVersioned<M extends Message>(
  message: M,
  value: Input<M>,
  version = message.versions.max,
): Buffer {
  return prefixed(version, message, version, value)
}

/** Decodes a message with an int16 version prefix. Trailing bytes are an error. */
export function decodeVersioned<M extends Message>(message: M, buffer: Buffer): Decoded<Value<M>> {
  return catchWireFault<Value<M>>(() => {
    const version = new Reader(buffer).int16()
    if (!hasVersion(message, version))
      return wireError('unknown-version', `${message.name} version ${version}`)
    return decodeWhole(message, version, buffer) as Decoded<Value<M>>
  })
}
