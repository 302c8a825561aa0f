/** Carries an int64 between Sluice's brokers and clients in one of `PRIVATE_TAGS`. */
import type { UnknownTaggedField } from './schema/field.ts'

const SIZE_BYTES = 8

export function writeTaggedInt64(tag: number, value: number): readonly UnknownTaggedField[] {
  const data = Buffer.allocUnsafe(SIZE_BYTES)
  data.writeBigInt64BE(BigInt(value), 0)
  return [{ tag, data }]
}

/** Returns null if the field is absent or has the wrong size. */
export function readTaggedInt64(
  wanted: number,
  fields: readonly UnknownTaggedField[] | undefined,
): bigint | null {
  const field = fields?.find(({ tag, data }) => tag === wanted && data.length === SIZE_BYTES)
  return field === undefined ? null : field.data.readBigInt64BE(0)
}
