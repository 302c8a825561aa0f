/** The arithmetic operators. INT and BIGINT wrap around, as in Java. */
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
import { type Compiled, cast } from './compiled.ts'

type Operations<T> = Readonly<Record<ArithmeticOperator, (a: T, b: T) => T>>

function nonZero<T extends number | bigint>(divisor: T): T {
  if (divisor === 0 || divisor === 0n) throw new EvaluationError('Division by zero')
  return divisor
}

const INTEGERS: Operations<number> = {
  '+': (a, b) => (a + b) | 0,
  '-': (a, b) => (a - b) | 0,
  '*': Math.imul,
  '/': (a, b) => (a / nonZero(b)) | 0,
  '%': (a, b) => (a % nonZero(b)) | 0,
}
const DOUBLES: Operations<number> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '%': (a, b) => a % b,
}
const BIGINTS: Operations<bigint> = {
  '+': (a, b) => BigInt.asIntN(64, a + b),
  '-': (a, b) => BigInt.asIntN(64, a - b),
  '*': (a, b) => BigInt.asIntN(64, a * b),
  '/': (a, b) => BigInt.asIntN(64, a / nonZero(b)),
  '%': (a, b) => a % nonZero(b),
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

export function compileArithmetic(operator: ArithmeticOperator, left: Compiled, right: Compiled): Compiled {
  if (operator === '+' && left.type.kind === 'STRING' && right.type.kind === 'STRING')
    return binary(left.type, left, right, (a: string, b: string) => a + b)
  if (!isNumeric(left.type) || !isNumeric(right.type))
    throw new SqlError(`There is no operator ${printType(left.type)} ${operator} ${printType(right.type)}`)
  const type = wideningSteps(left.type.kind, right.type.kind) > 0 ? right.type : left.type
  if (type.kind !== 'DECIMAL') {
    const operations = type.kind === 'INTEGER' ? INTEGERS : type.kind === 'BIGINT' ? BIGINTS : DOUBLES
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
    if (typeof value === 'bigint') return BigInt.asIntN(64, -value)
    return value === null ? null : type.kind === 'INTEGER' ? -value | 0 : -value
  }
  return { type, evaluate: (row) => negate(evaluate(row)) }
}
