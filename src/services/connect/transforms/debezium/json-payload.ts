/** Expands an outbox's JSON payload into a value with a schema. */
import {
  type Data,
  DataError,
  Decimal,
  getField,
  isStruct,
  type Log,
  type Schema,
  type SchemaAndValue,
  type Struct,
  schemas,
} from '../../api/index.ts'
import { parseExactJson } from '../../converters/exact-json.ts'
import { cached } from '../../converters/values.ts'

const OPTIONAL = { optional: true }

const isInteger = (value: Data): boolean =>
  typeof value === 'bigint' ? BigInt.asIntN(64, value) === value : Number.isSafeInteger(value)

/** The parser also returns a Decimal for trailing zeros, as in 9.90. */
function fitsDouble(value: Data): boolean {
  if (typeof value === 'number') return true
  const double = Number(String(value))
  return Number.isFinite(double) && Decimal.from(double).compare(Decimal.from(String(value))) === 0
}

function numberSchema(values: readonly Data[]): Schema {
  if (values.every((value) => typeof value === 'number' && (value | 0) === value))
    return schemas.int32(OPTIONAL)
  if (values.every(isInteger)) return schemas.int64(OPTIONAL)
  if (values.every(fitsDouble)) return schemas.float64(OPTIONAL)
  throw new DataError('A number fits neither an int64 nor a double')
}

function kindOf(value: Data): string {
  if (typeof value === 'bigint' || value instanceof Decimal) return 'number'
  return Array.isArray(value) ? 'array' : typeof value
}

/** One schema for all values at a path, such as the items of an array. Null if they give no type. */
function infer(all: readonly Data[], path: string, keepsNulls: boolean): Schema | null {
  const values = all.filter((value) => value !== null)
  const [kind, other] = new Set(values.map(kindOf))
  if (other !== undefined) throw new DataError('The items of an array have different types')

  switch (kind) {
    case undefined:
      return keepsNulls && all.length > 0 ? schemas.bytes(OPTIONAL) : null
    case 'string':
    case 'boolean':
      return schemas[kind](OPTIONAL)
    case 'number':
      return numberSchema(values)
    case 'array':
      return inferArray((values as Data[][]).flat(), path, keepsNulls)
    default:
      return inferStruct(values as Struct[], path, keepsNulls)
  }
}

function inferArray(items: readonly Data[], path: string, keepsNulls: boolean): Schema | null {
  if (items.length === 0) return null
  const schema = infer(items, path, keepsNulls)
  if (schema === null) throw new DataError('The items of an array have no type')
  return schemas.array(schema, OPTIONAL)
}

function inferStruct(objects: readonly Struct[], path: string, keepsNulls: boolean): Schema {
  const members = new Map<string, Data[]>()
  for (const [name, value] of objects.flatMap((object) => Object.entries(object))) {
    if (!members.has(name)) members.set(name, [])
    members.get(name)?.push(value)
  }

  const fields = [...members].flatMap(([name, values]) => {
    const schema = infer(values, `${path}.${name}`, keepsNulls)
    return schema === null ? [] : [{ name, schema }]
  })
  return schemas.struct(fields, { name: path, optional: true })
}

function conform(schema: Schema, value: Data): Data {
  if (value === null) return null
  if (schema.type === 'int64') return BigInt(value as number | bigint)
  if (schema.type === 'float64') return Number(String(value))
  if (schema.type === 'array') return (value as Data[]).map((item) => conform(schema.items, item))
  if (schema.type !== 'struct' || !isStruct(value)) return value
  return Object.fromEntries(
    schema.fields.map((field) => [field.name, conform(field.schema, getField(value, field.name))]),
  )
}

export class PayloadExpander {
  readonly #name: string
  readonly #keepsNulls: boolean
  readonly #log: Log | undefined
  /** By their JSON, because converters cache by identity. */
  readonly #schemas = new Map<string, Schema>()

  constructor(name: string, keepsNulls: boolean, log: Log | undefined) {
    this.#name = name
    this.#log = log
    this.#keepsNulls = keepsNulls
  }

  /** As in Debezium, a payload that has no exact schema stays text, and so loses nothing. */
  expand(payload: SchemaAndValue): SchemaAndValue {
    if (typeof payload.value !== 'string' || !payload.value.startsWith('{')) return payload
    try {
      const json = parseExactJson(payload.value) as Struct
      const inferred = inferStruct([json], this.#name, this.#keepsNulls)
      const schema = cached(this.#schemas, JSON.stringify(inferred), () => inferred)
      return { schema, value: conform(schema, json) }
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      this.#log?.warn('A payload of the outbox stays text', { reason: error.message })
      return payload
    }
  }
}
