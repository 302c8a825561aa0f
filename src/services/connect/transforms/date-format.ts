/** The patterns of Java's SimpleDateFormat, in UTC and English. */
import { DataError } from '../api/index.ts'

const TOKEN = /'((?:[^']|'')*)'|([A-Za-z])\2*|[^A-Za-z']+/g
const MONTHS = 'January February March April May June July August September October November December'.split(
  ' ',
)
const DAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')
const NUMBERS: Readonly<Record<string, (date: Date) => number>> = {
  y: (date) => date.getUTCFullYear(),
  M: (date) => date.getUTCMonth() + 1,
  d: (date) => date.getUTCDate(),
  H: (date) => date.getUTCHours(),
  h: (date) => date.getUTCHours() % 12 || 12,
  m: (date) => date.getUTCMinutes(),
  s: (date) => date.getUTCSeconds(),
  S: (date) => date.getUTCMilliseconds(),
}
const ZONES: Readonly<Record<string, string>> = { X: 'Z', Z: '+0000', z: 'UTC' }

/** `letter` is empty for literal text. */
interface Token {
  readonly letter: string
  readonly text: string
}

function tokensOf(pattern: string): Token[] {
  return [...pattern.matchAll(TOKEN)].map(([text, quoted, letter = '']) => ({
    letter,
    text: quoted === undefined ? text : quoted.replaceAll("''", "'") || "'",
  }))
}

const isNumeric = (token: Token | undefined): boolean =>
  token !== undefined && token.letter in NUMBERS && !token.text.startsWith('MMM')

export function datePatternProblem(pattern: string): string | undefined {
  const unknown = tokensOf(pattern).find(({ letter }) => !'yMdHhmsSEaXZz'.includes(letter))
  return unknown && `the pattern letter ${unknown.letter} is not supported; use y M d H h m s S E a X Z z`
}

function formatToken(token: Token, date: Date): string {
  const { letter, text } = token
  const named = (name = ''): string => (text.length < 4 ? name.slice(0, 3) : name)
  if (isNumeric(token))
    return String(NUMBERS[letter]?.(date))
      .padStart(text.length, '0')
      .slice(text === 'yy' ? -2 : 0)
  if (letter === 'M') return named(MONTHS[date.getUTCMonth()])
  if (letter === 'E') return named(DAYS[date.getUTCDay()])
  if (letter === 'a') return date.getUTCHours() < 12 ? 'AM' : 'PM'
  return ZONES[letter] ?? text
}

export function dateFormatter(pattern: string): (ms: number) => string {
  const tokens = tokensOf(pattern)
  return (ms) => tokens.map((token) => formatToken(token, new Date(ms))).join('')
}

/** Like Java's, it ignores text after the pattern, and carries a field's overflow into the next. */
export function dateParser(pattern: string): (text: string) => number {
  const tokens = tokensOf(pattern)
  const sources = tokens.map((token, index) => {
    if (token.letter === '') return token.text.replace(/[^\w\s]/g, '\\$&')
    if (isNumeric(token))
      return isNumeric(tokens[index + 1]) ? `\\d{${token.text.length}}` : '\\d{1,9}(?!\\d)'
    return token.letter in ZONES ? '(?:GMT|UTC)?[+-]\\d\\d(?::?\\d\\d)?|Z|UTC|GMT' : '[A-Za-z]{2,9}'
  })
  const expression = new RegExp(`^${sources.map((source) => `(${source})`).join('')}`)
  return (text) => {
    const match = expression.exec(text)
    const parts = Object.fromEntries(
      tokens.map(({ letter }, index) => [letter in ZONES ? 'X' : letter, match?.[index + 1]]),
    )
    const { y = '1970', M = '1', d = 1, H, h = 0, a = '', m = 0, s = 0, S = 0, X = '' } = parts
    const month = /\d/.test(M)
      ? Number(M) - 1
      : MONTHS.findIndex((name) => name.toLowerCase().startsWith(M.toLowerCase()))
    // A year of two digits is at most 20 years ahead.
    const latest = new Date().getUTCFullYear() + 20
    const year =
      y.length === 2 && !pattern.includes('yyy') ? latest - ((latest - Number(y)) % 100) : Number(y)
    const hours = H === undefined ? (Number(h) % 12) + (a.toUpperCase() === 'PM' ? 12 : 0) : Number(H)
    const [, sign = '', zoneHours = 0, zoneMinutes = 0] = /([+-])(\d\d):?(\d\d)?/.exec(X) ?? []
    const minutes = Number(m) - Number(`${sign}1`) * (Number(zoneHours) * 60 + Number(zoneMinutes))
    const ms =
      new Date(0).setUTCFullYear(year, month, Number(d)) +
      ((hours * 60 + minutes) * 60 + Number(s)) * 1_000 +
      Number(S)
    if (match === null || month < 0 || Number.isNaN(ms))
      throw new DataError(`A timestamp does not match the pattern ${pattern}`)
    return ms
  }
}
