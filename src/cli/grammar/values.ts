/** Parses the values of flags and arguments: numbers, durations, sizes and times. */
import { InvalidArgumentError } from 'commander'
import { DURATION_HELP, durationMs, SIZE_HELP, sizeBytes } from '../../common/config/units.ts'

export function parseWholeNumber(text: string): number {
  const value = Number(text)
  // Number('') is 0, so check the text as well.
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value))
    throw new InvalidArgumentError('expected a non-negative integer.')
  return value
}

/** Returns milliseconds. */
export function parseDuration(text: string): number {
  const ms = durationMs(text)
  if (ms === null || !Number.isSafeInteger(ms)) throw new InvalidArgumentError(`expected ${DURATION_HELP}.`)
  return ms
}

export function parsePositiveDuration(text: string): number {
  const ms = parseDuration(text)
  if (ms === 0) throw new InvalidArgumentError('expected a duration of at least 1ms.')
  return ms
}

/** For a flag on which a number alone counts in units of `unitMs`. The parser returns that unit too. */
export function durationIn(unitMs: number): (text: string) => number {
  return (text) => (/^\d+$/.test(text) ? parseWholeNumber(text) : parseDuration(text) / unitMs)
}

/** Returns bytes, or bytes per second. */
export function parseSize(text: string): number {
  const [, plain] = /^(\d+(?:\.\d+)?) ?(?:\/s)?$/.exec(text) ?? []
  const bytes = plain === undefined ? sizeBytes(text) : Math.round(Number(plain))
  if (bytes === null) throw new InvalidArgumentError(`expected bytes, or ${SIZE_HELP}.`)
  return bytes
}

/** Parses a date, or seconds or milliseconds since 1970. Given `nowMs`, it also parses an age such as `1h`. */
export function parseTime(text: string, nowMs?: number): bigint {
  const ageMs = durationMs(text.replace(/^-/, ''))
  if (ageMs !== null && nowMs !== undefined) return BigInt(Math.max(0, Math.floor(nowMs - ageMs)))
  // `date +%s` prints ten digits. As milliseconds they would be in early 1970, and select every record.
  if (/^\d{10}$/.test(text)) return BigInt(text) * 1_000n
  if (/^\d{16,}$/.test(text)) throw new Error(`"${text}" has too many digits for milliseconds since 1970`)
  if (/^\d+$/.test(text)) return BigInt(text)
  if (/^\d\d?([./-])\d\d?\1\d+/.test(text))
    throw new Error(`"${text}" could start with the day or the month; write YYYY-MM-DD`)
  const ms = Date.parse(text)
  if (!Number.isFinite(ms) || !containsYear(text, ms))
    throw new Error(`"${text}" is neither a date nor milliseconds since 1970`)
  // ListOffsets gives negative timestamps special meanings.
  return BigInt(Math.max(0, ms))
}

/**
 * Date.parse assumes 2001 if the text has no year. "-1", which means "latest" to Kafka's tools, would then
 * select the earliest record.
 */
function containsYear(text: string, ms: number): boolean {
  const year = new Date(ms).getUTCFullYear()
  // Around New Year, the local year can differ from the UTC year.
  return !text.startsWith('-') && [year - 1, year, year + 1].some((near) => text.includes(String(near)))
}
