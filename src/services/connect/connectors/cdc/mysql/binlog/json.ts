/** Prints MySQL's binary JSON without spaces, as Debezium does. Every number keeps its digits. */

import { ByteReader } from './bytes.ts'
import { formatClock, formatDatetime, readDecimal } from './numbers-and-times.ts'

const TYPE = {
  smallObject: 0,
  largeObject: 1,
  smallArray: 2,
  largeArray: 3,
  literal: 4,
  int16: 5,
  uint16: 6,
  int32: 7,
  uint32: 8,
  int64: 9,
  uint64: 10,
  double: 11,
  string: 12,
  opaque: 15,
} as const
const SQL_TYPE = { timestamp: 7, date: 10, time: 11, datetime: 12, decimal: 246 } as const
const LITERALS = ['null', 'true', 'false']

function readLength(reader: ByteReader): number {
  let length = 0
  for (let factor = 1; ; factor *= 128) {
    const byte = reader.uint(1)
    length += (byte & 0x7f) * factor
    if (byte < 0x80) return length
  }
}

function formatTemporal(sqlType: number, packed: bigint): string {
  const magnitude = packed < 0n ? -packed : packed
  const bits = Number(magnitude >> 24n)
  if (sqlType === SQL_TYPE.date) return formatDatetime(bits).slice(0, 10)

  const whole = sqlType === SQL_TYPE.time ? formatClock(bits) : formatDatetime(bits)
  const fraction = `.${String(magnitude & 0xffffffn).padStart(6, '0')}`.replace(/\.?0+$/, '')
  return `${packed < 0n ? '-' : ''}${whole}${fraction}`
}

/** A value of an SQL type that JSON lacks. */
function printOpaque(outer: ByteReader): string {
  const sqlType = outer.uint(1)
  const reader = new ByteReader(outer.bytes(readLength(outer)))
  switch (sqlType) {
    case SQL_TYPE.decimal:
      return readDecimal(reader, reader.uint(1), reader.uint(1))
    case SQL_TYPE.timestamp:
    case SQL_TYPE.date:
    case SQL_TYPE.time:
    case SQL_TYPE.datetime:
      return `"${formatTemporal(sqlType, reader.int64())}"`
    default:
      return `"base64:type${sqlType}:${reader.bytes().toString('base64')}"`
  }
}

/** A table of entries precedes the keys and values. An entry holds a small value itself, and otherwise its offset. */
function printContainer(type: number, reader: ByteReader): string {
  const width = type === TYPE.largeObject || type === TYPE.largeArray ? 4 : 2
  const start = reader.offset
  const at = (offset: number): ByteReader => new ByteReader(reader.buffer, start + offset)
  const length = reader.uint(width)
  reader.skip(width)

  const isObject = type <= TYPE.largeObject
  const keys = Array.from({ length }, () =>
    isObject ? `${JSON.stringify(at(reader.uint(width)).text(reader.uint(2)))}:` : '',
  )
  const inlineTypeMax = width === 4 ? TYPE.uint32 : TYPE.uint16
  const members = keys.map((key) => {
    const own = reader.uint(1)
    const isInline = own >= TYPE.literal && own <= inlineTypeMax
    return key + printValue(own, isInline ? new ByteReader(reader.bytes(width)) : at(reader.uint(width)))
  })
  return isObject ? `{${members.join()}}` : `[${members.join()}]`
}

function printDouble(value: number): string {
  const text = Object.is(value, -0) ? '-0' : String(value)
  return /[.e]/.test(text) ? text : `${text}.0`
}

function printValue(type: number, reader: ByteReader): string {
  if (type <= TYPE.largeArray) return printContainer(type, reader)
  switch (type) {
    case TYPE.literal:
      return String(LITERALS[reader.uint(1)])
    case TYPE.int16:
      return String(reader.int(2))
    case TYPE.uint16:
      return String(reader.uint(2))
    case TYPE.int32:
      return String(reader.int(4))
    case TYPE.uint32:
      return String(reader.uint(4))
    case TYPE.int64:
      return String(reader.int64())
    case TYPE.uint64:
      return String(reader.uint64())
    case TYPE.double:
      return printDouble(reader.bytes(8).readDoubleLE())
    case TYPE.string:
      return JSON.stringify(reader.text(readLength(reader)))
    case TYPE.opaque:
      return printOpaque(reader)
    default:
      throw new Error(`a JSON value has the unknown type ${type}`)
  }
}

/** MySQL reads an empty value, which a NOT NULL column gets when it is added, as null. */
export function printJson(bytes: Buffer): string {
  return bytes.length === 0 ? 'null' : printValue(bytes.readUInt8(0), new ByteReader(bytes, 1))
}
