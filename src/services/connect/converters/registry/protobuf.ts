/** Maps between Connect's schemas and Protobuf. What Protobuf cannot express is kept in `confluent.field_meta`. */

import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { DECIMAL, isOptional, TIMESTAMP } from '../../../../serde/protobuf/from-message.ts'
import { describeMessage } from '../../../../serde/protobuf/protobuf-schema.ts'
import {
  type Data,
  DataError,
  Decimal,
  type Field,
  getField,
  logicalTypeOf,
  type Schema,
  type Struct,
  schemas,
  setField,
  Timestamp,
  type TimeUnit,
} from '../../api/index.ts'
import { isTimeOfDay, rescale } from '../../api/logical-types.ts'
import { printExactJson } from '../exact-json.ts'
import { cached } from '../values.ts'
import { leadsTo, registryConverter, UNMAPPED } from './converter.ts'
import { hasStringKeys, toValue } from './to-value.ts'

const DATE = 'google.type.Date'
const TIME = 'google.type.TimeOfDay'
const LOGICAL = {
  decimal: [DECIMAL, 'confluent/type/decimal.proto'],
  date: [DATE, 'google/type/date.proto'],
  time: [TIME, 'google/type/timeofday.proto'],
  timestamp: [TIMESTAMP, 'google/protobuf/timestamp.proto'],
} as const
const SCALARS = {
  int8: 'int32',
  int16: 'int32',
  int32: 'int32',
  int64: 'int64',
  float32: 'float',
  float64: 'double',
  boolean: 'bool',
  string: 'string',
  bytes: 'bytes',
} as const
const { DOUBLE, FLOAT, INT32, SINT32, SFIXED32, BOOL, STRING, BYTES, UINT64, FIXED64 } = ScalarType
/** The other scalars are int64, or unsigned. */
const CONNECT_TYPES = new Map<ScalarType, keyof typeof SCALARS>([
  [DOUBLE, 'float64'],
  [FLOAT, 'float32'],
  [INT32, 'int32'],
  [SINT32, 'int32'],
  [SFIXED32, 'int32'],
  [BOOL, 'boolean'],
  [STRING, 'string'],
  [BYTES, 'bytes'],
])

type Parameters = Readonly<Record<string, string | undefined>>

function identifier(name: string): string {
  if (!/^[A-Za-z_]\w*$/.test(name))
    throw new DataError(`${JSON.stringify(name)} is not a valid name in Protobuf; rename it with a transform`)
  return name
}

function parametersOf(schema: Schema): [string, unknown][] {
  const logical = logicalTypeOf(schema)
  if (logical?.kind === 'decimal')
    return Object.entries({ precision: logical.precision, scale: logical.scale }).filter(
      ([, value]) => value !== null,
    )
  if (logical !== null) return logical.kind === 'date' ? [] : [['connect.unit', logical.unit]]
  return schema.type === 'int8' || schema.type === 'int16' ? [['connect.type', schema.type]] : []
}

function messageText(name: string, fields: readonly Field[], imports: Set<string>): string {
  const lines = fields.map(({ name: field, schema }, index) => {
    const inner = schema.type === 'array' ? schema.items : schema.type === 'map' ? schema.values : schema
    if (inner.type === 'array' || inner.type === 'map' || (schema.type === 'map' && !hasStringKeys(schema)))
      throw new DataError(
        `Field ${field}: Protobuf has no nested lists or maps, and map keys must be strings`,
      )
    const logical = logicalTypeOf(inner)
    if (logical !== null) imports.add(LOGICAL[logical.kind][1])
    const type =
      inner.type === 'struct'
        ? `${identifier(field)}Message`
        : logical
          ? `.${LOGICAL[logical.kind][0]}`
          : SCALARS[inner.type]
    const parameters = parametersOf(inner).map(([key, value]) => `{ key: "${key}", value: "${value}" }`)
    if (parameters.length > 0) imports.add('confluent/meta.proto')
    const options =
      parameters.length > 0 ? ` [(confluent.field_meta) = { params: [${parameters.join(', ')}] }]` : ''
    const label = schema.type === 'array' ? 'repeated ' : schema.optional ? 'optional ' : ''
    const declared = schema.type === 'map' ? `map<string, ${type}>` : label + type
    return `${declared} ${identifier(field)} = ${index + 1}${options};\n${inner.type === 'struct' ? messageText(type, inner.fields, imports) : ''}`
  })
  return `message ${name} {\n${lines.join('')}}\n`
}

function fileText(schema: Schema): string {
  if (schema.type !== 'struct')
    throw new DataError('Protobuf needs a struct; wrap the value with the HoistField transform')
  const parts = (schema.name ?? 'ConnectDefault1').split('.').map(identifier)
  const imports = new Set<string>()
  const message = messageText(parts.pop() as string, schema.fields, imports)
  const header = [
    ...(parts.length > 0 ? [`package ${parts.join('.')};`] : []),
    ...[...imports].map((path) => `import "${path}";`),
  ]
  return ['syntax = "proto3";', ...header, message].join('\n')
}

function toLeaf(schema: Schema, data: Data): unknown {
  const kind = logicalTypeOf(schema)?.kind
  if (!(data instanceof Timestamp) || kind === 'timestamp') return data
  if (kind === 'time' && !isTimeOfDay(data))
    throw new DataError(
      'A Protobuf time must be at least 00:00 and before 24:00; convert it with the Cast transform',
    )

  const date = data.toDate()
  return kind === 'date'
    ? { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() }
    : {
        hours: date.getUTCHours(),
        minutes: date.getUTCMinutes(),
        seconds: date.getUTCSeconds(),
        nanos: data.nanos,
      }
}

interface Reader {
  readonly schema: Schema
  read(value: Data): Data
}

type Described = ReturnType<typeof describeMessage> & { readonly keepsUnmapped: boolean }

/** The well-known types for JSON, and the JSON that a value of each stands for. */
const JSON_TYPES = new Map<string, (value: Struct) => Data>([
  ['google.protobuf.Struct', jsonOfStruct],
  ['google.protobuf.ListValue', jsonOfList],
  ['google.protobuf.Value', jsonOfValue],
])

function jsonOfStruct({ fields }: Struct): Data {
  return new Map(
    Object.entries(fields as Struct).map(([name, value]) => [name, jsonOfValue(value as Struct)]),
  )
}

function jsonOfList({ values }: Struct): Data {
  return (values as Struct[]).map(jsonOfValue)
}

function jsonOfValue(value: Struct): Data {
  if (value.struct_value) return jsonOfStruct(value.struct_value as Struct)
  if (value.list_value) return jsonOfList(value.list_value as Struct)
  return value.string_value ?? value.number_value ?? value.bool_value ?? null
}

function wellKnownReader(typeName: string, parameters: Parameters, keepsUnmapped: boolean): Reader | null {
  const unit = (['millis', 'micros'].find((one) => one === parameters['connect.unit']) ?? 'nanos') as TimeUnit
  if (typeName === TIMESTAMP) return { schema: schemas.timestamp(unit), read: (value) => value }
  if (typeName === DECIMAL) {
    // Each value then has its own scale.
    if (keepsUnmapped && parameters.scale === undefined) return { schema: schemas.string(), read: String }
    const { scale = '0', precision } = parameters
    const schema = schemas.decimal(
      Number(scale),
      precision === undefined ? {} : { precision: Number(precision) },
    )
    return { schema, read: (value) => rescale(value as Decimal, Number(scale)) }
  }
  if (typeName !== DATE && typeName !== TIME) return null
  return {
    schema: typeName === DATE ? schemas.date() : schemas.time(unit),
    read(value) {
      const {
        year = 1970,
        month = 1,
        day = 1,
        hours = 0,
        minutes = 0,
        seconds = 0,
        nanos = 0,
      } = value as Record<string, number>
      // A zero makes a partial date, such as the expiry of a card.
      if (keepsUnmapped && year * month * day === 0) return value
      const ms = new Date(Date.UTC(1970, 0, 1, hours, minutes, seconds)).setUTCFullYear(year, month - 1, day)
      return new Timestamp(BigInt(ms) * 1_000_000n + BigInt(nanos))
    },
  }
}

function singularReader(field: DescField, described: Described, path: readonly DescMessage[]): Reader {
  const parameters = described.parametersOf(field)
  const toJson = described.keepsUnmapped && JSON_TYPES.get(field.message?.typeName ?? '')
  if (toJson) return { schema: schemas.string(), read: (value) => printExactJson(toJson(value as Struct)) }
  if (field.message)
    return (
      wellKnownReader(field.message.typeName, parameters, described.keepsUnmapped) ??
      messageReader(field.message, described, path)
    )
  if (field.scalar === undefined) return { schema: schemas.string(), read: String }
  if (field.scalar === UINT64 || field.scalar === FIXED64)
    return { schema: schemas.decimal(0, { precision: 20 }), read: (value) => Decimal.from(value as bigint) }
  const narrow = parameters['connect.type']
  const type = narrow === 'int8' || narrow === 'int16' ? narrow : CONNECT_TYPES.get(field.scalar)
  return type === undefined
    ? { schema: schemas.int64(), read: (value) => BigInt(value as number) }
    : { schema: { type }, read: (value) => value }
}

function messageReader(message: DescMessage, described: Described, path: readonly DescMessage[]): Reader {
  const partsOf = ({ fields }: DescMessage): DescMessage[] => fields.flatMap((field) => field.message ?? [])
  if (described.keepsUnmapped && leadsTo(path, message, partsOf)) return UNMAPPED
  if (path.includes(message))
    throw new DataError(`The message ${message.typeName} is recursive, which a Connect schema cannot be`)
  const fields = message.fields.map((field): Reader & { name: string } => {
    const { schema, read } = singularReader(field, described, [...path, message])
    const { name } = field
    if (field.fieldKind === 'list')
      return { name, schema: schemas.array(schema), read: (value) => (value as Data[]).map(read) }
    if (field.fieldKind !== 'map') return { name, schema: { ...schema, optional: isOptional(field) }, read }
    const toMap = (value: Data): Data =>
      new Map(Object.entries(value as Struct).map(([key, item]) => [key, read(item)]))
    return { name, schema: schemas.map(schemas.string(), schema), read: toMap }
  })
  return {
    schema: schemas.struct(
      fields.map(({ name, schema }) => ({ name, schema })),
      { name: message.typeName },
    ),
    read(value) {
      const struct: Record<string, Data> = {}
      for (const { name, read } of fields) {
        const item = getField(value as Struct, name)
        setField(struct, name, item === null ? null : read(item))
      }
      return struct
    },
  }
}

export const protobufWriter = (schema: Schema): { text: string; toValue(data: Data): unknown } => ({
  text: fileText(schema),
  toValue: (data) => toValue(schema, data, toLeaf),
})

export const protobufConverter = registryConverter('io.confluent.connect.protobuf.ProtobufConverter', {
  schemaType: 'PROTOBUF',
  writer: protobufWriter,
  reader(writer, keepsUnmapped) {
    const readers = new Map<string | undefined, Reader>()
    return (payload) => {
      const name = writer.messageOf?.(payload)
      const { schema, read } = cached(readers, name, () => {
        const described = { ...describeMessage(writer, name), keepsUnmapped }
        return messageReader(described.message, described, [])
      })
      return { schema, value: read(writer.codec(name).decode(payload) as Data) }
    }
  },
})
