/** Reads the rows of an event. Each cell has the form in which a query returns it, so one conversion serves snapshot and stream. */

import { ByteReader, hasBit } from './bytes.ts'
import type { Charset } from './charsets.ts'
import type { RowsBody } from './events.ts'
import { printJson } from './json.ts'
import { readDate, readDatetime, readDecimal, readTime, readTimestamp } from './numbers-and-times.ts'
import type { BinlogColumn } from './table-map.ts'

export type Cell = number | string | Buffer
export type Cells = readonly (Cell | null)[]
export type CellReader = (reader: ByteReader) => Cell

export interface RowChange {
  readonly before: Cells | null
  readonly after: Cells | null
}

const INTEGER_BYTES = new Map([
  ['tinyint', 1],
  ['smallint', 2],
  ['mediumint', 3],
  ['int', 4],
])

const UNREADABLE: Partial<Record<RowsBody['op'], string>> = {
  partial: "the update holds only parts of JSON values. Set binlog_row_value_options='' in every session",
  compressed: 'the rows are compressed. Set log_bin_compress=OFF',
}

export function membersOf({ members }: BinlogColumn, charset: Charset): string[] {
  return members.map((bytes) => String(charset.read(bytes)))
}

function stringReaderOf({ type, size }: BinlogColumn, charset: Charset): CellReader {
  const readText = charset.read
  const shortLengthBytes = size > 255 ? 2 : 1
  const lengthBytes = type.endsWith('char') ? shortLengthBytes : size
  const readBytes = (reader: ByteReader): Buffer => reader.bytes(reader.uint(lengthBytes))

  if (type === 'json') return (reader) => printJson(readBytes(reader))
  // The binlog omits the padding of a BINARY.
  if (type === 'char' && charset.name === 'binary')
    return (reader) => Buffer.concat([readBytes(reader)], size)
  return (reader) => readText(readBytes(reader))
}

function memberReaderOf(column: BinlogColumn, charset: Charset): CellReader {
  const members = membersOf(column, charset)
  // Without strict mode, an invalid value is stored as number 0.
  if (column.type === 'enum') return (reader) => members[reader.uint(column.size) - 1] ?? ''
  return (reader) => {
    const start = reader.skip(column.size)
    return members.filter((_, index) => hasBit(reader.buffer, index, start)).join()
  }
}

export function cellReaderOf(column: BinlogColumn, charset: Charset): CellReader {
  const { type, size, scale, isUnsigned } = column
  const bytes = INTEGER_BYTES.get(type)
  if (bytes !== undefined) return isUnsigned ? (reader) => reader.uint(bytes) : (reader) => reader.int(bytes)

  switch (type) {
    case 'bigint':
      return (reader) => String(isUnsigned ? reader.uint64() : reader.int64())
    case 'float':
      return (reader) => reader.buffer.readFloatLE(reader.skip(4))
    case 'double':
      return (reader) => reader.buffer.readDoubleLE(reader.skip(8))
    case 'decimal':
      return (reader) => readDecimal(reader, size, scale)
    case 'bit':
      return (reader) => Buffer.from(reader.bytes(Math.ceil(size / 8)))
    case 'year':
      return (reader) => {
        const year = reader.uint(1)
        return year === 0 ? 0 : 1900 + year
      }
    case 'date':
      return readDate
    case 'time':
      return (reader) => readTime(reader, scale)
    case 'datetime':
      return (reader) => readDatetime(reader, scale)
    case 'timestamp':
      return (reader) => readTimestamp(reader, scale)
    case 'enum':
    case 'set':
      return memberReaderOf(column, charset)
    default:
      return stringReaderOf(column, charset)
  }
}

/** Returns each row before and after its change. */
export function readRows({ op, bytes }: RowsBody, cellReaders: readonly CellReader[]): RowChange[] {
  if (UNREADABLE[op]) throw new Error(UNREADABLE[op])

  const reader = new ByteReader(bytes)
  const bitmapBytes = Math.ceil(reader.packed() / 8)
  for (let image = op === 'u' ? 2 : 1; image > 0; image--) {
    const present = reader.skip(bitmapBytes)
    if (!cellReaders.every((_, index) => hasBit(bytes, index, present)))
      throw new Error('the rows lack columns. Set binlog_row_image=FULL in every session')
  }

  const readImage = (): Cells => {
    const nulls = reader.skip(bitmapBytes)
    return cellReaders.map((read, index) => (hasBit(bytes, index, nulls) ? null : read(reader)))
  }
  return reader.repeat(() => ({
    before: op === 'c' ? null : readImage(),
    after: op === 'd' ? null : readImage(),
  }))
}
