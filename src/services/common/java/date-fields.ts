/** The fields of a date and a time, and how those that were parsed make up a local time. */
import { DAY_MS, epochDayOf, floorModulo, type TimeZone } from './time-zone.ts'

/** By the letter of DateTimeFormatter. The UTC fields of `local` are the local time. */
export const FIELDS = {
  G: { max: 2, of: (local) => (local.getUTCFullYear() < 1 ? 1 : 2) },
  y: { max: 99_999, of: (local) => local.getUTCFullYear() },
  Q: { max: 4, of: (local) => Math.floor(local.getUTCMonth() / 3) + 1 },
  M: { max: 12, of: (local) => local.getUTCMonth() + 1 },
  d: { max: 31, of: (local) => local.getUTCDate() },
  D: {
    max: 366,
    of: (local) => Math.floor(local.getTime() / DAY_MS) - epochDayOf(local.getUTCFullYear(), 1, 1) + 1,
  },
  e: { max: 7, of: (local) => local.getUTCDay() + 1 },
  a: { max: 2, of: (local) => Math.floor(local.getUTCHours() / 12) + 1 },
  H: { max: 23, of: (local) => local.getUTCHours() },
  k: { max: 24, of: (local) => local.getUTCHours() || 24 },
  K: { max: 11, of: (local) => local.getUTCHours() % 12 },
  h: { max: 12, of: (local) => local.getUTCHours() % 12 || 12 },
  m: { max: 59, of: (local) => local.getUTCMinutes() },
  s: { max: 59, of: (local) => local.getUTCSeconds() },
  n: { max: 999_999_999, of: (local) => local.getUTCMilliseconds() * 1_000_000 },
  A: { max: DAY_MS - 1, of: (local) => floorModulo(local.getTime(), DAY_MS) },
} satisfies Record<string, { readonly max: number; of(local: Date): number }>

export type Field = keyof typeof FIELDS
type Fields = Partial<Record<Field, number>>

/** What parsing has found. */
export interface Found {
  readonly fields: Fields
  readonly zones: TimeZone[]
  /** The ids of named zones. */
  readonly regions: string[]
  /** Decides the century of a year of two digits. */
  readonly nowMs: number
}

/** A field that has two values is NaN. */
export function setField({ fields }: Found, field: Field, value: number): void {
  fields[field] = (fields[field] ?? value) === value ? value : Number.NaN
}

function timeOfDayMsFrom({ A, H, k, h, K = 0, a, m = 0, s = 0, n = 0 }: Fields): number {
  if (A !== undefined) return A
  const hoursOfHalfDay = h === 12 ? 0 : (h ?? K)
  const hours = H ?? (k === undefined ? hoursOfHalfDay + (a === 2 ? 12 : 0) : k % 24)
  return ((hours * 60 + m) * 60 + s) * 1_000 + Math.floor(n / 1_000_000)
}

/** A field's overflow is carried into the next. Missing fields are those of the start of 1970. */
export function lenientLocalMs(fields: Fields): number {
  const { y = 1970, M = 1, d = 1 } = fields
  return new Date(0).setUTCFullYear(y, M - 1, d) + timeOfDayMsFrom(fields)
}

function agrees(field: Field, fields: Fields, local: Date): boolean {
  const value = fields[field] as number
  const actual = FIELDS[field].of(local)
  const hasDay = fields.d !== undefined || fields.D !== undefined
  const isWholeDate = fields.y !== undefined && (fields.D !== undefined || (hasDay && fields.M !== undefined))
  switch (field) {
    case 'e':
      // With part of a date, ksqlDB moves to that day of the week before it sets the others.
      return value === actual && isWholeDate
    case 'Q':
      return value === actual || !isWholeDate
    case 'a':
      // Without an hour, the result depends on Java's version.
      return value === actual && (fields.h ?? fields.K ?? fields.H ?? fields.k ?? fields.A) !== undefined
    case 'h':
    case 'k':
      return (value || FIELDS[field].max) === actual
    case 'n':
      return value - (value % 1_000_000) === actual
    default:
      return value === actual
  }
}

/** NaN unless the fields describe one time, so that a Monday that was a Tuesday is refused. */
export function strictLocalMs(fields: Fields): number {
  const { y = 1970, M = 1, d = 1, D } = fields
  const epochDay = D === undefined ? epochDayOf(y, M, d) : epochDayOf(y, 1, 1) + D - 1
  const local = new Date(epochDay * DAY_MS + timeOfDayMsFrom(fields))
  for (const field in fields) if (!agrees(field as Field, fields, local)) return Number.NaN
  // Without a year, day 366 would be in 1971.
  return fields.y === undefined && local.getUTCFullYear() !== 1970 ? Number.NaN : local.getTime()
}

/** Strict, except that the 31st of a shorter month is its last day, as in `java.time`. */
export function smartLocalMs(fields: Fields): number {
  const { y, M, d = 1 } = fields
  if (y === undefined || M === undefined || d <= 28) return strictLocalMs(fields)
  const lastDay = new Date((epochDayOf(y, (M % 12) + 1, 1) - 1) * DAY_MS).getUTCDate()
  return strictLocalMs({ ...fields, d: Math.min(d, lastDay) })
}
