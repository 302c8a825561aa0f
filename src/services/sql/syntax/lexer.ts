/** Splits SQL into tokens and statements, and substitutes variables. */

import { excerpt } from '../../../common/errors.ts'
import { SqlError } from '../errors.ts'
import { SQL_LENGTH_MAX } from '../limits.ts'

export interface Token {
  /** A `word` is a keyword or an unquoted name, and a `name` is quoted. A `variable` is `${name}`. */
  readonly kind: 'word' | 'name' | 'string' | 'number' | 'symbol' | 'variable' | 'end'
  /** Without quotes. A word is in upper case. */
  readonly text: string
  readonly start: number
  readonly end: number
}

const SKIPPED = /\s+|--[^\r\n]*/y
const WORD = /[A-Za-z_][\w@]*|\d+(?![eE][+-]?\d+(?![\w@]))[A-Za-z_@][\w@]*/y
const NUMBER = /(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?/y
const SYMBOL = /<>|!=|<=|>=|\|\||:=|->|=>|[-+*/%<>=()[\],.;]/y
const VARIABLE = /\$\{[\w@]+\}/y

/** The text ends inside a string, a quoted name or a comment. A shell then reads another line. */
export class UnterminatedError extends SqlError {}

export function positionOf(text: string, offset: number): string {
  const lines = text.slice(0, offset).split(/\r\n?|\n/)
  return `line ${lines.length}:${(lines.at(-1) as string).length + 1}`
}

function matchEnd(pattern: RegExp, text: string, start: number): number {
  pattern.lastIndex = start
  return pattern.test(text) ? pattern.lastIndex : -1
}

/** A doubled quote stands for itself. */
function readQuoted(text: string, start: number): Token {
  const quote = text[start] as string
  let end = text.indexOf(quote, start + 1)
  while (end >= 0 && text[end + 1] === quote) end = text.indexOf(quote, end + 2)
  if (end < 0)
    throw new UnterminatedError(
      `Syntax error at ${positionOf(text, start)}: the quote ${quote} is not closed`,
    )
  const content = text.slice(start + 1, end).replaceAll(quote + quote, quote)
  return { kind: quote === "'" ? 'string' : 'name', text: content, start, end: end + 1 }
}

function readToken(text: string, start: number): Token {
  if ('\'"`'.includes(text[start] as string)) return readQuoted(text, start)
  for (const [kind, pattern] of [
    ['word', WORD],
    ['number', NUMBER],
    ['symbol', SYMBOL],
    ['variable', VARIABLE],
  ] as const) {
    const end = matchEnd(pattern, text, start)
    if (end >= 0) return { kind, text: text.slice(start, end).toUpperCase(), start, end }
  }
  const character = String.fromCodePoint(text.codePointAt(start) as number)
  const hint = /[‘’“”]/.test(character) ? '; use straight quotes' : ''
  throw new SqlError(
    `Syntax error at ${positionOf(text, start)}: unexpected character ${excerpt(character)}${hint}`,
  )
}

/** The last token is `end`. */
export function tokenize(text: string): Token[] {
  if (text.length > SQL_LENGTH_MAX) throw new SqlError(`The SQL is longer than ${SQL_LENGTH_MAX} characters`)
  const tokens: Token[] = []
  for (let position = 0; position < text.length;) {
    const skipped = matchEnd(SKIPPED, text, position)
    if (skipped >= 0) position = skipped
    else if (text.startsWith('/*', position)) {
      const end = text.indexOf('*/', position + 2)
      if (end < 0)
        throw new UnterminatedError(
          `Syntax error at ${positionOf(text, position)}: the comment is not closed`,
        )
      position = end + 2
    } else {
      const token = readToken(text, position)
      tokens.push(token)
      position = token.end
    }
  }
  tokens.push({ kind: 'end', text: '', start: text.length, end: text.length })
  return tokens
}

export interface StatementText {
  /** With its semicolon, if it has one. */
  readonly text: string
  readonly start: number
}

export function splitStatements(text: string): StatementText[] {
  const statements: StatementText[] = []
  let start = -1
  let end = -1
  for (const token of tokenize(text)) {
    const isLast = token.kind === 'end' || (token.kind === 'symbol' && token.text === ';')
    if (token.kind !== 'end') end = token.end
    if (!isLast && start < 0) start = token.start
    if (!isLast || start < 0) continue
    statements.push({ text: text.slice(start, end), start })
    start = -1
  }
  return statements
}

/** A value stays inside its quotes, and outside of quotes it must be one name or literal. So it cannot change the statement. */
export function substituteVariables(text: string, variables: ReadonlyMap<string, string>): string {
  if (!text.includes('${')) return text
  const byName = new Map([...variables].map(([name, value]) => [name.toUpperCase(), value]))
  let result = ''
  let copiedTo = 0
  for (const { kind, start, end } of tokenize(text)) {
    if (kind !== 'variable' && kind !== 'string' && kind !== 'name') continue
    const quote = text[start] as string
    result += text.slice(copiedTo, start)
    result += text
      .slice(start, end)
      .replace(/\$(\$?)\{([\w@]+)\}/g, (reference, dollar: string, name: string) => {
        const value = byName.get(name.toUpperCase())
        if (dollar !== '' || value === undefined) return reference.slice(dollar.length)
        if (result.length + value.length > SQL_LENGTH_MAX)
          throw new SqlError(`The SQL is longer than ${SQL_LENGTH_MAX} characters`)
        if (kind !== 'variable') return value.replaceAll(quote, quote + quote)
        if (/^(?:[\w@]+|-?\d+(?:\.\d*)?|'[^']*'|`[^`]*`|"[^"]*")$/.test(value)) return value
        throw new SqlError(
          `Variable ${name} is used outside of quotes, so it must be one name or literal, not ${excerpt(value)}`,
        )
      })
    copiedTo = end
  }
  return result + text.slice(copiedTo)
}
