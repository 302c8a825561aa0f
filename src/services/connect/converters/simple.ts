/** The converters for strings, bytes, numbers and headers. */
import { isUtf8 } from 'node:buffer'
import {
  type ConverterPlugin,
  type Data,
  DataError,
  defineConfig,
  defineConverter,
  isStruct,
  key,
  type PrimitiveType,
  type SchemaAndValue,
  schemas,
  toText,
} from '../api/index.ts'
import { endsLikeWindow } from '../api/windowed-keys.ts'
import { printExactJson } from './exact-json.ts'
import { checkInt64, checkSmallInteger, mismatch } from './values.ts'

export const NULL_VALUE: SchemaAndValue = { schema: null, value: null }

const STRING = schemas.string({ optional: true })
const BYTES = schemas.bytes({ optional: true })
/** Many configs set these for every converter. */
const LEFTOVERS = { accepted: ['schemas.enable', 'schema.registry.url'] }

export function decodeUtf8(bytes: Buffer): string {
  if (!isUtf8(bytes)) throw new DataError('Not valid UTF-8')
  return bytes.toString()
}

export const stringConverter = defineConverter({
  name: 'org.apache.kafka.connect.storage.StringConverter',
  config: defineConfig(
    {
      'converter.encoding': key.choice(['UTF-8', 'UTF8', 'ISO-8859-1'], {
        doc: 'The character set.',
        default: 'UTF-8',
      }),
    },
    LEFTOVERS,
  ),
  create(config, { isKey }) {
    const encoding = config['converter.encoding'] === 'ISO-8859-1' ? 'latin1' : 'utf8'
    return {
      serialize(_topic, schema, value) {
        if (value === null) return null
        const text = toText(schema, value)
        return encoding === 'utf8' ? text : Buffer.from(text.replace(/[\u0100-\u{10ffff}]/gu, '?'), encoding)
      },
      deserialize(_topic, bytes) {
        const text = { schema: STRING, value: bytes?.toString(encoding) ?? null }
        // The bytes of a window are no UTF-8, and those of two windows may decode to the same text.
        return isKey && encoding === 'utf8' && endsLikeWindow(bytes) ? { ...text, hasSuffix: true } : text
      },
    }
  },
})

export const bytesConverter = defineConverter({
  name: 'org.apache.kafka.connect.converters.ByteArrayConverter',
  config: defineConfig({}, LEFTOVERS),
  create: () => ({
    serialize(_topic, _schema, value) {
      if (value !== null && !Buffer.isBuffer(value)) throw mismatch(BYTES, value)
      return value
    },
    deserialize: (_topic, value) => ({ schema: BYTES, value }),
  }),
})

/** Unlike Kafka's, it does not guess the type of a header that it reads. */
export const headerConverter = defineConverter({
  name: 'org.apache.kafka.connect.storage.SimpleHeaderConverter',
  config: defineConfig({}),
  create: () => ({
    serialize(_topic, schema, value) {
      if (value === null) return null
      return Array.isArray(value) || value instanceof Map || isStruct(value)
        ? printExactJson(value)
        : toText(schema, value)
    },
    deserialize(_topic, bytes) {
      if (bytes === null) return NULL_VALUE
      return isUtf8(bytes) ? { schema: STRING, value: bytes.toString() } : { schema: BYTES, value: bytes }
    },
  }),
})

function numberConverter<Value extends Data>(
  name: string,
  type: PrimitiveType,
  size: number,
  read: (bytes: Buffer) => Value,
  write: (bytes: Buffer, value: Value) => void,
): ConverterPlugin {
  const schema = schemas[type]({ optional: true })
  return defineConverter({
    name: `org.apache.kafka.connect.converters.${name}Converter`,
    config: defineConfig({}, LEFTOVERS),
    create: () => ({
      serialize(_topic, given, value) {
        if (value === null) return null
        const bytes = Buffer.alloc(size)
        if ((given?.type ?? type) !== type || typeof value !== typeof read(bytes))
          throw mismatch(schema, value)
        if (type === 'int16' || type === 'int32') checkSmallInteger(schema, type, value)
        if (type === 'int64') checkInt64(schema, value)
        write(bytes, value as Value)
        return bytes
      },
      deserialize(_topic, bytes) {
        if (bytes !== null && bytes.length !== size)
          throw new DataError(`Expected the ${size} bytes of ${type}, but found ${bytes.length}`)
        return { schema, value: bytes && read(bytes) }
      },
    }),
  })
}

export const numberConverters: readonly ConverterPlugin[] = [
  numberConverter(
    'Boolean',
    'boolean',
    1,
    (b) => b[0] !== 0,
    (b, value) => b.writeInt8(Number(value)),
  ),
  numberConverter(
    'Short',
    'int16',
    2,
    (b) => b.readInt16BE(),
    (b, value) => b.writeInt16BE(value),
  ),
  numberConverter(
    'Integer',
    'int32',
    4,
    (b) => b.readInt32BE(),
    (b, value) => b.writeInt32BE(value),
  ),
  numberConverter(
    'Long',
    'int64',
    8,
    (b) => b.readBigInt64BE(),
    (b, value) => b.writeBigInt64BE(value),
  ),
  numberConverter(
    'Float',
    'float32',
    4,
    (b) => b.readFloatBE(),
    (b, value) => b.writeFloatBE(value),
  ),
  numberConverter(
    'Double',
    'float64',
    8,
    (b) => b.readDoubleBE(),
    (b, value) => b.writeDoubleBE(value),
  ),
]
