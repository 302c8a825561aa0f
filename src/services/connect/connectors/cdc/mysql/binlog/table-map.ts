/** Parses a table map. With `binlog_row_metadata=FULL`, it describes the table as it was when the rows were written. */

import type { TableId } from '../../common/filters.ts'
import { ByteReader, hasBit } from './bytes.ts'

export interface BinlogColumn {
  /** As in `information_schema`, except that `char`, `varchar` and `blob` stand for both their text and binary types. */
  readonly type: string
  /** The most bytes of a string, the bits of a BIT, a decimal's precision, or the bytes of a length or an ENUM. */
  readonly size: number
  /** Of a decimal or a time. */
  readonly scale: number
  readonly isNullable: boolean
  name: string
  isUnsigned: boolean
  collation: number | null
  /** Of an ENUM or a SET, in its character set. */
  members: Buffer[]
  isPoint: boolean
}

export interface TableMap {
  readonly columns: readonly BinlogColumn[]
  readonly primaryKey: readonly string[]
}

export class TableMapError extends Error {}

type Shape = Pick<BinlogColumn, 'type' | 'size' | 'scale'>

const PLAIN_TYPES = new Map([
  [1, 'tinyint'],
  [2, 'smallint'],
  [9, 'mediumint'],
  [3, 'int'],
  [8, 'bigint'],
  [10, 'date'],
  [13, 'year'],
])
const SIZED_TYPES = new Map([
  [4, 'float'],
  [5, 'double'],
  [242, 'vector'],
  [245, 'json'],
  [252, 'blob'],
  [255, 'geometry'],
])
const FRACTIONAL_TYPES = new Map([
  [17, 'timestamp'],
  [18, 'datetime'],
  [19, 'time'],
])
const TYPE = { varchar: 15, bit: 16, decimal: 246, enum: 247, set: 248, string: 254 } as const
const FIELD = {
  signedness: 1,
  defaultCollation: 2,
  collations: 3,
  names: 4,
  setMembers: 5,
  enumMembers: 6,
  geometryTypes: 7,
  key: 8,
  keyWithPrefixes: 9,
  defaultMemberCollation: 10,
  memberCollations: 11,
} as const
const POINT = 1

/** CHAR, ENUM and SET share a type. The first byte holds the real one, and two inverted bits of the length. */
function readStringShape(reader: ByteReader): Shape {
  const first = reader.uint(1)
  const size = reader.uint(1) + ((~first & 0x30) << 4)
  if (first === TYPE.enum) return { type: 'enum', size, scale: 0 }
  return { type: first === TYPE.set ? 'set' : 'char', size, scale: 0 }
}

function readShape(code: number, reader: ByteReader): Shape {
  const plain = PLAIN_TYPES.get(code)
  if (plain) return { type: plain, size: 0, scale: 0 }
  const sized = SIZED_TYPES.get(code)
  if (sized) return { type: sized, size: reader.uint(1), scale: 0 }
  const fractional = FRACTIONAL_TYPES.get(code)
  if (fractional) return { type: fractional, size: 0, scale: reader.uint(1) }

  if (code === TYPE.string) return readStringShape(reader)
  if (code === TYPE.varchar) return { type: 'varchar', size: reader.uint(2), scale: 0 }
  if (code === TYPE.bit) return { type: 'bit', size: reader.uint(1) + 8 * reader.uint(1), scale: 0 }
  if (code === TYPE.decimal) return { type: 'decimal', size: reader.uint(1), scale: reader.uint(1) }
  throw new TableMapError(
    `a column has the storage type ${code}, such as a compressed column or a time in the format of MySQL 5.5. Convert the column`,
  )
}

/** Either each column has an entry, or a default is followed by its exceptions. */
function assignCollations(columns: BinlogColumn[], all: ByteReader, exceptions: ByteReader): void {
  const listed = all.repeat(() => all.packed())
  const fallback = exceptions.remaining > 0 ? exceptions.packed() : null
  const special = new Map(exceptions.repeat(() => [exceptions.packed(), exceptions.packed()]))
  for (const [index, column] of columns.entries())
    column.collation = listed[index] ?? special.get(index) ?? fallback
}

/** A field has entries only for the columns of certain types. */
function applyFields(columns: BinlogColumn[], field: (id: number) => ByteReader, isMariadb: boolean): void {
  const ofType = (pattern: RegExp): BinlogColumn[] => columns.filter(({ type }) => pattern.test(type))

  const names = field(FIELD.names)
  if (names.remaining === 0)
    throw new TableMapError('its columns have no names, because binlog_row_metadata was not FULL at the time')
  for (const column of columns) column.name = names.text(names.packed())

  const signs = field(FIELD.signedness).bytes()
  for (const [index, column] of ofType(/(int|float|double|decimal|year)$/).entries())
    column.isUnsigned = ((signs[index >> 3] ?? 0) & (0x80 >> (index & 7))) !== 0

  const strings = ofType(isMariadb ? /char|blob|geometry/ : /char|blob|vector/)
  assignCollations(strings, field(FIELD.collations), field(FIELD.defaultCollation))
  assignCollations(ofType(/enum|set/), field(FIELD.memberCollations), field(FIELD.defaultMemberCollation))

  const members = { enum: field(FIELD.enumMembers), set: field(FIELD.setMembers) }
  for (const column of ofType(/enum|set/)) {
    const reader = column.type === 'enum' ? members.enum : members.set
    column.members = Array.from({ length: reader.packed() }, () => reader.bytes(reader.packed()))
  }

  const geometries = field(FIELD.geometryTypes)
  for (const column of ofType(/geometry/)) column.isPoint = geometries.packed() === POINT
}

function readName(reader: ByteReader): string {
  const name = reader.text(reader.uint(1))
  reader.skip(1)
  return name
}

export function readTableId(reader: ByteReader): TableId {
  return { namespace: readName(reader), name: readName(reader) }
}

/** Continues after `readTableId`. */
export function readTableMap(reader: ByteReader, isMariadb: boolean): TableMap {
  const codes = reader.bytes(reader.packed())
  const shapes = new ByteReader(reader.bytes(reader.packed()))
  const nullable = reader.bytes(Math.ceil(codes.length / 8))
  const columns = [...codes].map(
    (code, index): BinlogColumn => ({
      ...readShape(code, shapes),
      isNullable: hasBit(nullable, index),
      name: '',
      isUnsigned: false,
      collation: null,
      members: [],
      isPoint: false,
    }),
  )

  const fields = new Map(reader.repeat(() => [reader.uint(1), reader.bytes(reader.packed())]))
  const field = (id: number): ByteReader => new ByteReader(fields.get(id) ?? Buffer.alloc(0))
  applyFields(columns, field, isMariadb)

  const key = field(FIELD.key)
  const prefixed = field(FIELD.keyWithPrefixes)
  const indexesAndLengths = prefixed.repeat(() => prefixed.packed())
  const indexes = [...key.repeat(() => key.packed()), ...indexesAndLengths.filter((_, at) => at % 2 === 0)]
  return { columns, primaryKey: indexes.map((index) => columns[index]?.name ?? '') }
}
