/** Parses Java's regular expressions. It refuses what cannot be matched in linear time. */
import {
  type Boundary,
  boundaryOf,
  type CharacterSet,
  dotOf,
  escapedSet,
  type Flags,
  not,
  posixSet,
  propertySet,
  rangeOf,
} from './characters.ts'

/** An invalid or unsupported pattern or replacement. */
export class RegexError extends SyntaxError {
  override readonly name = 'RegexError'
}

export interface Repetition {
  readonly kind: 'repeat'
  readonly body: Node
  readonly min: number
  readonly max: number
  readonly isLazy: boolean
}

export type Node =
  | { readonly kind: 'character'; readonly has: CharacterSet; readonly literal?: string | undefined }
  | { readonly kind: 'boundary'; readonly holds: Boundary }
  | { readonly kind: 'sequence' | 'choice'; readonly parts: readonly Node[] }
  | { readonly kind: 'group'; readonly index: number; readonly body: Node }
  | Repetition

const NESTING_MAX = 100
const CONTROLS = new Map(Object.entries({ a: 7, t: 9, n: 10, f: 12, r: 13, e: 27 }))
const SYMBOL_COUNTS: Readonly<Record<string, string>> = { '?': '0,1', '*': '0,', '+': '1,' }

function unsupported(what: string): never {
  throw new RegexError(`${what} is not supported`)
}

function consumesText(node: Node): boolean {
  if ('parts' in node) return node.parts.some(consumesText)
  if (node.kind === 'repeat' && node.max === 0) return false
  return node.kind === 'character' || ('body' in node && consumesText(node.body))
}

/** Rewrites what is between `\Q` and `\E` as escapes. */
function withoutQuotations(pattern: string): string {
  return pattern.replace(/\\Q(.*?)(?:\\E|$)|\\./gs, (whole, quoted?: string) =>
    quoted === undefined
      ? whole
      : quoted.replace(/./gsu, (one) => `\\x{${one.codePointAt(0)?.toString(16)}}`),
  )
}

export class Parser {
  groupCount = 0
  readonly groupNames = new Map<string, number>()
  /** Such as `[:digit:]`, which release 0.1.0 read as RE2 does. Java takes it for a list of characters. */
  posixClass: string | null = null
  readonly #text: string
  #at = 0
  #flags: Flags = ''
  #depth = 0
  readonly #isRe2: boolean

  /** With `isRe2`, a class has neither inner classes nor intersections, and an octal escape needs no leading zero. */
  constructor(pattern: string, isRe2 = false) {
    this.#isRe2 = isRe2
    this.#text = withoutQuotations(pattern)
  }

  parse(): Node {
    const node = this.#choice()
    if (this.#at < this.#text.length) throw new RegexError('a closing parenthesis has no opening one')
    return node
  }

  /** Consumes what the sticky `syntax` matches here. */
  #read(syntax: RegExp): RegExpExecArray | null {
    syntax.lastIndex = this.#at
    const match = syntax.exec(this.#text)
    if (match !== null) this.#at = syntax.lastIndex
    return match
  }

  /** Like `#read`, after the spaces and comments that the flag x allows. */
  #accept(syntax: RegExp): RegExpExecArray | null {
    if (this.#flags.includes('x')) this.#read(/(?:[ \t-\r]|#[^\n\r]*)*/y)
    return this.#read(syntax)
  }

  #nested<Result>(parse: () => Result): Result {
    if (++this.#depth > NESTING_MAX) unsupported(`nesting deeper than ${NESTING_MAX} levels`)
    const result = parse()
    this.#depth--
    return result
  }

  #choice(): Node {
    const parts = [this.#sequence()]
    while (this.#accept(/\|/y)) parts.push(this.#sequence())
    return parts.length === 1 ? (parts[0] as Node) : { kind: 'choice', parts }
  }

  #sequence(): Node {
    const parts: Node[] = []
    while (!this.#accept(/(?=[|)]|$)/y)) {
      const flags = this.#read(/\(\?([imsduxU]*)(?:-([imsduxU]*))?\)/y)
      if (flags === null) parts.push(this.#repeated(this.#atom()))
      else this.#setFlags(flags)
    }
    return { kind: 'sequence', parts }
  }

  #setFlags([, on = '', off = '']: RegExpExecArray): void {
    const removed = off.replace('U', 'Uu')
    const flags = new Set(this.#flags + on.replace('U', 'Uu'))
    this.#flags = [...flags].filter((flag) => !removed.includes(flag)).join('')
  }

  #repeated(body: Node): Node {
    const [symbol, counts] = this.#accept(/[?*+]|\{(\d+(?:,\d*)?)\}/y) ?? []
    if (symbol === undefined) return body
    const [least, most = least] = (counts ?? (SYMBOL_COUNTS[symbol] as string)).split(',')
    const min = Number(least)
    const max = most === '' ? Number.POSITIVE_INFINITY : Number(most)
    if (max < min) throw new RegexError(`the repetition ${symbol} ends before it starts`)
    // Java sets such a group or does not, depending on how it optimizes the pattern.
    if (max > 1 && body.kind === 'group' && !consumesText(body))
      unsupported('repeating a group without characters')

    const [mode] = this.#accept(/[?+]/y) ?? []
    const repetition: Node = { kind: 'repeat', body, min, max, isLazy: mode === '?' }
    if (mode !== '+') return repetition
    if (body.kind !== 'character' || most !== '') unsupported('a possessive group or bounded repetition')

    // It gives nothing back, so it ends only where it cannot go on.
    const holds: Boundary = (text, at) => at === text.length || !body.has(text.codePointAt(at) as number)
    return { kind: 'sequence', parts: [repetition, { kind: 'boundary', holds }] }
  }

  #atom(): Node {
    if (this.#read(/\(/y)) return this.#nested(() => this.#group())
    if (this.#read(/\./y)) return { kind: 'character', has: dotOf(this.#flags) }
    if (this.#read(/[?*+]|\{\d+(?:,\d*)?\}/y)) throw new RegexError('a repetition has nothing to repeat')
    if (this.#flags.includes('x') && this.#read(/\{/y)) unsupported('a space in a repetition')
    if (this.#read(this.#isRe2 ? /\\(?:[1-9](?![0-7])|k)/y : /\\[1-9k]/y)) unsupported('a backreference')

    const [symbol] = this.#read(/[$^]|\\[AzZB]|\\b(?!\{g)/y) ?? []
    if (symbol !== undefined)
      return { kind: 'boundary', holds: boundaryOf(symbol.slice(-1), this.#flags) as Boundary }

    const set = this.#set()
    if (set !== undefined) return { kind: 'character', has: set }
    const codePoint = this.#character()
    const literal = this.#flags.includes('i') || codePoint > 0xff ? undefined : String.fromCharCode(codePoint)
    return { kind: 'character', has: rangeOf(codePoint, codePoint, this.#flags), literal }
  }

  #group(): Node {
    const outerFlags = this.#flags
    const flags = this.#read(/\?([imsduxU]*)(?:-([imsduxU]*))?:/y)
    const [, name] = flags === null ? (this.#read(/\?P?<(\w+)>/y) ?? []) : []
    if (flags !== null) this.#setFlags(flags)
    else if (name === undefined && this.#read(/\?(?:<?[=!]|>)/y))
      unsupported('lookahead, lookbehind or an atomic group')

    const index = flags === null ? ++this.groupCount : null
    if (name !== undefined) {
      if (this.groupNames.has(name)) throw new RegexError(`two groups have the name ${name}`)
      this.groupNames.set(name, this.groupCount)
    }

    const body = this.#choice()
    if (!this.#accept(/\)/y)) throw new RegexError('a group is not closed')
    this.#flags = outerFlags
    return index === null ? { kind: 'sequence', parts: [body] } : { kind: 'group', index, body }
  }

  /** A class in brackets, or an escape that stands for one. */
  #set(): CharacterSet | undefined {
    if (this.#read(/\[/y)) return this.#nested(() => this.#bracketed())
    const [, letter] = this.#read(/\\([dswhvDSWHV])/y) ?? []
    if (letter !== undefined) return escapedSet(letter, this.#flags)

    const [written, sign, long, short] = this.#read(/\\([pP])(?:\{([^}]*)\}|(\w))/y) ?? []
    if (written === undefined) return undefined
    if (this.#isRe2 && long === 'Any') return () => sign === 'p'
    const set = propertySet(long ?? short ?? '', this.#flags) ?? unsupported(`the property ${written}`)
    return sign === 'P' ? not(set) : set
  }

  #bracketed(): CharacterSet {
    const isNegated = this.#read(/\^/y) !== null
    const operands = [this.#isRe2 ? this.#re2Union() : this.#union(true)]
    while (this.#accept(/&&/y)) operands.push(this.#union(false))
    this.#read(/\]/y)
    return (codePoint) => operands.every((has) => has(codePoint)) !== isNegated
  }

  /** A bracket at the start of a class is a character. */
  #union(isFirst: boolean): CharacterSet {
    const members: CharacterSet[] = []
    while (!this.#accept(isFirst && members.length === 0 ? /(?=&&)/y : /(?=&&|\])/y)) {
      if (this.#at === this.#text.length) throw new RegexError('a character class is not closed')
      // Java ends the operand there, or does not, depending on its version.
      if (!isFirst && this.#read(/&/y)) unsupported('an unescaped & after &&')
      members.push(this.#posix() ?? this.#set() ?? this.#range())
    }
    if (members.length === 0) unsupported('&& without a set on each side')
    return (codePoint) => members.some((has) => has(codePoint))
  }

  #re2Union(): CharacterSet {
    const members: CharacterSet[] = []
    do {
      if (this.#at === this.#text.length) throw new RegexError('a character class is not closed')
      members.push(this.#posix() ?? (this.#text[this.#at] === '[' ? undefined : this.#set()) ?? this.#range())
    } while (this.#text[this.#at] !== ']')
    return (codePoint) => members.some((has) => has(codePoint))
  }

  #posix(): CharacterSet | undefined {
    const [written, negation, name = ''] = this.#read(/\[:(\^?)([a-z]{4,6}):\]/y) ?? []
    if (written === undefined) return undefined
    this.posixClass = written
    const set = posixSet(name, this.#flags) ?? unsupported(written)
    return negation ? not(set) : set
  }

  #range(): CharacterSet {
    const first = this.#character()
    const isRange = this.#accept(/-(?![[\]]|$)/y) !== null
    if (isRange) this.#accept(/(?:)/y)
    const last = isRange ? this.#character() : first
    if (last < first) throw new RegexError('a range of characters ends before it starts')
    return rangeOf(first, last, this.#flags)
  }

  #character(): number {
    const [, plain, escaped] = this.#read(/([^\\])|\\([^\da-zA-Z])/uy) ?? []
    const literal = plain ?? escaped
    if (literal !== undefined) return literal.codePointAt(0) as number

    const [, high, low] = this.#read(/\\u([dD][89abAB][\da-fA-F]{2})\\u([dD][c-fC-F][\da-fA-F]{2})/y) ?? []
    if (high !== undefined)
      return String.fromCharCode(Number(`0x${high}`), Number(`0x${low}`)).codePointAt(0) ?? 0

    const [hex] =
      this.#read(/\\(?:x[\da-fA-F]{2}|u[\da-fA-F]{4}|x\{0*(?:10|[\da-fA-F])?[\da-fA-F]{1,4}\})/y) ?? []
    if (hex !== undefined) return Number.parseInt(hex.slice(2).replace('{', ''), 16)
    const [, octal] = this.#read(this.#isRe2 ? /\\([0-7]{1,3})/y : /\\0([0-3][0-7]{2}|[0-7]{1,2})/y) ?? []
    if (octal !== undefined) return Number.parseInt(octal, 8)
    const [, control] = this.#read(/\\c([!-~])/y) ?? []
    if (control !== undefined) return control.charCodeAt(0) ^ 64

    const [written = '', letter = ''] = this.#read(/\\?(.?)/y) ?? []
    return CONTROLS.get(letter) ?? unsupported(`the escape ${written}`)
  }
}
