/** Validates a value of the data model against a Protobuf message, and converts it for @bufbuild/protobuf. */
import { type DescEnum, type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { type ReflectMessage, reflect } from '@bufbuild/protobuf/reflect'
import { SerdeError } from '../schema.ts'
import { quote } from '../schema-text.ts'
import {
  checkValueDepth,
  isRecord,
  located,
  mismatch,
  propertyOf,
  toBigInt,
  toBuffer,
  toDecimal,
  toTimestamp,
  unknownField,
  wrongSymbol,
} from '../value-checks.ts'
import { DECIMAL, is64Bit, TIMESTAMP } from './from-message.ts'

/** Null and undefined leave a field unset. A property that is not a field is an error, since every field is optional. */
export function toMessage(type: DescMessage, value: unknown, depth = 0): ReflectMessage {
  checkValueDepth(depth)
  const record = fieldsOf(type, value)
  const message = reflect(type)
  let used = 0
  for (const field of type.fields) {
    const given = propertyOf(record, field.name)
    if (given !== undefined) used++
    if (given === undefined || given === null) continue
    try {
      const rival = field.oneof && message.oneofCase(field.oneof)
      if (rival) throw new SerdeError(`${rival.name} is set too, and a oneof holds one field`)
      setField(message, field, given, depth + 1)
    } catch (error) {
      throw located(error, field.name)
    }
  }
  const keys = Object.keys(record)
  const unknown =
    keys.length > used
      ? keys.find((key) => record[key] !== undefined && !type.fields.some(({ name }) => name === key))
      : undefined
  if (unknown !== undefined) throw unknownField(type.typeName, unknown)
  return message
}

function fieldsOf(type: DescMessage, value: unknown): Record<string, unknown> {
  if (type.typeName === TIMESTAMP) {
    const { seconds, nanos } = toTimestamp(value)
    return { seconds, nanos }
  }
  if (type.typeName === DECIMAL) {
    const decimal = toDecimal(value)
    return { value: decimal.toBytes(), precision: decimal.precision, scale: decimal.scale }
  }
  if (!isRecord(value)) throw mismatch(`an object for ${type.typeName}`, value)
  return value
}

function setField(message: ReflectMessage, field: DescField, value: unknown, depth: number): void {
  const convert = (item: unknown, step: string | number): unknown => {
    try {
      return toSingular(field, item, depth + 1)
    } catch (error) {
      throw located(error, step)
    }
  }
  if (field.fieldKind === 'list') {
    if (!Array.isArray(value)) throw mismatch('an array', value)
    const list = message.get(field)
    for (const [index, item] of value.entries()) list.add(convert(item, index))
  } else if (field.fieldKind === 'map') {
    if (!isRecord(value)) throw mismatch('an object', value)
    const map = message.get(field)
    for (const [key, item] of Object.entries(value)) map.set(toMapKey(field.mapKey, key), convert(item, key))
  } else message.set(field, toSingular(field, value, depth))
}

function toSingular(field: DescField, value: unknown, depth: number): unknown {
  if (field.message) return toMessage(field.message, value, depth)
  return field.enum ? toEnum(field.enum, value) : toScalar(field.scalar as ScalarType, value)
}

function toEnum(type: DescEnum, value: unknown): number {
  const known = type.values.find(({ name, number }) => name === value || number === value)
  if (known) return known.number
  if (type.open && typeof value === 'number' && (value | 0) === value) return value
  throw wrongSymbol(
    `one of ${type.values
      .slice(0, 10)
      .map(({ name }) => name)
      .join(', ')}`,
    value,
  )
}

function toScalar(type: ScalarType, value: unknown): unknown {
  if (type === ScalarType.BYTES) return toBuffer(value)
  const expected = type === ScalarType.STRING ? 'string' : type === ScalarType.BOOL ? 'boolean' : 'number'
  if (!is64Bit(type) && typeof value !== expected) throw mismatch(`a ${expected}`, value)
  if (expected !== 'number' || type === ScalarType.FLOAT || type === ScalarType.DOUBLE) return value
  const name = ScalarType[type].toLowerCase()
  const integer = toBigInt(value)
  const truncate = /^(uint|fixed)/.test(name) ? BigInt.asUintN : BigInt.asIntN
  if (truncate(is64Bit(type) ? 64 : 32, integer) !== integer)
    throw new SerdeError(`the value does not fit in ${name}`)
  return is64Bit(type) ? integer : value
}

function toMapKey(type: ScalarType, key: string): unknown {
  if (key === '__proto__') throw new SerdeError('the map key __proto__ is not supported')
  if (type === ScalarType.STRING) return key
  if (type === ScalarType.BOOL && (key === 'true' || key === 'false')) return key === 'true'
  if (!/^-?\d{1,20}$/.test(key))
    throw new SerdeError(`the key ${quote(key)} is not of type ${ScalarType[type].toLowerCase()}`)
  return toScalar(type, is64Bit(type) ? BigInt(key) : Number(key))
}
