/** Generates numbers by the annotations `range` and `iteration`. */
import type { SeededRandom } from '../../../../runtime/seeded-random.ts'
import { isJsonObject, type Json, JsonNumber } from '../../../../serde/json.ts'
import { Decimal } from '../../../../serde/values.ts'

/** What one record is generated from. */
export interface Draw {
  readonly random: SeededRandom
  /** How many records the task has generated before. */
  readonly iteration: number
  readonly nowMs: number
}

/** The numbers of a type, in units of `10 ** -scale`, so that longs and decimals stay exact. */
export interface Domain {
  readonly min: bigint
  /** Exclusive. */
  readonly max: bigint
  readonly scale: number
}

export const INTS: Domain = { min: -(2n ** 31n), max: 2n ** 31n, scale: 0 }
export const LONGS: Domain = { min: -(2n ** 63n), max: 2n ** 63n, scale: 0 }
/** As much as a float holds. */
export const REALS: Domain = { min: -(10n ** 47n), max: 10n ** 47n, scale: 9 }

function unitsOf(name: string, json: Json | undefined, { min, max, scale }: Domain): bigint {
  if (!(json instanceof JsonNumber)) throw new Error(`${name} must be a number`)
  const decimal = Decimal.from(json.text)
  const divisor = 10n ** BigInt(Math.max(0, decimal.scale - scale))
  if (decimal.unscaled % divisor !== 0n) throw new Error(`${name} can have at most ${scale} decimal places`)

  const units = decimal.withScale(scale).unscaled
  if (units < min || units > max) throw new Error(`${name} does not fit the type`)
  return units
}

/** Reads an annotation such as `{ "min": 1, "max": 5 }`. */
export function readBounds<Key extends string>(
  name: string,
  json: Json,
  keys: readonly Key[],
  domain: Domain,
): Partial<Record<Key, bigint>> {
  if (!isJsonObject(json) || Object.keys(json).some((key) => !keys.includes(key as Key)))
    throw new Error(`${name} must be an object with some of ${keys.join(', ')}`)
  const entries = Object.keys(json).map((key) => [key, unitsOf(`${name}.${key}`, json[key], domain)])
  return Object.fromEntries(entries)
}

export function inRange(json: Json, domain: Domain): (draw: Draw) => bigint {
  const { min = domain.min, max = domain.max } = readBounds('range', json, ['min', 'max'], domain)
  if (min >= max) throw new Error('range.min must be less than range.max')

  // The extra bytes make the bias of the remainder negligible.
  const sizeBytes = Math.ceil((max - min).toString(16).length / 2) + 4
  return ({ random }) => min + (BigInt(`0x${random.bytes(sizeBytes).toString('hex')}`) % (max - min))
}

/** Counts from `initial` in steps, and wraps around to `start` on reaching `restart`. */
export function iterating(json: Json, domain: Domain): (draw: Draw) => bigint {
  const given = readBounds('iteration', json, ['start', 'restart', 'step', 'initial'], domain)
  const { start } = given
  if (start === undefined || start === domain.max)
    throw new Error('iteration needs a start that fits the type')

  const one = 10n ** BigInt(domain.scale)
  const step = given.step ?? ((given.restart ?? start) < start ? -one : one)
  const span = (given.restart ?? (step > 0n ? domain.max : domain.min)) - start
  if (span * step <= 0n) throw new Error('iteration.step must lead from start towards restart')

  const skipped = (given.initial ?? start) - start
  return ({ iteration }) => start + ((((skipped + BigInt(iteration) * step) % span) + span) % span)
}
