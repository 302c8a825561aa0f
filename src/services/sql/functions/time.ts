/** Functions on dates and times. Without a zone they use UTC, so that all servers agree. */
import type { DatePattern } from '../../../common/date-pattern.ts'
import { DAY_MS, floorModulo, instantOf, timeZone, UTC } from '../../../common/time-zone.ts'
import { EvaluationError } from '../errors.ts'
import type { SqlValue } from '../types/sql-types.ts'
import { type ScalarFunction, scalar, simple } from './definition.ts'
import { rememberLast } from './patterns.ts'
import { parseTimePattern } from './time-patterns.ts'

type PatternUser = (value: never, pattern: DatePattern, zone?: string) => SqlValue

function withPattern(name: string, signature: string, description: string, run: PatternUser): ScalarFunction {
  return scalar(name, description, {
    signature,
    create() {
      const patternOf = rememberLast(parseTimePattern)
      return (value: never, pattern: string, zone?: string) => run(value, patternOf(pattern), zone)
    },
  })
}

function without(pattern: DatePattern, part: 'hasDate' | 'hasTime'): DatePattern {
  if (pattern[part])
    throw new EvaluationError(`The pattern must not have fields of a ${part === 'hasDate' ? 'date' : 'time'}`)
  return pattern
}

const formatDate = (days: number, pattern: DatePattern): string =>
  without(pattern, 'hasTime').print(days * DAY_MS, UTC)
const parseDate = (text: string, pattern: DatePattern): number =>
  Math.floor(pattern.parse(text, UTC) / DAY_MS)
const formatTimestamp = (ms: number | bigint, pattern: DatePattern, zone = 'UTC'): string =>
  pattern.print(Number(ms), timeZone(zone))
const parseTimestamp = (text: string, pattern: DatePattern, zone = 'UTC'): number =>
  pattern.parse(text, timeZone(zone))

/** The value of a unit is its length in milliseconds. */
function intervalFunctions(type: string, shift: (value: number, ms: number) => number): ScalarFunction[] {
  const signature = `(unit UNIT, count INT, value ${type}) ${type}`
  return [
    simple(
      `${type}ADD`,
      signature,
      'Adds MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS.',
      (unitMs: number, count: number, value: number) => shift(value, unitMs * count),
    ),
    simple(
      `${type}SUB`,
      signature,
      'Subtracts MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS.',
      (unitMs: number, count: number, value: number) => shift(value, -unitMs * count),
    ),
  ]
}

function convertZone(localMs: number, from: string, to: string): number {
  const epochMs = instantOf(localMs, timeZone(from))
  return epochMs + timeZone(to).offsetMsAt(epochMs)
}

export const TIME_FUNCTIONS: readonly ScalarFunction[] = [
  simple(
    'CONVERT_TZ',
    '(value TIMESTAMP, from STRING, to STRING) TIMESTAMP',
    'Converts a local time from one zone to another.',
    convertZone,
  ),
  ...intervalFunctions('DATE', (days, ms) => days + Math.floor(ms / DAY_MS)),
  ...intervalFunctions('TIME', (time, ms) => floorModulo(time + ms, DAY_MS)),
  ...intervalFunctions('TIMESTAMP', (timestamp, ms) => timestamp + ms),
  withPattern(
    'FORMAT_DATE',
    '(value DATE, pattern STRING) STRING',
    'The date in a pattern such as yyyy-MM-dd.',
    formatDate,
  ),
  withPattern(
    'FORMAT_TIME',
    '(value TIME, pattern STRING) STRING',
    'The time in a pattern such as HH:mm:ss.',
    (ms: number, pattern) => without(pattern, 'hasDate').print(ms, UTC),
  ),
  withPattern(
    'FORMAT_TIMESTAMP',
    '(value TIMESTAMP, pattern STRING, zone STRING?) STRING',
    'The timestamp in a pattern such as yyyy-MM-dd HH:mm:ss.SSS.',
    formatTimestamp,
  ),
  withPattern('PARSE_DATE', '(text STRING, pattern STRING) DATE', 'Reads a date.', (text: string, pattern) =>
    parseDate(text, without(pattern, 'hasTime')),
  ),
  withPattern('PARSE_TIME', '(text STRING, pattern STRING) TIME', 'Reads a time.', (text: string, pattern) =>
    floorModulo(without(pattern, 'hasDate').parse(text, UTC), DAY_MS),
  ),
  withPattern(
    'PARSE_TIMESTAMP',
    '(text STRING, pattern STRING, zone STRING?) TIMESTAMP',
    'Reads a timestamp.',
    parseTimestamp,
  ),
  withPattern(
    'DATETOSTRING',
    '(days INT, pattern STRING) STRING',
    'Like FORMAT_DATE, for days since 1970.',
    formatDate,
  ),
  withPattern(
    'STRINGTODATE',
    '(text STRING, pattern STRING) INT',
    'Like PARSE_DATE, as days since 1970.',
    parseDate,
  ),
  withPattern(
    'TIMESTAMPTOSTRING',
    '(ms BIGINT, pattern STRING, zone STRING?) STRING',
    'Like FORMAT_TIMESTAMP, for milliseconds since 1970.',
    formatTimestamp,
  ),
  withPattern(
    'STRINGTOTIMESTAMP',
    '(text STRING, pattern STRING, zone STRING?) BIGINT',
    'Like PARSE_TIMESTAMP, as milliseconds since 1970.',
    (text: string, pattern, zone) => BigInt(parseTimestamp(text, pattern, zone)),
  ),
  simple('FROM_DAYS', '(days INT) DATE', 'The date of the days since 1970.', (days: number) => days),
  simple('FROM_UNIXTIME', '(ms BIGINT) TIMESTAMP', 'The timestamp of the milliseconds since 1970.', Number),
  scalar('UNIX_DATE', 'The days since 1970 of the date, or of today.', {
    signature: '(value DATE?) INT',
    create:
      ({ world }) =>
      (days = Math.floor(world.clock.wallMs() / DAY_MS)) =>
        days,
  }),
  scalar('UNIX_TIMESTAMP', 'The milliseconds since 1970 of the timestamp, or of now.', {
    signature: '(value TIMESTAMP?) BIGINT',
    create:
      ({ world }) =>
      (ms = world.clock.wallMs()) =>
        BigInt(ms),
  }),
]
