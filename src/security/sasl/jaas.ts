/**
 * Parses JAAS configuration: the value of `sasl.jaas.config`, and files with named sections.
 *
 *     KafkaServer {
 *       org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
 *     };
 *
 * Any token may be a password, so errors give a position and never quote the text.
 */

export interface LoginModule {
  /** The class name without its package, such as `PlainLoginModule`. */
  readonly name: string
  readonly options: ReadonlyMap<string, string>
}

export class JaasError extends Error {}

interface Token {
  readonly kind: 'word' | 'string' | '=' | ';' | '{' | '}' | 'end'
  readonly text: string
  readonly offset: number
}

const CONTROL_FLAG = /^(required|requisite|sufficient|optional)$/i
const BLANK_OR_COMMENT = /[\s\p{Cf}]+|(?:\/\/|#)[^\r\n]*|\/\*[\s\S]*?\*\//uy
const WORD = /[\p{L}\p{N}_$*.@-]+/uy
const ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

/** The escapes of Java's StreamTokenizer, which has octal but no Unicode escapes. */
function resolveEscapes(text: string): string {
  return text.replace(
    /\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/gs,
    (_, octal: string | undefined, other: string) =>
      octal === undefined ? (ESCAPES[other] ?? other) : String.fromCharCode(Number.parseInt(octal, 8)),
  )
}

class Parser {
  readonly #text: string
  #offset = 0
  #token: Token

  constructor(text: string) {
    this.#text = text
    this.#token = this.#scan()
  }

  /** Consumes the next token if it is of this kind. */
  accept(kind: Token['kind']): boolean {
    if (this.#token.kind !== kind) return false
    this.#token = this.#scan()
    return true
  }

  expect(kind: Token['kind'], expected: string): void {
    if (!this.accept(kind)) this.fail(`expected ${expected}`)
  }

  /** A word or a quoted string. */
  text(expected: string): string {
    const { text } = this.#token
    if (!this.accept('word')) this.expect('string', expected)
    return text
  }

  /** The semicolon is optional where nothing can follow. */
  module(): LoginModule {
    const className = this.text('the class name of a login module')
    if (!CONTROL_FLAG.test(this.#token.text)) this.fail('expected "required" after the login module')
    this.text('a control flag')
    const options = new Map<string, string>()
    while (!this.accept(';') && this.#token.kind !== '}' && this.#token.kind !== 'end') {
      const name = this.text('an option or ";"')
      this.expect('=', '"=" after an option name, or ";" before the next login module')
      options.set(name, this.text('a value in double quotes'))
    }
    return { name: className.slice(className.lastIndexOf('.') + 1), options }
  }

  fail(problem: string, offset: number = this.#token.offset): never {
    const lines = this.#text.slice(0, offset).split(/\r*\n|\r/)
    throw new JaasError(`${problem} at line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`)
  }

  #scan(): Token {
    while (this.#match(BLANK_OR_COMMENT) !== null);
    const offset = this.#offset
    const first = this.#text[offset]
    if (first === undefined) return { kind: 'end', text: '', offset }
    if (first === '"' || first === "'") return { kind: 'string', text: this.#scanString(first), offset }
    if (first === '=' || first === ';' || first === '{' || first === '}') {
      this.#offset++
      return { kind: first, text: first, offset }
    }
    const word = this.#match(WORD)
    // Otherwise an unquoted password would silently end at a comment character.
    if (word !== null && !/[#/]/.test(this.#text.charAt(this.#offset)))
      return { kind: 'word', text: word, offset }
    if (this.#text.startsWith('/*', offset)) this.fail('unterminated comment', offset)
    return this.fail('unexpected character; put values in straight double quotes', this.#offset)
  }

  #scanString(quote: string): string {
    const start = this.#offset
    for (let at = start + 1; /[^\r\n]/.test(this.#text.charAt(at)); at += this.#text[at] === '\\' ? 2 : 1) {
      if (this.#text[at] !== quote) continue
      this.#offset = at + 1
      return resolveEscapes(this.#text.slice(start + 1, at))
    }
    return this.fail('unterminated string', start)
  }

  #match(pattern: RegExp): string | null {
    pattern.lastIndex = this.#offset
    const text = pattern.exec(this.#text)?.[0] ?? null
    this.#offset += text?.length ?? 0
    return text
  }
}

/** Parses the value of `sasl.jaas.config`. Throws a `JaasError`. */
export function parseJaasConfig(text: string): LoginModule {
  const parser = new Parser(text)
  const module = parser.module()
  parser.expect('end', 'the end after one login module')
  return module
}

/** Returns the login modules by section name. Throws a `JaasError`. */
export function parseJaasFile(text: string): Map<string, LoginModule[]> {
  const parser = new Parser(text)
  const sections = new Map<string, LoginModule[]>()
  while (!parser.accept('end')) {
    const name = parser.text('a section name, such as KafkaServer')
    if (sections.has(name)) parser.fail('a section is repeated')
    parser.expect('{', '"{" after the section name')
    const modules: LoginModule[] = []
    while (!parser.accept('}')) modules.push(parser.module())
    parser.accept(';')
    sections.set(name, modules)
  }
  return sections
}
