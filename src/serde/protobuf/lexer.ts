/** Splits a .proto file into tokens, and converts its string literals. */
import { InvalidSchemaError } from '../schema.ts'
import { quote } from '../schema-text.ts'

export type TokenKind = 'identifier' | 'integer' | 'float' | 'string' | 'symbol' | 'end'

interface Token {
  readonly kind: TokenKind
  readonly text: string
  readonly offset: number
}

const TRIVIA = /\s+|\/\/.*|\/\*[\s\S]*?\*\//y
const TOKENS: readonly (readonly [TokenKind, RegExp])[] = [
  ['identifier', /[A-Za-z_]\w*/y],
  ['float', /(?:(?:\d+\.\d*|\.\d+)(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+)(?![\w.])/y],
  ['integer', /(?:0[xX][\da-fA-F]{1,32}|0[0-7]{0,32}|[1-9]\d{0,32})(?![\w.])/y],
  ['string', /"[^"\\\n]*(?:\\.[^"\\\n]*)*"|'[^'\\\n]*(?:\\.[^'\\\n]*)*'/y],
  ['symbol', /[{}[\]()<>=;,.:+-]|\/(?!\*)/y],
]
const ESCAPE =
  /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|u([\da-fA-F]{4})|U(00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|(.))/g
const CONTROLS: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

export class Lexer {
  readonly #text: string
  #token: Token

  constructor(text: string) {
    this.#text = text
    this.#token = this.#scan(0)
  }

  get kind(): TokenKind {
    return this.#token.kind
  }

  get text(): string {
    return this.#token.text
  }

  /** The text of the token after the current one. */
  peek(): string {
    return this.#scan(this.#token.offset + this.text.length).text
  }

  next(): string {
    const { text, offset } = this.#token
    this.#token = this.#scan(offset + text.length)
    return text
  }

  accept(text: string): boolean {
    if (this.text !== text) return false
    this.next()
    return true
  }

  expect(text: string): void {
    if (!this.accept(text)) throw this.unexpected(`"${text}"`)
  }

  identifier(): string {
    if (this.kind !== 'identifier') throw this.unexpected('a name')
    return this.next()
  }

  /** Such as `.google.protobuf.Timestamp`. */
  dottedName(): string {
    let name = this.accept('.') ? `.${this.identifier()}` : this.identifier()
    while (this.accept('.')) name += `.${this.identifier()}`
    return name
  }

  integer(): bigint {
    const sign = this.accept('-') ? -1n : 1n
    if (this.kind !== 'integer') throw this.unexpected('an integer')
    return sign * BigInt(this.next().replace(/^0(?=\d)/, '0o'))
  }

  /** Adjacent literals are joined. */
  bytes(): Buffer {
    if (this.kind !== 'string') throw this.unexpected('a string')
    const parts: Buffer[] = []
    while (this.kind === 'string') parts.push(unescapeBytes(this.next().slice(1, -1)))
    return Buffer.concat(parts)
  }

  unexpected(expected: string): InvalidSchemaError {
    return this.error(`expected ${expected}, but found ${this.kind === 'end' ? 'the end' : quote(this.text)}`)
  }

  error(reason: string, offset = this.#token.offset): InvalidSchemaError {
    const lines = this.#text.slice(0, offset).split('\n')
    const column = (lines.at(-1) as string).length + 1
    return new InvalidSchemaError(
      `Invalid Protobuf schema at line ${lines.length}, column ${column}: ${reason}`,
    )
  }

  #scan(start: number): Token {
    let offset = start
    for (TRIVIA.lastIndex = offset; TRIVIA.test(this.#text);) offset = TRIVIA.lastIndex
    if (offset >= this.#text.length) return { kind: 'end', text: '', offset }
    for (const [kind, pattern] of TOKENS) {
      pattern.lastIndex = offset
      if (pattern.test(this.#text)) return { kind, text: this.#text.slice(offset, pattern.lastIndex), offset }
    }
    throw this.error(`cannot read ${quote(this.#text.slice(offset, offset + 20))}`, offset)
  }
}

export function unescapeBytes(text: string): Buffer {
  const asLatin1 = (characters: string): string => Buffer.from(characters).toString('latin1')
  const unescaped = asLatin1(text).replace(ESCAPE, (_, octal, hex, short, long, other) => {
    if (other) return CONTROLS[other] ?? other
    if (octal || hex) return String.fromCharCode(Number.parseInt(octal ?? hex, octal ? 8 : 16))
    return asLatin1(String.fromCodePoint(Number.parseInt(short ?? long, 16)))
  })
  return Buffer.from(unescaped, 'latin1')
}

/** C's escapes, in which a descriptor holds the default of a bytes field. */
export function escapeBytes(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString('latin1')
    .replace(/[^ -~]|["'\\]/g, escapeCharacter)
}

export function stringLiteral(text: string): string {
  return `"${text.replace(/[^ -~\u0080-\uffff]|["\\]/g, escapeCharacter)}"`
}

function escapeCharacter(character: string): string {
  if ('"\'\\'.includes(character)) return `\\${character}`
  const letter = ['n', 'r', 't'].find((name) => CONTROLS[name] === character)
  return `\\${letter ?? character.charCodeAt(0).toString(8).padStart(3, '0')}`
}
