/**
 * Java's regular expressions, for the statements and configs that are written for Java products. Neither JavaScript's engine nor RE2
 * can stand in: they read `$`, `\b`, `[a&&b]` and empty iterations differently, and JavaScript's can take exponential time.
 */
import { type Node, Parser, RegexError } from './parser.ts'
import { Program } from './program.ts'
import { type Bounds, type Meter, Search } from './search.ts'

export { type Bounds, type Meter, RegexError }

/** For the meter, of the text that `replace` builds. */
const CHARACTERS_PER_STEP = 8

/** Literal text, and the numbers of groups. */
type Replacement = readonly (string | number)[]

/** Null for a group that took no part in the match. */
export function groupOf(text: string, match: Bounds, group: number): string | null {
  const start = match[2 * group] as number
  return start < 0 ? null : text.slice(start, match[2 * group + 1])
}

function parse(pattern: string, toleratesRe2: boolean): { parser: Parser; root: Node } {
  let refusal: unknown
  for (const isRe2 of toleratesRe2 ? [false, true] : [false])
    try {
      const parser = new Parser(pattern, isRe2)
      return { parser, root: parser.parse() }
    } catch (error) {
      refusal ??= error
    }
  throw refusal
}

export class JavaRegex {
  readonly groupCount: number
  /** A measure of what compiling it has cost. */
  readonly size: number
  /** See `Parser`. */
  readonly posixClass: string | null
  readonly #groupNames: ReadonlyMap<string, number>
  readonly #program: Program
  #lastReplacement = { written: '', parsed: [] as Replacement }

  /**
   * Throws a `RegexError` for a pattern that is invalid, or has lookaround or backreferences. With `toleratesRe2`, one that only
   * RE2 accepts, such as `[^[]`, keeps the meaning that it had in release 0.1.0.
   */
  constructor(pattern: string, { toleratesRe2 = false } = {}) {
    const { parser, root } = parse(pattern, toleratesRe2)
    this.#program = new Program(root)
    this.#groupNames = parser.groupNames
    this.groupCount = parser.groupCount
    this.posixClass = parser.posixClass
    this.size = pattern.length + this.#program.size
  }

  /** Whether the whole text matches. */
  matches(text: string): boolean {
    return this.search(text).matchesAll()
  }

  search(text: string, meter?: Meter): Search {
    return new Search(this.#program, this.groupCount, text, meter)
  }

  /** `$1` and `${name}` stand for groups, and a backslash escapes the next character. Throws a `RegexError`. */
  parseReplacement(written: string): Replacement {
    return [...written.matchAll(/\\(.)|\$(\d+)|\$\{(\w+)\}|([^\\$]+)|./gs)].flatMap(
      ([token, escaped, digits, name, plain]): Replacement => {
        const literal = escaped ?? plain
        if (literal !== undefined) return [literal]
        if (token.length === 1) throw new RegexError(`for a ${token} in the replacement, write \\${token}`)

        // A further digit belongs to the number as long as there is such a group.
        let length = 1
        while (digits?.[length] && Number(digits.slice(0, length + 1)) <= this.groupCount) length++
        const group =
          digits === undefined ? this.#groupNames.get(name ?? '') : Number(digits.slice(0, length))
        if (group === undefined || group > this.groupCount)
          throw new RegexError(`the replacement has ${token}, but there is no such group`)
        return [group, digits?.slice(length) ?? '']
      },
    )
  }

  /** Replaces at most `limit` matches. As in Java, an invalid replacement fails only if there is a match. */
  replace(text: string, written: string, limit: number, meter?: Meter): string {
    const search = this.search(text, meter)
    let result = ''
    let end = 0
    for (let count = 0; count < limit; count++) {
      const match = search.next()
      if (match === null) break
      const replacement = this.#replacementOf(written)
      const lengthBefore = result.length
      result += text.slice(end, match[0])
      for (const part of replacement)
        result += typeof part === 'string' ? part : (groupOf(text, match, part) ?? '')
      end = match[1] as number
      meter?.(replacement.length + (result.length - lengthBefore) / CHARACTERS_PER_STEP)
    }
    return result + text.slice(end)
  }

  #replacementOf(written: string): Replacement {
    if (this.#lastReplacement.written !== written)
      this.#lastReplacement = { written, parsed: this.parseReplacement(written) }
    return this.#lastReplacement.parsed
  }
}
