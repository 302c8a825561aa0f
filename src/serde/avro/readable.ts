/** Converts between datums and the readable form. Unlike a value of the data model, a datum keeps its union branches. */

import { isJsonObject, type Json, JsonNumber } from '../json.ts'
import { type CellType, commonKind, type RowType } from '../readable/cell-type.ts'
import {
  BYTES,
  DECIMAL,
  DOUBLE,
  FLOAT,
  INTEGER,
  type Notation,
  printObject,
  STRING,
} from '../readable/scalars.ts'
import { NANOS_PER_DAY, timeNotation } from '../readable/times.ts'
import { SerdeError } from '../schema.ts'
import { checkValueDepth, located, mismatch, unknownField } from '../value-checks.ts'
import { Decimal } from '../values.ts'
import { branchList, branchNamed, type Datum, type DatumObject, defaultOf, unwrap, wrap } from './datum.ts'
import { logicalTypeOf } from './logical-types.ts'
import { checkMapKeys, toDatum } from './to-datum.ts'
import { type AvroType, nameOf, type RecordType, type UnionType } from './types.ts'

type JsonKind = 'null' | 'boolean' | 'number' | 'string' | 'array' | 'object'

/** By the type and its logical type. */
const TIMES = new Map<string, Notation<bigint>>([
  ['int date', timeNotation('date', NANOS_PER_DAY)],
  ['int time-millis', timeNotation('time', 1_000_000n)],
  ['long time-micros', timeNotation('time', 1000n)],
  ['long timestamp-millis', timeNotation('instant', 1_000_000n)],
  ['long timestamp-micros', timeNotation('instant', 1000n)],
  ['long timestamp-nanos', timeNotation('instant', 1n)],
  ['long local-timestamp-millis', timeNotation('local', 1_000_000n)],
  ['long local-timestamp-micros', timeNotation('local', 1000n)],
  ['long local-timestamp-nanos', timeNotation('local', 1n)],
])

export function timeOf(type: AvroType): Notation<bigint> | undefined {
  const name = type.kind === 'union' ? undefined : type.properties.logicalType
  return typeof name === 'string' ? TIMES.get(`${type.kind} ${name}`) : undefined
}

export function printReadable(type: AvroType, datum: Datum): string {
  switch (type.kind) {
    case 'union':
      return printUnion(type, datum)
    case 'record':
      return printObject(
        Array.from(type.fields.values(), (field) => [
          field.name,
          printReadable(field.type, (datum as DatumObject)[field.key] as Datum),
        ]),
      )
    case 'map':
      return printObject(
        Object.entries(datum as DatumObject).map(([key, item]) => [key, printReadable(type.values, item)]),
      )
    case 'array':
      return `[${(datum as Datum[]).map((item) => printReadable(type.items, item)).join(',')}]`
    case 'int':
    case 'long':
      return timeOf(type)?.print(BigInt(datum as number | bigint)) ?? String(datum)
    case 'float':
      return FLOAT.print(datum as number)
    case 'double':
      return DOUBLE.print(datum as number)
    case 'bytes':
    case 'fixed': {
      const logical = logicalTypeOf(type)
      if (logical?.kind !== 'decimal') return BYTES.print(datum as Buffer)
      return DECIMAL.print(Decimal.fromBytes(datum as Buffer, logical.scale))
    }
    default:
      return JSON.stringify(datum)
  }
}

export function readReadable(type: AvroType, json: Json, depth = 0): Datum {
  checkValueDepth(depth)
  switch (type.kind) {
    case 'union':
      return readUnion(type, json, depth)
    case 'record':
      return readRecord(type, json, depth)
    case 'map':
      if (!isJsonObject(json)) throw mismatch('an object', json)
      checkMapKeys(json)
      return Object.fromEntries(
        Object.entries(json).map(([key, item]) => [STRING.read(key), child(type.values, item, key, depth)]),
      )
    case 'array':
      if (!Array.isArray(json)) throw mismatch('an array', json)
      return json.map((item, index) => child(type.items, item, index, depth))
    default:
      return toDatum(type, readScalar(type, json))
  }
}

/** Returns a value of the data model, whose range, size or symbol is still to be checked. */
function readScalar(type: AvroType, json: Json): unknown {
  switch (type.kind) {
    case 'int':
      return Number((timeOf(type) ?? INTEGER).read(json))
    case 'long':
      return (timeOf(type) ?? INTEGER).read(json)
    case 'float':
      return FLOAT.read(json)
    case 'double':
      return DOUBLE.read(json)
    case 'bytes':
    case 'fixed':
      return (logicalTypeOf(type) ? DECIMAL : BYTES).read(json)
    case 'string':
      return STRING.read(json)
    default:
      return json
  }
}

function child(type: AvroType, json: Json, step: string | number, depth: number): Datum {
  try {
    return readReadable(type, json, depth + 1)
  } catch (error) {
    throw located(error, step)
  }
}

function readRecord(type: RecordType, json: Json, depth: number): Datum {
  if (!isJsonObject(json)) throw mismatch(`an object for ${type.fullName}`, json)
  const unknown = Object.keys(json).find((key) => !type.fields.has(key))
  if (unknown !== undefined) throw unknownField(type.fullName, unknown)

  const record: DatumObject = {}
  for (const field of type.fields.values())
    record[field.key] = Object.hasOwn(json, field.name)
      ? child(field.type, json[field.name] as Json, field.name, depth)
      : defaultOf(field)
  return record
}

/** The kind of JSON that a type is printed as, then the one for its exceptions, such as "NaN". */
function printedKinds(type: AvroType): readonly JsonKind[] {
  switch (type.kind) {
    case 'int':
    case 'long':
      return timeOf(type) ? ['string', 'number'] : ['number']
    case 'float':
    case 'double':
      return ['number', 'string']
    case 'bytes':
    case 'fixed':
      return logicalTypeOf(type) ? ['number'] : ['string']
    case 'enum':
      return ['string']
    case 'record':
    case 'map':
    case 'union':
      return ['object']
    default:
      return [type.kind]
  }
}

/** The branches that a plain value of each kind may belong to. */
type PlainBranches = ReadonlyMap<JsonKind, readonly AvroType[]>

const plainBranchesByUnion = new WeakMap<UnionType, PlainBranches>()

function plainBranches(union: UnionType): PlainBranches {
  const known = plainBranchesByUnion.get(union)
  if (known) return known

  const branches = [...union.branches.values()]
  const byKind = Map.groupBy(branches, (branch) => printedKinds(branch)[0] as JsonKind)
  const numbers = byKind.get('number')
  // Numbers may be quoted, and times may be counts, unless another branch claims that kind.
  if (!byKind.has('string')) byKind.set('string', numbers ?? [])
  if (!numbers) byKind.set('number', branches.filter(timeOf))
  // If any value may have to name its branch, then an object must always be such a name.
  const kinds = branches.flatMap(printedKinds)
  if (new Set(kinds).size < kinds.length) byKind.delete('object')

  plainBranchesByUnion.set(union, byKind)
  return byKind
}

function kindOf(json: Json): JsonKind {
  if (json === null) return 'null'
  if (json instanceof JsonNumber) return 'number'
  return Array.isArray(json) ? 'array' : (typeof json as 'boolean' | 'string' | 'object')
}

const KINDS_BY_FIRST_CHARACTER: Readonly<Record<string, JsonKind>> = {
  n: 'null',
  t: 'boolean',
  f: 'boolean',
  '"': 'string',
  '[': 'array',
  '{': 'object',
}

function printUnion(union: UnionType, datum: Datum): string {
  const [branch, item] = unwrap(union, datum)
  const text = printReadable(branch, item)
  const candidates = plainBranches(union).get(KINDS_BY_FIRST_CHARACTER[text.charAt(0)] ?? 'number')
  return candidates?.length === 1 && candidates[0] === branch ? text : printObject([[nameOf(branch), text]])
}

function readUnion(union: UnionType, json: Json, depth: number): Datum {
  const [plain, rival] = plainBranches(union).get(kindOf(json)) ?? []
  if (plain && !rival) return wrap(plain, readReadable(plain, json, depth))
  if (plain && rival)
    throw new SerdeError(
      `the value may be of type ${nameOf(plain)} or ${nameOf(rival)}; name one, as in {"${nameOf(plain)}": …}`,
    )
  if (!isJsonObject(json)) throw mismatch(`one of ${branchList(union)}`, json)

  const [entry, extra] = Object.entries(json)
  const named = entry && !extra ? branchNamed(union, entry[0]) : undefined
  if (!entry || !named) throw mismatch(`an object whose only key names one of ${branchList(union)}`, json)
  return wrap(named, readReadable(named, entry[1], depth))
}

function cellKindOf(type: AvroType): CellType['kind'] {
  switch (type.kind) {
    case 'string':
    case 'boolean':
      return type.kind
    case 'int':
    case 'long':
      // A spreadsheet counts its days from 1900, so a number is not taken for a time.
      return timeOf(type) ? 'formatted' : 'integer'
    case 'float':
    case 'double':
      return 'float'
    case 'bytes':
    case 'fixed':
      return logicalTypeOf(type) ? 'decimal' : 'formatted'
    case 'enum':
      return 'formatted'
    default:
      return 'json'
  }
}

function cellTypeOf(type: AvroType): CellType {
  const branches = type.kind === 'union' ? [...type.branches.values()] : [type]
  const present = branches.filter(({ kind }) => kind !== 'null')
  return { kind: commonKind(present.map(cellKindOf)), isNullable: present.length < branches.length }
}

export function avroRowType(type: AvroType): RowType {
  const fields = type.kind === 'record' ? [...type.fields.values()] : null
  return {
    ...cellTypeOf(type),
    fields: fields && new Map(fields.map((field) => [field.name, cellTypeOf(field.type)])),
  }
}
