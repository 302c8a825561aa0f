/** Maps between Avro and SQL as Kafka Connect's converter does, which ksqlDB uses. */
import { branchesByKind, logicalTypeOf, valueKindOf } from '../../../serde/avro/logical-types.ts'
import { AvroParser } from '../../../serde/avro/parser.ts'
import { type AvroType, nameOf, simpleName, type UnionType } from '../../../serde/avro/types.ts'
import { parseSchemaJson } from '../../../serde/json.ts'
import type { ParsedSchema } from '../../../serde/schema.ts'
import { Decimal, Timestamp } from '../../../serde/values.ts'
import {
  BIGINT,
  BOOLEAN,
  BYTES,
  DATE,
  DOUBLE,
  INTEGER,
  type SqlType,
  STRING,
  TIME,
  TIMESTAMP,
} from '../types/sql-types.ts'
import { countOfTimestamp, timestampOfCount } from '../types/temporal.ts'
import { countOf, decimalShape, MEANINGS } from './connect-types.ts'
import { DEBEZIUM_TYPES, mapShape, type Shape } from './shape.ts'

export const AVRO_NAMESPACE = 'io.confluent.ksql.avro_schemas'

const LEAVES = {
  null: STRING,
  boolean: BOOLEAN,
  int: INTEGER,
  long: BIGINT,
  float: DOUBLE,
  double: DOUBLE,
  string: STRING,
  enum: STRING,
  bytes: BYTES,
  fixed: BYTES,
}

/** The logical types that the codec leaves as integers. */
const COUNTS: ReadonlyMap<unknown, Shape> = new Map([
  ['time-micros', countOf(TIME, 1_000n)],
  ['local-timestamp-micros', countOf(TIMESTAMP, 1_000n)],
  ['local-timestamp-nanos', countOf(TIMESTAMP, 1_000_000n)],
])

function kindOfValue(value: unknown): string {
  if (typeof value !== 'object') return typeof value
  const kinds = [
    [Buffer, 'bytes'],
    [Decimal, 'decimal'],
    [Timestamp, 'timestamp'],
    [Array, 'array'],
  ] as const
  return kinds.find(([type]) => value instanceof type)?.[1] ?? 'object'
}

/** A union of several types is a struct with one field per type. */
function unionShape(union: UnionType): Shape {
  const branches = [...union.branches.values()].filter(({ kind }) => kind !== 'null')
  if (branches.length < 2) return shapeOf(branches[0] ?? { kind: 'null', properties: {} })
  const isWrapped = branchesByKind(union) === null
  const fieldOf = (branch: AvroType): string => simpleName(nameOf(branch))
  return {
    kind: 'struct',
    fields: () => branches.map((branch) => ({ name: fieldOf(branch), shape: shapeOf(branch) })),
    decode(value: Record<string, unknown>) {
      const branch = branches.find((candidate) =>
        isWrapped ? nameOf(candidate) in value : valueKindOf(candidate) === kindOfValue(value),
      ) as AvroType
      return { [fieldOf(branch)]: isWrapped ? value[nameOf(branch)] : value }
    },
    encode(struct: Record<string, unknown>) {
      const branch = branches.find((candidate) => struct[fieldOf(candidate)] !== null)
      if (branch === undefined) return null
      return isWrapped ? { [nameOf(branch)]: struct[fieldOf(branch)] } : struct[fieldOf(branch)]
    },
  }
}

function leafShape(type: Exclude<AvroType, { kind: 'union' | 'array' | 'map' | 'record' }>): Shape {
  const logical = logicalTypeOf(type)
  if (logical?.kind === 'decimal') return decimalShape(logical.precision, logical.scale)
  if (logical?.kind === 'timestamp') {
    // An inferred TIMESTAMP would drop microseconds.
    const isMs = logical.nanosPerUnit === 1_000_000n
    return {
      kind: 'leaf',
      type: isMs ? TIMESTAMP : BIGINT,
      meaning: isMs ? undefined : countOf(TIMESTAMP, 1_000_000n / logical.nanosPerUnit),
      decode: ({ epochNanos }: Timestamp) =>
        (isMs ? timestampOfCount : BigInt)(epochNanos / logical.nanosPerUnit),
      encode: (value: number | bigint) =>
        new Timestamp((typeof value === 'number' ? countOfTimestamp(value) : value) * logical.nanosPerUnit),
    }
  }
  const name = type.kind === 'int' ? type.properties.logicalType : undefined
  return {
    kind: 'leaf',
    type: name === 'date' ? DATE : name === 'time-millis' ? TIME : LEAVES[type.kind],
    isFloat32: type.kind === 'float',
    inferredType: DEBEZIUM_TYPES.get(type.properties['connect.name']),
    meaning:
      MEANINGS.get(type.properties['connect.name']) ??
      (type.kind === 'long' ? COUNTS.get(type.properties.logicalType) : undefined),
  }
}

function shapeOf(type: AvroType): Shape {
  switch (type.kind) {
    case 'union':
      return unionShape(type)
    case 'array': {
      const { items } = type
      const isMap =
        items.kind === 'record' &&
        (items.properties['connect.internal.type'] === 'MapEntry' ||
          items.fullName === 'io.confluent.connect.avro.MapEntry')
      return { kind: 'array', item: shapeOf(items), isMap }
    }
    case 'map':
      return mapShape({ kind: 'leaf', type: STRING }, shapeOf(type.values))
    case 'record':
      return {
        kind: 'struct',
        meaning: MEANINGS.get(type.fullName),
        fields: () =>
          [...type.fields.values()].map((field) => ({
            name: field.name,
            shape: shapeOf(field.type),
            refusesNull: !(field.type.kind === 'union' && field.type.branches.has('null')),
          })),
      }
    default:
      return leafShape(type)
  }
}

export function avroShape(schema: ParsedSchema): Shape {
  return shapeOf(new AvroParser().parse(parseSchemaJson(schema.formatted('resolved')), false))
}

const PRIMITIVE_SCHEMAS: Readonly<Record<string, unknown>> = {
  BOOLEAN: 'boolean',
  INTEGER: 'int',
  BIGINT: 'long',
  DOUBLE: 'double',
  STRING: 'string',
  BYTES: 'bytes',
  DATE: { type: 'int', logicalType: 'date' },
  TIME: { type: 'int', logicalType: 'time-millis' },
  TIMESTAMP: { type: 'long', logicalType: 'timestamp-millis' },
}

/** A nested record is named by its path. */
function schemaOf(type: SqlType, name: string): unknown {
  const field = (fieldName: string, fieldType: SqlType, path = fieldName): unknown => ({
    name: fieldName,
    type: ['null', schemaOf(fieldType, `${name}_${path}`)],
    default: null,
  })
  switch (type.kind) {
    case 'DECIMAL':
      return { type: 'bytes', logicalType: 'decimal', precision: type.precision, scale: type.scale }
    case 'ARRAY':
      return { type: 'array', items: ['null', schemaOf(type.item, name)] }
    case 'MAP':
      return {
        type: 'array',
        items: {
          type: 'record',
          name,
          fields: [field('key', type.key, 'MapKey'), field('value', type.value, 'MapValue')],
          'connect.internal.type': 'MapEntry',
        },
      }
    case 'STRUCT':
      return { type: 'record', name, fields: type.fields.map((each) => field(each.name, each.type)) }
    default:
      return PRIMITIVE_SCHEMAS[type.kind]
  }
}

export function avroSchemaText(type: SqlType, fullName = `${AVRO_NAMESPACE}.KsqlDataSourceSchema`): string {
  return JSON.stringify(schemaOf(type, fullName))
}
