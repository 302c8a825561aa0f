/**
 * The readable form is one JSON notation for the values of every schema format. docs/build/serde.md has its rules.
 *
 * This file has the notations of scalars. Each format's `readable.ts` applies them to its own types.
 */
import { messageOf } from '../../common/errors.ts'
import { type Json, JsonNumber, parseJson } from '../json.ts'
import { VALUE_DEPTH_MAX } from '../limits.ts'
import { SerdeError } from '../schema.ts'
import { quote } from '../schema-text.ts'
import { mismatch } from '../value-checks.ts'
import { Decimal } from '../values.ts'

export interface Notation<T> {
  /** Returns JSON text. */
  print(value: T): string
  /** Throws a `SerdeError` instead of rounding or guessing. */
  read(json: Json): T
}

const NOT_FINITE: readonly Json[] = ['NaN', 'Infinity', '-Infinity']
/** These many digits identify every 32-bit float. */
const FLOAT_DIGITS_MAX = 9

export function parseReadable(text: string): Json {
  if (text.trim() === '') throw new SerdeError('the text is empty')
  try {
    // A union that names its branch adds a level.
    return parseJson(text, 2 * VALUE_DEPTH_MAX + 2, (key) => {
      throw new SyntaxError(`the key ${quote(key)} appears twice`)
    })
  } catch (error) {
    throw new SerdeError(`the text is not valid JSON: ${messageOf(error)}`)
  }
}

/** The values of `members` are JSON text already. */
export function printObject(members: Iterable<readonly [name: string, text: string]>): string {
  return `{${Array.from(members, ([name, text]) => `${JSON.stringify(name)}:${text}`).join(',')}}`
}

export const STRING: Notation<string> = {
  print: (value) => JSON.stringify(value),
  read(json) {
    if (typeof json !== 'string') throw mismatch('a string', json)
    // UTF-8 would store U+FFFD instead.
    if (!json.isWellFormed()) throw new SerdeError('the string contains half of a surrogate pair')
    return json
  },
}

/** Digits may be quoted, as tools write them that hold numbers in doubles. */
export const INTEGER: Notation<bigint> = {
  print: String,
  read(json) {
    const isNumber = json instanceof JsonNumber || (typeof json === 'string' && /^-?\d+$/.test(json))
    if (!isNumber) throw mismatch('an integer', json)
    const decimal = DECIMAL.read(json)
    if (decimal.scale > 0 && decimal.unscaled % 10n ** BigInt(decimal.scale) !== 0n)
      throw new SerdeError('expected an integer, but found a fraction')
    return decimal.withScale(0).unscaled
  },
}

export const DECIMAL: Notation<Decimal> = {
  // Only an exponent keeps a negative scale.
  print: (value) => (value.scale < 0 ? `${value.unscaled}e${-value.scale}` : String(value)),
  read(json) {
    if (json instanceof JsonNumber) return Decimal.from(json.text)
    if (typeof json === 'string') return Decimal.from(json)
    throw mismatch('a decimal number such as 9.90', json)
  },
}

export const DOUBLE: Notation<number> = {
  print(value) {
    if (!Number.isFinite(value)) return `"${value}"`
    return Object.is(value, -0) ? '-0.0' : String(value)
  },
  read: (json) => readFloatingPoint(json, 'double', (value) => value),
}

export const FLOAT: Notation<number> = {
  /** The fewest digits that give the same float: 0.1, and not 0.10000000149011612. */
  print(value) {
    for (let digits = 1; digits <= FLOAT_DIGITS_MAX && value !== 0; digits++) {
      const short = Number(value.toPrecision(digits))
      if (Math.fround(short) === value) return DOUBLE.print(short)
    }
    return DOUBLE.print(value)
  },
  read: (json) => readFloatingPoint(json, 'float', Math.fround),
}

function readFloatingPoint(json: Json, type: string, nearest: (value: number) => number): number {
  if (NOT_FINITE.includes(json)) return Number(json)
  if (!(json instanceof JsonNumber)) throw mismatch('a number, "NaN", "Infinity" or "-Infinity"', json)
  const value = nearest(Number(json.text))
  const hasVanished = value === 0 && /^[^eE]*[1-9]/.test(json.text)
  if (!Number.isFinite(value) || hasVanished)
    throw new SerdeError(`the number is beyond the range of a ${type}`)
  return value
}

export const BYTES: Notation<Buffer> = {
  print: (value) => `"${value.toString('base64')}"`,
  read(json) {
    if (typeof json !== 'string') throw mismatch('bytes in base64', json)
    const bytes = Buffer.from(json, 'base64')
    // Buffer.from skips what it cannot decode.
    if (bytes.toString('base64url') !== json.replace(/==?$/, '').replaceAll('+', '-').replaceAll('/', '_'))
      throw new SerdeError('expected bytes in base64, but found other text')
    return bytes
  },
}
