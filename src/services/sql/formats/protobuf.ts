/** Maps between Protobuf and SQL as Kafka Connect's converter does, which ksqlDB uses. */
import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import type { ProtobufCodec } from '../../../serde/protobuf/codec.ts'
import { parametersOf } from '../../../serde/protobuf/confluent-options.ts'
import { is64Bit } from '../../../serde/protobuf/from-message.ts'
import type { Codec } from '../../../serde/schema.ts'
import { Timestamp } from '../../../serde/values.ts'
import { DAY_MS, epochDayOf } from '../../common/java/time-zone.ts'
import { SqlError } from '../errors.ts'
import {
  BIGINT,
  BOOLEAN,
  BYTES,
  DATE,
  DOUBLE,
  type Field,
  INTEGER,
  quoteName,
  type SqlType,
  STRING,
  TIME,
  TIMESTAMP,
} from '../types/sql-types.ts'
import { checkedDate, countOfTimestamp, timestampOfCount } from '../types/temporal.ts'
import { printTimestamp } from '../types/text.ts'
import { decimalShape, MEANINGS } from './connect-types.ts'
import type { Format } from './format.ts'
import { mapShape, type Shape, type ShapeField } from './shape.ts'

type Fields = Record<string, unknown>

const leaf = (type: SqlType): Shape => ({ kind: 'leaf', type })

function scalarShape(scalar: ScalarType): Shape {
  if (is64Bit(scalar)) return { ...leaf(BIGINT), decode: BigInt }
  if (scalar === ScalarType.UINT32 || scalar === ScalarType.FIXED32)
    return { ...leaf(BIGINT), decode: BigInt, encode: Number }
  if (scalar === ScalarType.FLOAT || scalar === ScalarType.DOUBLE)
    return { kind: 'leaf', type: DOUBLE, isFloat32: scalar === ScalarType.FLOAT }
  if (scalar === ScalarType.STRING || scalar === ScalarType.BYTES)
    return leaf(scalar === ScalarType.STRING ? STRING : BYTES)
  // The keys of a map arrive as text.
  return scalar === ScalarType.BOOL
    ? { ...leaf(BOOLEAN), decode: (value) => String(value) === 'true' }
    : { ...leaf(INTEGER), decode: Number }
}

/** The digits after the milliseconds, in groups of three. */
const finerDigits = (nanos: number): string =>
  String(nanos % 1e6)
    .padStart(6, '0')
    .replace(/(000)+$/, '')

/** In microseconds, the infinities of both units are at or beyond the bounds of 64 bits. */
const millisOfTimestamp = ({ epochNanos }: Timestamp): number =>
  timestampOfCount(epochNanos / 1_000n - (epochNanos % 1_000n < 0n ? 1n : 0n), 1_000n)

type TimeOfDay = Record<'hours' | 'minutes' | 'seconds' | 'nanos', number>

const millisOfDay = ({ hours, minutes, seconds, nanos }: TimeOfDay): number =>
  ((hours * 60 + minutes) * 60 + seconds) * 1_000 + Math.floor(nanos / 1e6)

const TIME_SHAPES: Readonly<Record<string, Shape>> = {
  'google.protobuf.Timestamp': {
    ...leaf(TIMESTAMP),
    decode: millisOfTimestamp,
    encode: (ms: number) => new Timestamp(countOfTimestamp(ms) * 1_000_000n),
    finerText(time: Timestamp) {
      const ms = millisOfTimestamp(time)
      return time.nanos % 1e6 === 0 || !Number.isFinite(ms)
        ? null
        : printTimestamp(ms) + finerDigits(time.nanos)
    },
  },
  'google.type.Date': {
    ...leaf(DATE),
    decode: ({ year, month, day }: Record<'year' | 'month' | 'day', number>) =>
      checkedDate(epochDayOf(year, month || 1, day || 1)),
    encode(days: number) {
      const date = new Date(days * DAY_MS)
      return { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() }
    },
  },
  'google.type.TimeOfDay': {
    ...leaf(TIME),
    decode: millisOfDay,
    finerText: (time: TimeOfDay) =>
      time.nanos % 1e6 === 0 ? null : printTimestamp(millisOfDay(time)).slice(11) + finerDigits(time.nanos),
    encode: (ms: number) => ({
      hours: Math.trunc(ms / 3_600_000),
      minutes: Math.trunc(ms / 60_000) % 60,
      seconds: Math.trunc(ms / 1_000) % 60,
      nanos: (ms % 1_000) * 1e6,
    }),
  },
}

function decimalOf(field: DescField): Shape {
  const { precision = 64, scale = 0 } = parametersOf(field)
  return decimalShape(Number(precision), Number(scale))
}

function itemShape(field: DescField): Shape {
  const { message } = field
  if (message === undefined)
    return field.enum ? { ...leaf(STRING), decode: String } : scalarShape(field.scalar as ScalarType)
  if (message.typeName === 'confluent.type.Decimal') return decimalOf(field)
  if (message.file.name !== 'google/protobuf/wrappers')
    return TIME_SHAPES[message.typeName] ?? messageShape(message)
  const inner = scalarShape(message.fields[0]?.scalar as ScalarType)
  return {
    ...inner,
    decode: ({ value }: { value: never }) => inner.decode?.(value) ?? value,
    encode: (value: never) => ({ value: inner.encode?.(value) ?? value }),
  }
}

function fieldShape(field: DescField): ShapeField {
  const { name, message } = field
  const item = itemShape(field)
  if (field.fieldKind === 'map') return { name, shape: mapShape(scalarShape(field.mapKey), item) }
  const isMap =
    message?.name.endsWith('Entry') === true && message.fields.map((part) => part.name).join() === 'key,value'
  return { name, shape: field.fieldKind === 'list' ? { kind: 'array', item, isMap } : item }
}

const VARIABLE_SCALE_FIELDS = `scale ${ScalarType.INT32},value ${ScalarType.BYTES}`

/** A oneof is a struct, named by its name and its position. */
function messageShape(message: DescMessage): Shape {
  const oneofs = message.oneofs.map(({ name, fields }, index) => ({ name: `${name}_${index}`, fields }))
  const fields = (): ShapeField[] => [
    ...oneofs.map(
      (oneof): ShapeField => ({
        name: oneof.name,
        shape: { kind: 'struct', fields: () => oneof.fields.map((field) => fieldShape(field)) },
      }),
    ),
    ...message.fields.filter(({ oneof }) => oneof === undefined).map((field) => fieldShape(field)),
  ]
  // Connect's converter drops the name of Debezium's struct. The meaning applies only to a column that is no struct.
  const isDecimal =
    message.fields.map(({ name, scalar }) => `${name} ${scalar}`).join() === VARIABLE_SCALE_FIELDS
  const meaning = isDecimal ? MEANINGS.get('io.debezium.data.VariableScaleDecimal') : undefined
  if (oneofs.length === 0) return { kind: 'struct', fields, meaning }
  return {
    kind: 'struct',
    fields,
    decode: (record: Fields) => ({
      ...record,
      ...Object.fromEntries(
        oneofs.map((oneof) => [oneof.name, oneof.fields.some(({ name }) => name in record) ? record : null]),
      ),
    }),
    encode: (struct: Fields) =>
      Object.fromEntries(
        Object.entries(struct).flatMap(([name, value]) =>
          oneofs.some((oneof) => oneof.name === name) ? Object.entries(value ?? {}) : [[name, value]],
        ),
      ),
  }
}

export function protobufShape(codec: Codec): Shape {
  return messageShape((codec as ProtobufCodec).type)
}

/** A scalar and its wrapper. */
const SCALARS: Readonly<Record<string, readonly [string, string]>> = {
  BOOLEAN: ['bool', 'BoolValue'],
  INTEGER: ['int32', 'Int32Value'],
  BIGINT: ['int64', 'Int64Value'],
  DOUBLE: ['double', 'DoubleValue'],
  STRING: ['string', 'StringValue'],
  BYTES: ['bytes', 'BytesValue'],
}

/** A message and its file. */
const MESSAGES: Readonly<Record<string, readonly [string, string]>> = {
  DATE: ['google.type.Date', 'google/type/date.proto'],
  TIME: ['google.type.TimeOfDay', 'google/type/timeofday.proto'],
  TIMESTAMP: ['google.protobuf.Timestamp', 'google/protobuf/timestamp.proto'],
  DECIMAL: ['confluent.type.Decimal', 'confluent/type/decimal.proto'],
}

export function protobufSchemaText(
  fields: readonly Field[],
  { schemaName = 'ConnectDefault1', nullable }: Format,
): string {
  const imports = new Set<string>()
  let messageCount = 1
  const typeName = (type: SqlType, nested: string[]): string => {
    if (type.kind === 'ARRAY') throw new SqlError('Protobuf does not support an ARRAY of ARRAY')
    if (type.kind === 'STRUCT' || type.kind === 'MAP') {
      const name = `ConnectDefault${++messageCount}${type.kind === 'MAP' ? 'Entry' : ''}`
      nested.push(
        message(
          name,
          type.kind === 'MAP'
            ? [
                { name: 'key', type: type.key },
                { name: 'value', type: type.value },
              ]
            : type.fields,
        ),
      )
      return name
    }

    const [scalar = '', wrapper] = SCALARS[type.kind] ?? []
    if (wrapper !== undefined && nullable !== 'WRAPPER') return scalar
    const [name, file] = MESSAGES[type.kind] ?? [
      `google.protobuf.${wrapper}`,
      'google/protobuf/wrappers.proto',
    ]
    imports.add(file)
    return name
  }

  const message = (name: string, members: readonly Field[]): string => {
    const nested: string[] = []
    const lines = members.map((field, index) => {
      if (!/^[A-Za-z_]\w*$/.test(field.name))
        throw new SqlError(`${quoteName(field.name)} is not a valid name in Protobuf`)
      const item = field.type.kind === 'ARRAY' ? field.type.item : field.type
      if (field.type.kind === 'ARRAY' && item.kind === 'MAP')
        throw new SqlError('Protobuf does not support an ARRAY of MAP')
      const singleLabel = nullable === 'OPTIONAL' ? 'optional ' : ''
      const label = field.type.kind === 'ARRAY' || item.kind === 'MAP' ? 'repeated ' : singleLabel
      if (item.kind === 'DECIMAL') imports.add('confluent/meta.proto')
      const options =
        item.kind === 'DECIMAL'
          ? ` [(confluent.field_meta) = { params: [{ key: "precision", value: "${item.precision}" }, { key: "scale", value: "${item.scale}" }] }]`
          : ''
      return `${label}${typeName(item, nested)} ${field.name} = ${index + 1}${options};`
    })
    return `message ${name} {\n${[...lines, ...nested].join('\n')}\n}`
  }

  const names = schemaName.split('.')
  const body = message(names.pop() as string, fields)
  return [
    'syntax = "proto3";',
    ...(names.length > 0 ? [`package ${names.join('.')};`] : []),
    ...[...imports].map((file) => `import "${file}";`),
    body,
  ].join('\n')
}
