/** Replays what Java 17 gave for generated regular expressions and time patterns. `record-java-patterns.ts` records it. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { JavaRegex } from '../../src/services/common/java/regex/java-regex.ts'
import { printCases, RECORDED, regexCases, resultOf } from './pattern-cases.ts'

const recorded = gunzipSync(readFileSync(RECORDED))
  .toString()
  .split('\n')
  .map((line) => line.split('\t').map(decodeURIComponent))

// The cases are rich in what is refused, such as lookahead, and weekdays without a date.
it.each([
  ['find', 0.85],
  ['replace', 0.8],
  ['print', 0.85],
  ['parse', 0.55],
])("gives Java's result or refuses: %s", (operation, shareMin) => {
  const rows = recorded.filter((row) => row[0] === operation).map((row) => [...row, resultOf(row)])
  expect(rows.filter(([, , , , java, own]) => own !== java && own !== 'refused')).toEqual([])

  const valid = rows.filter(([, , , , java]) => java !== 'refused')
  expect(valid.filter(([, , , , java, own]) => own === java).length / valid.length).toBeGreaterThan(shareMin)
})

it('fails on no pattern in another way than by refusing it', async () => {
  const noise = fc.string({ unit: fc.constantFrom(..."ab1()[]{}\\^$|?*+.&-,:<>pQExu'#yMd ") })
  const noisy = fc.tuple(fc.constantFrom('find', 'replace', 'parse'), noise, noise, fc.constant('UTC'))
  await fc.assert(
    fc.property(fc.oneof(regexCases, printCases, noisy), (words) => typeof resultOf(words) === 'string'),
    { numRuns: 1_000 },
  )
})

it.each(['(a+)+b', '(a|aa)*b', '((a*)*)*b', 'a*a*a*a*b', 'a*b|a', '(?:\\B|a?){9}b'])(
  'finds all matches of %s in linear time',
  (pattern) => {
    const stepsFor = (length: number) => {
      let steps = 0
      new JavaRegex(pattern).replace('a'.repeat(length), '', Infinity, (taken) => {
        steps += taken
      })
      return steps
    }
    expect(stepsFor(8_000) / stepsFor(1_000)).toBeCloseTo(8, 0)
  },
)

it.each([
  ['a(?=b)', 'lookahead, lookbehind or an atomic group is not supported'],
  ['(a)\\1', 'a backreference is not supported'],
  ['\\p{InGreek}', 'the property \\p{InGreek} is not supported'],
  ['(a{200}){200}', 'its repetitions make it too large'],
  ['('.repeat(200), 'nesting deeper than 100 levels is not supported'],
  ['[a', 'a character class is not closed'],
])('says why it refuses %s', (pattern, reason) => {
  expect(() => new JavaRegex(pattern)).toThrow(reason)
})

it("still reads RE2's spellings, which stored statements and configs may have", () => {
  expect(new JavaRegex('(?P<a_b>[[:digit:]]+)\\p{Greek}{').matches('12λ{')).toBe(true)
})
