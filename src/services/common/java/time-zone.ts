/** Days and time zones, from the runtime's own database. A local time is a wall-clock time, read as if it were UTC. */
import { excerpt } from '../../../common/errors.ts'

export const DAY_MS = 86_400_000

/** An invalid zone or pattern, or a time that does not fit its pattern. */
export class TimeError extends RangeError {
  override readonly name = 'TimeError'
}

export interface TimeZone {
  readonly id: string
  /** What to add to UTC at that instant. */
  offsetMsAt(epochMs: number): number
  /** Such as `Pacific Daylight Time`. An offset has only its id. */
  nameAt(epochMs: number): string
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
  const namer = (timeZoneName: 'long' | 'longOffset'): ((epochMs: number) => string) => {
    const format = new Intl.DateTimeFormat('en-US', { timeZone: id, timeZoneName })
    // The name follows the date and a comma. `formatToParts` takes three times as long.
    return (epochMs) => format.format(epochMs).replace(/^.*?, /, '')
  }
  try {
    const names = { long: namer('long'), offset: namer('longOffset') }
    return {
      id,
      offsetMsAt: (epochMs) => parseOffsetMs(names.offset(epochMs)) ?? 0,
      nameAt: names.long,
    }
  } catch (cause) {
    throw new TimeError(`Unknown time zone ${excerpt(id)}`, { cause })
  }
}

/** Such as +05:30. It has seconds only if they are not zero. */
export function printOffset(offsetMs: number): string {
  const time = new Date(Math.abs(offsetMs)).toISOString().slice(11, 19)
  return (offsetMs < 0 ? '-' : '+') + time.replace(/:00$/, '')
}

/** Its id is spelled as Java does. */
function offsetZone(written: string, offsetMs: number): TimeZone {
  const [prefix = ''] = /^(?:UTC|GMT|UT)/.exec(written) ?? []
  const id = offsetMs === 0 ? prefix || 'Z' : prefix + printOffset(offsetMs)
  return { id, offsetMsAt: () => offsetMs, nameAt: () => (id === 'UTC' ? 'Coordinated Universal Time' : id) }
}

/** `id` is a region, such as `Europe/Paris`, or an offset. Throws a `TimeError` for anything else. */
export function timeZone(id: string): TimeZone {
  let zone = zones.get(id)
  if (zone === undefined) {
    const offsetMs = parseOffsetMs(id)
    zone = offsetMs === null ? regionZone(id) : offsetZone(id, offsetMs)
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
