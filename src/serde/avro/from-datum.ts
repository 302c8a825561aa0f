/** Converts a datum of the writer's type into a value of the reader's type, by Avro's schema resolution rules. */
import { SerdeError } from '../schema.ts'
import { located, setProperty } from '../value-checks.ts'
import { Decimal, Timestamp, type Value } from '../values.ts'
import { matches, writerFields } from './compatibility.ts'
import { type Datum, type DatumObject, defaultOf, unwrap } from './datum.ts'
import { branchesByKind, logicalTypeOf } from './logical-types.ts'
import {
  type ArrayType,
  type AvroType,
  type MapType,
  nameOf,
  type RecordType,
  type UnionType,
} from './types.ts'

export function fromDatum(reader: AvroType, writer: AvroType, datum: Datum): Value {
  if (writer.kind === 'union') return fromDatum(reader, ...unwrap(writer, datum))
  if (reader.kind === 'union') return toBranch(reader, writer, datum)
  if (reader !== writer && !matches(reader, writer))
    throw new SerdeError(`the reader's ${nameOf(reader)} cannot read the writer's ${nameOf(writer)}`)
  switch (reader.kind) {
    case 'record':
      return toRecord(reader, writer as RecordType, datum as DatumObject)
    case 'array':
      return (datum as Datum[]).map((item, index) =>
        child(reader.items, (writer as ArrayType).items, item, index),
      )
    case 'map':
      return Object.fromEntries(
        Object.entries(datum as DatumObject).map(([key, item]) => [
          key,
          child(reader.values, (writer as MapType).values, item, key),
        ]),
      )
    case 'enum': {
      const symbol = reader.symbols.has(datum as string) ? (datum as string) : reader.default
      if (symbol === undefined)
        throw new SerdeError(`the reader's enum has neither the symbol ${datum} nor a default`)
      return symbol
    }
    case 'float':
    case 'double':
      return Number(datum)
    case 'string':
      return String(datum)
    case 'long':
    case 'bytes':
    case 'fixed':
      return toLogical(reader, writer, datum)
    default:
      return datum
  }
}

function child(reader: AvroType, writer: AvroType, datum: Datum, step: string | number): Value {
  try {
    return fromDatum(reader, writer, datum)
  } catch (error) {
    throw located(error, step)
  }
}

function toRecord(reader: RecordType, writer: RecordType, datum: DatumObject): Value {
  const record: Record<string, Value> = {}
  for (const field of reader.fields.values()) {
    const source = reader === writer ? field : writerFields(field, writer)[0]
    const value = source
      ? child(field.type, source.type, datum[source.key] as Datum, field.name)
      : child(field.type, field.type, defaultOf(field), field.name)
    setProperty(record, field.name, value)
  }
  return record
}

function toBranch(reader: UnionType, writer: AvroType, datum: Datum): Value {
  const branch =
    reader.branches.get(nameOf(writer)) ??
    [...reader.branches.values()].find((other) => matches(other, writer))
  if (!branch) throw new SerdeError(`the reader's union has no branch for the writer's ${nameOf(writer)}`)
  const value = fromDatum(branch, writer, datum)
  return branch.kind === 'null' || branchesByKind(reader) ? value : { [nameOf(branch)]: value }
}

/** The reader determines the kind of value. The writer's unit or scale applies, because it gave the number its meaning. */
function toLogical(reader: AvroType, writer: AvroType, datum: Datum): Value {
  const logical =
    logicalTypeOf(reader) && ((reader.kind === writer.kind && logicalTypeOf(writer)) || logicalTypeOf(reader))
  if (reader.kind === 'long') {
    const long = BigInt(datum as number | bigint)
    return logical?.kind === 'timestamp' ? new Timestamp(long * logical.nanosPerUnit) : long
  }
  const bytes = Buffer.from(datum as Buffer | string)
  if (reader.kind === 'fixed' && bytes.length !== reader.size)
    throw new SerdeError(`expected ${reader.size} bytes, but found ${bytes.length}`)
  return logical?.kind === 'decimal' ? Decimal.fromBytes(bytes, logical.scale) : bytes
}
