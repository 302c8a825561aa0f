/** Maps between Connect's schemas and Avro's, with the `connect.*` properties of Confluent's converter. */

import { avroTypeOf } from '../../../../serde/avro/avro-schema.ts'
import { branchesByKind, type ValueKind } from '../../../../serde/avro/logical-types.ts'
import { checkPayload } from '../../../../serde/avro/payload-check.ts'
import {
  type AvroType,
  nameOf,
  type RecordType,
  simpleName,
  type UnionType,
} from '../../../../serde/avro/types.ts'
import { printJson } from '../../../../serde/json.ts'
import {
  type Data,
  DataError,
  Decimal,
  fromPrimitive,
  getField,
  isStruct,
  logicalTypeOf,
  type Schema,
  type SchemaOptions,
  type Struct,
  schemas,
  setField,
  Timestamp,
  toPrimitive,
} from '../../api/index.ts'
import { portableDecimal, rescale } from '../../api/logical-types.ts'
import { parseExactJson, printExactJson } from '../exact-json.ts'
import { type Format, leadsTo, registryConverter, UNMAPPED } from './converter.ts'
import { hasStringKeys, toValue } from './to-value.ts'

const NAMESPACE = 'io.confluent.connect.avro'
const DEFAULT_NAME = `${NAMESPACE}.ConnectDefault`
const DEFAULT_PRECISION = 64
const AVRO_TYPES = {
  int8: 'int',
  int16: 'int',
  int32: 'int',
  int64: 'long',
  float32: 'float',
  float64: 'double',
  boolean: 'boolean',
  string: 'string',
  bytes: 'bytes',
} as const
const CONNECT_TYPES = {
  int: 'int32',
  long: 'int64',
  float: 'float32',
  double: 'float64',
  boolean: 'boolean',
  string: 'string',
  enum: 'string',
  bytes: 'bytes',
  fixed: 'bytes',
  null: 'string',
} as const

/** As Avro's JSON, in which a byte is a character. Optional bytes have none, so that their unions keep the order of 0.1.0. */
function defaultOf(schema: Schema): Data | undefined {
  if (schema.defaultValue == null || !(schema.type in AVRO_TYPES)) return undefined
  const primitive = toPrimitive(schema, schema.defaultValue)
  if (!Buffer.isBuffer(primitive)) return primitive
  return schema.optional ? undefined : primitive.toString('latin1')
}

class AvroWriter {
  /** Avro defines a name once, and refers to it after that. */
  readonly #defined = new Set<string>()
  #unnamedCount = 0

  typeOf(schema: Schema): unknown {
    const type = this.#required(schema)
    if (!schema.optional) return type
    return defaultOf(schema) === undefined ? ['null', type] : [type, 'null']
  }

  #required(schema: Schema): unknown {
    const metadata = {
      'connect.doc': schema.doc,
      'connect.version': schema.version,
      'connect.parameters': schema.parameters,
      'connect.name': schema.name,
    }
    if (schema.type === 'struct') return this.#record(schema.name, schema.fields, metadata)
    if (schema.type === 'array') return { type: 'array', items: this.typeOf(schema.items), ...metadata }
    if (schema.type === 'map') {
      if (hasStringKeys(schema)) return { type: 'map', values: this.typeOf(schema.values), ...metadata }
      const fields = [
        { name: 'key', schema: schema.keys },
        { name: 'value', schema: schema.values },
      ]
      return {
        type: 'array',
        items: this.#record(undefined, fields, { 'connect.internal.type': 'MapEntry' }),
        ...metadata,
      }
    }
    const logical = logicalTypeOf(schema)
    const decimal = logical?.kind === 'decimal' ? portableDecimal(logical, DEFAULT_PRECISION) : undefined
    const annotations = {
      scale: decimal?.scale,
      precision: decimal?.precision,
      ...metadata,
      // Confluent's converter takes the scale from here.
      'connect.parameters': decimal
        ? { ...schema.parameters, scale: String(decimal.scale) }
        : schema.parameters,
      'connect.type': schema.type === 'int8' || schema.type === 'int16' ? schema.type : undefined,
      logicalType:
        logical?.kind === 'time' || logical?.kind === 'timestamp'
          ? `${logical.kind}-${logical.unit}`
          : logical?.kind,
    }
    const type = AVRO_TYPES[schema.type]
    return Object.values(annotations).every((one) => one === undefined) ? type : { type, ...annotations }
  }

  #record(
    given: string | undefined,
    fields: readonly { name: string; schema: Schema }[],
    metadata: object,
  ): unknown {
    const name = given ?? `${DEFAULT_NAME}${++this.#unnamedCount === 1 ? '' : this.#unnamedCount}`
    if (this.#defined.has(name)) return name
    this.#defined.add(name)
    const avroFields = fields.map(({ name: own, schema }) => ({
      name: own,
      type: this.typeOf(schema),
      default: defaultOf(schema) ?? (schema.optional ? null : undefined),
    }))
    return { type: 'record', name, fields: avroFields, ...metadata }
  }
}

interface Reader {
  readonly schema: Schema
  /** Never receives null. */
  read(value: Data): Data
}

interface Path {
  readonly enclosing: readonly AvroType[]
  readonly keepsUnmapped: boolean
}

const readWith = (reader: Reader, value: Data): Data => (value === null ? null : reader.read(value))

function kindOf(value: Data): ValueKind {
  if (value instanceof Decimal) return 'decimal'
  if (value instanceof Timestamp) return 'timestamp'
  if (Buffer.isBuffer(value)) return 'bytes'
  return Array.isArray(value) ? 'array' : (typeof value as ValueKind)
}

/** A union of several types becomes a struct with one optional field for each. */
function unionReader(union: UnionType, path: Path): Reader {
  const branches = [...union.branches.values()].filter(({ kind }) => kind !== 'null')
  const optional = union.branches.has('null')
  const [only] = branches
  if (only !== undefined && branches.length === 1) {
    const { schema, read } = readerOf(only, path)
    return { schema: { ...schema, optional }, read }
  }
  const readers = new Map(branches.map((branch) => [nameOf(branch), readerOf(branch, path)]))
  const namesakes = Map.groupBy(readers.keys(), simpleName)
  const fieldNameOf = (name: string): string =>
    namesakes.get(simpleName(name))?.length === 1 ? simpleName(name) : name.replaceAll('.', '_')
  const fields = [...readers].map(([name, { schema }]) => ({
    name: fieldNameOf(name),
    schema: { ...schema, optional: true },
  }))
  const byKind = branchesByKind(union)
  return {
    schema: schemas.struct(fields, { name: `${NAMESPACE}.Union`, optional }),
    read(value) {
      const [name = '', inner = null] = byKind
        ? [nameOf(byKind.get(kindOf(value)) as AvroType), value]
        : (Object.entries(value as Struct)[0] ?? [])
      return Object.fromEntries(
        [...readers].map(([own, reader]) => [fieldNameOf(own), own === name ? reader.read(inner) : null]),
      )
    },
  }
}

function partsOf(type: AvroType): AvroType[] {
  if (type.kind === 'record') return [...type.fields.values()].map((field) => field.type)
  if (type.kind === 'union') return [...type.branches.values()]
  return type.kind === 'array' ? [type.items] : type.kind === 'map' ? [type.values] : []
}

function recordReader(type: RecordType, options: SchemaOptions, path: Path): Reader {
  if (path.keepsUnmapped && leadsTo(path.enclosing, type, partsOf)) return UNMAPPED
  if (path.enclosing.includes(type))
    throw new DataError(`The Avro type ${type.fullName} is recursive, which a Connect schema cannot be`)
  const fields = [...type.fields.values()].map((field) => {
    const reader = readerOf(field.type, { ...path, enclosing: [...path.enclosing, type] })
    const json = field.default == null ? null : parseExactJson(printJson(field.default))
    const { type: own } = reader.schema
    if (json === null || !(own in AVRO_TYPES) || own === 'bytes') return { name: field.name, ...reader }
    const primitive =
      own === 'int64' ? BigInt(String(json)) : json instanceof Decimal ? json.toNumber() : json
    return {
      name: field.name,
      ...reader,
      schema: { ...reader.schema, defaultValue: fromPrimitive(reader.schema, primitive) },
    }
  })
  const name = options.name ?? (type.fullName.startsWith(DEFAULT_NAME) ? undefined : type.fullName)
  return {
    schema: schemas.struct(
      fields.map(({ name, schema }) => ({ name, schema })),
      { ...options, name },
    ),
    read(value) {
      const struct: Record<string, Data> = {}
      for (const field of fields)
        setField(struct, field.name, readWith(field, getField(value as Struct, field.name)))
      return struct
    },
  }
}

function primitiveSchema(
  kind: keyof typeof CONNECT_TYPES,
  properties: Struct,
  options: SchemaOptions,
): Schema {
  const [, logical, unit] =
    /^(?:local-)?(time|timestamp)-(millis|micros|nanos)$/.exec(String(properties.logicalType)) ?? []
  if (logical !== undefined) return schemas[logical as 'time' | 'timestamp'](unit as 'millis')
  if (properties.logicalType === 'date') return schemas.date()
  if (properties.logicalType === 'decimal') {
    const precision = Number(properties.precision)
    return schemas.decimal(
      Number(properties.scale ?? 0),
      precision === DEFAULT_PRECISION ? {} : { precision },
    )
  }
  const narrow = properties['connect.type']
  return {
    ...options,
    type: narrow === 'int8' || narrow === 'int16' ? narrow : CONNECT_TYPES[kind],
    optional: kind === 'null',
  }
}

function readerOf(type: AvroType, path: Path): Reader {
  if (type.kind === 'union') return unionReader(type, path)
  const properties = parseExactJson(printJson(type.properties)) as Struct
  const {
    'connect.name': name,
    'connect.version': version,
    'connect.doc': doc,
    'connect.parameters': parameters,
  } = properties
  const options = {
    ...(typeof name === 'string' && { name }),
    ...(typeof version === 'number' && { version }),
    ...(typeof doc === 'string' && { doc }),
    ...(isStruct(parameters) && { parameters: parameters as Record<string, string> }),
  }
  if (type.kind === 'record') return recordReader(type, options, path)
  if (type.kind === 'map') {
    const values = readerOf(type.values, path)
    const read = (value: Data): Data =>
      new Map(Object.entries(value as Struct).map(([key, item]) => [key, readWith(values, item)]))
    return { schema: schemas.map(schemas.string(), values.schema, options), read }
  }
  if (type.kind === 'array') {
    const items = readerOf(type.items, path)
    const read = (value: Data): Data[] => (value as Data[]).map((item) => readWith(items, item))
    const isMap =
      type.items.kind === 'record' &&
      (type.items.properties['connect.internal.type'] === 'MapEntry' ||
        type.items.fullName === `${NAMESPACE}.MapEntry`)
    const [keys, values] = isMap && items.schema.type === 'struct' ? items.schema.fields : []
    if (keys === undefined || values === undefined)
      return { schema: schemas.array(items.schema, options), read }
    const toMap = (value: Data): Data =>
      new Map((read(value) as Struct[]).map((entry) => [entry.key ?? null, entry.value ?? null]))
    return { schema: schemas.map(keys.schema, values.schema, options), read: toMap }
  }
  const schema = primitiveSchema(type.kind, properties, options)
  if (logicalTypeOf(schema) === null) return { schema, read: (value) => value }
  // The codec has already converted decimals and some timestamps.
  return {
    schema,
    read: (value) =>
      value instanceof Decimal || value instanceof Timestamp ? value : fromPrimitive(schema, value),
  }
}

function toLeaf(schema: Schema, data: Data): unknown {
  const logical = data instanceof Decimal ? logicalTypeOf(schema) : null
  if (logical?.kind !== 'decimal') return toPrimitive(schema, data)

  // The codec's own errors would quote the number.
  const { precision, scale } = portableDecimal(logical, DEFAULT_PRECISION)
  const decimal = rescale(data as Decimal, scale)
  if (decimal.precision > precision) throw new DataError(`The decimal has more than ${precision} digits`)
  return decimal
}

export function avroWriter(schema: Schema): ReturnType<Format['writer']> {
  return {
    // A null record is a tombstone, so the top level needs no union.
    text: printExactJson(new AvroWriter().typeOf({ ...schema, optional: false })),
    toValue: (data) => toValue(schema, data, toLeaf),
  }
}

export function avroReader(type: AvroType, keepsUnmapped = false): Reader {
  return readerOf(type, { enclosing: [], keepsUnmapped })
}

export const avroConverter = registryConverter(`${NAMESPACE}.AvroConverter`, {
  schemaType: 'AVRO',
  writer: avroWriter,
  sizeOf(writer, payload) {
    const type = avroTypeOf(writer)
    // Plain bytes are written without their length.
    return type.kind === 'bytes' ? payload.length : checkPayload(type, payload)
  },
  reader(writer, keepsUnmapped) {
    const reader = avroReader(avroTypeOf(writer), keepsUnmapped)
    const codec = writer.codec()
    return (payload) => ({ schema: reader.schema, value: readWith(reader, codec.decode(payload) as Data) })
  },
})
