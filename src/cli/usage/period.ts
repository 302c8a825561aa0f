/** Parses `--from` and `--to`. Usage is kept per hour of UTC, so both must be the start of such an hour. */
import type { UsagePeriod } from '../../client/index.ts'

const HOUR_MS = 3_600_000
/** Only ISO 8601: in other formats, day and month may be swapped. */
const ISO_TIME =
  /^(\d{4}-\d\d)(?:-(\d\d)(?:[T ](\d\d)(?::(\d\d)(?::(\d\d)(?:\.0+)?)?)?(Z|[+-]\d\d:\d\d)?)?)?$/i

function parseHour(text: string): Date {
  const [, month, day = '01', hour = '00', minute = '00', second = '00', zone = 'Z'] =
    ISO_TIME.exec(text) ?? []
  const time = new Date(`${month}-${day}T${hour}:${minute}:${second}${zone.toUpperCase()}`)
  // `Date` turns February 30 into a day of March.
  const dayExists = new Date(`${month}-${day}`).getUTCDate() === Number(day)
  if (month === undefined || Number.isNaN(time.getTime()) || !dayExists)
    throw new Error(`"${text}" is not a time such as 2026-03, 2026-03-15 or 2026-03-15T08:00+01:00`)
  const excessMs = time.getTime() % HOUR_MS
  if (excessMs === 0) return time
  const earlier = formatHour(new Date(time.getTime() - excessMs))
  throw new Error(`usage is kept per hour of UTC, and "${text}" does not begin one. Try ${earlier}`)
}

export function formatHour(time: Date): string {
  return `${time.toISOString().slice(0, 16)}Z`
}

/** The defaults are the start of this month and the end of this hour. */
export function parsePeriod(
  flags: { readonly from?: string; readonly to?: string },
  nowMs: number,
): UsagePeriod {
  const from = parseHour(flags.from ?? new Date(nowMs).toISOString().slice(0, 7))
  const to = flags.to === undefined ? new Date(nowMs - (nowMs % HOUR_MS) + HOUR_MS) : parseHour(flags.to)
  if (from >= to)
    throw new Error(
      `--from (${formatHour(from)}) must be before --to (${formatHour(to)}), which is not included`,
    )
  return { from, to }
}
