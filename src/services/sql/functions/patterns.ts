/** Regular expressions and LIKE. They take time linear in the text, and spend the row's budget. */
import { RE2JS } from 're2js'
import { excerpt, messageOf } from '../../../common/errors.ts'
import { type Bounds, groupOf, JavaRegex, type Meter } from '../../common/java/regex/java-regex.ts'
import { EvaluationError } from '../errors.ts'
import type { RowBudget } from '../expressions/budget.ts'
import { type Implementation, type ScalarFunction, scalar } from './definition.ts'

const PATTERN_LENGTH_MAX = 10_000
/** For each character of a pattern that is compiled. */
export const COMPILING_COST = 200
const STEP_COST = 2

/** Most calls pass a literal, so remembering the last result avoids nearly all compiling. */
export function rememberLast<Result>(compile: (text: string) => Result): (text: string) => Result {
  let last: { text: string; result: Result } | null = null
  return (text) => {
    if (last?.text !== text) last = { text, result: compile(text) }
    return last.result
  }
}

function checkLength(pattern: string): void {
  if (pattern.length > PATTERN_LENGTH_MAX)
    throw new EvaluationError(`A pattern has at most ${PATTERN_LENGTH_MAX} characters`)
}

/** A stored plan keeps running with what release 0.1.0 accepted. */
function compileRegex(pattern: string, toleratesRe2: boolean): JavaRegex {
  checkLength(pattern)
  try {
    return new JavaRegex(pattern, { toleratesRe2 })
  } catch (error) {
    throw new EvaluationError(`Cannot use the regular expression ${excerpt(pattern)}: ${messageOf(error)}`)
  }
}

export function likeMatcher(
  pattern: string,
  escapeCharacter: string | null,
  budget: RowBudget,
  isLiteral: boolean,
): (text: string) => boolean {
  checkLength(pattern)
  budget.spend(COMPILING_COST * pattern.length)
  const characters = [...pattern]
  const parts: string[] = []
  for (let index = 0; index < characters.length; index++) {
    const isEscaped = characters[index] === escapeCharacter && index + 1 < characters.length
    const character = characters[isEscaped ? ++index : index] as string
    parts.push(
      isEscaped || !'%_'.includes(character) ? RE2JS.quote(character) : character === '%' ? '.*' : '.',
    )
  }

  const regex = RE2JS.compile(`(?s)${parts.join('')}`)
  // Only an unusual pattern keeps all its parts active, and a statement's own is trusted.
  const costPerCharacter = isLiteral ? 1 : parts.length
  return (text) => {
    budget.spend(text.length * costPerCharacter)
    return regex.matches(text)
  }
}

function checkGroup(regex: JavaRegex, group = 0): void {
  if (group < 0 || group > regex.groupCount)
    throw new EvaluationError(`The regular expression has no group ${group}`)
}

function checkConstants(constants: { pattern?: string; group?: number; replacement?: string }): void {
  if (constants.pattern === undefined) return
  const regex = compileRegex(constants.pattern, false)
  if (regex.posixClass !== null)
    throw new EvaluationError(
      `In Java, ${regex.posixClass} is a list of characters. For a class, write \\p{Alpha}, \\p{Digit} and so on.`,
    )
  checkGroup(regex, constants.group)
  regex.parseReplacement(constants.replacement ?? '')
}

function* matchesOf(regex: JavaRegex, text: string, meter: Meter): Generator<Bounds> {
  const search = regex.search(text, meter)
  for (let match = search.next(); match !== null; match = search.next()) yield match
}

/** As in ksqlDB, a pattern that matches the empty text splits like Java's `split`, which drops the empty parts at the end. */
function split(regex: JavaRegex, text: string, meter: Meter): string[] {
  const dropsEmptyEnd = regex.matches('')
  const parts: string[] = []
  let start = 0
  for (const [from = 0, to = 0] of matchesOf(regex, text, meter)) {
    if (from === to && (to === 0 || to === text.length)) continue
    parts.push(text.slice(start, from))
    start = to
  }

  parts.push(text.slice(start))
  while (dropsEmptyEnd && text !== '' && parts.at(-1) === '') parts.pop()
  return parts
}

function withRegex(
  name: string,
  signature: string,
  description: string,
  create: (regexOf: (pattern: string) => JavaRegex, meter: Meter) => Implementation,
): ScalarFunction {
  return scalar(name, description, {
    signature,
    checkConstants,
    create({ budget }) {
      const regexOf = rememberLast((pattern) => {
        budget.spend(COMPILING_COST * Math.min(pattern.length, PATTERN_LENGTH_MAX))
        const regex = compileRegex(pattern, true)
        budget.spend(COMPILING_COST * regex.size)
        return regex
      })
      return create(regexOf, (steps) => budget.spend(steps * STEP_COST))
    },
  })
}

export const PATTERN_FUNCTIONS: readonly ScalarFunction[] = [
  withRegex(
    'REGEXP_EXTRACT',
    '(pattern STRING, text STRING, group INT?) STRING',
    'The first match, or a group of it.',
    (regexOf, meter) =>
      (pattern: string, text: string, group = 0) => {
        checkGroup(regexOf(pattern), group)
        const match = regexOf(pattern).search(text, meter).next()
        return match && groupOf(text, match, group)
      },
  ),
  withRegex(
    'REGEXP_EXTRACT_ALL',
    '(pattern STRING, text STRING, group INT?) ARRAY<STRING>',
    'All matches, or a group of each.',
    (regexOf, meter) =>
      (pattern: string, text: string, group = 0) => {
        checkGroup(regexOf(pattern), group)
        return Array.from(matchesOf(regexOf(pattern), text, meter), (match) => groupOf(text, match, group))
      },
  ),
  withRegex(
    'REGEXP_REPLACE',
    '(text STRING, pattern STRING, replacement STRING) STRING',
    'Replaces every match. $1 stands for the first group.',
    (regexOf, meter) => (text: string, pattern: string, replacement: string) =>
      regexOf(pattern).replace(text, replacement, Number.POSITIVE_INFINITY, meter),
  ),
  withRegex(
    'REGEXP_SPLIT_TO_ARRAY',
    '(text STRING, pattern STRING) ARRAY<STRING>',
    'Splits at each match.',
    (regexOf, meter) => (text: string, pattern: string) => split(regexOf(pattern), text, meter),
  ),
]
