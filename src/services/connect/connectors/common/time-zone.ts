/** Converts between instants and the wall-clock time of a zone. */

const DAY_MS = 86_400_000

export class TimeZone {
  /** Null for UTC, which is the common case and needs no lookup. */
  readonly #format: Intl.DateTimeFormat | null

  /** Throws a RangeError for an unknown zone. */
  constructor(name: string) {
    const format = new Intl.DateTimeFormat('en', { timeZone: name, timeZoneName: 'longOffset' })
    this.#format = format.resolvedOptions().timeZone === 'UTC' ? null : format
  }

  /** What to add to UTC at that instant. */
  offsetMsAt(epochMs: number): number {
    if (this.#format === null) return 0
    const [, sign, hours = 0, minutes = 0, seconds = 0] =
      /GMT([+-])(\d\d):(\d\d)(?::(\d\d))?/.exec(this.#format.format(epochMs)) ?? []
    return (sign === '-' ? -1000 : 1000) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds))
  }

  /** `wallMs` is the wall-clock time read as UTC. A time that occurs twice is taken as its first occurrence. */
  toEpochMs(wallMs: number): number {
    const before = this.offsetMsAt(wallMs - DAY_MS)
    if (this.offsetMsAt(wallMs - before) === before) return wallMs - before
    const after = this.offsetMsAt(wallMs + DAY_MS)
    return wallMs - (this.offsetMsAt(wallMs - after) === after ? after : before)
  }
}

export const UTC = new TimeZone('UTC')

export function checkTimeZone(name: string): string | undefined {
  try {
    return void new TimeZone(name)
  } catch {
    return 'expected a time zone such as UTC or Europe/Berlin'
  }
}
