/** Maps between JSON Schema and SQL as Kafka Connect's converter does, which ksqlDB uses. */

import { excerpt } from '../../../common/errors.ts'
import type { Dependency } from '../../../serde/schema.ts'
import { SqlError } from '../errors.ts'
import { NESTING_MAX } from '../limits.ts'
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
import { decimalShape, CONNECT_PREFIX as LOGICAL, MEANINGS } from './connect-types.ts'
import { DEBEZIUM_TYPES, mapShape, type Shape } from './shape.ts'

interface Schema {
  readonly $ref?: string
  readonly type?: string | readonly string[]
  readonly title?: string
  readonly oneOf?: readonly Schema[]
  readonly anyOf?: readonly Schema[]
  readonly allOf?: readonly Schema[]
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema
  readonly 'connect.type'?: string
  readonly 'connect.index'?: number
  readonly 'connect.parameters'?: Readonly<Record<string, string>>
}

const TITLES: ReadonlyMap<unknown, SqlType> = new Map([
  [`${LOGICAL}Date`, DATE],
  [`${LOGICAL}Time`, TIME],
  [`${LOGICAL}Timestamp`, TIMESTAMP],
  ...DEBEZIUM_TYPES,
])

function leafType(schema: Schema, type: string | undefined): SqlType {
  const { title, 'connect.type': connectType = '' } = schema
  const titled = TITLES.get(title)
  if (titled !== undefined) return titled

  if (type === 'integer') return /^int(8|16|32)$/.test(connectType) ? INTEGER : BIGINT
  if (type === 'number') return DOUBLE
  if (type === 'boolean') return BOOLEAN
  // A STRING can hold any JSON, so it also stands for a union.
  return connectType === 'bytes' ? BYTES : STRING
}

/** For inference, and for the meanings of values. Otherwise JSON is read and written by the types of the columns. */
export function jsonSchemaShape(text: string, dependencies: readonly Dependency[]): Shape {
  const follow = (reference: string, document: Schema): [Schema, Schema] => {
    const [name = '', pointer = ''] = reference.split('#')
    const root: Schema | null =
      name === ''
        ? document
        : JSON.parse(dependencies.find((dependency) => dependency.name === name)?.schema ?? 'null')
    const steps = pointer
      .split('/')
      .slice(1)
      .map((step) => decodeURIComponent(step).replaceAll('~1', '/').replaceAll('~0', '~'))
    const target = steps.reduce<unknown>(
      (node, step) => (node as Record<string, unknown> | null)?.[step],
      root,
    )
    if (root === null || typeof target !== 'object' || target === null)
      throw new SqlError(`Cannot infer columns through the $ref ${excerpt(reference)}. Declare them.`)
    return [target, root]
  }

  const shapeOf = (schema: Schema, document: Schema, depth = 0): Shape => {
    if (depth > NESTING_MAX) throw new SqlError('The schema is recursive. Declare the columns that you need.')
    const inner = (part: Schema = {}): Shape => shapeOf(part, document, depth + 1)
    if (schema.$ref !== undefined) return shapeOf(...follow(schema.$ref, document), depth + 1)

    const branches = (schema.oneOf ?? schema.anyOf ?? schema.allOf ?? []).filter(
      (branch) => branch.type !== 'null',
    )
    if (branches.length === 1 && schema.properties === undefined) return inner(branches[0])

    const types = [schema.type ?? (schema.properties ? 'object' : [])]
      .flat()
      .filter((name) => name !== 'null')
    const type = types.length === 1 ? types[0] : undefined
    if (type === 'array')
      return { kind: 'array', item: inner(schema.items), isMap: schema['connect.type'] === 'map' }
    if (schema.title === `${LOGICAL}Decimal`) {
      const { scale = 0, 'connect.decimal.precision': precision = 64 } = schema['connect.parameters'] ?? {}
      return decimalShape(Number(precision), Number(scale))
    }
    const meaning = MEANINGS.get(schema.title)
    if (type !== 'object') return { kind: 'leaf', type: leafType(schema, type), meaning }
    if (schema.properties === undefined)
      return mapShape({ kind: 'leaf', type: STRING }, inner(schema.additionalProperties))
    const properties = Object.entries(schema.properties).sort(
      ([, a], [, b]) => (a['connect.index'] ?? 0) - (b['connect.index'] ?? 0),
    )
    return {
      kind: 'struct',
      meaning,
      fields: () => properties.map(([name, property]) => ({ name, shape: inner(property) })),
    }
  }

  const root: Schema = JSON.parse(text)
  return shapeOf(root, root)
}

const PRIMITIVE_SCHEMAS: Readonly<Record<string, Schema>> = {
  BOOLEAN: { type: 'boolean' },
  INTEGER: { type: 'integer', 'connect.type': 'int32' },
  BIGINT: { type: 'integer', 'connect.type': 'int64' },
  DOUBLE: { type: 'number', 'connect.type': 'float64' },
  STRING: { type: 'string' },
  BYTES: { type: 'string', 'connect.type': 'bytes' },
  DATE: { type: 'integer', title: `${LOGICAL}Date`, 'connect.type': 'int32' },
  TIME: { type: 'integer', title: `${LOGICAL}Time`, 'connect.type': 'int32' },
  TIMESTAMP: { type: 'integer', title: `${LOGICAL}Timestamp`, 'connect.type': 'int64' },
}

function schemaOf(type: SqlType): Schema {
  const nullable = (inner: SqlType): Schema => ({ oneOf: [{ type: 'null' }, schemaOf(inner)] })
  switch (type.kind) {
    case 'DECIMAL':
      return {
        type: 'number',
        title: `${LOGICAL}Decimal`,
        'connect.type': 'bytes',
        'connect.parameters': {
          scale: String(type.scale),
          'connect.decimal.precision': String(type.precision),
        },
      }
    case 'ARRAY':
      return { type: 'array', items: nullable(type.item) }
    case 'MAP':
      return { type: 'object', 'connect.type': 'map', additionalProperties: nullable(type.value) }
    case 'STRUCT':
      return {
        type: 'object',
        properties: Object.fromEntries(
          type.fields.map((field, index) => [
            field.name,
            { 'connect.index': index, ...nullable(field.type) },
          ]),
        ),
      }
    default:
      return PRIMITIVE_SCHEMAS[type.kind] as Schema
  }
}

export function jsonSchemaText(type: SqlType): string {
  return JSON.stringify(schemaOf(type))
}
