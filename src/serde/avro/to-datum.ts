/** Validates a value of the data model against an Avro type, and converts it to a datum. */
import { isBytes } from '../../common/bytes.ts'
import { type EncodeOptions, SerdeError } from '../schema.ts'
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
import { Decimal, Timestamp } from '../values.ts'
import { branchList, branchNamed, type Datum, type DatumObject, defaultOf, wrap } from './datum.ts'
import { branchesByKind, logicalTypeOf, type ValueKind } from './logical-types.ts'
import type { AvroType, RecordType, UnionType } from './types.ts'

interface DatumOptions extends EncodeOptions {
  /** For printing what another producer has written: a decimal may have more digits than its type allows. */
  readonly ignorePrecision?: boolean
}

export function toDatum(type: AvroType, value: unknown, options: DatumOptions = {}, depth = 0): Datum {
  checkValueDepth(depth)
  switch (type.kind) {
    case 'null':
      if (value === null) return null
      throw mismatch('null', value)
    case 'boolean':
    case 'string':
      if (typeof value === type.kind) return value as string | boolean
      throw mismatch(`a ${type.kind}`, value)
    case 'int':
      if (typeof value === 'number' && (value | 0) === value) return value
      throw mismatch('a 32-bit integer', value)
    case 'float':
    case 'double':
      if (typeof value === 'number') return value
      throw mismatch('a number', value)
    case 'long':
      return toLong(type, value)
    case 'bytes':
    case 'fixed':
      return toBytes(type, value, options)
    case 'enum':
      if (typeof value === 'string' && type.symbols.has(value)) return value
      throw wrongSymbol(`one of the symbols ${[...type.symbols].slice(0, 10).join(', ')}`, value)
    case 'array':
      if (!Array.isArray(value)) throw mismatch('an array', value)
      return Array.from(value, (item, index) => child(type.items, item, index, options, depth))
    case 'map':
      if (!isRecord(value)) throw mismatch('an object', value)
      checkMapKeys(value)
      return Object.fromEntries(
        Object.entries(value).map(([key, item]) => [key, child(type.values, item, key, options, depth)]),
      )
    case 'record':
      return toRecord(type, value, options, depth)
    case 'union':
      return toUnion(type, value, options, depth)
  }
}

export function checkMapKeys(map: object): void {
  if (Object.hasOwn(map, '__proto__')) throw new SerdeError('the map key __proto__ is not supported')
}

function child(
  type: AvroType,
  value: unknown,
  step: string | number,
  options: DatumOptions,
  depth: number,
): Datum {
  try {
    return toDatum(type, value, options, depth + 1)
  } catch (error) {
    throw located(error, step)
  }
}

function toLong(type: AvroType, value: unknown): bigint {
  const logical = logicalTypeOf(type)
  let long: bigint
  if (logical?.kind === 'timestamp' && typeof value !== 'bigint' && typeof value !== 'number') {
    const { epochNanos } = toTimestamp(value)
    if (epochNanos % logical.nanosPerUnit !== 0n)
      throw new SerdeError('the timestamp is more precise than its type')
    long = epochNanos / logical.nanosPerUnit
  } else long = toBigInt(value)
  if (BigInt.asIntN(64, long) !== long) throw new SerdeError('the value does not fit in 64 bits')
  return long
}

function toBytes(type: AvroType, value: unknown, { ignorePrecision }: DatumOptions): Buffer {
  const size = type.kind === 'fixed' ? type.size : undefined
  const logical = logicalTypeOf(type)
  if (logical?.kind === 'decimal') {
    const decimal = toDecimal(value).withScale(logical.scale)
    if (!ignorePrecision && decimal.precision > logical.precision)
      throw new SerdeError(`the decimal has more than ${logical.precision} digits`)
    return decimal.toBytes(size)
  }
  const bytes = toBuffer(value)
  if (size !== undefined && bytes.length !== size)
    throw new SerdeError(`expected ${size} bytes, but found ${bytes.length}`)
  return bytes
}

function toRecord(type: RecordType, value: unknown, options: DatumOptions, depth: number): Datum {
  if (!isRecord(value)) throw mismatch(`an object for ${type.fullName}`, value)
  if (options.rejectUnknownFields) {
    const unknown = Object.keys(value).find((key) => !type.fields.has(key) && value[key] !== undefined)
    if (unknown !== undefined) throw unknownField(type.fullName, unknown)
  }

  const record: DatumObject = {}
  for (const field of type.fields.values()) {
    const given = propertyOf(value, field.name)
    record[field.key] =
      given === undefined ? defaultOf(field) : child(field.type, given, field.name, options, depth)
  }
  return record
}

function toUnion(union: UnionType, value: unknown, options: DatumOptions, depth: number): Datum {
  if (value === null && union.branches.has('null')) return null
  const byKind = branchesByKind(union)
  if (byKind) {
    const branch = kindsFor(value)
      .map((kind) => byKind.get(kind))
      .find(Boolean)
    if (!branch) throw mismatch(`one of ${branchList(union)}`, value)
    return wrap(branch, toDatum(branch, value, options, depth))
  }
  const [entry, extra] = isRecord(value) ? Object.entries(value) : []
  const branch = entry && !extra ? branchNamed(union, entry[0]) : undefined
  if (!entry || !branch) throw mismatch(`an object whose only key names one of ${branchList(union)}`, value)
  return wrap(branch, toDatum(branch, entry[1], options, depth))
}

/** The kinds of branch that can take a value, best first. */
function kindsFor(value: unknown): readonly ValueKind[] {
  if (typeof value === 'string') return ['string', 'decimal', 'timestamp']
  if (typeof value === 'number') return ['number', 'bigint', 'decimal', 'timestamp']
  if (typeof value === 'bigint') return ['bigint', 'decimal', 'timestamp']
  if (typeof value === 'boolean') return ['boolean']
  if (isBytes(value)) return ['bytes']
  if (value instanceof Decimal) return ['decimal']
  if (value instanceof Timestamp || value instanceof Date) return ['timestamp']
  if (Array.isArray(value)) return ['array']
  return isRecord(value) ? ['object'] : []
}
