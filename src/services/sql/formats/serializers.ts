/** Opens the serializer of any format. */
import { rethrowClaimed } from '../../../common/failures.ts'
import { parseAvroSchema } from '../../../serde/avro/avro-schema.ts'
import { isFramed, readFrame, writeFrame } from '../../../serde/framing.ts'
import { parseProtobufSchema } from '../../../serde/protobuf/protobuf-schema.ts'
import { InvalidSchemaError, type ParsedSchema, SerdeError } from '../../../serde/schema.ts'
import { EvaluationError, SqlError } from '../errors.ts'
import { readJson } from '../types/json-readers.ts'
import { jsonWriter } from '../types/json-writers.ts'
import { type Field, printField, type Row, type SqlType, typesIn } from '../types/sql-types.ts'
import { decodeText } from '../types/text.ts'
import { avroSchemaText, avroShape } from './avro.ts'
import { eventTimeField, noteIfUnmatched, soleKeyField } from './field-matching.ts'
import {
  type Format,
  type RowLayout,
  type RowSerializer,
  refuseTypes,
  schemaTypeOf,
  wrappingOf,
} from './format.ts'
import { hasOtherUnits, jsonSerializer, schemaJsonReader } from './json.ts'
import { jsonSchemaShape, jsonSchemaText } from './json-schema.ts'
import { delimitedSerializer, kafkaSerializer, noColumns } from './plain.ts'
import { protobufSchemaText, protobufShape } from './protobuf.ts'
import type { RegisteredSchema, SchemaStore } from './schema-store.ts'
import { inferType, readerOf, type Shape, spellingOf, writerOf } from './shape.ts'

/** The key or the value of one topic. */
export interface Layout extends RowLayout {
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
export function schemaTextOf({ format, fields }: RowLayout): string {
  const { type } = wrappingOf(format, fields)
  if (format.name === 'JSON_SR') return jsonSchemaText(type)
  return format.name === 'AVRO' ? avroSchemaText(type, format.schemaName) : protobufSchemaText(fields, format)
}

function parseOwnSchema(layout: RowLayout): ParsedSchema {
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

function protobufWithoutRegistry(layout: RowLayout): RowSerializer {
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
function localSerializer(layout: RowLayout): RowSerializer | null {
  const { format, fields } = layout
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
    case 'JSON_CONNECT':
      return jsonSerializer(layout)
    case 'PROTOBUF_NOSR':
      return protobufWithoutRegistry({ format, fields })
    default:
      return null
  }
}

/** Throws if the format cannot hold the columns. */
export function checkLayout(layout: RowLayout): void {
  if (localSerializer(layout) === null && layout.format.schemaId === undefined) parseOwnSchema(layout)
}

const WRITER_SCHEMAS_MAX = 1_000

type Fields = Record<string, unknown>
type Decoder = (payload: Buffer) => Row | null

/** Reads what a codec has decoded with a schema of this shape. */
function decodedReader(layout: RowLayout, shape: Shape): (value: unknown) => Row | null {
  const { type, toRow } = wrappingOf(layout.format, layout.fields)
  const sole = soleKeyField(layout, shape)
  if (sole !== undefined) {
    const read = decodedReader(layout, sole.shape)
    return (struct) => read((struct as Fields | null)?.[sole.name])
  }

  const read = readerOf(shape, type, layout.isExact)
  const time = eventTimeField(layout, shape)
  const names = shape.kind === 'struct' ? shape.fields().map(({ name }) => name) : []
  return (value) => {
    const columns = toRow(read(value))
    if (columns === null) return null
    const row = time ? [...columns, time.read((value as Fields)[time.name])] : columns
    noteIfUnmatched(row, layout, () => names)
    return row
  }
}

async function binaryDecoder(layout: Layout, schemas: SchemaStore, id: number | string): Promise<Decoder> {
  const { format, subject } = layout
  const schema = typeof id === 'number' ? await schemas.byId(id, subject) : null
  if (schema?.parsed.schemaType !== schemaTypeOf(format))
    throw new EvaluationError(`The registry has no ${format.name} schema with the id ${id}`)
  const decoders = new Map<string | undefined, Decoder>()
  return (payload) => {
    const message = schema.parsed.messageOf?.(payload)
    if (!decoders.has(message)) {
      const codec = schema.parsed.codec(message)
      const read = decodedReader(layout, shapeOf(schema, message))
      decoders.set(message, (bytes) => read(codec.decode(bytes)))
    }
    return decoders.get(message)?.(payload) ?? null
  }
}

/** Null if the schema changes nothing or is not available. JSON is then read by the columns alone, which is faster. */
async function jsonDecoder(
  layout: Layout,
  schemas: SchemaStore,
  id: number | string,
): Promise<Decoder | null> {
  try {
    const schema = typeof id === 'number' ? await schemas.byId(id, layout.subject) : null
    if (schema?.parsed.schemaType !== 'JSON') return null
    const shape = shapeOf(schema, undefined)
    if (!hasOtherUnits(layout, shape) && !soleKeyField(layout, shape) && !eventTimeField(layout, shape))
      return null
    const read = schemaJsonReader(layout, shape)
    return (payload) => read(readJson(decodeText(payload)))
  } catch (error) {
    if (error instanceof SqlError) return null
    throw error
  }
}

/** Whether a schema could change how JSON is read. Other queries go on while the registry is down. */
function needsJsonSchema({ usesJsonSchemas = false, side, timeColumn, fields }: RowLayout): boolean {
  const kinds = fields.flatMap(({ type }) => [...typesIn(type)].map(({ kind }) => kind))
  const hasUnits = kinds.some((kind) => ['TIME', 'TIMESTAMP', 'DECIMAL', 'DOUBLE'].includes(kind))
  return usesJsonSchemas && (hasUnits || side === 'key' || timeColumn !== undefined)
}

/** Each record is read with the schema that it was written with. Only the first record of a schema is asynchronous. */
function registryReader(
  openDecoder: (id: number | string) => Promise<Decoder>,
): (bytes: Buffer) => Row | null | Promise<Row | null> {
  const decoders = new Map<number | string, Decoder | Promise<Decoder>>()
  const open = async (id: number | string): Promise<Decoder> => {
    const decode = await openDecoder(id)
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

function registryWriter(layout: Layout, schema: RegisteredSchema): (row: Row | null) => Buffer {
  const { format, fields, subject } = layout
  const { type, fromRow } = wrappingOf(format, fields)
  const message = format.name === 'PROTOBUF' ? format.schemaName : undefined
  const shape = shapeOf(schema, message)
  if (format.name === 'JSON_SR') {
    if (layout.usesJsonSchemas && hasOtherUnits(layout, shape))
      throw new SqlError(
        `Cannot write JSON for subject ${subject}, whose times or decimals have other units than the columns. Declare those columns as they are inferred.`,
      )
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
  if (local === null)
    return { serialize, deserialize: registryReader((id) => binaryDecoder(layout, schemas, id)) }
  if (!needsJsonSchema(layout)) return { serialize, deserialize: local.deserialize }

  const readPlain = (bytes: Buffer): Row | null =>
    local.deserialize(bytes, { topic: '', field: 'value' }) as Row | null
  const readFramed = registryReader(async (id) => (await jsonDecoder(layout, schemas, id)) ?? readPlain)
  return { serialize, deserialize: (bytes) => (isFramed(bytes) ? readFramed : readPlain)(bytes) }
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
