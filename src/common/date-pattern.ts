/** Prints and parses times with Java's patterns, in English. `date-dialects.ts` says what each letter means. */
import { excerpt, messageOf } from './errors.ts'
import { DAY_MS, epochDayOf, instantOf, TimeError, type TimeZone, UTC } from './time-zone.ts'

export interface Moment {
  readonly epochMs: number
  readonly zone: TimeZone
  /** Its UTC fields are the local time. */
  readonly local: Date
}

/** What parsing has found. */
export interface Found {
  /** By the letter of DateTimeFormatter. */
  readonly fields: Partial<Record<string, number>>
  zone: TimeZone
  /** Decides the century of a year of two digits. */
  readonly nowMs: number
}

/** A run of one letter, or literal text. */
export interface Part {
  /** A regular expression without capturing groups. */
  readonly syntax: string
  /** Set for a number. It replaces `syntax` if another number follows directly. */
  readonly abuttingSyntax?: string
  print(moment: Moment): string
  read?(text: string, found: Found): void
}

export interface Dialect {
  /** A letter returns undefined for a width that it does not have. */
  readonly letters: Readonly<Record<string, (width: number) => Part | undefined>>
  /** The message for other letters. */
  unsupported(letters: string): string
  /** Whether brackets enclose what may be absent from the input. */
  readonly hasSections: boolean
  /** Whether parsing ignores text after the pattern, and carries a field's overflow into the next. */
  readonly isLenient: boolean
  /** What a quote without its partner stands for. Null refuses the pattern. */
  readonly unclosedQuote: string | null
}

const TOKEN = /([a-zA-Z])\1*|'((?:[^']|'')*)'|./gs

function literalPart(text: string): Part {
  return { syntax: text.replace(/[^\w\s]/g, '\\$&'), print: () => text }
}

function partOf([token, letter, quoted]: RegExpMatchArray, pattern: string, dialect: Dialect): Part {
  if (quoted !== undefined) return literalPart(quoted.replaceAll("''", "'") || "'")
  if (token === "'") {
    if (dialect.unclosedQuote !== null) return literalPart(dialect.unclosedQuote)
    throw new TimeError(`The pattern ${excerpt(pattern)} has an unclosed quote`)
  }
  if (letter === undefined) return literalPart(token)

  const part = dialect.letters[letter]?.(token.length)
  if (part === undefined) throw new TimeError(dialect.unsupported(token))
  return part
}

function epochDayFrom({ y = 1970, M = 1, d = 1, D }: Found['fields'], isLenient: boolean): number {
  if (D !== undefined) return epochDayOf(y, 1, 1) + D - 1
  if (isLenient) return new Date(0).setUTCFullYear(y, M - 1, d) / DAY_MS

  // As in Java, the 31st of a shorter month is its last day.
  const days = [d, 30, 29, 28].map((last) => epochDayOf(y, M, Math.min(d, last)))
  return days.find((day) => !Number.isNaN(day)) ?? Number.NaN
}

function timeOfDayMsFrom({ A, H, k, h, K = 0, a, m = 0, s = 0, n = 0 }: Found['fields']): number {
  if (A !== undefined) return A
  const hoursOfHalfDay = h === 12 ? 0 : (h ?? K)
  const hours = H ?? (k === undefined ? hoursOfHalfDay + (a === 2 ? 12 : 0) : k % 24)
  return ((hours * 60 + m) * 60 + s) * 1_000 + Math.floor(n / 1_000_000)
}

/** Every method throws a `TimeError` for what it refuses. */
export class DatePattern {
  readonly #text: string
  readonly #isLenient: boolean
  readonly #parts: Part[] = []
  readonly #regex: RegExp
  readonly hasDate: boolean
  readonly hasTime: boolean

  constructor(text: string, dialect: Dialect) {
    const tokens = [...text.matchAll(TOKEN)]
    const items = tokens.map((token) =>
      dialect.hasSections && /^[[\]]$/.test(token[0]) ? token[0] : partOf(token, text, dialect),
    )

    const sources = items.map((item, index) => {
      if (typeof item === 'string') return item === '[' ? '(?:' : ')?'
      const next = items[index + 1]
      const abuts = typeof next === 'object' && next.abuttingSyntax !== undefined
      const syntax = abuts ? (item.abuttingSyntax ?? item.syntax) : item.syntax
      const group = this.#parts.push(item)
      // A lookahead and a reference to it match without backtracking, which fields of varying width could make exponential.
      return dialect.isLenient ? `(${syntax})` : `(?=(${syntax}))\\${group}`
    })

    const letters = tokens.map(([, letter = '']) => letter).join('')
    this.#text = text
    this.#isLenient = dialect.isLenient
    this.#regex = dialect.isLenient
      ? new RegExp(`^${sources.join('')}`)
      : new RegExp(`^${sources.join('')}$`, 'i')
    this.hasDate = /[yuMLdDEQ]/.test(letters)
    this.hasTime = /[HkKhmsSnAa]/.test(letters)
  }

  print(epochMs: number, zone = UTC): string {
    if (Number.isNaN(new Date(epochMs).getTime()))
      throw new TimeError(`The timestamp ${epochMs} is out of range`)
    const moment = { epochMs, zone, local: new Date(epochMs + zone.offsetMsAt(epochMs)) }
    return this.#parts.map((part) => part.print(moment)).join('')
  }

  /** Missing fields are those of the start of 1970. A zone in the text overrides `zone`. Only SimpleDateFormat needs `nowMs`. */
  parse(text: string, zone = UTC, nowMs = 0): number {
    const match = this.#regex.exec(text)
    const found: Found = { fields: {}, zone, nowMs }
    for (const [index, part] of this.#parts.entries()) {
      const field = match?.[index + 1]
      if (field !== undefined) part.read?.(field, found)
    }

    const localMs = epochDayFrom(found.fields, this.#isLenient) * DAY_MS + timeOfDayMsFrom(found.fields)
    if (match === null || Number.isNaN(localMs))
      throw new TimeError(`${excerpt(text)} does not match the pattern ${excerpt(this.#text)}`)
    return instantOf(localMs, found.zone)
  }
}

/** For checking a config. */
export function datePatternProblem(text: string, dialect: Dialect): string | undefined {
  try {
    return void new DatePattern(text, dialect)
  } catch (error) {
    return messageOf(error)
  }
}
