/** Loads the parser of a schema format, and with it the format's libraries, on first use. */
import { InvalidSchemaError, SCHEMA_TYPES, type SchemaParser, type SchemaType } from './schema.ts'

/** Loads a format's library on first use, and returns its schema parser. */
export async function loadParser(type: SchemaType): Promise<SchemaParser> {
  switch (type) {
    case 'AVRO':
      return (await import('./avro/avro-schema.ts')).parseAvroSchema
    case 'JSON':
      return (await import('./json-schema/json-schema.ts')).parseJsonSchema
    case 'PROTOBUF':
      return (await import('./protobuf/protobuf-schema.ts')).parseProtobufSchema
    default:
      throw new InvalidSchemaError(
        `Unknown schema type ${JSON.stringify(type)}: use one of ${SCHEMA_TYPES.join(', ')}`,
      )
  }
}
