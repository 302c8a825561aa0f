/** Prints and parses times with Java's patterns, in English. `date-dialects.ts` says what each letter means. */

import { excerpt, messageOf } from '../../../common/errors.ts'
import type { Found } from './date-fields.ts'
import { instantOf, TimeError, type TimeZone, timeZone, UTC } from './time-zone.ts'
import { javaZone } from './zone-names.ts'

export interface Moment {
  readonly epochMs: number
  readonly zone: TimeZone
  /** Its UTC fields are the local time. */
  readonly local: Date
}

/** A run of one letter, or literal text. */
export interface Part {
  /** A regular expression without capturing groups. */
  readonly syntax: string
  /** Set for a number: the digits that a number directly before it must leave. It is 0 if their count varies. */
  readonly fixedDigits?: number
  /** It replaces `syntax` if another number follows directly. */
  readonly abuttingSyntax?: string
  readonly isPrintOnly?: boolean
  print(moment: Moment): string
  read?(text: string, found: Found): void
}

export interface Dialect {
  /** A letter returns undefined for a width that it does not have. */
  readonly letters: Readonly<Record<string, (width: number) => Part | undefined>>
  /** The message for other letters. */
  unsupported(letters: string): string
  isInJava?(token: string): boolean
  /** Whether brackets enclose what may be absent from the input. */
  readonly hasSections: boolean
  /** Whether parsing ignores text after the pattern. */
  readonly isLenient: boolean
  /** Decides what a field that is out of range means. NaN refuses the text. */
  localMsOf(fields: Found['fields']): number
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

type Item = Part | '[' | ']'

/** The digits that the numbers directly after a position need. */
function digitsAfter(items: readonly Item[], index: number): number {
  const next = items[index + 1]
  const digits = typeof next === 'object' ? (next.fixedDigits ?? 0) : 0
  return digits === 0 ? 0 : digits + digitsAfter(items, index + 1)
}

/** Each part and each section is a group, in their order. */
function sourceOf(items: readonly Item[], { isLenient }: Dialect): string {
  const sections: number[] = []
  let group = 0
  // A lookahead and a reference to it match without backtracking, which Java does not do either, and which could be exponential.
  const close = (): string => `)?))\\${sections.pop()}`
  const sources = items.map((item, index) => {
    if (item === ']') return close()
    group++
    if (item === '[') {
      sections.push(group)
      return '(?=((?:'
    }

    const reserved = item.fixedDigits === undefined ? 0 : digitsAfter(items, index)
    if (isLenient) return `(${(reserved > 0 && item.abuttingSyntax) || item.syntax})`
    return `(?=(${item.syntax})\\d{${reserved}})\\${group}`
  })

  while (sections.length > 0) sources.push(close())
  return sources.join('')
}

/** Every method throws a `TimeError` for what it refuses. */
export class DatePattern {
  readonly #text: string
  readonly #dialect: Dialect
  readonly #parts: { readonly part: Part; readonly group: number }[]
  readonly #regex: RegExp
  readonly #printOnly: string | undefined
  readonly hasDate: boolean
  readonly hasTime: boolean
  /** Letters such as `ddd`, which Java refuses. Release 0.1.0 did not, so they still work. */
  readonly invalidInJava: string | undefined

  constructor(text: string, dialect: Dialect) {
    const tokens = [...text.matchAll(TOKEN)]
    let depth = 0
    const items = tokens.map((token): Item => {
      const [bracket] = token
      if (!dialect.hasSections || (bracket !== '[' && bracket !== ']')) return partOf(token, text, dialect)
      depth += bracket === '[' ? 1 : -1
      if (depth < 0) throw new TimeError(`The pattern ${excerpt(text)} has a ] without a [`)
      return bracket
    })

    this.#text = text
    this.#dialect = dialect
    this.#parts = items
      .filter((item) => item !== ']')
      .flatMap((part, index) => (typeof part === 'string' ? [] : { part, group: index + 1 }))
    const source = sourceOf(items, dialect)
    this.#regex = dialect.isLenient ? new RegExp(`^${source}`) : new RegExp(`^${source}$`, 'i')
    this.#printOnly = tokens.find((_, index) => (items[index] as Part).isPrintOnly)?.[0]

    const letters = tokens.map(([, letter = '']) => letter).join('')
    this.hasDate = /[yuYMLwWdDEQ]/.test(letters)
    this.hasTime = /[HkKhmsSnNAa]/.test(letters)
    this.invalidInJava = tokens.find(([token]) => dialect.isInJava?.(token) === false)?.[0]
  }

  checkParsable(): void {
    if (this.#printOnly === undefined) return
    const advice = this.#printOnly.startsWith('Y') ? '. For the year, use yyyy' : ''
    throw new TimeError(`The pattern letters ${this.#printOnly} can be printed, but not parsed${advice}`)
  }

  print(epochMs: number, zone = UTC): string {
    if (Number.isNaN(new Date(epochMs).getTime()))
      throw new TimeError(`The timestamp ${epochMs} is out of range`)
    const moment = { epochMs, zone, local: new Date(epochMs + zone.offsetMsAt(epochMs)) }
    return this.#parts.map(({ part }) => part.print(moment)).join('')
  }

  /** Missing fields are those of the start of 1970. A zone in the text overrides `zone`. Only SimpleDateFormat needs `nowMs`. */
  parse(text: string, zone = UTC, nowMs = 0): number {
    this.checkParsable()
    const match = this.#regex.exec(text)
    const found: Found = { fields: {}, zones: [], regions: [], nowMs }
    for (const { part, group } of this.#parts) {
      const field = match?.[group]
      if (field !== undefined) part.read?.(field, found)
    }

    const { isLenient, localMsOf } = this.#dialect
    const localMs = localMsOf(found.fields)
    if (match === null || Number.isNaN(localMs))
      throw new TimeError(`${excerpt(text)} does not match the pattern ${excerpt(this.#text)}`)

    // An offset decides a repeated hour, and the meaning of an ambiguous name.
    const { zones, regions } = found
    const [region] = zones.length > 0 ? [] : regions.map(javaZone)
    const epochMs = instantOf(localMs, zones.at(-1) ?? region ?? zone)
    const differs = (other: TimeZone): boolean =>
      epochMs + other.offsetMsAt(epochMs) !== localMs && instantOf(localMs, other) !== epochMs
    if (!isLenient && [...zones, ...regions.map(timeZone)].some(differs))
      throw new TimeError(`The zones in ${excerpt(text)} differ`)
    return epochMs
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
