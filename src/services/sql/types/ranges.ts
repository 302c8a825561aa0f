/** Checks that a result fits its type. No value wraps around, or becomes the nearest bound. */
import { EvaluationError } from '../errors.ts'

export function overflow(value: unknown, type: string): never {
  throw new EvaluationError(`Overflow: ${value} does not fit ${type}`)
}

/** For a whole number. It also turns -0 into 0. */
export function checkedInteger(value: number): number {
  const integer = value | 0
  return integer === value ? integer : overflow(Number.isFinite(value) ? BigInt(value) : value, 'INTEGER')
}

export function checkedBigint(value: bigint): bigint {
  return BigInt.asIntN(64, value) === value ? value : overflow(value, 'BIGINT')
}

/** For a whole DOUBLE. */
export function bigintOfDouble(value: number): bigint {
  return Number.isFinite(value) ? checkedBigint(BigInt(value)) : overflow(value, 'BIGINT')
}

/** An infinity or NaN may only come from an operand that is one. */
export function checkedDouble(result: number, ...operands: readonly unknown[]): number {
  if (Number.isFinite(result) || operands.some((one) => typeof one === 'number' && !Number.isFinite(one)))
    return result
  throw new EvaluationError(
    Number.isNaN(result) ? 'The result is undefined' : 'Overflow: the result does not fit DOUBLE',
  )
}

export function underflow(): never {
  throw new EvaluationError('Underflow: the result is too close to zero for DOUBLE')
}

/** For the DOUBLE that is nearest to the decimal number in `text`. */
export function doubleOfText(text: string): number {
  const value = Number(text)
  if (value === 0) return /^[^e]*[1-9]/i.test(text) ? underflow() : value
  return Number.isFinite(value) ? value : checkedDouble(value)
}
