/** Avro's binary encoding of datums, by avsc. */
import avsc from 'avsc'
import { SerdeError } from '../schema.ts'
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
    logicalTypes: { symbols: Symbols },
    assertLogicalTypes: true,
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
    case 'enum': {
      const symbols = Array.from({ length: Math.max(1, type.symbols.size) }, (_, index) => `S${index}`)
      return { type: 'enum', name: type.key, symbols, logicalType: 'symbols', declared: [...type.symbols] }
    }
    case 'fixed':
      return { type: 'fixed', name: type.key, size: type.size }
    case 'array':
      return { type: 'array', items: bareSchema(type.items, defined) }
    case 'map':
      return { type: 'map', values: bareSchema(type.values, defined) }
    case 'union':
      // avsc refuses an empty union. No value or payload passes the checks to reach this stand-in.
      if (type.branches.size === 0) return ['null']
      return [...type.branches.values()].map((branch) => bareSchema(branch, defined))
    default:
      return type.kind
  }
}

/** Gives avsc generated symbols. It refuses letters beyond ASCII and an enum without symbols, which Java accepts. */
class Symbols extends avsc.types.LogicalType {
  readonly #generated = new Map<string, string>()
  readonly #declared = new Map<string, string>()

  constructor(schema: avsc.Schema, options: unknown) {
    super(schema, options)
    const { symbols, declared } = schema as unknown as Record<'symbols' | 'declared', string[]>
    for (const [index, symbol] of declared.entries()) {
      this.#generated.set(symbol, symbols[index] as string)
      this.#declared.set(symbols[index] as string, symbol)
    }
  }

  protected override _toValue(symbol: string): string | undefined {
    return this.#generated.get(symbol)
  }

  protected override _fromValue(generated: string): string {
    const symbol = this.#declared.get(generated)
    if (symbol === undefined) throw new SerdeError('the enum has no symbols')
    return symbol
  }
}

export function bigIntLong(): avsc.Type {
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
