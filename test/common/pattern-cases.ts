/** Generates regular expressions and time patterns with their inputs, and runs them as `PatternOracle.java` does. */
import * as fc from 'fast-check'
import { DATE_TIME_FORMATTER } from '../../src/services/common/java/date-dialects.ts'
import { DatePattern } from '../../src/services/common/java/date-pattern.ts'
import { JavaRegex, RegexError } from '../../src/services/common/java/regex/java-regex.ts'
import { TimeError, timeZone } from '../../src/services/common/java/time-zone.ts'

export const RECORDED = new URL('java-patterns.tsv.gz', import.meta.url)

const words = (text: string) => fc.constantFrom(...text.trim().split(/\s+/))
const joined = (part, minLength: number, maxLength: number, separator = '') =>
  fc.array(part, { minLength, maxLength }).map((parts) => parts.join(separator))
const concatenated = (...parts) =>
  fc
    .tuple(...parts.map((part) => (typeof part === 'string' ? fc.constant(part) : part)))
    .map((all) => all.join(''))
const often = (arbitrary, weight = 5) => ({ arbitrary, weight })
const seldom = (arbitrary) => ({ arbitrary, weight: 1 })
const sometimes = (arbitrary) => fc.oneof(often(fc.constant(''), 2), seldom(arbitrary))

const character = fc.oneof(
  often(words('a b 1 A')),
  seldom(fc.constant(' ')),
  often(
    words(
      String.raw`0 _ - ñ Ñ ß k 😀 \. \- \n \r \t \x41 \u00f1 \0141 \x{1F600} \cJ \e \Qa.\E \& \] \ud83d\ude00`,
    ),
    2,
  ),
)
const set = words(String.raw`
  \d \D \w \W \s \S \h \H \v \V \pL \PL \p{Lu} \p{IsLl} \p{Alpha} \p{Lower} \P{Upper} \p{Punct} \p{Alnum} \p{Space} \p{XDigit} \p{Graph}
  \p{IsAlphabetic} \p{IsLatin} \p{sc=greek} \p{gc=Nd} \p{IsDigit} \p{IsUppercase} \p{javaLowerCase} \p{javaWhitespace} \p{InGreek} \p{Mn}`)
const quantifier = concatenated(words('* + ? * + ? {2} {0,2} {1,} {1,3} {0}'), sometimes(words('? ? +')))

const { regex } = fc.letrec((tie) => ({
  members: joined(
    fc.oneof(
      { maxDepth: 2 },
      often(character),
      often(set, 3),
      often(words('a-z A-Z 0-9 à-ÿ a- ^ . $ & ]'), 3),
      seldom(tie('class')),
    ),
    1,
    3,
  ),
  class: concatenated(words('[ [ [^'), tie('members'), sometimes(concatenated('&&', tie('members'))), ']'),
  group: concatenated(words('( ( ( (?: (?: (?i: (?-i: (?<name>'), tie('regex'), ')'),
  term: fc.oneof(
    { maxDepth: 3 },
    often(
      concatenated(
        fc.oneof(often(character), often(set, 2), seldom(fc.constant('.'))),
        sometimes(quantifier),
      ),
      6,
    ),
    often(concatenated(tie('class'), sometimes(quantifier)), 2),
    often(concatenated(tie('group'), fc.oneof(fc.constant(''), quantifier)), 3),
    often(words(String.raw`^ $ ^ $ \b \b \B \A \Z \z`), 2),
    seldom(words(String.raw`(?i) (?iu) (?m) (?s) (?d) (?x) (?U) (?-u) # \1 (?=a) \R ( *`)),
  ),
  regex: concatenated(joined(tie('term'), 0, 3), sometimes(concatenated('|', joined(tie('term'), 0, 2)))),
}))

const text = joined(
  fc.oneof(
    often(words('a b 1 A'), 3),
    often(fc.constantFrom(' ', '\n', '\r\n', '\r', '\u2028', ...'0_-.&]ñÑßKλ٣😀\u0301\u00a0'), 2),
  ),
  0,
  8,
)
const flagged = concatenated(sometimes(words('(?i) (?iu) (?m) (?md) (?s) (?U) (?x)')), regex)
const replacement = joined(words(String.raw`x - 1 $0 $0 $1 $1 $2 \$ \\ ${'$'}{name} $`), 0, 3)

export const regexCases = fc.oneof(
  often(fc.tuple(fc.constant('find'), flagged, text, fc.constant(''))),
  seldom(fc.tuple(fc.constant('replace'), flagged, text, replacement)),
)

const run = (letters: string, widthMax: number) =>
  fc
    .tuple(fc.constantFrom(...letters), fc.integer({ min: 1, max: widthMax }))
    .map(([letter, width]) => letter.repeat(width))
const field = fc.oneof(
  often(words('yyyy uuuu yy MM MMM dd HH hh mm ss SSS a EEE XXX Z VV z YYYY ww'), 3),
  often(run('GuyYDMLQqEecSnNAXxOZz', 5), 2),
  often(run('dHkKhmswWaVFgBv', 2), 1),
)
const separated = concatenated(field, fc.constantFrom('', ' ', ' ', '-', ':', "'T'", "''", '/'))
const timePattern = fc.oneof(
  often(joined(separated, 1, 4), 2),
  often(
    concatenated(
      words('yyyy-MM-dd_ yyyyMMdd uuuu-DDD_ d.M.y_'),
      joined(separated, 0, 3),
      sometimes(concatenated('[', separated, words('] ] ]] #'))),
    ),
    2,
  ),
)
const instant = fc
  .oneof(
    often(fc.integer({ min: 0, max: 1_750_000_000_000 }), 8),
    // Around the new year, where weeks and years part.
    often(
      fc
        .tuple(fc.integer({ min: 2000, max: 2024 }), fc.integer({ min: -6e8, max: 6e8 }))
        .map(([year, ms]) => Date.UTC(year, 0) + ms),
      3,
    ),
    seldom(fc.integer({ min: -1e14, max: 1e15 })),
  )
  .map((ms) => new Date(ms).toISOString())
const zone =
  words(`UTC GMT Z +0530 -08:00 GMT+1 Europe/Berlin Europe/London Europe/Moscow America/New_York America/St_Johns
  America/Sao_Paulo Asia/Tokyo Asia/Kolkata Australia/Sydney Africa/Monrovia`)

export const printCases = fc.tuple(fc.constant('print'), timePattern, instant, zone)

function find(pattern: JavaRegex, text: string): string {
  const results = [String(pattern.matches(text))]
  const search = pattern.search(text)
  for (let match = search.next(); match !== null; match = search.next()) results.push(match.join())
  return results.join(' ')
}

export function resultOf([operation, written, value, option]: string[]): string {
  try {
    if (operation === 'find') return find(new JavaRegex(written), value)
    if (operation === 'replace') return new JavaRegex(written).replace(value, option, Infinity)
    const pattern = new DatePattern(written, DATE_TIME_FORMATTER)
    if (pattern.invalidInJava !== undefined) return 'refused'
    return operation === 'print'
      ? pattern.print(Date.parse(value), timeZone(option))
      : String(pattern.parse(value, timeZone(option)))
  } catch (error) {
    if (error instanceof RegexError || error instanceof TimeError) return 'refused'
    throw error
  }
}
