/** Kafka's JsonConverter: plain JSON, or an envelope of schema and payload. */
import { isUtf8 } from 'node:buffer'
import { messageOf } from '../../../common/errors.ts'
import { isFramed } from '../../../serde/framing.ts'
import {
  DataError,
  defineConfig,
  defineConverter,
  isStruct,
  key,
  type Schema,
  type SchemaAndValue,
} from '../api/index.ts'
import { endsLikeWindow, WINDOWED_KEY_ADVICE } from '../api/windowed-keys.ts'
import { parseExactJson, printExactJson } from './exact-json.ts'
import { type JsonOptions, readSchema, readValue, writerOf, writeSchema } from './json-data.ts'
import { decodeUtf8, NULL_VALUE } from './simple.ts'
import { cached, perSchema } from './values.ts'

type Role = 'key' | 'value'

const PAYLOAD = ',"payload":'

/** Data that is not JSON at all usually has the wrong converter, and then so has every record. */
function adviceFor(bytes: Buffer, role: Role): string {
  if (role === 'key' && !isFramed(bytes) && endsLikeWindow(bytes))
    return `If the keys are those of a windowed result, they end with the window's bytes. ${WINDOWED_KEY_ADVICE}, with key.converter=ByteArrayConverter`
  if (isFramed(bytes) && bytes[0] === 0)
    return `If a registry's serializer wrote the ${role}s, set ${role}.converter to AvroConverter, ProtobufConverter or JsonSchemaConverter`
  if (!isUtf8(bytes) || bytes.includes(0))
    return `If the ${role}s are binary, set ${role}.converter to ByteArrayConverter, or to that of a number, such as LongConverter`
  return `If the ${role}s are plain text, set ${role}.converter=StringConverter`
}

/** Null if the bytes are JSON, or at least start like it. */
function explainSyntax(bytes: Buffer, role: Role): DataError | null {
  try {
    parseExactJson(decodeUtf8(bytes))
    return null
  } catch (error) {
    const isMeantAsJson = /^\s*[[{]/.test(bytes.toString('latin1', 0, 100))
    return isMeantAsJson && !(role === 'key' && endsLikeWindow(bytes))
      ? null
      : new DataError(`${messageOf(error)}. ${adviceFor(bytes, role)}`)
  }
}

function envelopeReader(options: JsonOptions, role: Role): (text: string) => SchemaAndValue {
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
        `With schemas.enable=true, a ${role} needs exactly the fields "schema" and "payload". For plain JSON, set ${role}.converter.schemas.enable=false. SQL writes both fields with FORMAT='JSON_CONNECT'`,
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
      'replace.null.with.default': key.boolean({ doc: "A field's default replaces null.", default: false }),
    },
    // Configs that switch between converters often keep the registry's URL.
    { accepted: ['schemas.cache.size', 'schema.registry.url'] },
  ),
  create(config, context) {
    const role = context.isKey ? 'key' : 'value'
    const options = {
      isDecimalNumeric: config['decimal.format'] === 'NUMERIC',
      replacesNull: config['replace.null.with.default'],
    }
    const hasEnvelope = config['schemas.enable']
    const fixed =
      hasEnvelope && config['schema.content'] ? readSchema(parseExactJson(config['schema.content'])) : null
    const schemaText = perSchema((schema: Schema) => writeSchema(schema, options))
    const writer = perSchema((schema: Schema) => writerOf(schema, options))
    const readEnvelope = envelopeReader(options, role)
    const read = (text: string): SchemaAndValue => {
      if (fixed !== null) return { schema: fixed, value: readValue(fixed, parseExactJson(text), options) }
      return hasEnvelope ? readEnvelope(text) : { schema: null, value: parseExactJson(text) }
    }

    return {
      serialize(_topic, schema, value) {
        if (schema === null && value === null) return null
        const payload = schema === null ? printExactJson(value) : writer(schema)(value)
        return hasEnvelope ? `{"schema":${schema && schemaText(schema)}${PAYLOAD}${payload}}` : payload
      },
      deserialize(_topic, bytes) {
        if (bytes === null || bytes.length === 0) return NULL_VALUE
        try {
          return read(decodeUtf8(bytes))
        } catch (error) {
          throw explainSyntax(bytes, role) ?? error
        }
      },
    }
  },
})
