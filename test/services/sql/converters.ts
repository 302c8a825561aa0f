/** Writes a value as each of Connect's converters does, by the format that reads it. */
import { writeFrame } from '../../../src/serde/framing.ts'
import { parseConfig } from '../../../src/services/connect/api/index.ts'
import { jsonConverter } from '../../../src/services/connect/converters/json.ts'
import { avroWriter } from '../../../src/services/connect/converters/registry/avro.ts'
import { jsonSchemaWriter } from '../../../src/services/connect/converters/registry/json-schema.ts'

export const converter = jsonConverter.create(parseConfig(jsonConverter.config, {}), { isKey: false })

export const registered = (schemaType: string, writer) => async (sandbox, subject: string, schema, value) => {
  const { text, toValue } = writer(schema)
  const id = await sandbox.schemas.register(subject, schemaType, text)
  const { parsed } = await sandbox.schemas.byId(id)
  return writeFrame(id, parsed.codec().encode(toValue(value)))
}

export const ENCODERS = {
  JSON: (_sandbox, _subject, schema, value) => Buffer.from(converter.serialize('t', schema, value)),
  AVRO: registered('AVRO', avroWriter),
  JSON_SR: registered('JSON', jsonSchemaWriter),
}
