/** Prints and parses times with the patterns of Java's DateTimeFormatter, in English. */
import { EvaluationError, excerpt } from '../errors.ts'
import { DAY_MS, epochDayOf, floorModulo, instantOf, type TimeZone, timeZone } from '../types/time-zones.ts'

const MONTHS = 'January February March April May June July August September October November December'.split(
  ' ',
)
const WEEKDAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')
const PATTERN_LENGTH_MAX = 200

interface Moment {
  readonly epochMs: number
  readonly zone: TimeZone
  /** Its UTC fields are the local time. */
  readonly local: Date
}

/** What parsing has found, by pattern letter. */
type Found = Partial<Record<string, number>>

interface Part {
  /** A regular expression without capturing groups. */
  readonly syntax: string
  print(moment: Moment): string
  read?(text: string, found: Found): TimeZone | undefined
}

const dayOf = (date: Date): number => Math.floor(date.getTime() / DAY_MS)

/** Each letter's value and its maximum. */
const NUMBERS: Readonly<Record<string, readonly [(local: Date) => number, number]>> = {
  y: [(local) => local.getUTCFullYear(), 99_999],
  M: [(local) => local.getUTCMonth() + 1, 12],
  Q: [(local) => Math.floor(local.getUTCMonth() / 3) + 1, 4],
  d: [(local) => local.getUTCDate(), 31],
  D: [(local) => dayOf(local) - epochDayOf(local.getUTCFullYear(), 1, 1) + 1, 366],
  e: [(local) => local.getUTCDay() + 1, 7],
  H: [(local) => local.getUTCHours(), 23],
  k: [(local) => local.getUTCHours() || 24, 24],
  K: [(local) => local.getUTCHours() % 12, 11],
  h: [(local) => local.getUTCHours() % 12 || 12, 12],
  m: [(local) => local.getUTCMinutes(), 59],
  s: [(local) => local.getUTCSeconds(), 59],
  n: [(local) => local.getUTCMilliseconds() * 1_000_000, 999_999_999],
  A: [(local) => floorModulo(local.getTime(), DAY_MS), DAY_MS - 1],
}
const SYNONYMS: Readonly<Record<string, string>> = { u: 'y', L: 'M', q: 'Q', c: 'e' }

function numberPart(letter: string, width: number): Part {
  const [valueOf_, maximum] = NUMBERS[letter] as (typeof NUMBERS)[string]
  const isShortYear = letter === 'y' && width === 2
  return {
    syntax: width === 1 ? `\\d{1,${String(maximum).length}}` : `\\d{${width}}`,
    print: ({ local }) => String(isShortYear ? valueOf_(local) % 100 : valueOf_(local)).padStart(width, '0'),
    read(text, found) {
      if (Number(text) > maximum)
        throw new EvaluationError(`${text} is out of range for ${letter.repeat(width)}`)
      found[letter] = Number(text) + (isShortYear ? 2_000 : 0)
      return undefined
    },
  }
}

function namePart(letter: string, names: readonly string[], indexOf: (local: Date) => number): Part {
  return {
    syntax: names.join('|'),
    print: ({ local }) => names[indexOf(local)] as string,
    read(text, found) {
      found[letter] = names.findIndex((name) => name.toLowerCase() === text.toLowerCase()) + 1
      return undefined
    },
  }
}

function offsetPart(
  separator: string,
  options: { readonly zero?: string; readonly hasShortForm?: boolean },
): Part {
  return {
    syntax: 'Z|[+-]\\d\\d(?::?\\d\\d)?',
    print({ zone, epochMs }) {
      const minutes = Math.trunc(zone.offsetMsAt(epochMs) / 60_000)
      if (minutes === 0 && options.zero !== undefined) return options.zero
      const parts = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60].map((part) =>
        String(part).padStart(2, '0'),
      )
      return (
        (minutes < 0 ? '-' : '+') +
        parts.slice(0, options.hasShortForm && minutes % 60 === 0 ? 1 : 2).join(separator)
      )
    },
    read: (text) => timeZone(text.toUpperCase()),
  }
}

/** As in Java, a name such as PST stands for a region, whose offset depends on the date. */
const REGIONS: Readonly<Record<string, string>> = {
  PT: 'America/Los_Angeles',
  MT: 'America/Denver',
  CT: 'America/Chicago',
  ET: 'America/New_York',
}

function zonePart(print: Part['print']): Part {
  const read = (text: string): TimeZone =>
    timeZone(/^[PMCE][SD]T$/.test(text) ? (REGIONS[`${text[0]}T`] as string) : text.replace(/^CEST$/, 'CET'))
  return { syntax: '[A-Z][\\w/]*(?:[+-][\\d:]+)?|[+-][\\d:]+', print, read }
}

function fractionPart(width: number): Part {
  return {
    syntax: `\\d{${width}}`,
    print: ({ local }) =>
      String(local.getUTCMilliseconds()).padStart(3, '0').padEnd(width, '0').slice(0, width),
    read(text, found) {
      found.n = Number(text.padEnd(9, '0'))
      return undefined
    },
  }
}

function partOf(letter: string, width: number): Part {
  const sized = (names: readonly string[]): readonly string[] =>
    width === 4 ? names : names.map((name) => name.slice(0, width === 5 ? 1 : 3))
  if (letter === 'M' && width > 2) return namePart(letter, sized(MONTHS), (local) => local.getUTCMonth())
  if (letter === 'E' || (letter === 'e' && width > 2))
    return namePart('e', sized(WEEKDAYS), (local) => local.getUTCDay())
  if (letter in NUMBERS) return numberPart(letter, width)
  if (letter === 'S' && width <= 9) return fractionPart(width)
  if (letter === 'a') return namePart(letter, ['AM', 'PM'], (local) => Number(local.getUTCHours() >= 12))
  if (letter === 'G') return namePart(letter, ['AD'], () => 0)
  if (letter === 'X' || letter === 'x')
    return offsetPart(width % 2 === 1 ? ':' : '', {
      hasShortForm: width === 1,
      ...(letter === 'X' && { zero: 'Z' }),
    })
  if (letter === 'Z') return width === 5 ? offsetPart(':', { zero: 'Z' }) : offsetPart('', {})
  if (letter === 'V') return zonePart(({ zone }) => zone.id)
  if (letter === 'z')
    return zonePart(({ zone, epochMs }) => zone.nameAt(epochMs, width > 3 ? 'long' : 'short'))
  const hint = letter === 'Y' ? '. For the year, use yyyy' : ''
  throw new EvaluationError(`The pattern letters ${letter.repeat(width)} are not supported${hint}`)
}

function localMsOf(found: Found): number {
  const { y = 1970, M = 1, d = 1, D, a, m = 0, s = 0, n = 0, A } = found
  // As in Java, the 31st of a shorter month is its last day.
  const day = [d, 30, 29, 28]
    .map((last) => epochDayOf(y, M, Math.min(d, last)))
    .find((candidate) => !Number.isNaN(candidate))
  const hours =
    found.H ?? (found.k === undefined ? ((found.h ?? found.K ?? 0) % 12) + (a === 2 ? 12 : 0) : found.k % 24)
  const timeMs = A ?? ((hours * 60 + m) * 60 + s) * 1_000 + Math.floor(n / 1_000_000)
  return (D === undefined ? (day ?? Number.NaN) : epochDayOf(y, 1, 1) + D - 1) * DAY_MS + timeMs
}

export class TimePattern {
  readonly #text: string
  readonly #parts: Part[] = []
  readonly #regex: RegExp
  readonly hasDate: boolean
  readonly hasTime: boolean

  constructor(text: string) {
    if (text.length > PATTERN_LENGTH_MAX)
      throw new EvaluationError(`A time pattern has at most ${PATTERN_LENGTH_MAX} characters`)
    let [source, letters] = ['', '']
    for (const [token, letter, quoted] of text.matchAll(/([a-zA-Z])\1*|'((?:[^']|'')*)'|./gs)) {
      // Brackets enclose what may be absent from the input.
      if (token === '[' || token === ']') {
        source += token === '[' ? '(?:' : ')?'
        continue
      }
      if (token === "'") throw new EvaluationError(`The pattern ${excerpt(text)} has an unclosed quote`)
      const literal = quoted === undefined ? token : quoted.replaceAll("''", "'") || "'"
      const part = letter
        ? partOf(SYNONYMS[letter] ?? letter, token.length)
        : { syntax: literal.replace(/[^\w\s]/g, '\\$&'), print: () => literal }
      // A lookahead and a reference to it match without backtracking, which adjacent fields could otherwise make exponential.
      source += `(?=(${part.syntax}))\\${this.#parts.push(part)}`
      letters += letter ?? ''
    }
    this.#text = text
    this.#regex = new RegExp(`^${source}$`, 'i')
    this.hasDate = /[yuMLdDEQ]/.test(letters)
    this.hasTime = /[HkKhmsSnAa]/.test(letters)
  }

  print(epochMs: number, zone: TimeZone): string {
    if (Number.isNaN(new Date(epochMs).getTime()))
      throw new EvaluationError(`The timestamp ${epochMs} is out of range`)
    const moment = { epochMs, zone, local: new Date(epochMs + zone.offsetMsAt(epochMs)) }
    return this.#parts.map((part) => part.print(moment)).join('')
  }

  /** Missing fields are those of the start of 1970. A zone in the text overrides `zone`. */
  parse(text: string, zone: TimeZone): number {
    const match = this.#regex.exec(text)
    const found: Found = {}
    let foundZone = zone
    for (const [index, part] of this.#parts.entries()) {
      const field = match?.[index + 1]
      if (field !== undefined) foundZone = part.read?.(field, found) ?? foundZone
    }
    const localMs = match === null ? Number.NaN : localMsOf(found)
    if (Number.isNaN(localMs))
      throw new EvaluationError(`${excerpt(text)} does not match the pattern ${excerpt(this.#text)}`)
    return instantOf(localMs, foundZone)
  }
}
