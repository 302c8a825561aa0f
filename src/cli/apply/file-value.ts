/** A value of a cluster file that knows its place, so that a mistake is reported with its line. */
import { messageOf } from '../../common/errors.ts'
import { closestName } from '../../common/options.ts'

export type Path = readonly (string | number)[]

type Report = (path: Path, message: string) => void

/** Word processors and web pages put these into copied text. In a name they would match no client, without an error. */
const TYPOGRAPHY = /^[\p{Pi}\p{Pf}\p{Zs}„]|[\p{Pi}\p{Pf}\p{Zs}]$|\p{Cf}/u

class Mistake extends Error {
  readonly path: Path

  constructor(path: Path, message: string) {
    super(message)
    this.path = path
  }
}

export function suggestionFor(name: string, known: readonly string[]): string | null {
  const closest = closestName(name, known, (text) => text.toLowerCase().replace(/[-_. ]/g, ''))
  return closest === null ? null : `did you mean ${closest}?`
}

export class FileValue {
  readonly #data: unknown
  readonly #path: Path
  readonly #report: Report

  constructor(data: unknown, path: Path, report: Report) {
    this.#data = data
    this.#path = path
    this.#report = report
  }

  get #label(): string {
    const key = this.#path.findLast((part) => typeof part === 'string')
    if (key === undefined) return 'the file'
    return key === this.#path.at(-1) ? key : `an entry of ${key}`
  }

  report(message: string): void {
    this.#report(this.#path, message)
  }

  /** Abandons the enclosing `attempt`. */
  fail(message: string): never {
    throw new Mistake(this.#path, message)
  }

  /** Reports what `read` throws and returns undefined, so that one run finds the mistakes of all entries. */
  attempt<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      this.#report(error instanceof Mistake ? error.path : this.#path, messageOf(error))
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
    if (!(this.#data instanceof Map)) this.#expected('keys with values, written as "key: value"')
    return [...this.#data].map(([key, value]) => [String(key), this.#child(value, String(key))])
  }

  /** Keys that start with `x-` are ignored, as in a Compose file. They can hold anchors. */
  fields<Name extends string>(names: readonly Name[]): Partial<Record<Name, FileValue>> {
    const pairs = this.pairs().filter(([key]) => !key.startsWith('x-'))
    for (const [key, value] of pairs) {
      if (names.some((name) => name === key)) continue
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
    return new FileValue(data, [...this.#path, key], this.#report)
  }

  #expected(what: string): never {
    this.fail(`${this.#label} ${this.#data === null ? 'is empty, but ' : ''}must be ${what}`)
  }
}

/** For the names of new objects only: an export must be able to list whatever exists. */
export function checkNewName(name: string): void {
  if (name.includes('${')) throw new Error(`${name} is a placeholder, which only a password may be`)
  if (name !== name.normalize())
    throw new Error(`${name} has an accent as a character of its own, unlike a typed name; type it again`)
  if (TYPOGRAPHY.test(name))
    throw new Error(
      `${JSON.stringify(name)} has a typographic quote, an invisible character or a space at its end; type it again`,
    )
}

/** Returns a function that throws when it receives a key for the second time. */
export function duplicateGuard(): (key: string, message: string) => void {
  const seen = new Set<string>()
  return (key, message) => {
    if (seen.has(key)) throw new Error(message)
    seen.add(key)
  }
}
