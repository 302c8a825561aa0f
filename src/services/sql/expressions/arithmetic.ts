/** The arithmetic operators. A result that does not fit its type is an error. */
import { Decimal } from '../../../serde/values.ts'
import { EvaluationError, SqlError } from '../errors.ts'
import type { ArithmeticOperator } from '../syntax/ast.ts'
import {
  addDecimals,
  decimalRemainder,
  divideDecimals,
  multiplyDecimals,
  subtractDecimals,
} from '../types/decimals.ts'
import { checkedBigint, checkedDouble, checkedInteger, overflow, underflow } from '../types/ranges.ts'
import {
  asDecimalType,
  type DecimalType,
  decimalType,
  isNumeric,
  printType,
  type SqlType,
  type SqlValue,
  wideningSteps,
} from '../types/sql-types.ts'
import { type Compiled, cast, type Scope } from './compiled.ts'

type Operations<T> = Readonly<Record<ArithmeticOperator, (a: T, b: T) => T>>

function nonZero<T extends number | bigint>(divisor: T): T {
  if (divisor === 0 || divisor === 0n) throw new EvaluationError('Division by zero')
  return divisor
}

/** A product above 2^53 has lost digits, which the error must not show. */
function multiplyIntegers(a: number, b: number): number {
  const product = a * b
  return (product | 0) === product ? product | 0 : overflow(BigInt(a) * BigInt(b), 'INTEGER')
}

function multiplyDoubles(a: number, b: number): number {
  const product = a * b
  return product === 0 && a !== 0 && b !== 0 ? underflow() : checkedDouble(product, a, b)
}

function divideDoubles(a: number, b: number): number {
  const quotient = a / (Number.isNaN(a) ? b : nonZero(b))
  return quotient === 0 && a !== 0 && Number.isFinite(b) ? underflow() : checkedDouble(quotient, a, b)
}

const INTEGERS: Operations<number> = {
  '+': (a, b) => checkedInteger(a + b),
  '-': (a, b) => checkedInteger(a - b),
  '*': multiplyIntegers,
  '/': (a, b) => checkedInteger(Math.trunc(a / nonZero(b))),
  '%': (a, b) => (a % nonZero(b)) | 0,
}
const BIGINTS: Operations<bigint> = {
  '+': (a, b) => checkedBigint(a + b),
  '-': (a, b) => checkedBigint(a - b),
  '*': (a, b) => checkedBigint(a * b),
  '/': (a, b) => checkedBigint(a / nonZero(b)),
  '%': (a, b) => a % nonZero(b),
}
const DOUBLES: Operations<number> = {
  '+': (a, b) => checkedDouble(a + b, a, b),
  '-': (a, b) => checkedDouble(a - b, a, b),
  '*': multiplyDoubles,
  '/': divideDoubles,
  '%': (a, b) => a % nonZero(b),
}
const UNCHECKED_DOUBLES: Operations<number> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '%': (a, b) => a % b,
}

/** The result's precision holds every possible value. */
function decimalResult(operator: ArithmeticOperator, a: DecimalType, b: DecimalType): DecimalType {
  const wholeA = a.precision - a.scale
  const wholeB = b.precision - b.scale
  const scale = Math.max(a.scale, b.scale)
  if (operator === '*') return decimalType(a.precision + b.precision + 1, a.scale + b.scale)
  if (operator === '%') return decimalType(Math.min(wholeA, wholeB) + scale, scale)
  if (operator !== '/') return decimalType(Math.max(wholeA, wholeB) + scale + 1, scale)
  const places = Math.max(6, a.scale + b.precision + 1)
  return decimalType(wholeA + b.scale + places, places)
}

function binary(
  type: SqlType,
  left: Compiled,
  right: Compiled,
  operate: (a: never, b: never) => SqlValue,
): Compiled {
  return {
    type,
    evaluate(row) {
      const a = left.evaluate(row)
      const b = right.evaluate(row)
      return a === null || b === null ? null : operate(a as never, b as never)
    },
  }
}

export function compileArithmetic(
  operator: ArithmeticOperator,
  left: Compiled,
  right: Compiled,
  scope: Scope,
): Compiled {
  if (operator === '+' && left.type.kind === 'STRING' && right.type.kind === 'STRING')
    return binary(left.type, left, right, (a: string, b: string) => a + b)
  if (!isNumeric(left.type) || !isNumeric(right.type))
    throw new SqlError(`There is no operator ${printType(left.type)} ${operator} ${printType(right.type)}`)
  const type = wideningSteps(left.type.kind, right.type.kind) > 0 ? right.type : left.type
  if (type.kind !== 'DECIMAL') {
    const doubles = scope.allowsNonFinite ? UNCHECKED_DOUBLES : DOUBLES
    const operations = type.kind === 'INTEGER' ? INTEGERS : type.kind === 'BIGINT' ? BIGINTS : doubles
    return binary(type, cast(left, type), cast(right, type), operations[operator])
  }

  const a = asDecimalType(left.type)
  const b = asDecimalType(right.type)
  const result = decimalResult(operator, a, b)
  const decimals: Operations<Decimal> = {
    '+': addDecimals,
    '-': subtractDecimals,
    '*': multiplyDecimals,
    '/': (x, y) => divideDecimals(x, y, result.scale),
    '%': decimalRemainder,
  }
  return binary(result, cast(left, a), cast(right, b), decimals[operator])
}

export function compileNegation({ type, evaluate }: Compiled): Compiled {
  if (!isNumeric(type)) throw new SqlError(`There is no operator - ${printType(type)}`)
  const negate = (value: SqlValue): SqlValue => {
    if (value instanceof Decimal) return new Decimal(-value.unscaled, value.scale)
    if (typeof value === 'bigint') return checkedBigint(-value)
    return value === null ? null : type.kind === 'INTEGER' ? checkedInteger(-value) : -value
  }
  return { type, evaluate: (row) => negate(evaluate(row)) }
}
