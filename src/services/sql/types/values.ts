/** Equality and order of two values of one type. */
import { Decimal } from '../../../serde/values.ts'
import type { SqlMap, SqlValue, Struct } from './sql-types.ts'

/** For values that are not null and not nested. As in PostgreSQL, NaN equals itself and is greater than any other number. */
export function compareValues(a: SqlValue, b: SqlValue): number {
  if (a instanceof Decimal) return a.compare(b as Decimal)
  if (a instanceof Buffer) return a.compare(b as Buffer)
  if ((a as number) < (b as number)) return -1
  if ((a as number) > (b as number)) return 1
  return Number(Number.isNaN(a)) - Number(Number.isNaN(b))
}

/** Nulls are equal to each other. */
export function equalValues(a: SqlValue, b: SqlValue): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null)
    return a === b || Object.is(a, b)
  return identityOf(a) === identityOf(b)
}

/** A string that equal values share, for use in a Set. */
export function identityOf(value: SqlValue): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (value === null || typeof value !== 'object') return String(value)
  if (value instanceof Decimal) return value.scale > 0 ? String(value).replace(/\.?0*$/, '') : String(value)
  if (value instanceof Buffer) return `x${value.toString('hex')}`
  if (Array.isArray(value)) return `[${value.map(identityOf).join()}]`
  const entries = value instanceof Map ? [...value] : Object.entries(value as Struct)
  return `{${entries.map(identityOf).sort().join()}}`
}

export function includes(values: readonly SqlValue[], value: SqlValue): boolean {
  if (typeof value !== 'object' || value === null) return values.includes(value)
  const identity = identityOf(value)
  return values.some((one) => identityOf(one) === identity)
}

export function distinct(values: readonly SqlValue[]): SqlValue[] {
  const seen = new Set<string>()
  return values.filter((value) => seen.size < seen.add(identityOf(value)).size)
}

/** A Map compares keys that are objects by reference. */
export function lookUp(map: SqlMap, key: SqlValue): SqlValue {
  if (typeof key !== 'object' || key === null) return map.get(key) ?? null
  return [...map].find(([candidate]) => equalValues(candidate, key))?.[1] ?? null
}
