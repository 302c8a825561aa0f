/** A value of a cluster file that knows its place, so that a mistake is reported with its line. */
import { checkTypography } from '../../admin-tools/refusal.ts'
import { messageOf } from '../../common/errors.ts'
import { closestName } from '../../common/options.ts'

export type Path = readonly (string | number)[]

/** The document that a value is in. */
export interface Origin {
  /** Of the file, with a slash at its end. */
  readonly directory: string
  placeOf(path: Path): string
  report(path: Path, message: string): void
}

/** Word processors and web pages put these into copied text. In a name they would match no client, without an error. */

class Mistake extends Error {
  readonly value: FileValue

  constructor(value: FileValue, message: string) {
    super(message)
    this.value = value
  }
}

export function suggestionFor(name: string, known: readonly string[]): string | null {
  const closest = closestName(name, known, (text) => text.toLowerCase().replace(/[-_. ]/g, ''))
  return closest === null ? null : `did you mean ${closest}?`
}

export class FileValue {
  readonly #data: unknown
  readonly #path: Path
  readonly #origin: Origin

  constructor(data: unknown, path: Path, origin: Origin) {
    this.#data = data
    this.#path = path
    this.#origin = origin
  }

  get #label(): string {
    const key = this.#path.findLast((part) => typeof part === 'string')
    if (key === undefined) return 'the file'
    return key === this.#path.at(-1) ? key : `an entry of ${key}`
  }

  /** As `FILE:LINE`. */
  get place(): string {
    return this.#origin.placeOf(this.#path)
  }

  get isMap(): boolean {
    return this.#data instanceof Map
  }

  get isText(): boolean {
    return typeof this.#data === 'string'
  }

  get isEmpty(): boolean {
    return this.#data === null
  }

  /** A map at this value's place, for translating another notation. A field that is a `FileValue` keeps its own place. */
  withFields(fields: Readonly<Record<string, FileValue | string | undefined>>): FileValue {
    const pairs = Object.entries(fields).filter(([, value]) => value !== undefined)
    return new FileValue(new Map(pairs), this.#path, this.#origin)
  }

  /** A list at this value's place. Its items may be in other files. */
  withItems(items: readonly FileValue[]): FileValue {
    return new FileValue(items, this.#path, this.#origin)
  }

  /** A text that the user has not written, so each of its mistakes ends with the `explanation`. */
  withText(text: string, explanation: string): FileValue {
    const report = (_: Path, message: string): void => this.report(`${message}; ${explanation}`)
    return new FileValue(text, this.#path, { ...this.#origin, report })
  }

  report(message: string): void {
    this.#origin.report(this.#path, message)
  }

  /** An error of `fail` is reported at the value that failed. */
  reportError(error: unknown): void {
    const value = error instanceof Mistake ? error.value : this
    value.report(messageOf(error))
  }

  /** Abandons the enclosing `attempt`. */
  fail(message: string): never {
    throw new Mistake(this, message)
  }

  /** Reports what `read` throws and returns undefined, so that one run finds the mistakes of all entries. */
  attempt<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      this.reportError(error)
      return undefined
    }
  }

  /** Reads each entry of a list. Those with a mistake are left out. */
  each<T>(read: (entry: FileValue) => T): T[] {
    const entries = this.attempt(() => {
      if (!Array.isArray(this.#data)) this.#expected('a list, which may be []')
      return this.list()
    })
    return (entries ?? []).flatMap((entry) => {
      const result = entry.attempt(() => read(entry))
      return result === undefined ? [] : [result]
    })
  }

  /** A single value counts as a list of one. */
  list(): FileValue[] {
    if (!Array.isArray(this.#data)) return [this]
    return this.#data.map((item, index) => this.#child(item, index))
  }

  pairs(): [string, FileValue][] {
    if (this.isText && /:(?! )\p{Zs}/u.test(this.text()))
      this.fail(`replace the no-break space in ${this.#label} with an ordinary one`)
    if (!(this.#data instanceof Map)) this.#expected('keys with values, written as "key: value"')
    return [...this.#data].map(([key, value]) => [String(key), this.#child(value, String(key))])
  }

  get(key: string): FileValue | undefined {
    return this.pairs().find(([name]) => name === key)?.[1]
  }

  require(key: string): FileValue {
    return this.get(key) ?? this.fail(`${this.#label} needs the key ${key}`)
  }

  /** Keys that start with `x-` are ignored, as in a Compose file. They can hold anchors. */
  fields<Name extends string>(names: readonly Name[]): Partial<Record<Name, FileValue>> {
    const pairs = this.pairs().filter(([key]) => !key.startsWith('x-'))
    for (const [key, value] of pairs) {
      if (names.some((name) => name === key)) continue
      if (/^\/[/*]/.test(key)) value.fail('start a comment with #')
      // What follows is a value, which could be a password.
      if (/[:=]/.test(key)) value.fail('write a colon and a space between a key and its value')
      const advice = suggestionFor(key, names) ?? `expected ${names.join(', ')}`
      value.fail(`${JSON.stringify(key)} is not a key of ${this.#label}; ${advice}`)
    }
    return Object.fromEntries(pairs) as Partial<Record<Name, FileValue>>
  }

  text(): string {
    if (typeof this.#data !== 'string') this.#expected('a single value')
    return this.#data
  }

  name(): string {
    const text = this.text()
    if (text === '') this.fail(`${this.#label} is empty`)
    return text
  }

  /** A relative path starts at the directory of this value's file. */
  filePath(): string {
    const path = this.name()
    return /^([a-z]:)?[/\\]/i.test(path) ? path : this.#origin.directory + path
  }

  /** Ignores case. */
  choice<const Choice extends string>(choices: readonly Choice[]): Choice {
    const text = this.text().toLowerCase()
    return choices.find((choice) => choice.toLowerCase() === text) ?? this.#expected(choices.join(' or '))
  }

  /** The text, with a generator's 6.048e+08 or 6.0 written out. 6.000 stays, because it could mean 6000. */
  numberText(): string {
    const text = this.text()
    const isFloat = /^-?\d+(\.0|(\.\d+)?e[+-]?\d+)$/i.test(text)
    return isFloat && Math.abs(Number(text)) <= Number.MAX_SAFE_INTEGER ? String(Number(text)) : text
  }

  count(): number {
    const text = this.numberText()
    if (!/^[1-9]\d{0,8}$/.test(text)) this.#expected('a whole number from 1')
    return Number(text)
  }

  boolean(): boolean {
    const text = this.text().toLowerCase()
    if (text !== 'true' && text !== 'false') this.#expected('true or false')
    return text === 'true'
  }

  /** Applies a parser of the command line. */
  parsed<T>(parse: (text: string) => T): T {
    const text = this.numberText()
    try {
      return parse(text)
    } catch (error) {
      this.fail(`${this.#label} is ${JSON.stringify(text)}: ${messageOf(error)}`)
    }
  }

  #child(data: unknown, key: string | number): FileValue {
    return data instanceof FileValue ? data : new FileValue(data, [...this.#path, key], this.#origin)
  }

  #expected(what: string): never {
    this.fail(`${this.#label} ${this.#data === null ? 'is empty, but ' : ''}must be ${what}`)
  }
}

/** For the names of new objects only: an export must be able to list whatever exists. */
export function checkNewName(name: string): void {
  if (name.includes('${')) throw new Error(`${name} is a placeholder, which only a password may be`)
  checkTypography(name)
}

/** Returns a function that fails, and names both places, when it receives a key for the second time. */
export function duplicateGuard(): (key: string, source: FileValue, message: string) => void {
  const seen = new Map<string, FileValue>()
  return (key, source, message) => {
    const first = seen.get(key)
    if (first !== undefined) source.fail(`${message}; the other entry is at ${first.place}`)
    seen.set(key, source)
  }
}
