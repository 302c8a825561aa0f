/** The parser's position in the tokens of one statement. */

import { excerpt } from '../../../common/errors.ts'
import { SqlError } from '../errors.ts'
import { NESTING_MAX } from '../limits.ts'
import type { SqlType } from '../types/sql-types.ts'
import { positionOf, type Token, tokenize } from './lexer.ts'
import { RESERVED_WORDS } from './reserved-words.ts'

const UNITS_MS = { MILLISECOND: 1, SECOND: 1_000, MINUTE: 60_000, HOUR: 3_600_000, DAY: 86_400_000 }

/** The length of a unit such as `SECOND` or `SECONDS`. */
export function unitMs(word: string): number | undefined {
  return Object.entries(UNITS_MS).find(([unit]) => word === unit || word === `${unit}S`)?.[1]
}

export class Cursor {
  readonly customTypes: ReadonlyMap<string, SqlType>
  /** The parameters of the enclosing lambdas. */
  readonly variables: string[] = []
  readonly #text: string
  readonly #tokens: readonly Token[]
  #index = 0
  #depth = 0

  constructor(text: string, customTypes: ReadonlyMap<string, SqlType> = new Map()) {
    this.#text = text
    this.#tokens = tokenize(text)
    this.customTypes = customTypes
  }

  peek(ahead = 0): Token {
    return this.#tokens[Math.min(this.#index + ahead, this.#tokens.length - 1)] as Token
  }

  next(): Token {
    const token = this.peek()
    this.#index++
    return token
  }

  /** The token as it was written. */
  sourceOf({ start, end }: Token): string {
    return this.#text.slice(start, end)
  }

  isAt(ahead: number, text: string): boolean {
    const token = this.peek(ahead)
    return token.text === text && (token.kind === 'word' || token.kind === 'symbol')
  }

  /** `phrase` is keywords and symbols, separated by spaces. */
  sees(phrase: string): boolean {
    return phrase.split(' ').every((text, ahead) => this.isAt(ahead, text))
  }

  accept(phrase: string): boolean {
    if (!this.sees(phrase)) return false
    this.#index += phrase.split(' ').length
    return true
  }

  acceptOne<Phrase extends string>(...phrases: Phrase[]): Phrase | null {
    return phrases.find((phrase) => this.accept(phrase)) ?? null
  }

  expect<Phrase extends string>(...phrases: Phrase[]): Phrase {
    return this.acceptOne(...phrases) ?? this.fail(phrases.join(' or '))
  }

  fail(expected: string): never {
    const token = this.peek()
    if (token.kind === 'variable') throw this.error(`variable ${this.sourceOf(token)} is not defined`)
    throw this.error(
      `expected ${expected}, but found ${token.kind === 'end' ? 'the end' : excerpt(this.sourceOf(token))}`,
    )
  }

  error(problem: string, token = this.peek()): SqlError {
    return new SqlError(`Syntax error at ${positionOf(this.#text, token.start)}: ${problem}`)
  }

  seesName(ahead = 0): boolean {
    const { kind, text } = this.peek(ahead)
    return kind === 'name' || (kind === 'word' && !RESERVED_WORDS.has(text))
  }

  name(): string {
    const { kind, text } = this.peek()
    if (this.seesName() && text !== '') return this.next().text
    if (kind === 'word') throw this.error(`${text} is a reserved word; write \`${text}\` to use it as a name`)
    return this.fail('a name')
  }

  string(): string {
    return this.peek().kind === 'string' ? this.next().text : this.fail('a string in single quotes')
  }

  integer(): number {
    const { kind, text } = this.peek()
    return kind === 'number' && /^\d{1,15}$/.test(text) ? Number(this.next().text) : this.fail('an integer')
  }

  durationMs(): number {
    const count = this.integer()
    const ms = unitMs(this.peek().text) ?? this.fail('MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS')
    if (count * ms > Number.MAX_SAFE_INTEGER / 8) throw this.error('the duration is too long')
    this.next()
    return count * ms
  }

  /** One or more items, separated by commas. */
  list<Item>(parse: () => Item): Item[] {
    const items = [parse()]
    while (this.accept(',')) items.push(parse())
    return items
  }

  /** Any number of items, and then `closer`. */
  listUntil<Item>(closer: string, parse: () => Item): Item[] {
    const items = this.sees(closer) ? [] : this.list(parse)
    if (!this.accept(closer)) this.fail(`a comma or ${closer}`)
    return items
  }

  /** Everything that walks the tree recurses, so its depth is limited here. */
  nested<Result>(parse: () => Result): Result {
    return this.scoped(() => {
      this.deepen()
      return parse()
    })
  }

  scoped<Result>(parse: () => Result): Result {
    const depth = this.#depth
    const result = parse()
    this.#depth = depth
    return result
  }

  /** For a loop that wraps its result in another node. Lasts until the enclosing `scoped` ends. */
  deepen(): void {
    if (++this.#depth > NESTING_MAX)
      throw this.error(`the statement is nested more than ${NESTING_MAX} levels deep`)
  }
}
