/**
 * A datum is an Avro value as it is encoded: without logical types, and with every non-null union value wrapped
 * as `{ [branch]: datum }`. The binary and the JSON encoding both start from it. Fields and named types appear
 * under generated keys, because avsc compiles names into code and refuses some that Java accepts.
 *
 * This file converts between datums and Avro's JSON encoding, in which a schema also writes its defaults.
 */
import { isJsonObject, type Json, JsonNumber, type JsonObject } from '../json.ts'
import { SerdeError } from '../schema.ts'
import { checkValueDepth, located, unknownField, wrongSymbol } from '../value-checks.ts'
import { WorkBudget } from '../work-budget.ts'
import { logicalTypeOf } from './logical-types.ts'
import {
  type AvroType,
  type Field,
  keyOf,
  nameOf,
  type RecordType,
  simpleName,
  type UnionType,
} from './types.ts'

export type Datum = null | boolean | number | bigint | string | Buffer | Datum[] | DatumObject
export interface DatumObject {
  [key: string]: Datum
}

export function wrap(branch: AvroType, datum: Datum): Datum {
  return branch.kind === 'null' ? null : { [keyOf(branch)]: datum }
}

export function unwrap(union: UnionType, datum: Datum): [branch: AvroType, datum: Datum] {
  const key = datum === null ? 'null' : (Object.keys(datum)[0] as string)
  return [union.byKey.get(key) as AvroType, datum === null ? null : ((datum as DatumObject)[key] as Datum)]
}

/** Finds a branch by its full name, or by a simple name that is unique. */
export function branchNamed(union: UnionType, name: string): AvroType | undefined {
  const exact = union.branches.get(name)
  if (exact) return exact
  const similar = [...union.branches.values()].filter((branch) => simpleName(nameOf(branch)) === name)
  return similar.length === 1 ? similar[0] : undefined
}

export function branchList(union: UnionType): string {
  return [...union.branches.keys()].slice(0, 10).join(', ')
}

/**
 * A `default` does not name its union branches: the first one that fits applies. At `registration`, Java also
 * accepts any string as the default of an enum, fixed or bytes.
 */
type Mode = 'value' | 'default' | 'registration'

const SPELLS_NUMBER = /^[+-]?\d+([.,]\d+)?$/

export class JsonReader {
  readonly #budget: WorkBudget
  readonly #mode: Mode
  readonly #onWarning: ((message: string) => void) | undefined
  /** The fields that lead to the value that is being read. */
  readonly #fieldNames: string[] = []

  constructor(budget: WorkBudget, mode: Mode, onWarning?: (message: string) => void) {
    this.#budget = budget
    this.#mode = mode
    this.#onWarning = onWarning
  }

  read(type: AvroType, json: Json, depth = 0): Datum {
    this.#budget.spend()
    checkValueDepth(depth)
    if (type.kind === 'union')
      return this.#mode === 'value' ? this.#branch(type, json, depth) : this.#firstBranch(type, json, depth)
    if (type.kind === 'record' && isJsonObject(json)) return this.#record(type, json, depth)
    if (type.kind === 'array' && Array.isArray(json))
      return json.map((item, index) => this.#child(type.items, item, index, depth))
    if (type.kind === 'map' && isJsonObject(json))
      return Object.fromEntries(
        Object.entries(json).map(([key, item]) => [key, this.#child(type.values, item, key, depth)]),
      )
    if (
      this.#mode === 'registration' &&
      typeof json === 'string' &&
      ['enum', 'fixed', 'bytes'].includes(type.kind)
    )
      return json
    const datum = scalarFromJson(type, json)
    if (datum === undefined && type.kind === 'enum' && typeof json === 'string')
      throw wrongSymbol(expectation(type), json)
    if (datum === undefined) throw new SerdeError(`expected ${expectation(type)}`)
    if (typeof json === 'string' && logicalTypeOf(type)) this.#checkDecimalBytes(json)
    return datum
  }

  /** "9.90" is valid, as the four bytes of 9593306.08. */
  #checkDecimalBytes(text: string): void {
    if (!this.#onWarning || !SPELLS_NUMBER.test(text)) return
    const name = this.#fieldNames.join('.') || 'value'
    this.#onWarning(
      `the decimal ${name} looks like a number, but Avro's JSON encoding takes its characters as bytes, which gives another amount`,
    )
  }

  #child(type: AvroType, json: Json, step: string | number, depth: number): Datum {
    try {
      return this.read(type, json, depth + 1)
    } catch (error) {
      throw located(error, step)
    }
  }

  #record(type: RecordType, json: JsonObject, depth: number): Datum {
    const unknown =
      this.#mode === 'value' ? Object.keys(json).find((key) => !type.fields.has(key)) : undefined
    if (unknown !== undefined) throw unknownField(type.fullName, unknown)
    const record: DatumObject = {}
    for (const field of type.fields.values()) {
      const given = Object.hasOwn(json, field.name) ? json[field.name] : undefined
      const reader =
        given === undefined && this.#mode === 'value' ? new JsonReader(this.#budget, 'default') : this
      const source = given === undefined ? field.default : given
      if (source === undefined) throw new SerdeError(`the field ${field.name} is missing and has no default`)
      this.#fieldNames.push(field.name)
      record[field.key] = reader.#child(field.type, source, field.name, depth)
      this.#fieldNames.pop()
    }
    return record
  }

  #firstBranch(union: UnionType, json: Json, depth: number): Datum {
    for (const branch of union.branches.values()) {
      try {
        return wrap(branch, this.read(branch, json, depth))
      } catch (error) {
        if (!(error instanceof SerdeError)) throw error
        // Creating an error costs as much as many steps.
        this.#budget.spend(20)
      }
    }
    throw new SerdeError(`expected one of ${branchList(union)}`)
  }

  #branch(union: UnionType, json: Json, depth: number): Datum {
    if (json === null && union.branches.has('null')) return null
    const [entry, extra] = isJsonObject(json) ? Object.entries(json) : []
    const branch = entry && !extra ? branchNamed(union, entry[0]) : undefined
    if (entry && branch) return wrap(branch, this.read(branch, entry[1], depth))
    const example = [...union.branches.keys()].find((name) => name !== 'null')
    throw new SerdeError(
      `expected a union value that names one of ${branchList(union)}, such as {"${example}": …}`,
    )
  }
}

const defaults = new WeakMap<Field, Datum>()

/** The result is shared: do not change it. */
export function defaultOf(field: Field): Datum {
  if (field.default === undefined)
    throw new SerdeError(`the field ${field.name} is missing and has no default`)
  if (!defaults.has(field))
    defaults.set(field, new JsonReader(new WorkBudget(), 'default').read(field.type, field.default))
  return defaults.get(field) as Datum
}

function scalarFromJson(type: AvroType, json: Json): Datum | undefined {
  switch (type.kind) {
    case 'null':
      return json === null ? null : undefined
    case 'boolean':
    case 'string':
      return typeof json === type.kind ? (json as string | boolean) : undefined
    case 'enum':
      return typeof json === 'string' && type.symbols.has(json) ? json : undefined
    case 'int':
    case 'long': {
      if (!(json instanceof JsonNumber) || !json.isInteger || json.text.length > 20) return undefined
      const integer = BigInt(json.text)
      if (BigInt.asIntN(type.kind === 'int' ? 32 : 64, integer) !== integer) return undefined
      return type.kind === 'int' ? Number(integer) : integer
    }
    case 'float':
    case 'double':
      if (json instanceof JsonNumber) return Number(json.text)
      return json === 'NaN' || json === 'Infinity' || json === '-Infinity' ? Number(json) : undefined
    case 'bytes':
    case 'fixed':
      if (typeof json !== 'string' || /[\u0100-\uffff]/.test(json)) return undefined
      return type.kind === 'fixed' && json.length !== type.size ? undefined : Buffer.from(json, 'latin1')
    default:
      return undefined
  }
}

function expectation(type: AvroType): string {
  if (type.kind === 'enum') return `one of the symbols ${[...type.symbols].slice(0, 10).join(', ')}`
  if (logicalTypeOf(type)?.kind === 'decimal')
    return "the decimal's bytes, not its digits. The readable form takes a number such as 9.90"
  if (type.kind === 'fixed') return `a string of ${type.size} characters from U+0000 to U+00FF`
  if (type.kind === 'bytes') return 'a string of characters from U+0000 to U+00FF'
  return `a value of type ${nameOf(type)}`
}

export function datumToJson(type: AvroType, datum: Datum): string {
  const member = (name: string, itemType: AvroType, item: Datum | undefined): string =>
    `${JSON.stringify(name)}:${datumToJson(itemType, item as Datum)}`
  switch (type.kind) {
    case 'union': {
      const [branch, item] = unwrap(type, datum)
      return branch.kind === 'null' ? 'null' : `{${member(nameOf(branch), branch, item)}}`
    }
    case 'record':
      return `{${[...type.fields.values()].map((field) => member(field.name, field.type, (datum as DatumObject)[field.key])).join(',')}}`
    case 'map':
      return `{${Object.entries(datum as DatumObject)
        .map(([key, item]) => member(key, type.values, item))
        .join(',')}}`
    case 'array':
      return `[${(datum as Datum[]).map((item) => datumToJson(type.items, item)).join(',')}]`
    case 'bytes':
    case 'fixed':
      return JSON.stringify((datum as Buffer).toString('latin1'))
    case 'long':
      return String(datum)
    default:
      return typeof datum === 'number' && !Number.isFinite(datum) ? `"${datum}"` : JSON.stringify(datum)
  }
}
