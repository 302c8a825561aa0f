/** Checks values against their schemas, for the converters. */
import { messageOf } from '../../../common/errors.ts'
import { blameOf } from '../../../common/failures.ts'
import { type Data, DataError, type Schema } from '../api/index.ts'

const INTEGER_BITS = { int8: 8, int16: 16, int32: 32 } as const

/** Names the type and not the value, which may be confidential. */
export function mismatch(schema: Schema, value: unknown): DataError {
  const found = Array.isArray(value) ? 'array' : value === null ? 'null' : typeof value
  return new DataError(`Expected ${schema.name ?? schema.type}, but found a value of type ${found}`)
}

export function inField(error: unknown, name: string): unknown {
  if (blameOf(error) !== 'record') return error
  return new DataError(`Field ${JSON.stringify(name)}: ${messageOf(error)}`)
}

/** What a null stands for. As in Kafka, a default replaces it even in an optional field, unless that is turned off. */
export function resolveNull(schema: Schema, usesDefault: boolean): Data {
  if (schema.defaultValue != null && (usesDefault || !schema.optional)) return schema.defaultValue
  if (schema.optional) return null
  throw new DataError('The value is null, but its schema is required and has no default')
}

export function checkSmallInteger(schema: Schema, type: keyof typeof INTEGER_BITS, value: unknown): number {
  if (!Number.isInteger(value)) throw mismatch(schema, value)
  const limit = 2 ** (INTEGER_BITS[type] - 1)
  if ((value as number) < -limit || (value as number) >= limit)
    throw new DataError(`The value does not fit in ${type}`)
  return value as number
}

export function checkInt64(schema: Schema, value: unknown): bigint {
  if (typeof value !== 'bigint' && !Number.isSafeInteger(value)) throw mismatch(schema, value)
  const integer = BigInt(value as bigint | number)
  if (BigInt.asIntN(64, integer) !== integer) throw new DataError('The value does not fit in int64')
  return integer
}

export function entriesOf(schema: Schema, value: Data): [Data, Data][] {
  if (value instanceof Map) return [...value]
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw mismatch(schema, value)
  return Object.entries(value)
}

const CACHED_SCHEMAS_MAX = 1_000

/** For keys that come from records, whose number has no other bound. */
export function cached<Key, Value>(cache: Map<Key, Value>, key: Key, create: () => Value): Value {
  let value = cache.get(key)
  if (value === undefined) {
    if (cache.size >= CACHED_SCHEMAS_MAX) cache.clear()
    value = create()
    cache.set(key, value)
  }
  return value
}

/** Computes once for each schema object. */
export function perSchema<Key extends object, Value>(create: (schema: Key) => Value): (schema: Key) => Value {
  const cache = new WeakMap<Key, Value>()
  return (schema) => {
    let value = cache.get(schema)
    if (value === undefined) {
      value = create(schema)
      cache.set(schema, value)
    }
    return value
  }
}
