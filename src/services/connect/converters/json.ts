/** Kafka's JsonConverter: plain JSON, or an envelope of schema and payload. */
import {
  DataError,
  defineConfig,
  defineConverter,
  isStruct,
  key,
  type Schema,
  type SchemaAndValue,
} from '../api/index.ts'
import { parseExactJson, printExactJson } from './exact-json.ts'
import { type JsonOptions, readSchema, readValue, writeSchema, writeValue } from './json-data.ts'
import { decodeUtf8, NULL_VALUE } from './simple.ts'
import { cached, perSchema } from './values.ts'

const PAYLOAD = ',"payload":'

function envelopeReader(options: JsonOptions): (text: string) => SchemaAndValue {
  const schemas = new Map<string, Schema>()
  /** The start of the last envelope. Most records repeat it, and it is often longer than their payload. */
  let last: { readonly prefix: string; readonly schema: Schema } | null = null
  return (text) => {
    if (last !== null && text.endsWith('}') && text.startsWith(last.prefix))
      try {
        const { prefix, schema } = last
        return { schema, value: readValue(schema, parseExactJson(text.slice(prefix.length, -1)), options) }
      } catch {
        // The envelope may have further fields. The general path reports it.
      }
    const envelope = parseExactJson(text)
    if (!isStruct(envelope) || Object.keys(envelope).sort().join() !== 'payload,schema')
      throw new DataError(
        'With schemas.enable=true, a record needs exactly the fields "schema" and "payload". For plain JSON, set schemas.enable=false on the converter',
      )
    const payload = envelope.payload ?? null
    if (envelope.schema === null) return { schema: null, value: payload }
    const schemaText = printExactJson(envelope.schema)
    const schema = cached(schemas, schemaText, () => readSchema(envelope.schema))
    last = { prefix: `{"schema":${schemaText}${PAYLOAD}`, schema }
    return { schema, value: readValue(schema, payload, options) }
  }
}

export const jsonConverter = defineConverter({
  name: 'org.apache.kafka.connect.json.JsonConverter',
  config: defineConfig(
    {
      'schemas.enable': key.boolean({ doc: 'Each record includes its schema.', default: true }),
      'schema.content': key.string({
        doc: 'The schema of records that have none, for reading.',
        default: '',
      }),
      'decimal.format': key.choice(['BASE64', 'NUMERIC'], {
        doc: 'How decimals are written.',
        default: 'BASE64',
      }),
      'replace.null.with.default': key.boolean({ doc: "A field's default replaces null.", default: true }),
    },
    // Configs that switch between converters often keep the registry's URL.
    { accepted: ['schemas.cache.size', 'schema.registry.url'] },
  ),
  create(config) {
    const options = {
      isDecimalNumeric: config['decimal.format'] === 'NUMERIC',
      replacesNull: config['replace.null.with.default'],
    }
    const hasEnvelope = config['schemas.enable']
    const fixed =
      hasEnvelope && config['schema.content'] ? readSchema(parseExactJson(config['schema.content'])) : null
    const schemaText = perSchema((schema: Schema) => writeSchema(schema, options))
    const readEnvelope = envelopeReader(options)
    return {
      serialize(_topic, schema, value) {
        if (schema === null && value === null) return null
        const payload = schema === null ? printExactJson(value) : writeValue(schema, value, options)
        return hasEnvelope ? `{"schema":${schema && schemaText(schema)}${PAYLOAD}${payload}}` : payload
      },
      deserialize(_topic, bytes) {
        if (bytes === null || bytes.length === 0) return NULL_VALUE
        const text = decodeUtf8(bytes)
        if (fixed !== null) return { schema: fixed, value: readValue(fixed, parseExactJson(text), options) }
        return hasEnvelope ? readEnvelope(text) : { schema: null, value: parseExactJson(text) }
      },
    }
  },
})
