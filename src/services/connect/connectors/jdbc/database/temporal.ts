/** Reads and writes SQL's dates and times as text, without losing fractions of a millisecond. */

import { instantOf, type TimeZone } from '../../../../../common/time-zone.ts'
import { DataError, Timestamp } from '../../../api/index.ts'

const DATETIME = /^(\d{4}-\d\d-\d\d)(?: (\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(?:\+00)?)?$/
const TIME = /^(-?)(\d+):(\d\d):(\d\d)(?:\.(\d{1,9}))?$/
const NANOS_PER_MS = 1_000_000n
const NANOS_PER_SECOND = 1_000_000_000n

const nanosOf = (fraction: string): bigint => BigInt(fraction.padEnd(9, '0'))
const twoDigits = (number: number | bigint): string => String(number).padStart(2, '0')
const fractionText = (nanos: number | bigint): string =>
  `.${String(nanos).padStart(9, '0')}`.replace(/000$/, '')

function clockText(seconds: bigint): string {
  return `${twoDigits(seconds / 3600n)}:${twoDigits((seconds / 60n) % 60n)}:${twoDigits(seconds % 60n)}`
}

/** Also reads a date. */
export function parseDatetime(text: string, zone: TimeZone): Timestamp {
  const [, date, time = '00:00:00', fraction = ''] = DATETIME.exec(text) ?? []
  const wallMs = Date.parse(`${date}T${time}Z`)
  if (Number.isNaN(wallMs)) throw new DataError('it is not a date in the years 1 to 9999')
  return new Timestamp(BigInt(instantOf(wallMs, zone)) * NANOS_PER_MS + nanosOf(fraction))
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

export function formatTime({ epochNanos }: Timestamp): string {
  const nanos = epochNanos < 0n ? -epochNanos : epochNanos
  return `${epochNanos < 0n ? '-' : ''}${clockText(nanos / NANOS_PER_SECOND)}${fractionText(nanos % NANOS_PER_SECOND)}`
}
