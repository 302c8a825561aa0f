/** Days and time zones, from the runtime's own database. A local time is a wall-clock time, read as if it were UTC. */
import { excerpt } from './errors.ts'

export const DAY_MS = 86_400_000

/** An invalid zone or pattern, or a time that does not fit its pattern. */
export class TimeError extends RangeError {
  override readonly name = 'TimeError'
}

export interface TimeZone {
  readonly id: string
  /** What to add to UTC at that instant. */
  offsetMsAt(epochMs: number): number
  /** Such as `PDT`. */
  nameAt(epochMs: number, style: 'short' | 'long'): string
}

const OFFSET = /^(?:UTC|GMT|UT)?(?:([+-])(\d{1,2})(?::?(\d\d))?(?::?(\d\d))?|Z)?$/
const CACHE_SIZE_MAX = 1_000
const zones = new Map<string, TimeZone>()

function parseOffsetMs(text: string): number | null {
  const match = OFFSET.exec(text)
  if (match === null || text === '') return null
  const [, sign, hours = 0, minutes = 0, seconds = 0] = match
  if (Number(hours) > 23 || Number(minutes) > 59) return null
  return (sign === '-' ? -1_000 : 1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds))
}

function regionZone(id: string): TimeZone {
  const namer = (timeZoneName: 'short' | 'long' | 'longOffset'): ((epochMs: number) => string) => {
    const format = new Intl.DateTimeFormat('en-US', { timeZone: id, timeZoneName })
    // The name follows the date and a comma. `formatToParts` takes three times as long.
    return (epochMs) => format.format(epochMs).replace(/^.*?, /, '')
  }
  try {
    const names = { short: namer('short'), long: namer('long'), offset: namer('longOffset') }
    return {
      id,
      offsetMsAt: (epochMs) => parseOffsetMs(names.offset(epochMs)) ?? 0,
      nameAt: (epochMs, style) => names[style](epochMs),
    }
  } catch (cause) {
    throw new TimeError(`Unknown time zone ${excerpt(id)}`, { cause })
  }
}

/** `id` is a region, such as `Europe/Paris`, or an offset. Throws a `TimeError` for anything else. */
export function timeZone(id: string): TimeZone {
  let zone = zones.get(id)
  if (zone === undefined) {
    const offsetMs = parseOffsetMs(id)
    zone = offsetMs === null ? regionZone(id) : { id, offsetMsAt: () => offsetMs, nameAt: () => id }
    if (zones.size >= CACHE_SIZE_MAX) zones.clear()
    zones.set(id, zone)
  }
  return zone
}

export const UTC = timeZone('UTC')

/** For checking a config. */
export function timeZoneProblem(id: string): string | undefined {
  try {
    return void timeZone(id)
  } catch {
    // The problem says more than the error.
    return 'expected a time zone such as UTC or Europe/Berlin'
  }
}

/** As in Java, a repeated local time is the earlier instant, and a skipped one moves forward by the gap. */
export function instantOf(localMs: number, zone: TimeZone): number {
  const before = zone.offsetMsAt(localMs - DAY_MS)
  if (zone.offsetMsAt(localMs - before) === before) return localMs - before

  const after = zone.offsetMsAt(localMs + DAY_MS)
  return localMs - (zone.offsetMsAt(localMs - after) === after ? after : before)
}

/** Returns NaN for a day that the month does not have. */
export function epochDayOf(year: number, month: number, day: number): number {
  const date = new Date(0)
  date.setUTCFullYear(year, month - 1, day)
  return date.getUTCMonth() === month - 1 ? date.getTime() / DAY_MS : Number.NaN
}

export function floorModulo(value: number, divisor: number): number {
  return ((value % divisor) + divisor) % divisor
}
