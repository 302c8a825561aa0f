/** Functions on dates and times. Without a zone they use UTC, so that all servers agree. */
import type { DatePattern } from '../../common/java/date-pattern.ts'
import { DAY_MS, floorModulo, instantOf, timeZone, UTC } from '../../common/java/time-zone.ts'
import { javaZone } from '../../common/java/zone-names.ts'
import { EvaluationError } from '../errors.ts'
import { bigintOfDouble } from '../types/ranges.ts'
import type { SqlValue } from '../types/sql-types.ts'
import { checkedDate, checkedTimestamp, timestampOfCount } from '../types/temporal.ts'
import { printTime, printTimestamp } from '../types/text.ts'
import { type ScalarFunction, scalar, simple } from './definition.ts'
import { COMPILING_COST, rememberLast } from './patterns.ts'
import { checkTimePattern, parseDatePattern, parseTimePattern } from './time-patterns.ts'

/** The runtime takes microseconds to look up an offset. */
const ZONE_COST = 500
const RECENT_MS = Date.UTC(2026, 0, 15)

/** A function with a pattern, and possibly a zone. */
interface PatternUse {
  readonly use: 'print' | 'parse'
  readonly compile?: (text: string) => DatePattern
  readonly forbidden?: 'hasDate' | 'hasTime'
  run(value: never, pattern: DatePattern, zone: string | undefined, nowMs: number): SqlValue
}

function withPattern(name: string, signature: string, description: string, user: PatternUse): ScalarFunction {
  const { compile = parseTimePattern, forbidden } = user
  const compileAllowed = (text: string): DatePattern => {
    const pattern = compile(text)
    if (forbidden === undefined || !pattern[forbidden]) return pattern
    throw new EvaluationError(
      `The pattern must not have fields of a ${forbidden === 'hasDate' ? 'date' : 'time'}`,
    )
  }

  return scalar(name, description, {
    signature,
    checkConstants({ pattern, zone }: { pattern?: string; zone?: string }) {
      if (zone !== undefined) javaZone(zone)
      if (pattern === undefined) return
      checkTimePattern(compileAllowed(pattern), user.use)
      // It fails if Java's name for the zone is unknown.
      if (user.use === 'print') compile(pattern).print(RECENT_MS, timeZone(zone ?? 'UTC'))
    },
    create({ budget, world }) {
      const createdMs = world.clock.wallMs()
      const patternOf = rememberLast((text) => {
        budget.spend(COMPILING_COST * text.length)
        return compileAllowed(text)
      })
      return (value: never, pattern: string, zone?: string) => {
        budget.spend(zone === undefined ? 0 : ZONE_COST)
        return user.run(value, patternOf(pattern), zone, createdMs)
      }
    },
  })
}

const FORMAT_DATE: PatternUse = {
  use: 'print',
  forbidden: 'hasTime',
  run: (days: number, pattern) => pattern.print(checkedDate(days) * DAY_MS),
}

const formatTimestamp = (defaultZone: string): PatternUse => ({
  use: 'print',
  run: (ms: number | bigint, pattern, zone = defaultZone) =>
    Math.abs(Number(ms)) === Infinity
      ? printTimestamp(Number(ms))
      : pattern.print(checkedTimestamp(Number(ms)), timeZone(zone)),
})

const parseDate = (text: string, pattern: DatePattern, _zone: unknown, nowMs: number): number =>
  Math.floor(pattern.parse(text, UTC, nowMs) / DAY_MS)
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

/** A TIME can also be a duration, which must not wrap around at midnight. */
function timeOfDay(ms: number, endMs: number): number {
  if (ms >= 0 && ms <= endMs) return ms
  throw new EvaluationError(`${printTime(ms)} is not a time of day`)
}

function convertZone(localMs: number, from: string, to: string): number {
  if (!Number.isFinite(localMs)) return localMs
  const epochMs = instantOf(localMs, timeZone(from))
  return checkedTimestamp(epochMs + timeZone(to).offsetMsAt(epochMs))
}

export const TIME_FUNCTIONS: readonly ScalarFunction[] = [
  scalar('CONVERT_TZ', 'Converts a local time from one zone to another.', {
    signature: '(value TIMESTAMP, from STRING, to STRING) TIMESTAMP',
    checkConstants: ({ from = 'UTC', to = 'UTC' }: { from?: string; to?: string }) =>
      [from, to].map(javaZone),
    create:
      ({ budget }) =>
      (localMs: number, from: string, to: string) => {
        budget.spend(2 * ZONE_COST)
        return convertZone(localMs, from, to)
      },
  }),
  ...intervalFunctions('DATE', (days, ms) => checkedDate(days + Math.floor(ms / DAY_MS))),
  ...intervalFunctions('TIME', (time, ms) => floorModulo(timeOfDay(time, DAY_MS) + (ms % DAY_MS), DAY_MS)),
  ...intervalFunctions('TIMESTAMP', (timestamp, ms) => checkedTimestamp(timestamp + ms)),
  withPattern(
    'FORMAT_DATE',
    '(value DATE, pattern STRING) STRING',
    'The date in a pattern such as yyyy-MM-dd.',
    FORMAT_DATE,
  ),
  withPattern(
    'FORMAT_TIME',
    '(value TIME, pattern STRING) STRING',
    'The time in a pattern such as HH:mm:ss.',
    {
      use: 'print',
      forbidden: 'hasDate',
      run: (ms: number, pattern) => pattern.print(timeOfDay(ms, DAY_MS - 1)),
    },
  ),
  withPattern(
    'FORMAT_TIMESTAMP',
    '(value TIMESTAMP, pattern STRING, zone STRING?) STRING',
    'The timestamp in a pattern such as yyyy-MM-dd HH:mm:ss.SSS.',
    formatTimestamp('GMT'),
  ),
  withPattern('PARSE_DATE', '(text STRING, pattern STRING) DATE', 'Reads a date.', {
    use: 'parse',
    compile: parseDatePattern,
    forbidden: 'hasTime',
    run: parseDate,
  }),
  withPattern('PARSE_TIME', '(text STRING, pattern STRING) TIME', 'Reads a time.', {
    use: 'parse',
    forbidden: 'hasDate',
    run: (text: string, pattern) => floorModulo(pattern.parse(text), DAY_MS),
  }),
  withPattern(
    'PARSE_TIMESTAMP',
    '(text STRING, pattern STRING, zone STRING?) TIMESTAMP',
    'Reads a timestamp.',
    { use: 'parse', run: parseTimestamp },
  ),
  withPattern(
    'DATETOSTRING',
    '(days INT, pattern STRING) STRING',
    'Like FORMAT_DATE, for days since 1970.',
    FORMAT_DATE,
  ),
  withPattern('STRINGTODATE', '(text STRING, pattern STRING) INT', 'Like PARSE_DATE, as days since 1970.', {
    use: 'parse',
    run: parseDate,
  }),
  withPattern(
    'TIMESTAMPTOSTRING',
    '(ms BIGINT, pattern STRING, zone STRING?) STRING',
    'Like FORMAT_TIMESTAMP, for milliseconds since 1970.',
    formatTimestamp('UTC'),
  ),
  withPattern(
    'STRINGTOTIMESTAMP',
    '(text STRING, pattern STRING, zone STRING?) BIGINT',
    'Like PARSE_TIMESTAMP, as milliseconds since 1970.',
    { use: 'parse', run: (text: string, pattern, zone) => BigInt(parseTimestamp(text, pattern, zone)) },
  ),
  simple('FROM_DAYS', '(days INT) DATE', 'The date of the days since 1970.', checkedDate),
  simple(
    'FROM_UNIXTIME',
    '(ms BIGINT) TIMESTAMP',
    'The timestamp of the milliseconds since 1970.',
    (ms: bigint) => timestampOfCount(ms),
  ),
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
        bigintOfDouble(ms),
  }),
]
