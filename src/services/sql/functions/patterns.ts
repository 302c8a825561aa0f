/** Regular expressions and LIKE. They run on RE2, in time linear in the text, so that no row can stall the server. */
import { RE2JS } from 're2js'
import { excerpt, messageOf } from '../../../common/errors.ts'
import { EvaluationError } from '../errors.ts'
import { type Implementation, type ScalarFunction, scalar } from './definition.ts'

const PATTERN_LENGTH_MAX = 10_000

/** Most calls pass a literal, so remembering the last result avoids nearly all compiling. */
export function rememberLast<Result>(compile: (text: string) => Result): (text: string) => Result {
  let last: { text: string; result: Result } | null = null
  return (text) => {
    if (last?.text !== text) last = { text, result: compile(text) }
    return last.result
  }
}

function compileRegex(pattern: string): RE2JS {
  if (pattern.length > PATTERN_LENGTH_MAX)
    throw new EvaluationError(`A pattern has at most ${PATTERN_LENGTH_MAX} characters`)
  try {
    return RE2JS.compile(pattern)
  } catch (error) {
    throw new EvaluationError(`The regular expression ${excerpt(pattern)} is invalid: ${messageOf(error)}`)
  }
}

export function likeMatcher(pattern: string, escapeCharacter: string | null): (text: string) => boolean {
  const characters = [...pattern]
  const parts: string[] = []
  for (let index = 0; index < characters.length; index++) {
    const isEscaped = characters[index] === escapeCharacter && index + 1 < characters.length
    const character = characters[isEscaped ? ++index : index] as string
    parts.push(
      isEscaped || !'%_'.includes(character) ? RE2JS.quote(character) : character === '%' ? '.*' : '.',
    )
  }
  const regex = compileRegex(`(?s)${parts.join('')}`)
  return (text) => regex.matches(text)
}

function* matchesOf(regex: RE2JS, text: string, group = 0): Generator<string | null> {
  if (group < 0 || group > regex.groupCount())
    throw new EvaluationError(`The regular expression has no group ${group}`)
  for (const matcher = regex.matcher(text); matcher.find(); ) yield matcher.group(group)
}

function split(regex: RE2JS, text: string): string[] {
  const parts: string[] = []
  let start = 0
  for (const matcher = regex.matcher(text); matcher.find(); ) {
    const isEmptyAtEdge =
      matcher.start() === matcher.end() && (matcher.end() === 0 || matcher.end() === text.length)
    if (isEmptyAtEdge) continue
    parts.push(text.slice(start, matcher.start()))
    start = matcher.end()
  }
  return [...parts, text.slice(start)]
}

function withRegex(
  name: string,
  signature: string,
  description: string,
  create: (regexOf: (pattern: string) => RE2JS) => Implementation,
): ScalarFunction {
  return scalar(name, description, { signature, create: () => create(rememberLast(compileRegex)) })
}

export const PATTERN_FUNCTIONS: readonly ScalarFunction[] = [
  withRegex(
    'REGEXP_EXTRACT',
    '(pattern STRING, text STRING, group INT?) STRING',
    'The first match, or a group of it.',
    (regexOf) => (pattern: string, text: string, group?: number) =>
      matchesOf(regexOf(pattern), text, group).next().value ?? null,
  ),
  withRegex(
    'REGEXP_EXTRACT_ALL',
    '(pattern STRING, text STRING, group INT?) ARRAY<STRING>',
    'All matches, or a group of each.',
    (regexOf) => (pattern: string, text: string, group?: number) => [
      ...matchesOf(regexOf(pattern), text, group),
    ],
  ),
  withRegex(
    'REGEXP_REPLACE',
    '(text STRING, pattern STRING, replacement STRING) STRING',
    'Replaces every match. $1 stands for the first group.',
    (regexOf) => (text: string, pattern: string, replacement: string) =>
      regexOf(pattern).matcher(text).replaceAll(replacement, true),
  ),
  withRegex(
    'REGEXP_SPLIT_TO_ARRAY',
    '(text STRING, pattern STRING) ARRAY<STRING>',
    'Splits at each match.',
    (regexOf) => (text: string, pattern: string) => split(regexOf(pattern), text),
  ),
]
