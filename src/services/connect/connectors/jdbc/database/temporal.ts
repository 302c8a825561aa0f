/** Reads and writes SQL's dates and times as text, without losing fractions of a millisecond. */

import { DAY_MS, epochDayOf, instantOf, type TimeZone } from '../../../../common/java/time-zone.ts'
import { DataError, Timestamp } from '../../../api/index.ts'

/** What MySQL stores for "no date". */
export const ZERO_DATE = '0000-00-00'

const DATETIME = /^\d{4}-\d\d-\d\d(?: \d\d:\d\d:\d\d(?:\.\d{1,9})?(?:\+00)?)?$/
const FRACTION_START = 20
const TIME = /^(-?)(\d+):(\d\d):(\d\d)(?:\.(\d{1,9}))?$/
/** JavaScript's limit, less a day for the zone. */
const DATE_MS_MAX = 8.64e15 - DAY_MS
const NANOS_PER_MS = 1_000_000n
const NANOS_PER_SECOND = 1_000_000_000n

const nanosOf = (fraction: string): bigint => BigInt(fraction.padEnd(9, '0'))
const twoDigits = (number: number | bigint): string => String(number).padStart(2, '0')
const fractionText = (nanos: number | bigint): string =>
  `.${String(nanos).padStart(9, '0')}`.replace(/000$/, '')

/** Reads `count` digits, padded with zeros if fewer follow. Capturing them would take several times as long. */
function digitsAt(text: string, start: number, count: number): number {
  let value = 0
  let hasEnded = false
  for (let index = start; index < start + count; index++) {
    const digit = index < text.length ? text.charCodeAt(index) - 48 : -1
    hasEnded ||= digit < 0
    value = value * 10 + (hasEnded ? 0 : digit)
  }
  return value
}

function clockText(seconds: bigint): string {
  return `${twoDigits(seconds / 3600n)}:${twoDigits((seconds / 60n) % 60n)}:${twoDigits(seconds % 60n)}`
}

/** Reads a column's dates and datetimes. It remembers the last day, because neighbouring rows tend to share it. */
export class DatetimeParser {
  readonly #zone: TimeZone
  #day = ''
  #midnightMs = Number.NaN
  /** Null if the zone's offset changes around the day. */
  #offsetMs: number | null = null

  constructor(zone: TimeZone) {
    this.#zone = zone
  }

  /** `nanos` is the whole fraction of the second. Null for an infinity, or a day that no calendar has. */
  parts(text: string): { readonly secondMs: number; readonly nanos: number } | null {
    if (!DATETIME.test(text)) return null
    if (this.#day === '' || !text.startsWith(this.#day)) this.#enterDay(text.slice(0, 10))
    if (Number.isNaN(this.#midnightMs)) return null

    const seconds = digitsAt(text, 11, 2) * 3600 + digitsAt(text, 14, 2) * 60 + digitsAt(text, 17, 2)
    const wallMs = this.#midnightMs + seconds * 1000
    return {
      secondMs: this.#offsetMs === null ? instantOf(wallMs, this.#zone) : wallMs - this.#offsetMs,
      nanos: text[FRACTION_START - 1] === '.' ? digitsAt(text, FRACTION_START, 9) : 0,
    }
  }

  parse(text: string): Timestamp {
    const parts = this.parts(text)
    if (parts !== null) return new Timestamp(BigInt(parts.secondMs) * NANOS_PER_MS + BigInt(parts.nanos))
    if (!text.startsWith(ZERO_DATE)) throw new DataError('it is not a date in the years 1 to 9999')
    throw new DataError('it is a zero date, which zeroDateTimeBehavior=CONVERT_TO_NULL reads as null')
  }

  #enterDay(day: string): void {
    const midnightMs = epochDayOf(digitsAt(day, 0, 4), digitsAt(day, 5, 2), digitsAt(day, 8, 2)) * DAY_MS
    this.#day = day
    this.#midnightMs = midnightMs
    if (Number.isNaN(midnightMs)) return
    const before = this.#zone.offsetMsAt(midnightMs - DAY_MS)
    this.#offsetMs = before === this.#zone.offsetMsAt(midnightMs + 2 * DAY_MS) ? before : null
  }
}

/** The first valid day that the database sorts after a date that is invalid, or before the year 1. */
export function firstDayAfter(invalid: string): string {
  if (!DATETIME.test(invalid)) return '0001-01-01'
  const [year, month, day] = invalid.split(/[- ]/)
  if (month === '00') return `${year}-01-01`
  // December has every day that MySQL can store.
  return `${year}-${day === '00' ? month : twoDigits(Number(month) + 1)}-01`
}

/** MySQL's TIME is a duration: it may be negative, or longer than a day. */
export function parseTime(text: string): Timestamp {
  const [, sign, hours, minutes, seconds, fraction = ''] = TIME.exec(text) ?? []
  const whole = Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds)
  const nanos = BigInt(whole) * NANOS_PER_SECOND + nanosOf(fraction)
  return new Timestamp(sign === '-' ? -nanos : nanos)
}

export function formatDatetime(value: Timestamp, zone: TimeZone): string {
  const epochMs = Number(value.seconds) * 1000
  const wall = Math.abs(epochMs) < 1e15 ? new Date(epochMs + zone.offsetMsAt(epochMs)).toISOString() : ''
  if (!/^\d/.test(wall)) throw new DataError('it is not a date in the years 1 to 9999')
  return `${wall.slice(0, 10)} ${wall.slice(11, 19)}${fractionText(value.nanos)}`
}

/** PostgreSQL has years beyond 9999, and no year 0: the year before 1 is 1 BC. */
export function formatPostgresDatetime(value: Timestamp, zone: TimeZone): string {
  const epochMs = Number(value.seconds) * 1000
  if (Math.abs(epochMs) > DATE_MS_MAX) throw new DataError('it is not a date within 270,000 years of 1970')
  const wall = new Date(epochMs + zone.offsetMsAt(epochMs))
  const year = wall.getUTCFullYear()
  const afterYear = wall.toISOString().slice(-20, -5).replace('T', ' ')
  const yearText = String(year < 1 ? 1 - year : year).padStart(4, '0')
  return `${yearText}${afterYear}${fractionText(value.nanos)}${year < 1 ? ' BC' : ''}`
}

export function formatTime({ epochNanos }: Timestamp): string {
  const nanos = epochNanos < 0n ? -epochNanos : epochNanos
  return `${epochNanos < 0n ? '-' : ''}${clockText(nanos / NANOS_PER_SECOND)}${fractionText(nanos % NANOS_PER_SECOND)}`
}
