/** The formats that need no schema: KAFKA, DELIMITED and NONE. */
import { parse } from 'csv-parse/sync'
import { JsonNumber } from '../../../serde/json.ts'
import { EvaluationError, inColumn, SqlError } from '../errors.ts'
import { jsonReader } from '../types/json-readers.ts'
import { type Field, isNested, isTemporal, type Row, type SqlValue } from '../types/sql-types.ts'
import { countOfTimestamp, printCount, timestampOfCount } from '../types/temporal.ts'
import { decodeText, printValue, requireBoolean } from '../types/text.ts'
import { type Format, type RowSerializer, refuseTypes } from './format.ts'

interface Primitive {
  write(value: never): Buffer
  read(bytes: Buffer): SqlValue
}

function fixedSize<T extends SqlValue>(
  size: number,
  write: (bytes: Buffer, value: T) => void,
  read: (bytes: Buffer) => T,
): Primitive {
  return {
    write(value: T) {
      const bytes = Buffer.allocUnsafe(size)
      write(bytes, value)
      return bytes
    },
    read(bytes) {
      if (bytes.length !== size)
        throw new EvaluationError(`Expected ${size} bytes in the format KAFKA, but found ${bytes.length}`)
      return read(bytes)
    },
  }
}

/** What Java's own serializers write. */
const PRIMITIVES: Readonly<Record<string, Primitive>> = {
  INTEGER: fixedSize<number>(
    4,
    (bytes, value) => bytes.writeInt32BE(value),
    (bytes) => bytes.readInt32BE(),
  ),
  BIGINT: fixedSize<bigint>(
    8,
    (bytes, value) => bytes.writeBigInt64BE(value),
    (bytes) => bytes.readBigInt64BE(),
  ),
  DOUBLE: fixedSize<number>(
    8,
    (bytes, value) => bytes.writeDoubleBE(value),
    (bytes) => bytes.readDoubleBE(),
  ),
  TIMESTAMP: fixedSize<number>(
    8,
    (bytes, value) => bytes.writeBigInt64BE(countOfTimestamp(value)),
    (bytes) => timestampOfCount(bytes.readBigInt64BE()),
  ),
  STRING: { write: (text: string) => Buffer.from(text), read: decodeText },
  BYTES: { write: (bytes: Buffer) => bytes, read: (bytes) => Buffer.from(bytes) },
}

export const noColumns: RowSerializer = { serialize: () => Buffer.alloc(0), deserialize: () => null }

export function kafkaSerializer(format: Format, fields: readonly Field[]): RowSerializer {
  refuseTypes(format, fields, 'this type', ({ kind }) => !(kind in PRIMITIVES))
  if (fields.length > 1)
    throw new SqlError(
      `The format KAFKA holds one column, but there are ${fields.length}. Use another format, such as JSON.`,
    )
  const { name, type } = fields[0] as Field
  const { write, read } = PRIMITIVES[type.kind] as Primitive
  return {
    serialize: (row) => write(row?.[0] as never),
    deserialize(bytes) {
      try {
        return [read(bytes)]
      } catch (error) {
        throw inColumn(name, error)
      }
    },
  }
}

function cellReader({ name, type }: Field): (text: string) => SqlValue {
  const read = jsonReader(type)
  const isNumber = isTemporal(type) || type.kind === 'DECIMAL'
  return (text) => {
    try {
      return type.kind === 'BOOLEAN' ? requireBoolean(text) : read(isNumber ? new JsonNumber(text) : text)
    } catch (error) {
      throw inColumn(name, error)
    }
  }
}

function parseLine(text: string, delimiter: string): string[] {
  const [cells = [], next] = parse(text, {
    delimiter,
    relax_quotes: true,
    relax_column_count: true,
    skip_empty_lines: true,
    to: 2,
  })
  if (next !== undefined) throw new EvaluationError('Expected one line, but found several')
  return cells
}

export function delimitedSerializer(format: Format, fields: readonly Field[]): RowSerializer {
  refuseTypes(format, fields, 'ARRAY, MAP and STRUCT', isNested)
  const { delimiter = ',' } = format
  const readers = fields.map(cellReader)
  const printCell = (value: SqlValue, index: number): string => {
    if (value === null) return ''
    const { type } = fields[index] as Field
    const text = isTemporal(type) ? printCount(value as number) : printValue(value, type)
    // The rules of Commons CSV, so that a key has the same bytes, and partition, as with ksqlDB.
    const needsQuotes =
      text.includes(delimiter) ||
      /^[\0-#]|["\r\n]|[\0- ]$/.test(text) ||
      (index === 0 && !/^[\da-z]/i.test(text))
    return needsQuotes ? `"${text.replaceAll('"', '""')}"` : text
  }
  return {
    serialize: (row) => Buffer.from((row as Row).map(printCell).join(delimiter)),
    deserialize(bytes) {
      const text = decodeText(bytes)
      const cells = /["\r\n]/.test(text) ? parseLine(text, delimiter) : text.split(delimiter)
      if (cells.length !== fields.length)
        throw new EvaluationError(`Expected ${fields.length} fields, but found ${cells.length}`)
      return readers.map((read, index) => (cells[index] === '' ? null : read(cells[index] as string)))
    },
  }
}
