/** Replays what Java 17 and Joda-Time printed and parsed. `record-java-text.ts` has the cases. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { javaDouble, javaFloat } from '../../src/common/java-number.ts'
import {
  DATE_TIME_FORMATTER,
  JODA_TIME,
  SIMPLE_DATE_FORMAT,
} from '../../src/services/common/java/date-dialects.ts'
import { DatePattern, datePatternProblem } from '../../src/services/common/java/date-pattern.ts'
import { TimeError, timeZone, timeZoneProblem } from '../../src/services/common/java/time-zone.ts'

const DIALECTS = {
  DateTimeFormatter: DATE_TIME_FORMATTER,
  SimpleDateFormat: SIMPLE_DATE_FORMAT,
  Joda: JODA_TIME,
}
const NOW_MS = Date.parse('2026-06-01')
const recorded = readFileSync(new URL('java-text.tsv', import.meta.url), 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => line.split('\t'))

function run(operation, text, zone, value) {
  if (operation === 'double') return javaDouble(Number(value))
  if (operation === 'float') return javaFloat(Math.fround(Number(value)))
  const [library, verb] = operation.split(' ')
  try {
    const pattern = new DatePattern(text, DIALECTS[library])
    if (verb === 'print') return pattern.print(Date.parse(value), timeZone(zone))
    return new Date(pattern.parse(value, timeZone(zone), NOW_MS)).toISOString().replace('.000Z', 'Z')
  } catch (error) {
    if (error instanceof TimeError) return 'refused'
    throw error
  }
}

it.each([...Map.groupBy(recorded, ([operation]) => operation)])(
  "gives Java's results: %s",
  (_operation, rows) => {
    const actual = rows.map((row) => [...row.slice(0, 4), run(row[0], row[1], row[2], row[3])].join(' | '))
    expect(actual).toEqual(rows.map((row) => row.join(' | ')))
  },
)

it('names the letters that a dialect does not have', () => {
  expect(datePatternProblem('BBBB', DATE_TIME_FORMATTER)).toBe('The pattern letters BBBB are not supported')
  expect(() => new DatePattern('YYYY', DATE_TIME_FORMATTER).parse('2024')).toThrow(
    'The pattern letters YYYY can be printed, but not parsed. For the year, use yyyy',
  )
  expect(datePatternProblem('WW', SIMPLE_DATE_FORMAT)).toMatch(/^the pattern letter W is not supported/)
  expect(datePatternProblem('MMM', JODA_TIME)).toMatch(/^MMM is not supported/)
  expect(datePatternProblem('MM', JODA_TIME)).toBeUndefined()
})

it('refuses to print a time that no Date holds', () => {
  expect(() => new DatePattern('y', JODA_TIME).print(9e15)).toThrow(
    'The timestamp 9000000000000000 is out of range',
  )
})

it('accepts regions and offsets as zones', () => {
  for (const id of ['utc', 'Z', 'GMT+1', '+0530', 'Etc/GMT+1', 'europe/berlin'])
    expect(timeZoneProblem(id)).toBeUndefined()
  for (const id of ['', 'Berlin', '+24:00', '+01:60'])
    expect(timeZoneProblem(id)).toMatch(/^expected a time zone/)
})
