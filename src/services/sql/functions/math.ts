/** Functions on numbers. */

import { excerpt } from '../../../common/errors.ts'
import { Decimal } from '../../../serde/values.ts'
import { EvaluationError } from '../errors.ts'
import { DECIMAL_PRECISION_MAX } from '../limits.ts'
import { fitDecimal, type Rounding, rescale } from '../types/decimals.ts'
import { bigintOfDouble, checkedBigint, checkedInteger } from '../types/ranges.ts'
import { type DecimalType, decimalType, type SqlType, type SqlValue } from '../types/sql-types.ts'
import { compareValues } from '../types/values.ts'
import {
  overload,
  type ScalarFunction,
  type ScalarOverload,
  scalar,
  simple,
  withNulls,
} from './definition.ts'

const RADIANS_PER_DEGREE = Math.PI / 180
const EARTH_RADIUS = { km: 6_371, miles: 3_959 }

const OF_ONE_DOUBLE: readonly (readonly [string, string, (x: number) => number])[] = [
  ['ACOS', 'The arc cosine, in radians.', Math.acos],
  ['ASIN', 'The arc sine, in radians.', Math.asin],
  ['ATAN', 'The arc tangent, in radians.', Math.atan],
  ['CBRT', 'The cube root.', Math.cbrt],
  ['COS', 'The cosine of an angle in radians.', Math.cos],
  ['COSH', 'The hyperbolic cosine.', Math.cosh],
  ['COT', 'The cotangent of an angle in radians.', (x) => 1 / Math.tan(x)],
  ['DEGREES', 'Converts radians to degrees.', (x) => x * (180 / Math.PI)],
  ['EXP', 'e to the power of x.', Math.exp],
  ['LN', 'The natural logarithm.', Math.log],
  ['RADIANS', 'Converts degrees to radians.', (x) => x * RADIANS_PER_DEGREE],
  ['SIN', 'The sine of an angle in radians.', Math.sin],
  ['SINH', 'The hyperbolic sine.', Math.sinh],
  ['SQRT', 'The square root.', Math.sqrt],
  ['TAN', 'The tangent of an angle in radians.', Math.tan],
  ['TANH', 'The hyperbolic tangent.', Math.tanh],
]

const itself = (x: SqlValue): SqlValue => x

/** Beyond the longest number, every result is 0, and the power of ten would only take long. */
function roundDecimal(x: Decimal, places: number, rounding: Rounding): Decimal {
  return rescale(x, Math.max(-DECIMAL_PRECISION_MAX - 1, Math.min(places, x.scale)), rounding)
}

/** Rounds, and keeps the scale. */
function roundInPlace(signature: string, rounding: Rounding): ScalarOverload {
  return {
    signature,
    create:
      ({ result }) =>
      (x: Decimal, places = 0) =>
        fitDecimal(roundDecimal(x, places, rounding), result as DecimalType),
  }
}

function roundDouble(x: number, places: number, rounding: Rounding): number {
  if (!Number.isFinite(x)) return x
  return roundDecimal(Decimal.from(x), places, rounding).toNumber()
}

function toWhole(
  name: string,
  description: string,
  rounding: Rounding,
  round: (x: number) => number,
): ScalarFunction {
  const resultOf = ([type]: readonly SqlType[]): SqlType => {
    const { precision, scale } = type as DecimalType
    // 9.5 rounds to 10.
    return decimalType(precision - scale + (scale > 0 ? 1 : 0), 0)
  }
  return scalar(
    name,
    description,
    overload('(x BIGINT) BIGINT', itself),
    overload('(x DOUBLE) BIGINT', (x: number) => bigintOfDouble(round(x))),
    overload('(x DECIMAL) DECIMAL', (x: Decimal) => rescale(x, 0, rounding), { resultOf }),
    overload('(x DOUBLE, places INT) DOUBLE', (x: number, places: number) =>
      roundDouble(x, places, rounding),
    ),
    roundInPlace('(x DECIMAL, places INT) DECIMAL', rounding),
  )
}

function toInteger(
  name: string,
  description: string,
  rounding: Rounding,
  round: (x: number) => number,
): ScalarFunction {
  return scalar(
    name,
    description,
    overload('(x INT) INT', itself),
    overload('(x BIGINT) BIGINT', itself),
    overload('(x DOUBLE) DOUBLE', round),
    roundInPlace('(x DECIMAL) DECIMAL', rounding),
  )
}

export function extreme(values: readonly SqlValue[], sign: 1 | -1): SqlValue {
  return values.reduce(
    (best, value) =>
      value !== null && (best === null || sign * compareValues(value, best) > 0) ? value : best,
    null,
  )
}

function earthRadiusIn(unit?: string | null): number {
  if (!unit || /^(km|kilomet(er|re)s?)$/i.test(unit)) return EARTH_RADIUS.km
  if (/^mi(les?)?$/i.test(unit)) return EARTH_RADIUS.miles
  throw new EvaluationError(`The unit is KM or MILES, not ${excerpt(unit)}`)
}

function geoDistance(
  latitude1: number,
  longitude1: number,
  latitude2: number,
  longitude2: number,
  unit?: string | null,
): number {
  if (
    Math.max(Math.abs(latitude1), Math.abs(latitude2)) > 90 ||
    Math.max(Math.abs(longitude1), Math.abs(longitude2)) > 180
  )
    throw new EvaluationError('A latitude is from -90 to 90, and a longitude from -180 to 180')

  const haversine = (degrees: number): number => Math.sin((degrees * RADIANS_PER_DEGREE) / 2) ** 2
  const cosines = Math.cos(latitude1 * RADIANS_PER_DEGREE) * Math.cos(latitude2 * RADIANS_PER_DEGREE)
  const angle =
    2 * Math.asin(Math.sqrt(haversine(latitude2 - latitude1) + haversine(longitude2 - longitude1) * cosines))
  return angle * earthRadiusIn(unit)
}

export const MATH_FUNCTIONS: readonly ScalarFunction[] = [
  ...OF_ONE_DOUBLE.map(([name, description, run]) => simple(name, '(x DOUBLE) DOUBLE', description, run)),
  scalar(
    'ABS',
    'The absolute value.',
    overload('(x INT) INT', (x: number) => checkedInteger(Math.abs(x))),
    overload('(x BIGINT) BIGINT', (x: bigint) => checkedBigint(x < 0n ? -x : x)),
    overload('(x DOUBLE) DOUBLE', Math.abs),
    overload('(x DECIMAL) DECIMAL', (x: Decimal) =>
      x.unscaled < 0n ? new Decimal(-x.unscaled, x.scale) : x,
    ),
  ),
  simple('ATAN2', '(y DOUBLE, x DOUBLE) DOUBLE', 'The angle of the point (x, y), in radians.', Math.atan2),
  toInteger('CEIL', 'Rounds up to a whole number.', 'ceiling', Math.ceil),
  toInteger('FLOOR', 'Rounds down to a whole number.', 'floor', Math.floor),
  toWhole(
    'ROUND',
    'Rounds to a whole number, or to decimal places. A tie rounds up.',
    'half-ceiling',
    Math.round,
  ),
  toWhole('TRUNC', 'Rounds towards zero, to a whole number or to decimal places.', 'down', Math.trunc),
  scalar(
    'GEO_DISTANCE',
    'The great-circle distance, in KM or MILES. A null unit is KM.',
    overload(
      '(latitude1 DOUBLE, longitude1 DOUBLE, latitude2 DOUBLE, longitude2 DOUBLE, unit STRING?) DOUBLE',
      (...values: Parameters<typeof geoDistance>) =>
        values.slice(0, 4).includes(null) ? null : geoDistance(...values),
      { takesNulls: true, checkConstants: ({ unit }: { unit?: string }) => earthRadiusIn(unit) },
    ),
  ),
  scalar(
    'GREATEST',
    'The greatest value that is not null.',
    withNulls('(first C, others C...) C', (...values: SqlValue[]) => extreme(values, 1)),
  ),
  scalar(
    'LEAST',
    'The least value that is not null.',
    withNulls('(first C, others C...) C', (...values: SqlValue[]) => extreme(values, -1)),
  ),
  scalar(
    'LOG',
    'The logarithm. Without a base, the natural one.',
    overload('(x DOUBLE) DOUBLE', Math.log),
    overload('(base DOUBLE, x DOUBLE) DOUBLE', (base: number, x: number) =>
      base <= 0 || base === 1 ? Number.NaN : Math.log(x) / Math.log(base),
    ),
  ),
  simple('PI', '() DOUBLE', 'The number π.', () => Math.PI),
  simple(
    'POWER',
    '(base DOUBLE, exponent DOUBLE) DOUBLE',
    'The base to the power of the exponent.',
    Math.pow,
  ),
  scalar('RANDOM', 'A random number, at least 0 and below 1.', {
    signature: '() DOUBLE',
    create:
      ({ world: { random } }) =>
      () =>
        (random.below(2 ** 26) * 2 ** 27 + random.below(2 ** 27)) / 2 ** 53,
  }),
  simple('SIGN', '(x DOUBLE) INT', '-1, 0 or 1.', (x: number) => Math.sign(x) | 0),
]
