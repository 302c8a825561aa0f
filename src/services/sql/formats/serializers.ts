/** Opens the serializer of any format. */
import { rethrowClaimed } from '../../../common/failures.ts'
import { parseAvroSchema } from '../../../serde/avro/avro-schema.ts'
import { readFrame, writeFrame } from '../../../serde/framing.ts'
import { parseProtobufSchema } from '../../../serde/protobuf/protobuf-schema.ts'
import { InvalidSchemaError, type ParsedSchema, SerdeError } from '../../../serde/schema.ts'
import { EvaluationError, SqlError } from '../errors.ts'
import { jsonWriter } from '../types/json-writers.ts'
import { type Field, printField, type Row, type SqlType, type SqlValue } from '../types/sql-types.ts'
import { avroSchemaText, avroShape } from './avro.ts'
import { type Format, type RowSerializer, refuseTypes, schemaTypeOf, wrappingOf } from './format.ts'
import { jsonSchemaShape, jsonSchemaText } from './json-schema.ts'
import { delimitedSerializer, jsonSerializer, kafkaSerializer, noColumns } from './plain.ts'
import { protobufSchemaText, protobufShape } from './protobuf.ts'
import type { RegisteredSchema, SchemaStore } from './schema-store.ts'
import { inferType, readerOf, type Shape, spellingOf, writerOf } from './shape.ts'

/** The key or the value of one topic. */
export interface Layout {
  readonly format: Format
  readonly fields: readonly Field[]
  readonly subject: string
}

function shapeOf({ parsed, dependencies }: Omit<RegisteredSchema, 'id'>, message: string | undefined): Shape {
  if (parsed.schemaType === 'JSON') return jsonSchemaShape(parsed.canonical, dependencies)
  return parsed.schemaType === 'AVRO' ? avroShape(parsed) : protobufShape(parsed.codec(message))
}

/** The names keep their case if the schema was chosen by its id. */
export function typeOfSchema(schema: RegisteredSchema, format: Format): SqlType {
  if (schema.parsed.schemaType !== schemaTypeOf(format))
    throw new SqlError(
      `Schema ${schema.id} is of type ${schema.parsed.schemaType}, which the format ${format.name} cannot use`,
    )
  try {
    return inferType(shapeOf(schema, format.schemaName), format.schemaId !== undefined)
  } catch (error) {
    throw error instanceof SerdeError ? new SqlError(error.message) : error
  }
}

/** The schema that describes the columns. */
export function schemaTextOf({ format, fields }: Omit<Layout, 'subject'>): string {
  const { type } = wrappingOf(format, fields)
  if (format.name === 'JSON_SR') return jsonSchemaText(type)
  return format.name === 'AVRO' ? avroSchemaText(type, format.schemaName) : protobufSchemaText(fields, format)
}

function parseOwnSchema(layout: Omit<Layout, 'subject'>): ParsedSchema {
  const { format, fields } = layout
  refuseTypes(
    format,
    fields,
    'maps whose keys are not STRING',
    (type) => type.kind === 'MAP' && type.key.kind !== 'STRING',
  )
  try {
    return (format.name === 'AVRO' ? parseAvroSchema : parseProtobufSchema)(schemaTextOf(layout), [])
  } catch (error) {
    throw error instanceof InvalidSchemaError
      ? new SqlError(`The columns do not fit the format ${format.name}: ${error.message}`)
      : error
  }
}

/** The index of the first message, which every payload with a registry starts with. */
const FIRST_MESSAGE = Buffer.of(0)

function protobufWithoutRegistry(layout: Omit<Layout, 'subject'>): RowSerializer {
  const codec = parseOwnSchema(layout).codec()
  const { type, toRow, fromRow } = wrappingOf(layout.format, layout.fields)
  const read = readerOf(protobufShape(codec), type)
  const write = writerOf(protobufShape(codec), type)
  return {
    serialize: (row) => codec.encode(write(fromRow(row as Row))).subarray(FIRST_MESSAGE.length),
    deserialize: (bytes) => toRow(read(codec.decode(Buffer.concat([FIRST_MESSAGE, bytes])))),
  }
}

/** For results in Protobuf: each row is a message with the columns as fields 1, 2, … */
export function protobufMessages(fields: readonly Field[]): {
  readonly schema: string
  serialize(row: Row): Buffer
} {
  const layout = { format: { name: 'PROTOBUF_NOSR', isUnwrapped: false }, fields } as const
  const { serialize } = protobufWithoutRegistry(layout)
  return {
    schema: parseOwnSchema(layout).canonical,
    serialize: (row) => serialize(row, { topic: '', field: 'value' }) as Buffer,
  }
}

/** Null for a format that needs the registry even to read. */
function localSerializer({ format, fields }: Omit<Layout, 'subject'>): RowSerializer | null {
  if (fields.length === 0) return noColumns
  switch (format.name) {
    case 'NONE':
      throw new SqlError(
        `The format NONE holds no columns, but there are ${fields.map(printField).join(', ')}`,
      )
    case 'KAFKA':
      return kafkaSerializer(format, fields)
    case 'DELIMITED':
      return delimitedSerializer(format, fields)
    case 'JSON':
    case 'JSON_SR':
      return jsonSerializer(format, fields)
    case 'PROTOBUF_NOSR':
      return protobufWithoutRegistry({ format, fields })
    default:
      return null
  }
}

/** Throws if the format cannot hold the columns. */
export function checkLayout(layout: Omit<Layout, 'subject'>): void {
  if (localSerializer(layout) === null && layout.format.schemaId === undefined) parseOwnSchema(layout)
}

const WRITER_SCHEMAS_MAX = 1_000

/** Each record is read with the schema that it was written with. Only the first record of a schema is asynchronous. */
function registryReader(
  { format, fields, subject }: Layout,
  schemas: SchemaStore,
): RowSerializer['deserialize'] {
  const { type, toRow } = wrappingOf(format, fields)
  type Decoder = (payload: Buffer) => Row | null
  const decoders = new Map<number | string, Decoder | Promise<Decoder>>()

  const open = async (id: number | string): Promise<Decoder> => {
    const schema = typeof id === 'number' ? await schemas.byId(id, subject) : null
    if (schema?.parsed.schemaType !== schemaTypeOf(format))
      throw new EvaluationError(`The registry has no ${format.name} schema with the id ${id}`)
    const readers = new Map<string | undefined, (payload: Buffer) => SqlValue>()
    const decode: Decoder = (payload) => {
      const message = schema.parsed.messageOf?.(payload)
      if (!readers.has(message)) {
        const codec = schema.parsed.codec(message)
        const read = readerOf(shapeOf(schema, message), type)
        readers.set(message, (bytes) => read(codec.decode(bytes)))
      }
      return toRow(readers.get(message)?.(payload) ?? null)
    }
    decoders.set(id, decode)
    return decode
  }

  return (bytes) => {
    const { id, payload } = readFrame(bytes)
    let decoder = decoders.get(id)
    if (decoder === undefined) {
      if (decoders.size >= WRITER_SCHEMAS_MAX) decoders.clear()
      decoder = open(id).catch(rethrowClaimed)
      decoders.set(id, decoder)
      // The record fails with the error, and the next one asks the registry again.
      decoder.catch(() => decoders.delete(id))
    }
    return decoder instanceof Promise ? decoder.then((decode) => decode(payload)) : decoder(payload)
  }
}

function registryWriter({ format, fields }: Layout, schema: RegisteredSchema): (row: Row | null) => Buffer {
  const { type, fromRow } = wrappingOf(format, fields)
  const message = format.name === 'PROTOBUF' ? format.schemaName : undefined
  const shape = shapeOf(schema, message)
  if (format.name === 'JSON_SR') {
    const write = jsonWriter(type, 'numbers', spellingOf(shape))
    return (row) => writeFrame(schema.id, Buffer.from(write(fromRow(row as Row))))
  }
  const write = writerOf(shape, type)
  const codec = schema.parsed.codec(message)
  return (row) => writeFrame(schema.id, codec.encode(write(fromRow(row as Row))))
}

export function openReader(layout: Layout, schemas: SchemaStore): RowSerializer {
  const local = localSerializer(layout)
  const serialize = (): never => {
    throw new Error(`The serializer of ${layout.subject} only reads`)
  }
  if (local !== null && layout.format.name !== 'JSON_SR') return local
  return { serialize, deserialize: local?.deserialize ?? registryReader(layout, schemas) }
}

/**
 * Its `serialize` is synchronous. With `own`, it registers the schema of the columns. With `latest`, it uses the subject's, so that
 * it never changes the schema of a topic that others produce to.
 */
export async function openWriter(
  layout: Layout,
  schemas: SchemaStore,
  choice: 'own' | 'latest',
): Promise<RowSerializer> {
  const { format, fields, subject } = layout
  const reader = openReader(layout, schemas)
  const schemaType = schemaTypeOf(format)
  if (schemaType === null || fields.length === 0) return reader
  const latest = choice === 'latest' && format.schemaId === undefined ? await schemas.latest(subject) : null
  const schema =
    latest ??
    (await schemas.byId(
      format.schemaId ?? (await schemas.register(subject, schemaType, schemaTextOf(layout))),
      subject,
    ))
  if (schema?.parsed.schemaType !== schemaType)
    throw new SqlError(`Subject ${subject} has no schema for the format ${format.name}`)
  return { serialize: registryWriter(layout, schema), deserialize: reader.deserialize }
}
