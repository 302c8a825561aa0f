/** How a schema is shown. The registry stores Avro and JSON Schema on one line. */
import type { SchemaText, SchemaType } from '../../../api/views.ts'
import { indentJson } from '../../lib/format.ts'

export const TYPE_NAMES: Readonly<Record<SchemaType, string>> = {
  AVRO: 'Avro',
  PROTOBUF: 'Protobuf',
  JSON: 'JSON Schema',
}

export const languageOf = (type: SchemaType) => (type === 'PROTOBUF' ? 'protobuf' : 'json')

export const readable = ({ schemaType, schema }: SchemaText): string =>
  schemaType === 'PROTOBUF' ? schema : indentJson(schema)
