/** The ranges of DATE, TIME and TIMESTAMP, which hold every value of PostgreSQL and MySQL that a capture emits. */
import { DAY_MS } from '../../common/java/time-zone.ts'
import { overflow } from './ranges.ts'

/** That of a JavaScript Date, about 273,000 years. */
const EPOCH_MS_MAX = 8.64e15
/** MySQL's TIME is a duration of up to 838:59:59, in either direction. */
const DURATION_MS_MAX = 839 * 3_600_000

/** How Debezium and PostgreSQL's JDBC driver write the infinities in milliseconds. Finer units use the bounds of 64 bits. */
const INFINITY_MS = 9_223_372_036_825_200_000n
const MINUS_INFINITY_MS = -9_223_372_036_832_400_000n
const INT64_MAX = 2n ** 63n - 1n

export function checkedDate(days: number): number {
  return Math.abs(days) <= EPOCH_MS_MAX / DAY_MS ? days : overflow(days, 'DATE')
}

export function checkedTime(ms: number): number {
  return Math.abs(ms) < DURATION_MS_MAX ? ms : overflow(ms, 'TIME')
}

export function checkedTimestamp(ms: number): number {
  return Math.abs(ms) <= EPOCH_MS_MAX || Math.abs(ms) === Infinity ? ms : overflow(ms, 'TIMESTAMP')
}

/** A column has milliseconds, so it rounds down. */
export function millisOf(count: bigint, unitsPerMs: bigint): number {
  return Number(count / unitsPerMs - (count % unitsPerMs < 0n ? 1n : 0n))
}

export function timestampOfCount(count: bigint, unitsPerMs = 1n): number {
  if (count >= INFINITY_MS) return Infinity
  return count <= MINUS_INFINITY_MS ? -Infinity : checkedTimestamp(millisOf(count, unitsPerMs))
}

export function countOfTimestamp(ms: number, unitsPerMs = 1n): bigint {
  if (Number.isFinite(ms)) return BigInt(ms) * unitsPerMs
  if (unitsPerMs === 1n) return ms > 0 ? INFINITY_MS : MINUS_INFINITY_MS
  return ms > 0 ? INT64_MAX : -INT64_MAX - 1n
}

/** The number that a topic has for a DATE, a TIME or a TIMESTAMP. */
export function printCount(value: number): string {
  return String(Number.isFinite(value) ? value : countOfTimestamp(value))
}

/** By the kind of the column, what it makes of the number in a topic. */
export const TEMPORAL_READERS: Readonly<Record<string, (count: bigint | number) => number>> = {
  DATE: (count) => checkedDate(Number(count)),
  TIME: (count) => checkedTime(Number(count)),
  TIMESTAMP: (count) => timestampOfCount(BigInt(count)),
}
