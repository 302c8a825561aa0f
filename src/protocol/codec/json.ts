/**
 * Converts messages to and from lossless JSON, in a variant of the format of Kafka's JsonConverter.
 *
 * An int64 is a decimal string, bytes and records are base64, and UUIDs are base64url. Fields that the
 * version lacks, and tagged fields at their default, are omitted. Parsing is strict: an unknown or missing
 * field is an error.
 */

import type { Field, Fields, UnknownTaggedField } from '../schema/field.ts'
import type { Message } from '../schema/message.ts'
import { isUuid } from '../uuid.ts'
import { WireFault } from '../wire-error.ts'
import { isDefault } from './defaults.ts'
import { isNullable, isPresent } from './shape.ts'

export type Json = null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json }
export type JsonObject = { readonly [name: string]: Json }

const UNKNOWN_TAGS = '_unknownTaggedFields'

export function messageToJson(message: Message, version: number, value: unknown): JsonObject {
  return structToJson(message.fields, version, value)
}

/** Converts JSON to encoder input. Throws a `WireFault` with the path of the invalid value. */
export function messageFromJson(message: Message, version: number, json: Json): Record<string, unknown> {
  return structFromJson(message.fields, version, json, message.name)
}

function propertiesOf(value: unknown): ReadonlyMap<string, unknown> {
  if (typeof value !== 'object' || value === null) throw new Error('a struct must be an object')
  return new Map(Object.entries(value))
}

function structToJson(fields: Fields, version: number, value: unknown): JsonObject {
  const properties = propertiesOf(value)
  const json: Record<string, Json> = {}
  for (const [name, field] of Object.entries(fields)) {
    if (!isPresent(field, version)) continue
    const part = properties.get(name)
    if (field.options.tag !== undefined && isDefault(field, part)) continue
    json[name] = valueToJson(field, version, part)
  }
  const unknown = properties.get(UNKNOWN_TAGS) as readonly UnknownTaggedField[] | undefined
  if (unknown !== undefined) {
    json[UNKNOWN_TAGS] = unknown.map(({ tag, data }) => ({ tag, data: data.toString('base64') }))
  }
  return json
}

function valueToJson(field: Field, version: number, value: unknown): Json {
  if (value === null || typeof value === 'boolean' || typeof value === 'string') return value
  if (typeof value === 'bigint') return value.toString()
  // JSON cannot represent NaN and the infinities as numbers.
  if (typeof value === 'number') return Number.isFinite(value) ? value : String(value)
  if (Buffer.isBuffer(value)) return value.toString('base64')
  const { element } = field
  if (Array.isArray(value) && element !== undefined) {
    return value.map((part) => valueToJson(element, version, part))
  }
  return structToJson(field.fields ?? {}, version, value)
}

function fault(path: string, what: string): WireFault {
  return new WireFault('json', `${path}: ${what}`, 0)
}

/** Field names of Kafka 4.3 that changed in 4.4 and are still accepted. */
const formerNames: Readonly<Record<string, { readonly former: string; readonly version?: number }>> = {
  generationIdOrMemberEpoch: { former: 'generationId' },
  acceptableRecoveryLagLegacy: { former: 'acceptableRecoveryLag', version: 0 },
}

function structFromJson(fields: Fields, version: number, json: Json, path: string): Record<string, unknown> {
  if (typeof json !== 'object' || json === null || Array.isArray(json))
    throw fault(path, 'expected an object')
  const given = new Map(Object.entries(json))
  const value: Record<string, unknown> = {}
  for (const [name, field] of Object.entries(fields)) {
    if (!isPresent(field, version)) continue
    const formerName = formerNames[name]
    const isFormer =
      formerName !== undefined && (formerName.version ?? version) === version && !given.has(name)
    const key = isFormer ? formerName.former : name
    const part = given.get(key)
    given.delete(key)
    if (part !== undefined) value[name] = valueFromJson(field, version, part, `${path}.${key}`)
    else if (field.options.tag === undefined) throw fault(path, `${name} is missing`)
  }
  const unknown = given.get(UNKNOWN_TAGS)
  given.delete(UNKNOWN_TAGS)
  if (unknown !== undefined) value[UNKNOWN_TAGS] = unknownFromJson(unknown, `${path}.${UNKNOWN_TAGS}`)
  for (const name of given.keys()) throw fault(path, `version ${version} has no ${name}`)
  return value
}

function unknownFromJson(json: Json, path: string): UnknownTaggedField[] {
  if (!Array.isArray(json)) throw fault(path, 'expected an array')
  return json.map((one: Json) => {
    if (typeof one !== 'object' || one === null || Array.isArray(one)) throw fault(path, 'expected an object')
    const { tag, data } = one as JsonObject
    if (typeof tag !== 'number' || tag >>> 0 !== tag) throw fault(path, 'expected a tag')
    return { tag, data: bytesFromJson(data ?? null, path) }
  })
}

/** Accepts canonical base64 only. */
export function bytesFromJson(json: Json, path: string): Buffer {
  const bytes = typeof json === 'string' ? Buffer.from(json, 'base64') : null
  if (bytes === null || bytes.toString('base64') !== json) throw fault(path, 'expected base64')
  return bytes
}

/** Parses an int64 from a decimal string. */
export function int64FromJson(json: Json, path: string): bigint {
  if (typeof json === 'string' && /^-?\d{1,19}$/.test(json)) {
    const value = BigInt(json)
    if (BigInt.asIntN(64, value) === value) return value
  }
  throw fault(path, 'expected an int64 as a decimal string')
}

function valueFromJson(field: Field, version: number, json: Json, path: string): unknown {
  if (json === null) {
    if (!isNullable(field, version)) throw fault(path, 'must not be null')
    return null
  }
  switch (field.kind) {
    case 'bool':
      if (typeof json !== 'boolean') throw fault(path, 'expected a boolean')
      return json
    case 'int64':
      return int64FromJson(json, path)
    case 'float64':
      return floatFromJson(json, path)
    case 'string':
      if (typeof json !== 'string') throw fault(path, 'expected a string')
      return json
    case 'uuid':
      if (typeof json !== 'string' || !isUuid(json)) throw fault(path, 'expected 22 characters of base64url')
      return json
    case 'bytes':
    case 'records':
      return bytesFromJson(json, path)
    case 'array':
      return arrayFromJson(field, version, json, path)
    case 'struct':
      return structFromJson(field.fields ?? {}, version, json, path)
    default:
      if (typeof json !== 'number' || !Number.isInteger(json)) throw fault(path, `expected an ${field.kind}`)
      return json
  }
}

function floatFromJson(json: Json, path: string): number {
  if (typeof json === 'number') return json
  if (json === 'NaN' || json === 'Infinity' || json === '-Infinity') return Number(json)
  throw fault(path, 'expected a number')
}

function arrayFromJson(field: Field, version: number, json: Json, path: string): unknown[] {
  const { element } = field
  if (!Array.isArray(json) || element === undefined) throw fault(path, 'expected an array')
  return json.map((part: Json, index) => valueFromJson(element, version, part, `${path}[${index}]`))
}
