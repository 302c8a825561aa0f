/**
 * Signatures are written as text, which is also their documentation: `(text STRING, length INT?, rest T...) ARRAY<T>`.
 *
 * A single letter is a generic type. `N` takes only numbers, and `C` only types that have an order. `DECIMAL` without a precision
 * is generic too. A lambda is `(T, U) => V`, and `CONSTANT` demands a literal.
 */
import { SqlError } from '../errors.ts'
import { Cursor } from '../syntax/cursor.ts'
import { parseType } from '../syntax/type-parser.ts'
import {
  arrayType,
  asDecimalType,
  isNested,
  isNumeric,
  isTemporal,
  mapType,
  NULL,
  type SqlType,
  sameType,
  wideningSteps,
  widerNumber,
} from '../types/sql-types.ts'

export type Pattern =
  | { readonly is: 'type'; readonly type: SqlType }
  | { readonly is: 'generic'; readonly name: string }
  | { readonly is: 'array' | 'map'; readonly parts: readonly Pattern[] }
  | { readonly is: 'lambda'; readonly parts: readonly Pattern[]; readonly result: Pattern }

export interface Parameter {
  readonly name: string
  readonly pattern: Pattern
  readonly count: 'one' | 'optional' | 'many'
  readonly isConstant: boolean
  /** The type as it was written. */
  readonly text: string
}

export interface Signature {
  readonly parameters: readonly Parameter[]
  readonly result: Pattern
  readonly resultText: string
}

/** For a lambda, the number of its parameters. */
export type Argument = SqlType | number
export type Bindings = Map<string, SqlType>

function parsePattern(cursor: Cursor): Pattern {
  const parts = (closer: string): Pattern[] => cursor.listUntil(closer, () => parsePattern(cursor))
  if (cursor.accept('ARRAY <')) return { is: 'array', parts: parts('>') }
  if (cursor.accept('MAP <')) return { is: 'map', parts: parts('>') }
  if (cursor.accept('('))
    return { is: 'lambda', parts: parts(')'), result: cursor.expect('=>') && parsePattern(cursor) }
  if (cursor.accept('UNIT')) return { is: 'type', type: { kind: 'UNIT' } }
  const isGeneric =
    /^[A-Z]$/.test(cursor.peek().text) || (cursor.sees('DECIMAL') && !cursor.sees('DECIMAL ('))
  return isGeneric ? { is: 'generic', name: cursor.next().text } : { is: 'type', type: parseType(cursor) }
}

export function parseSignature(text: string): Signature {
  // The lexer has no question mark. A minus keeps the positions.
  const cursor = new Cursor(text.replaceAll('?', '-'))
  cursor.expect('(')
  const parameters = cursor.listUntil(')', (): Parameter => {
    const name = cursor.sourceOf(cursor.next())
    const isConstant = cursor.accept('CONSTANT')
    const { start } = cursor.peek()
    const pattern = parsePattern(cursor)
    const written = text.slice(start, cursor.peek().start).trim()
    return {
      name,
      pattern,
      isConstant,
      text: written,
      count: cursor.accept('-') ? 'optional' : cursor.accept('. . .') ? 'many' : 'one',
    }
  })
  const resultText = text.slice(cursor.peek().start)
  const result = parsePattern(cursor)
  return cursor.peek().kind === 'end'
    ? { parameters, result, resultText }
    : cursor.fail('the end of the signature')
}

/** The parameter of each argument, or null if their number does not fit. */
export function parametersFor({ parameters }: Signature, argumentCount: number): Parameter[] | null {
  let spare = argumentCount - parameters.filter(({ count }) => count === 'one').length
  if (spare < 0) return null
  const assigned = parameters.flatMap((parameter) => {
    if (parameter.count === 'one') return [parameter]
    const taken = parameter.count === 'many' ? spare : Math.min(spare, 1)
    spare -= taken
    return Array.from({ length: taken }, () => parameter)
  })
  return spare === 0 ? assigned : null
}

/** The type that holds the values of both without a cast, or null. */
export function unify(a: SqlType, b: SqlType): SqlType | null {
  if (a.kind === 'NULL' || b.kind === 'NULL') return a.kind === 'NULL' ? b : a
  if (isNumeric(a) && isNumeric(b)) return widerNumber(a, b)
  return sameType(a, b) ? a : null
}

const MISMATCH = Number.POSITIVE_INFINITY
/** Less than any widening, so that a generic parameter is the choice after an exact one. */
const GENERIC_COST = 0.1
const TEXT_AS_TIME_COST = 10

function bindGeneric(name: string, given: SqlType, bindings: Bindings): number {
  const steps = name === 'DECIMAL' ? wideningSteps(given.kind, name) : 0
  if (
    steps < 0 ||
    (name === 'N' && !isNumeric(given)) ||
    (name === 'C' && isNested(given)) ||
    given.kind === 'UNIT'
  )
    return MISMATCH
  // `A` is any type, and may differ between arguments.
  if (name === 'A') return GENERIC_COST
  const known = bindings.get(name) ?? NULL
  if (name === 'C' && isTemporal(known) && given.kind === 'STRING') return TEXT_AS_TIME_COST
  const type = unify(known, name === 'DECIMAL' ? asDecimalType(given) : given)
  if (type === null) return MISMATCH
  bindings.set(name, type)
  return steps + GENERIC_COST
}

/** Binds the generic types of `pattern`, and returns how far `given` is from it. Infinite if it does not match. */
export function bind(pattern: Pattern, given: Argument, bindings: Bindings): number {
  if (typeof given === 'number')
    return pattern.is === 'lambda' && pattern.parts.length === given ? 0 : MISMATCH
  if (pattern.is === 'lambda') return MISMATCH
  if (given.kind === 'NULL') return 0
  if (pattern.is === 'generic') return bindGeneric(pattern.name, given, bindings)
  if (pattern.is === 'type') {
    if (isTemporal(pattern.type) && given.kind === 'STRING') return TEXT_AS_TIME_COST
    const steps = sameType(pattern.type, given) ? 0 : wideningSteps(given.kind, pattern.type.kind)
    return steps < 0 ? MISMATCH : steps
  }
  if (given.kind !== pattern.is.toUpperCase()) return MISMATCH
  const parts = given.kind === 'ARRAY' ? [given.item] : given.kind === 'MAP' ? [given.key, given.value] : []
  return parts.reduce((cost, part, index) => cost + bind(pattern.parts[index] as Pattern, part, bindings), 0)
}

/** A generic type that only NULL was passed for is NULL. */
export function resolvePattern(pattern: Pattern, bindings: Bindings): SqlType {
  if (pattern.is === 'type') return pattern.type
  if (pattern.is === 'generic') return bindings.get(pattern.name) ?? NULL
  if (pattern.is === 'lambda') throw new SqlError('A function cannot return a lambda')
  const [first = NULL, second = NULL] = pattern.parts.map((part) => resolvePattern(part, bindings))
  return pattern.is === 'array' ? arrayType(first) : mapType(first, second)
}
