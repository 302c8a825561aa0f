/** Values as text and back, as CAST does it. */

import { isUtf8 } from 'node:buffer'
import { excerpt } from '../../../common/errors.ts'
import { javaDouble } from '../../../common/java-number.ts'
import { DAY_MS, epochDayOf, instantOf, timeZone } from '../../common/java/time-zone.ts'
import { EvaluationError } from '../errors.ts'
import { doubleOfText } from './ranges.ts'
import type { SqlMap, SqlType, SqlValue, Struct, TypeOf } from './sql-types.ts'

const DATE_TEXT = /^(\d{4}|[+-]\d{4,6})(?:-(\d\d)(?:-(\d\d))?)?$/
const TIME_TEXT = /^(\d\d)(?::(\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?)?Z?$/

/** A missing month or day is the first. */
export function parseDate(text: string): number {
  const [, year, month = 1, day = 1] = DATE_TEXT.exec(text) ?? []
  const days = epochDayOf(Number(year), Number(month), Number(day))
  if (Number.isNaN(days)) throw new EvaluationError(`${excerpt(text)} is not a date such as 2026-01-31`)
  return days
}

export function parseTime(text: string): number {
  if (/^24(:00(:00(\.0+)?)?)?$/.test(text)) return DAY_MS
  const [, hours, minutes = 0, seconds = 0, fraction = ''] = TIME_TEXT.exec(text) ?? []
  if (!(Number(hours) < 24 && Number(minutes) < 60 && Number(seconds) < 60))
    throw new EvaluationError(`${excerpt(text)} is not a time such as 23:59:59.999`)
  return (
    ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1_000 +
    Number(fraction.padEnd(3, '0').slice(0, 3))
  )
}

/** Trailing parts may be missing. Without an offset it is in UTC. */
export function parseTimestamp(text: string): number {
  if (/^[+-]?infinity$/i.test(text)) return text[0] === '-' ? -Infinity : Infinity
  const [, date = '', time = '', offset = 'Z'] =
    /^(\+?[\d-]+)(?:[T ]([\d:.]*)(Z|[+-][\d:]+)?)?$/.exec(text) ?? []
  try {
    const timeMs = /^24[:.0]*$/.test(time) ? DAY_MS : parseTime(time || '00')
    return instantOf(parseDate(date) * DAY_MS + timeMs, timeZone(offset))
  } catch {
    // The message names the whole text, and not the part that failed.
    throw new EvaluationError(`${excerpt(text)} is not a timestamp such as 2026-01-31T23:59:59.999`)
  }
}

export function printTimestamp(epochMs: number): string {
  if (Math.abs(epochMs) === Infinity) return epochMs > 0 ? 'infinity' : '-infinity'
  const text = new Date(epochMs).toJSON()
  if (text === null) throw new EvaluationError(`The timestamp ${epochMs} is out of range`)
  return text.slice(0, -1)
}

export function printDate(days: number): string {
  return printTimestamp(days * DAY_MS).slice(0, -13)
}

/** Seconds and milliseconds are left out if they are zero. A duration may be negative, or longer than a day. */
export function printTime(ms: number): string {
  const hours = String(Math.floor(Math.abs(ms) / 3_600_000)).padStart(2, '0')
  const rest = printTimestamp(Math.abs(ms))
    .slice(-10)
    .replace(/(:00)?\.000$/, '')
  return `${ms < 0 ? '-' : ''}${hours}${rest}`
}

function printMap(map: SqlMap, type: TypeOf<'MAP'>): string {
  const entries = [...map].map(
    ([key, value]) => `${printValue(key, type.key)}=${printValue(value, type.value)}`,
  )
  return `{${entries.join(', ')}}`
}

/** Null fields are left out, as in Kafka Connect. */
function printStruct(struct: Struct, { fields }: TypeOf<'STRUCT'>): string {
  const present = fields.filter(({ name }) => (struct[name] ?? null) !== null)
  const entries = present.map(({ name, type }) => `${name}=${printValue(struct[name] ?? null, type)}`)
  return `Struct{${entries.join(',')}}`
}

export function printValue(value: SqlValue, type: SqlType): string {
  if (value === null) return 'null'
  switch (type.kind) {
    case 'DOUBLE':
      return javaDouble(value as number)
    case 'DATE':
      return printDate(value as number)
    case 'TIME':
      return printTime(value as number)
    case 'TIMESTAMP':
      return printTimestamp(value as number)
    case 'BYTES':
      return (value as Buffer).toString('base64')
    case 'ARRAY':
      return `[${(value as SqlValue[]).map((item) => printValue(item, type.item)).join(', ')}]`
    case 'MAP':
      return printMap(value as SqlMap, type)
    case 'STRUCT':
      return printStruct(value as Struct, type)
    default:
      return String(value)
  }
}

export function parseInteger(text: string, bits: 32 | 64): bigint {
  const value = /^[+-]?\d{1,30}$/.test(text.trim()) ? BigInt(text.trim()) : null
  if (value === null || BigInt.asIntN(bits, value) !== value)
    throw new EvaluationError(`${excerpt(text)} is not ${bits === 32 ? 'an INTEGER' : 'a BIGINT'}`)
  return value
}

export function parseDouble(text: string): number {
  const word = text.trim()
  if (/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(word)) return doubleOfText(word)
  if (/^[+-]?NaN$/i.test(word)) return Number.NaN
  if (/^[+-]?Infinity$/i.test(word)) return word[0] === '-' ? -Infinity : Infinity
  throw new EvaluationError(`${excerpt(text)} is not a DOUBLE`)
}

/** Any prefix of true, yes, false or no. Null for other text. */
export function parseBoolean(text: string): boolean | null {
  const word = text.trim().toLowerCase()
  const isPrefix = (...words: string[]): boolean =>
    word !== '' && words.some((whole) => whole.startsWith(word))
  if (isPrefix('true', 'yes')) return true
  return isPrefix('false', 'no') ? false : null
}

/** Databases also write 1 and 0. */
export function requireBoolean(text: string): boolean {
  const value = /^\s*[01]\s*$/.test(text) ? Number(text) === 1 : parseBoolean(text)
  if (value === null) throw new EvaluationError(`${excerpt(text)} is not a BOOLEAN`)
  return value
}

/** `Buffer.toString` replaces invalid bytes, so that different keys could become one. */
export function decodeText(bytes: Buffer): string {
  const text = bytes.toString()
  if (text.includes('\ufffd') && !isUtf8(bytes)) throw new EvaluationError('The bytes are not text in UTF-8')
  return text
}

export function parseBase64(text: string): Buffer {
  if (!/^[\w+/\s-]*={0,2}$/.test(text.trimEnd())) throw new EvaluationError(`${excerpt(text)} is not base64`)
  return Buffer.from(text, 'base64')
}
