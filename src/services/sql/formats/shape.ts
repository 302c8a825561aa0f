/** What the three kinds of schema have in common, and the conversions between their values and those of columns. */

import { withBlame } from '../../../common/failures.ts'
import { javaFloat } from '../../../common/java-number.ts'
import { EvaluationError, inColumn, SqlError } from '../errors.ts'
import { NESTING_MAX, TYPE_SIZE_MAX } from '../limits.ts'
import { assignmentOf } from '../types/casts.ts'
import type { Spelling } from '../types/json-writers.ts'
import { checkedBigint } from '../types/ranges.ts'
import {
  arrayType,
  DATE,
  type Field,
  isTemporal,
  mapType,
  printType,
  type SqlMap,
  type SqlType,
  type SqlValue,
  type Struct,
  structType,
  TIME,
  TIMESTAMP,
} from '../types/sql-types.ts'
import { countOfTimestamp, TEMPORAL_READERS } from '../types/temporal.ts'

type Fields = Record<string, unknown>

export interface ShapeField {
  readonly name: string
  readonly shape: Shape
  /** The schema's default applies if the column is null. */
  readonly refusesNull?: boolean
}

export type Shape = {
  /** `decode` and `encode` convert from and to what the codec uses, if that differs. They never receive null. */
  decode?(value: never): unknown
  encode?(value: never): unknown
  /** For a time that may be finer than a column's milliseconds. Returns its text if this one is, and otherwise null. */
  finerText?(value: never): string | null
  /** The leaf that the value stands for, such as the TIMESTAMP of a count of microseconds. See `meaningFor`. */
  readonly meaning?: Shape | undefined
} & (
  | {
      readonly kind: 'leaf'
      readonly type: SqlType
      readonly isFloat32?: boolean
      /** The type of an inferred column, if it is not `type`. */
      readonly inferredType?: SqlType | undefined
    }
  /** With `isMap`, its items are structs with a key and a value. */
  | { readonly kind: 'array'; readonly item: Shape; readonly isMap?: boolean }
  /** A function, because a schema may be recursive. */
  | { readonly kind: 'struct'; fields(): readonly ShapeField[] }
)

/** By the name of their Connect schema. Avro and JSON Schema have them as plain integers. */
export const DEBEZIUM_TYPES: ReadonlyMap<unknown, SqlType> = new Map([
  ['io.debezium.time.Date', DATE],
  ['io.debezium.time.Time', TIME],
  ['io.debezium.time.Timestamp', TIMESTAMP],
])

/** For a map that the codec has as an object. */
export function mapShape(key: Shape, value: Shape): Shape {
  return {
    kind: 'array',
    isMap: true,
    item: {
      kind: 'struct',
      fields: () => [
        { name: 'key', shape: key },
        { name: 'value', shape: value },
      ],
    },
    decode: (map: Fields) => Object.entries(map).map(([name, item]) => ({ key: name, value: item })),
    encode: (entries: Fields[]) => Object.fromEntries(entries.map((entry) => [entry.key, entry.value])),
  }
}

export function inferType(root: Shape, keepsCase: boolean): SqlType {
  let size = 0
  const infer = (shape: Shape, depth: number): SqlType => {
    if (++size > TYPE_SIZE_MAX || depth > NESTING_MAX)
      throw new SqlError(
        'The schema is recursive or too large to infer columns from. Declare the columns that you need.',
      )
    if (shape.kind === 'leaf') return shape.inferredType ?? shape.type
    if (shape.kind === 'struct')
      return structType(
        shape.fields().map((field) => ({
          name: keepsCase ? field.name : field.name.toUpperCase(),
          type: infer(field.shape, depth + 1),
        })),
      )
    const item = infer(shape.item, depth + 1)
    const [key, value] = shape.isMap && item.kind === 'STRUCT' ? item.fields : []
    return key && value ? mapType(key.type, value.type) : arrayType(item)
  }
  return infer(root, 0)
}

function entriesType({ key, value }: { key: SqlType; value: SqlType }): SqlType {
  return arrayType(
    structType([
      { name: 'key', type: key },
      { name: 'value', type: value },
    ]),
  )
}

export function fieldFor<Named extends { readonly name: string }>(
  fields: readonly Named[],
  name: string,
): Named | undefined {
  return (
    fields.find((field) => field.name === name) ??
    fields.find((field) => field.name.toUpperCase() === name.toUpperCase())
  )
}

/** The meaning applies to a column of its type. Any other, such as a BIGINT for microseconds, gets the value as it is stored. */
export function meaningFor({ meaning }: Shape, { kind }: SqlType): Shape | undefined {
  if (meaning?.kind !== 'leaf') return undefined
  return meaning.type.kind === kind ||
    (meaning.type.kind === 'DECIMAL' && (kind === 'DOUBLE' || kind === 'STRING'))
    ? meaning
    : undefined
}

/** Only a record that has a value there fails, so that the other columns of a mismatched schema stay usable. */
function mismatch(shape: Shape, type: SqlType): () => never {
  return () => {
    throw new EvaluationError(
      `The schema's ${shape.kind === 'leaf' ? printType(shape.type) : shape.kind} does not match the column's ${printType(type)}`,
    )
  }
}

/** The numbers of dates and times are also integers. */
function leafConversion(from: SqlType, to: SqlType): ((value: never) => SqlValue) | null {
  const pair = `${from.kind} ${to.kind}`
  // Protobuf also has unsigned integers.
  if (pair === 'BIGINT BIGINT') return checkedBigint
  if (/^(DATE|TIME|TIMESTAMP) BIGINT$/.test(pair)) return (value: number) => countOfTimestamp(value)
  if (/^(DATE|TIME) INTEGER$/.test(pair)) return Number
  if (/^(INTEGER|BIGINT) (DATE|TIME|TIMESTAMP)$/.test(pair)) return TEMPORAL_READERS[to.kind] ?? null
  if (pair === 'DATE DATE' || pair === 'TIME TIME') return TEMPORAL_READERS[to.kind] ?? null
  const losesData =
    /^(BIGINT|DOUBLE|DECIMAL) INTEGER$|^(DOUBLE|DECIMAL) BIGINT$/.test(pair) ||
    (from.kind === 'STRING' && to.kind !== 'STRING' && !isTemporal(to))
  return losesData ? null : assignmentOf(from, to)
}

function bareReader(shape: Shape, type: SqlType, isExact: boolean): (value: never) => SqlValue {
  if (shape.kind === 'leaf') {
    const convert = leafConversion(shape.type, type) ?? mismatch(shape, type)
    // The float 9.99 is 9.989999771118164 as a double.
    const needsDigits = shape.isFloat32 && type.kind === 'DECIMAL'
    return needsDigits ? (value: number) => convert(Number(javaFloat(value)) as never) : convert
  }
  if (shape.kind === 'array' && type.kind === 'MAP') {
    const read = bareReader(shape, entriesType(type), isExact)
    return (entries) =>
      new Map((read(entries) as Struct[]).map(({ key = null, value = null }) => [key, value]))
  }
  if (shape.kind === 'array' && type.kind === 'ARRAY') {
    const read = readerOf(shape.item, type.item, isExact)
    return (items: unknown[]) => items.map((item) => read(item))
  }

  if (shape.kind !== 'struct' || type.kind !== 'STRUCT') return mismatch(shape, type)
  const written = shape.fields()
  const readers = type.fields.map((field) => {
    const source = fieldFor(written, field.name)
    const read = source && readerOf(source.shape, field.type, isExact)
    return (record: Fields): [string, SqlValue] => {
      try {
        return [
          field.name,
          source && read && Object.hasOwn(record, source.name) ? read(record[source.name]) : null,
        ]
      } catch (error) {
        throw inColumn(field.name, error)
      }
    }
  })
  return (record: Fields) => Object.fromEntries(readers.map((read) => read(record)))
}

/** With `isExact`, a time that is finer than its column is refused. */
export function readerOf(shape: Shape, type: SqlType, isExact = false): (value: unknown) => SqlValue {
  const meaning = meaningFor(shape, type)
  const read = meaning ? readerOf(meaning, type) : bareReader(shape, type, isExact)
  const finerText = isExact || type.kind === 'STRING' ? shape.finerText : undefined
  return (value) => {
    if (value === null || value === undefined) return null
    const text = finerText?.(value as never) ?? null
    if (text === null) return read((shape.decode ? shape.decode(value as never) : value) as never)
    if (type.kind === 'STRING') return text
    throw new EvaluationError(
      `${text} is finer than the milliseconds of a ${type.kind}. Declare the column as STRING to keep all digits, or as ${type.kind} to drop them.`,
    )
  }
}

function structWriter(fields: readonly ShapeField[], columns: readonly Field[]): (struct: Struct) => Fields {
  const writers = columns.map(({ name, type }) => {
    const target = fieldFor(fields, name)
    return { name, target, write: target && writerOf(target.shape, type) }
  })
  const absent = fields.filter(({ refusesNull }) => !refusesNull).map(({ name }) => [name, null])
  return (struct) => {
    const record: Fields = Object.fromEntries(absent)
    for (const { name, target, write } of writers) {
      const value = struct[name] ?? null
      if (value === null) continue
      if (target === undefined || write === undefined)
        throw withBlame(new EvaluationError(`The schema has no field ${name}`), 'setup')
      record[target.name] = write(value)
    }
    return record
  }
}

function bareWriter(shape: Shape, type: SqlType): (value: never) => unknown {
  if (shape.kind === 'leaf') return leafConversion(type, shape.type) ?? mismatch(shape, type)
  if (shape.kind === 'array' && type.kind === 'MAP') {
    const write = bareWriter(shape, entriesType(type))
    return (map: SqlMap) => write([...map].map(([key, value]) => ({ key, value })) as never)
  }
  if (shape.kind === 'array' && type.kind === 'ARRAY') {
    const write = writerOf(shape.item, type.item)
    return (items: SqlValue[]) => items.map((item) => write(item))
  }
  return shape.kind === 'struct' && type.kind === 'STRUCT'
    ? structWriter(shape.fields(), type.fields)
    : mismatch(shape, type)
}

export function writerOf(shape: Shape, type: SqlType): (value: SqlValue) => unknown {
  const meaning = meaningFor(shape, type)
  const write = meaning ? writerOf(meaning, type) : bareWriter(shape, type)
  return (value) => {
    if (value === null) return null
    const written = write(value as never)
    return shape.encode ? shape.encode(written as never) : written
  }
}

export function spellingOf(shape: Shape | undefined): Spelling {
  return (name) => {
    if (shape?.kind === 'array')
      return spellingOf(
        shape.isMap && shape.item.kind === 'struct' ? shape.item.fields()[1]?.shape : shape.item,
      )(name)
    const field = shape?.kind === 'struct' ? fieldFor(shape.fields(), name) : undefined
    return { name: field?.name ?? name, inner: spellingOf(field?.shape) }
  }
}
