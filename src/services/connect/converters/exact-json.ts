/** Reads and writes JSON without a schema, and without rounding a number. */
import { randomUUID } from 'node:crypto'
import { type Data, DataError, Decimal, Timestamp } from '../api/index.ts'

export const NESTING_MAX = 200

/** Matches every number that a double might change, and some that it does not. */
const SUSPECT_NUMBER = /\d{16}|\d[.eE]/
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g
const STRING_OR_BRACKET = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]/g
/** Carries such a number through `JSON.parse` as a string. Node.js 20 gives a reviver no source text. */
const MARK = randomUUID()

function revive(_key: string, value: unknown): unknown {
  if (typeof value !== 'string' || !value.startsWith(MARK)) return value
  const decimal = Decimal.from(value.slice(MARK.length))
  return /[.eE]/.test(value.slice(MARK.length)) ? decimal : decimal.unscaled
}

function checkNesting(text: string): void {
  // Few documents have that many brackets at all, and counting them is much cheaper than skipping strings.
  let count = 0
  for (const bracket of '[{')
    for (let at = text.indexOf(bracket); at >= 0; at = text.indexOf(bracket, at + 1)) count++
  if (count <= NESTING_MAX) return
  let depth = 0
  for (const [token] of text.matchAll(STRING_OR_BRACKET)) {
    if (token === ']' || token === '}') depth--
    else if (token.length === 1 && ++depth > NESTING_MAX)
      throw new DataError(`The JSON is nested more than ${NESTING_MAX} levels deep`)
  }
}

function isExact(token: string): boolean {
  const number = Number(token)
  return String(number) === token && (Number.isSafeInteger(number) || /[.e]/.test(token))
}

export function parseExactJson(text: string): Data {
  let parsed: Data
  try {
    parsed = JSON.parse(text)
  } catch (error) {
    // V8's message quotes the text.
    const [position = ''] = / at position \d+/.exec((error as Error).message) ?? []
    throw new DataError(`Not valid JSON${position}`)
  }
  checkNesting(text)
  if (!SUSPECT_NUMBER.test(text)) return parsed
  const marked = text.replace(STRING_OR_NUMBER, (token) =>
    token.startsWith('"') || isExact(token) ? token : `"${MARK}${token}"`,
  )
  return marked.length === text.length ? parsed : JSON.parse(marked, revive)
}

export function printExactJson(value: unknown): string {
  if (typeof value === 'bigint' || value instanceof Decimal) return String(value)
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`
  if (typeof value !== 'object' || value === null || value instanceof Timestamp)
    return JSON.stringify(value ?? null)
  if (Buffer.isBuffer(value)) return `"${value.toString('base64')}"`
  if (Array.isArray(value)) return `[${value.map(printExactJson).join(',')}]`
  const entries: [unknown, unknown][] = value instanceof Map ? [...value] : Object.entries(value)
  if (entries.some(([name]) => typeof name !== 'string')) return printExactJson(entries)
  let text = ''
  for (const [name, item] of entries)
    if (item !== undefined) text += `${text && ','}${JSON.stringify(name)}:${printExactJson(item)}`
  return `{${text}}`
}
