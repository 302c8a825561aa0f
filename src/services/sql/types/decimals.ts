/** Exact arithmetic on decimals. */
import { Decimal } from '../../../serde/values.ts'
import { EvaluationError } from '../errors.ts'
import { type DecimalType, decimalType, printType } from './sql-types.ts'

/** `half-up` rounds a tie away from zero, and `half-ceiling` towards positive infinity. */
export type Rounding = 'half-up' | 'half-ceiling' | 'down' | 'floor' | 'ceiling'

function divideRounding(dividend: bigint, divisor: bigint, rounding: Rounding): bigint {
  if (divisor === 0n) throw new EvaluationError('Division by zero')
  if (divisor < 0n) return divideRounding(-dividend, -divisor, rounding)
  const quotient = dividend / divisor
  const remainder = dividend % divisor
  if (remainder === 0n || rounding === 'down') return quotient
  const sign = remainder < 0n ? -1n : 1n
  const excess = 2n * sign * remainder - divisor
  const goesAway = {
    floor: sign < 0n,
    ceiling: sign > 0n,
    'half-up': excess >= 0n,
    'half-ceiling': excess > 0n || (excess === 0n && sign > 0n),
  }[rounding]
  return goesAway ? quotient + sign : quotient
}

export function rescale(value: Decimal, scale: number, rounding: Rounding = 'half-up'): Decimal {
  if (scale === value.scale) return value
  if (scale > value.scale) return value.withScale(scale)
  return new Decimal(divideRounding(value.unscaled, 10n ** BigInt(value.scale - scale), rounding), scale)
}

/** Rounds to the type's scale, and fails if the integer part is too long. */
export function fitDecimal(value: Decimal, type: DecimalType): Decimal {
  const scaled = rescale(value, type.scale)
  if (scaled.precision > type.precision)
    throw new EvaluationError(`Numeric field overflow: ${value} does not fit ${printType(type)}`)
  return scaled
}

/** For a value on its way into a column. Only a CAST rounds. */
export function exactDecimal(value: Decimal, type: DecimalType): Decimal {
  const fitted = fitDecimal(value, type)
  if (fitted !== value && fitted.compare(value) !== 0)
    throw new EvaluationError(
      `A number has more decimal places than ${printType(type)} holds, and would be rounded`,
    )
  return fitted
}

export function typeOfDecimal(value: Decimal): DecimalType {
  const { precision, scale } = value.scale < 0 ? value.withScale(0) : value
  return decimalType(Math.max(precision, scale + 1), scale)
}

function aligned(combine: (a: bigint, b: bigint) => bigint): (a: Decimal, b: Decimal) => Decimal {
  return (a, b) => {
    const scale = Math.max(a.scale, b.scale)
    return new Decimal(combine(rescale(a, scale).unscaled, rescale(b, scale).unscaled), scale)
  }
}

export const addDecimals = aligned((a, b) => a + b)
export const subtractDecimals = aligned((a, b) => a - b)
export const decimalRemainder = aligned((a, b) => a - b * divideRounding(a, b, 'down'))

export function multiplyDecimals(a: Decimal, b: Decimal): Decimal {
  return new Decimal(a.unscaled * b.unscaled, a.scale + b.scale)
}

export function divideDecimals(a: Decimal, b: Decimal, scale: number): Decimal {
  return new Decimal(divideRounding(a.withScale(scale + b.scale).unscaled, b.unscaled, 'half-up'), scale)
}
