/** Reads and writes JSON without a schema, and without rounding a number. */
import { messageOf } from '../../../common/errors.ts'
import { JsonDepthError, parseJsonExactly } from '../../../serde/json.ts'
import { type Data, DataError, Decimal, Timestamp } from '../api/index.ts'

const NESTING_MAX = 200

function bigintOrDecimal(text: string): Data {
  // Neither has a negative zero.
  if (text === '-0') return -0
  const decimal = Decimal.from(text)
  return /[.eE]/.test(text) ? decimal : decimal.unscaled
}

export function parseExactJson(text: string): Data {
  try {
    return parseJsonExactly(text, NESTING_MAX, bigintOrDecimal)
  } catch (error) {
    if (error instanceof JsonDepthError)
      throw new DataError(`The JSON is nested more than ${NESTING_MAX} levels deep`)
    if (!(error instanceof SyntaxError)) throw error
    // The parser's message quotes the text.
    const [position = ''] = / at position \d+/.exec(messageOf(error)) ?? []
    throw new DataError(`Not valid JSON${position}`)
  }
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
