/** The readable form of the times that a format stores as a count of units since 1970 or since midnight. */
import { JsonNumber } from '../json.ts'
import { SerdeError } from '../schema.ts'
import { mismatch } from '../value-checks.ts'
import { Timestamp } from '../values.ts'
import { INTEGER, type Notation } from './scalars.ts'

export const NANOS_PER_DAY = 86_400_000_000_000n

/** Each is an instant in ISO 8601 without a fixed `prefix` and `suffix`. */
const SHAPES = {
  instant: { prefix: '', suffix: '', expected: 'a time with an offset, such as "2026-01-02T03:04:05.678Z"' },
  local: { prefix: '', suffix: 'Z', expected: 'a time without an offset, such as "2026-01-02T03:04:05.678"' },
  date: { prefix: '', suffix: 'T00:00:00.000Z', expected: 'a date such as "2026-01-02"' },
  time: { prefix: '1970-01-01T', suffix: 'Z', expected: 'a time of day such as "03:04:05.678"' },
} as const

export type TimeShape = keyof typeof SHAPES

/** Null if ISO 8601 cannot express the time. */
export function isoText(shape: TimeShape, nanos: bigint): string | null {
  const { prefix, suffix } = SHAPES[shape]
  const instant = new Timestamp(nanos)
  if (Number.isNaN(instant.toDate().getTime())) return null
  const text = String(instant)
  return text.startsWith(prefix) ? text.slice(prefix.length, text.length - suffix.length) : null
}

/** Returns nanoseconds. The seconds may be left out, and an offset may be `+0100` or `+01`. */
export function parseIso(shape: TimeShape, text: string): bigint {
  const { prefix, suffix, expected } = SHAPES[shape]
  const complete = `${prefix}${text}${suffix}`
    .replace(/([T ]\d\d:\d\d)(?=[Z+-])/, '$1:00')
    .replace(/([+-]\d\d)(\d\d)?$/, (_, hours, minutes = '00') => `${hours}:${minutes}`)
  try {
    return Timestamp.from(complete).epochNanos
  } catch {
    // Its message would quote the completed text, and suggest an instant.
    throw new SerdeError(`expected ${expected}, but found other text`)
  }
}

/** A number is the count itself. It is printed only where ISO 8601 cannot express the time. */
export function timeNotation(shape: TimeShape, nanosPerUnit: bigint): Notation<bigint> {
  return {
    print(count) {
      const text = isoText(shape, count * nanosPerUnit)
      return text === null ? String(count) : `"${text}"`
    },
    read(json) {
      if (json instanceof JsonNumber) return INTEGER.read(json)
      if (typeof json !== 'string') throw mismatch(SHAPES[shape].expected, json)
      const nanos = parseIso(shape, json)
      if (nanos % nanosPerUnit !== 0n) throw new SerdeError('the time is more precise than its type')
      return nanos / nanosPerUnit
    },
  }
}
