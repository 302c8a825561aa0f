/** Reads the fields of requests. */
import type { FastifyRequest } from 'fastify'
import { JsonNumber, parseJsonExactly } from '../../serde/json.ts'
import { isObject } from '../common/http/json-body.ts'
import { restError } from './errors.ts'

/** Like `JSON.parse`, but a number that could change stays a `JsonNumber`. The caller has limited the nesting. */
export function parseExactly(text: string): unknown {
  return parseJsonExactly(text, Number.POSITIVE_INFINITY, (number) => new JsonNumber(number))
}

/** An object of a request. Null counts as absent, and an error names the field. */
export class Fields {
  readonly #values: Readonly<Record<string, unknown>>
  readonly #path: string

  constructor(values: unknown, path = '') {
    if (!isObject(values) || values instanceof JsonNumber)
      throw restError('unprocessable', `${path.slice(0, -1) || 'The body'} must be a JSON object.`)
    this.#values = values
    this.#path = path
  }

  static ofQuery(request: FastifyRequest): Fields {
    return new Fields({ ...(request.query as object) })
  }

  static ofPath(request: FastifyRequest): Fields {
    return new Fields({ ...(request.params as object) })
  }

  raw(name: string): unknown {
    return Object.hasOwn(this.#values, name) ? (this.#values[name] ?? null) : null
  }

  text(name: string): string | undefined {
    const value = this.raw(name) ?? undefined
    if (value === undefined || typeof value === 'string') return value
    throw this.#invalid(name, 'a string')
  }

  /** The value of a config, which clients also send as a number or a boolean. */
  scalar(name: string): string {
    const value = this.raw(name) ?? this.missing(name)
    if (value instanceof JsonNumber) return value.text
    if (typeof value === 'object') throw this.#invalid(name, 'a string')
    return String(value)
  }

  /** A string of digits counts too, as in a query. */
  integer(name: string, min = 0, max = Number.MAX_SAFE_INTEGER): number | undefined {
    const value = this.raw(name)
    if (value === null) return undefined
    const text = value instanceof JsonNumber ? value.text : typeof value === 'object' ? '' : String(value)
    if (/^-?\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
    throw this.#invalid(name, `an integer from ${min} to ${max}`)
  }

  /** Ignores case. */
  choice<Choice extends string>(name: string, choices: readonly Choice[]): Choice | undefined {
    const value = this.raw(name)
    if (value === null) return undefined
    const found = choices.find(
      (choice) => typeof value !== 'object' && choice.toLowerCase() === String(value).toLowerCase(),
    )
    if (found !== undefined) return found
    throw this.#invalid(name, `one of ${choices.join(', ')}`)
  }

  flag(name: string): boolean {
    return this.choice(name, ['true', 'false']) === 'true'
  }

  object(name: string): Fields | undefined {
    return this.raw(name) === null ? undefined : new Fields(this.raw(name), `${this.#path}${name}.`)
  }

  list(name: string): readonly unknown[] {
    const value = this.raw(name) ?? []
    if (Array.isArray(value)) return value
    throw this.#invalid(name, 'a list')
  }

  objects(name: string): Fields[] {
    return this.list(name).map((item, index) => new Fields(item, `${this.#path}${name}[${index}].`))
  }

  /** For `fields.text(name) ?? fields.missing(name)`. */
  missing(name: string): never {
    throw restError('unprocessable', `${this.#path}${name} is required.`)
  }

  requiredText(name: string): string {
    return this.text(name) || this.missing(name)
  }

  requiredInteger(name: string): number {
    return this.integer(name) ?? this.missing(name)
  }

  pathOf(name: string): string {
    return this.#path + name
  }

  #invalid(name: string, expected: string): Error {
    return restError('unprocessable', `${this.#path}${name} must be ${expected}.`)
  }
}
