/** Writes the NULL group of an aggregate as a key, which a compacted topic needs, and which must differ from every other group's. */
import { toBuffer } from '../../../streams/encoding/bytes.ts'
import { NULL_KEY_BYTES } from '../../../streams/encoding/codec.ts'
import { EvaluationError } from '../errors.ts'
import { quoteName, type Row, type SqlType } from '../types/sql-types.ts'
import type { Format, RowLayout, RowSerializer } from './format.ts'

/** It is neither UTF-8 nor of a number's size. */
const KAFKA_NULL = toBuffer(NULL_KEY_BYTES)

/** Whether the format has no NULL in a key, or writes it as it writes an empty text or a zero. */
function lacksNull({ name, nullable, isUnwrapped }: Format, { kind }: SqlType): boolean {
  if (name === 'AVRO') return isUnwrapped
  if (name === 'DELIMITED') return kind === 'STRING' || kind === 'BYTES'
  return name.startsWith('PROTOBUF') && nullable === undefined
}

export function lacksNulls({ format, fields }: RowLayout): boolean {
  return fields.some(({ type }) => lacksNull(format, type))
}

/** The format KAFKA has no NULL of its own. */
export function withNullKeys(keys: RowSerializer, { name }: Format): RowSerializer {
  if (name !== 'KAFKA') return keys
  return {
    serialize: (row, context) => (row?.[0] === null ? KAFKA_NULL : keys.serialize(row, context)),
    deserialize: (bytes, context) =>
      bytes[0] === KAFKA_NULL[0] && bytes.equals(KAFKA_NULL) ? [null] : keys.deserialize(bytes, context),
  }
}

/** Throws for a group that has no key of its own in the format. */
export function checkGroupKey({ format, fields }: RowLayout, key: Row): void {
  const field = fields.find(({ type }, index) => key[index] === null && lacksNull(format, type))
  if (field === undefined) return
  throw new EvaluationError(
    `The group's ${quoteName(field.name)} is NULL, which a key in the format ${format.name} cannot hold. Group by COALESCE(…), or use another KEY_FORMAT.`,
  )
}
