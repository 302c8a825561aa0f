/** Finds the values that MySQL and PostgreSQL would round or cut without an error, even in strict mode. */
import { javaFloat } from '../../../../../common/java-number.ts'
import { Decimal } from '../../../api/index.ts'
import type { DeclaredType } from '../database/declared-type.ts'
import type { SqlValue } from '../database/dialect.ts'

const NUMBER = /^\s*[+-]?(\d{1,999}\.?\d{0,999}|\.\d{1,999})(e[+-]?\d{1,3})?\s*$/i
const SHORT_INTEGER = /^-?\d{1,15}$/

/** Null for NaN or other text, which the database judges itself. */
function decimalOf(value: number | string): Decimal | null {
  return NUMBER.test(String(value)) ? Decimal.from(String(value).trim()) : null
}

function scaleCheck(scale: number): (value: number | string) => boolean {
  const plain = new RegExp(`^-?\\d+(\\.\\d{0,${Math.max(scale, 0)}}0*)?$`)
  return (value) => {
    if (scale >= 0 && (Number.isInteger(value) || plain.test(String(value)))) return true
    const decimal = decimalOf(value)
    return (
      decimal === null ||
      decimal.scale <= scale ||
      decimal.unscaled % 10n ** BigInt(decimal.scale - scale) === 0n
    )
  }
}

/** A number fits if the nearest float prints as that number, as 0.1 does. */
function fitsFloat(value: number | string, kind: 'float32' | 'float64'): boolean {
  const double = Number(value)
  const nearest = kind === 'float32' ? Math.fround(double) : double
  if (!Number.isFinite(nearest)) return true
  if (nearest === double && (typeof value === 'number' || SHORT_INTEGER.test(value))) return true
  const printed = Decimal.from(kind === 'float32' ? javaFloat(nearest) : nearest)
  return (decimalOf(value) ?? printed).compare(printed) === 0
}

function temporalCheck(type: DeclaredType): (value: number | string) => boolean {
  const losses = 'fractionDigits' in type ? [`:\\d\\d\\.\\d{${type.fractionDigits}}0*[1-9]`] : []
  if (type.kind === 'date') losses.push('\\d[ T][0:.]*[1-9]')
  if (type.kind === 'time') losses.push('^(?!1970-01-01)\\d{4,}-')
  const loss = new RegExp(losses.join('|'))
  return (value) => !loss.test(String(value))
}

function checkOf(type: DeclaredType): ((value: number | string) => boolean) | null {
  switch (type.kind) {
    case 'other':
      return null
    case 'number':
      return type.scale === null ? null : scaleCheck(type.scale)
    case 'float32':
    case 'float64':
      return (value) => fitsFloat(value, type.kind as 'float32' | 'float64')
    case 'varchar': {
      // Both refuse a longer text, unless the excess is spaces.
      const length = type.length ?? Number.POSITIVE_INFINITY
      return (value) =>
        typeof value !== 'string' ||
        value.length <= length ||
        !value.endsWith(' ') ||
        [...value].length <= length
    }
    default:
      return temporalCheck(type)
  }
}

/** The returned function says whether a column of this type would change the value. */
export function roundingCheckOf(type: DeclaredType): (value: SqlValue) => boolean {
  const fits = checkOf(type)
  if (fits === null) return () => false
  return (value) => (typeof value === 'string' || typeof value === 'number') && !fits(value)
}
