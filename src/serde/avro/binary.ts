/** Avro's binary encoding of datums, by avsc. */
import avsc from 'avsc'
import type { Datum } from './datum.ts'
import { checkPayload } from './payload-check.ts'
import { type AvroType, isNamed } from './types.ts'

export interface BinaryEncoding {
  write(datum: Datum): Buffer
  read(payload: Buffer): Datum
}

export function binaryEncoding(type: AvroType): BinaryEncoding {
  // Confluent's serializers write a schema of plain bytes without the length.
  if (type.kind === 'bytes') return { write: (datum) => datum as Buffer, read: (payload) => payload }
  const avscType = avsc.Type.forSchema(bareSchema(type, new Set()) as avsc.Schema, {
    wrapUnions: true,
    registry: { long: bigIntLong() },
  })
  return {
    write: (datum) => avscType.toBuffer(datum),
    // Like Java, ignore the bytes after the value.
    read: (payload) => avscType.fromBuffer(payload.subarray(0, checkPayload(type, payload))) as Datum,
  }
}

/** Only what determines the bytes. avsc applies its registry to primitives only if they are written as a name. */
function bareSchema(type: AvroType, defined: Set<AvroType>): unknown {
  if (isNamed(type) && defined.has(type)) return type.key
  defined.add(type)
  switch (type.kind) {
    case 'record': {
      const fields = [...type.fields.values()].map((field) => ({
        name: field.key,
        type: bareSchema(field.type, defined),
      }))
      return { type: 'record', name: type.key, fields }
    }
    case 'enum':
      return { type: 'enum', name: type.key, symbols: [...type.symbols] }
    case 'fixed':
      return { type: 'fixed', name: type.key, size: type.size }
    case 'array':
      return { type: 'array', items: bareSchema(type.items, defined) }
    case 'map':
      return { type: 'map', values: bareSchema(type.values, defined) }
    case 'union':
      return [...type.branches.values()].map((branch) => bareSchema(branch, defined))
    default:
      return type.kind
  }
}

function bigIntLong(): avsc.Type {
  return avsc.types.LongType.__with({
    fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
    toBuffer(value: bigint) {
      const bytes = Buffer.allocUnsafe(8)
      bytes.writeBigInt64LE(value)
      return bytes
    },
    fromJSON: BigInt,
    toJSON: String,
    isValid: (value: unknown) => typeof value === 'bigint',
    compare: (left: bigint, right: bigint) => Math.sign(Number(left - right)),
  })
}
