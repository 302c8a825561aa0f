/** Converts between the values of Protobuf messages and the readable form. */

import {
  type DescField,
  type DescMessage,
  fromBinary,
  type Registry,
  ScalarType,
  toBinary,
} from '@bufbuild/protobuf'
import { reflect } from '@bufbuild/protobuf/reflect'
import { isJsonObject, type Json, JsonNumber, type JsonObject } from '../json.ts'
import { VALUE_DEPTH_MAX } from '../limits.ts'
import type { CellType, RowType } from '../readable/cell-type.ts'
import * as notations from '../readable/scalars.ts'
import { isoText, parseIso } from '../readable/times.ts'
import { SerdeError } from '../schema.ts'
import { quote } from '../schema-text.ts'
import { checkValueDepth, located, mismatch, setProperty, unknownField } from '../value-checks.ts'
import { Decimal, Timestamp, type Value } from '../values.ts'
import { parametersOf } from './confluent-options.ts'
import { DECIMAL, fromMessage, is64Bit, TIMESTAMP } from './from-message.ts'
import { toMessage } from './to-message.ts'

type Fields = Record<string, Value>

export const ANY = 'google.protobuf.Any'
export const DURATION = 'google.protobuf.Duration'
export const VALUE = 'google.protobuf.Value'
/** The messages that are written as their only field. */
export const WRAPPER =
  /^google\.protobuf\.(Struct|(List|Double|Float|U?Int32|U?Int64|Bool|String|Bytes)Value)$/
const NANOS_PER_SECOND = 1_000_000_000n

/** Whether the message is written as something else than its fields. */
function hasOwnNotation({ typeName }: DescMessage): boolean {
  return [ANY, DECIMAL, DURATION, TIMESTAMP, VALUE].includes(typeName) || WRAPPER.test(typeName)
}

export class ReadableMessages {
  /** Has the messages that an `Any` may hold. */
  readonly #registry: Registry

  constructor(registry: Registry) {
    this.#registry = registry
  }

  /** A well-known message that its notation cannot express is printed as its fields. */
  print(type: DescMessage, value: Value, depth = 0): string {
    checkValueDepth(depth)
    if (value instanceof Decimal) return notations.DECIMAL.print(value)
    if (value instanceof Timestamp) return printTimestamp(value)

    const fields = value as Fields
    if (type.typeName === VALUE || WRAPPER.test(type.typeName))
      return this.#printOnlyField(type, fields, depth)
    const special =
      type.typeName === ANY
        ? this.#printAny(fields, depth)
        : type.typeName === DURATION && printDuration(fields)
    return special || notations.printObject(this.#members(type, fields, depth))
  }

  /** `toMessage` checks the ranges, symbols and oneofs of the result. */
  read(type: DescMessage, json: Json, depth = 0): unknown {
    checkValueDepth(depth)
    const { typeName } = type
    if (typeName === DECIMAL) return notations.DECIMAL.read(json)
    if (typeName === TIMESTAMP) return this.#readTimestamp(type, json, depth)
    if (typeName === DURATION && !isJsonObject(json)) return readDuration(json)
    if (typeName === VALUE) return this.#readFields(type, fieldsOfValue(json), depth)
    if (WRAPPER.test(typeName)) {
      const [field] = type.fields as [DescField]
      return { [field.name]: this.#readField(field, json, depth) }
    }

    if (!isJsonObject(json)) throw mismatch(`an object for ${typeName}`, json)
    return typeName === ANY && '@type' in json
      ? this.#readAny(json, depth)
      : this.#readFields(type, json, depth)
  }

  #members(type: DescMessage, fields: Fields, depth: number): [string, string][] {
    return type.fields
      .filter(({ name }) => Object.hasOwn(fields, name))
      .map((field) => [field.name, this.#printField(field, fields[field.name] as Value, depth)])
  }

  #printField(field: DescField, value: Value, depth: number): string {
    const printItem = (item: Value): string =>
      field.message ? this.print(field.message, item, depth + 1) : printScalar(field.scalar, item)
    if (field.fieldKind === 'list') return `[${(value as Value[]).map(printItem).join(',')}]`
    if (field.fieldKind !== 'map') return printItem(value)
    return notations.printObject(Object.entries(value as Fields).map(([key, item]) => [key, printItem(item)]))
  }

  #printOnlyField(type: DescMessage, fields: Fields, depth: number): string {
    if ('null_value' in fields) return 'null'
    const [member] = this.#members(type, fields, depth)
    // Protobuf forbids both, and "NaN" would be read back as a string.
    if (!member || !Number.isFinite(fields.number_value ?? 0))
      throw new SerdeError(`a ${VALUE} is empty, or its number is not finite`)
    return member[1]
  }

  #printAny({ type_url: url, value: bytes }: Fields, depth: number): string | null {
    const type = this.#typeAt(url as string)
    const value = type && unpack(type, bytes as Buffer)
    if (!type || value === undefined) return null
    const members: [string, string][] = hasOwnNotation(type)
      ? [['value', this.print(type, value, depth + 1)]]
      : this.#members(type, value as Fields, depth)
    return notations.printObject([['@type', JSON.stringify(url)], ...members])
  }

  #readAny({ '@type': name = null, ...members }: JsonObject, depth: number): unknown {
    const url = notations.STRING.read(name)
    const type = this.#typeAt(url)
    if (!type)
      throw new SerdeError(`the schema has no message ${quote(url)}; write "type_url", and "value" in base64`)
    const { value = null, ...others } = members
    const [unknown] = hasOwnNotation(type) ? Object.keys(others) : []
    if (unknown !== undefined) throw unknownField(ANY, unknown)

    const content = this.read(type, hasOwnNotation(type) ? value : members, depth + 1)
    return { type_url: url, value: toBinary(type, toMessage(type, content).message) }
  }

  #typeAt(url: string): DescMessage | undefined {
    return this.#registry.getMessage(url.slice(url.lastIndexOf('/') + 1))
  }

  #readTimestamp(type: DescMessage, json: Json, depth: number): Timestamp {
    if (typeof json === 'string') return new Timestamp(parseIso('instant', json))
    if (!isJsonObject(json)) throw mismatch('a time such as "2026-01-02T03:04:05.678Z"', json)
    const { seconds = 0n, nanos = 0 } = this.#readFields(type, json, depth)
    return new Timestamp((seconds as bigint) * NANOS_PER_SECOND + BigInt(nanos as number))
  }

  /** A field may also have the name that Protobuf's own JSON encoding gives it. */
  #readFields(type: DescMessage, json: JsonObject, depth: number): Record<string, unknown> {
    const fields: Record<string, unknown> = {}
    for (const [key, item] of Object.entries(json)) {
      const field =
        type.fields.find(({ name }) => name === key) ?? type.fields.find(({ jsonName }) => jsonName === key)
      if (!field) throw unknownField(type.typeName, key)
      if (Object.hasOwn(fields, field.name)) throw new SerdeError(`the field ${field.name} appears twice`)

      const canHoldNull = field.fieldKind === 'message' && field.message.typeName === VALUE
      if (item === null && !canHoldNull) continue
      try {
        setProperty(fields, field.name, this.#readField(field, item, depth))
      } catch (error) {
        throw located(error, field.name)
      }
    }
    return fields
  }

  #readField(field: DescField, json: Json, depth: number): unknown {
    const readItem = (item: Json): unknown => {
      if (!field.message) return readScalar(field.scalar, item)
      const value = this.read(field.message, item, depth + 1)
      if (value instanceof Decimal) checkDecimal(field, value)
      return value
    }
    const readAt = (item: Json, step: string | number): unknown => {
      try {
        return readItem(item)
      } catch (error) {
        throw located(error, step)
      }
    }

    if (field.fieldKind === 'list') {
      if (!Array.isArray(json)) throw mismatch('an array', json)
      return json.map(readAt)
    }
    if (field.fieldKind !== 'map') return readItem(json)
    if (!isJsonObject(json)) throw mismatch('an object', json)
    return Object.fromEntries(
      Object.entries(json).map(([key, item]) => [notations.STRING.read(key), readAt(item, key)]),
    )
  }
}

const decimalParameters = new WeakMap<DescField, ReturnType<typeof parametersOf>>()

/** Each value has its own scale, but SQL and Connect read it by the one that the field declares. */
function checkDecimal(field: DescField, value: Decimal): void {
  if (!decimalParameters.has(field)) decimalParameters.set(field, parametersOf(field))
  const { precision, scale = '' } = decimalParameters.get(field) ?? {}
  if (/^-?\d{1,3}$/.test(scale) && value.withScale(Number(scale)).precision > Number(precision))
    throw new SerdeError(`the decimal has more than ${precision} digits`)
}

/** `type` is undefined for an enum. */
function printScalar(type: ScalarType | undefined, value: Value): string {
  if (type === ScalarType.FLOAT) return notations.FLOAT.print(value as number)
  if (type === ScalarType.DOUBLE) return notations.DOUBLE.print(value as number)
  if (type === ScalarType.BYTES) return notations.BYTES.print(value as Buffer)
  return typeof value === 'bigint' ? notations.INTEGER.print(value) : JSON.stringify(value)
}

function readScalar(type: ScalarType | undefined, json: Json): unknown {
  switch (type) {
    case ScalarType.BOOL:
      return json
    case ScalarType.STRING:
      return notations.STRING.read(json)
    case ScalarType.BYTES:
      return notations.BYTES.read(json)
    case ScalarType.FLOAT:
      return notations.FLOAT.read(json)
    case ScalarType.DOUBLE:
      return notations.DOUBLE.read(json)
    case undefined:
      return json instanceof JsonNumber ? Number(notations.INTEGER.read(json)) : json
    default:
      return is64Bit(type) ? notations.INTEGER.read(json) : Number(notations.INTEGER.read(json))
  }
}

function printTimestamp({ epochNanos, seconds, nanos }: Timestamp): string {
  const text = isoText('instant', epochNanos)
  return text === null ? `{"seconds":${seconds},"nanos":${nanos}}` : `"${text}"`
}

/** Null if the nanoseconds exceed a second, or have another sign than the seconds. */
function printDuration({ seconds, nanos }: Fields): string | null {
  const total = (seconds as bigint) * NANOS_PER_SECOND + BigInt(nanos as number)
  if (total / NANOS_PER_SECOND !== seconds) return null
  return `"${String(new Decimal(total, 9)).replace(/\.?0+$/, '')}s"`
}

function readDuration(json: Json): Fields {
  if (typeof json !== 'string' || !/^-?\d+(\.\d{1,9})?s$/.test(json))
    throw mismatch('a duration in seconds, such as "1.5s"', json)
  const total = Decimal.from(json.slice(0, -1)).withScale(9).unscaled
  return { seconds: total / NANOS_PER_SECOND, nanos: Number(total % NANOS_PER_SECOND) }
}

/** The field of a `google.protobuf.Value` that holds this JSON. */
function fieldsOfValue(json: Json): JsonObject {
  if (json === null) return { null_value: 'NULL_VALUE' }
  if (json instanceof JsonNumber) return { number_value: json }
  if (typeof json === 'string') return { string_value: json }
  if (typeof json === 'boolean') return { bool_value: json }
  return Array.isArray(json) ? { list_value: json } : { struct_value: json }
}

/** Undefined if the bytes are no such message, or have fields that the schema lacks and that printing would lose. */
function unpack(type: DescMessage, bytes: Buffer): Value | undefined {
  try {
    const message = fromBinary(type, bytes, { recursionLimit: VALUE_DEPTH_MAX })
    const isComplete =
      toBinary(type, message, { writeUnknownFields: false }).length === toBinary(type, message).length
    return isComplete ? fromMessage(reflect(type, message)) : undefined
  } catch {
    // The caller prints the bytes instead.
    return undefined
  }
}

const SCALAR_CELLS: Partial<Record<ScalarType, CellType['kind']>> = {
  [ScalarType.BOOL]: 'boolean',
  [ScalarType.STRING]: 'string',
  [ScalarType.BYTES]: 'formatted',
  [ScalarType.FLOAT]: 'float',
  [ScalarType.DOUBLE]: 'float',
}

function cellKindOf(field: DescField): CellType['kind'] {
  if (field.fieldKind === 'scalar') return SCALAR_CELLS[field.scalar] ?? 'integer'
  if (field.fieldKind === 'enum') return 'formatted'
  if (field.fieldKind !== 'message') return 'json'

  const { typeName, fields } = field.message
  if (typeName === DECIMAL) return 'decimal'
  if (typeName === TIMESTAMP || typeName === DURATION) return 'formatted'
  return WRAPPER.test(typeName) ? cellKindOf(fields[0] as DescField) : 'json'
}

/** Null leaves a field unset. */
export function protobufRowType({ fields }: DescMessage): RowType {
  const cells = fields.map((field) => [field.name, { kind: cellKindOf(field), isNullable: true }] as const)
  return { kind: 'json', isNullable: false, fields: new Map(cells) }
}
