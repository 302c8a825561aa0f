/**
 * Carries an int64 between Sluice's brokers and clients in a tagged field. The tag is far above Kafka's, so other
 * implementations ignore it.
 */
import type { UnknownTaggedField } from './schema/field.ts'

const TAG = 10_001
const SIZE_BYTES = 8

export function writeTaggedInt64(value: number): readonly UnknownTaggedField[] {
  const data = Buffer.allocUnsafe(SIZE_BYTES)
  data.writeBigInt64BE(BigInt(value), 0)
  return [{ tag: TAG, data }]
}

/** Returns null if the field is absent or has the wrong size. */
export function readTaggedInt64(fields: readonly UnknownTaggedField[] | undefined): bigint | null {
  const field = fields?.find(({ tag, data }) => tag === TAG && data.length === SIZE_BYTES)
  return field === undefined ? null : field.data.readBigInt64BE(0)
}
