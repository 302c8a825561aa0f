/** The transforms that change the values of fields: Cast, MaskField and TimestampConverter. */
import { assert } from '../../../common/assert.ts'
import {
  type ConfigOf,
  type Data,
  DataError,
  Decimal,
  defineConfig,
  isStruct,
  key,
  logicalTypeOf,
  type PrimitiveType,
  type Schema,
  type StructSchema,
  schemas,
  Timestamp,
  toPrimitive,
  toText,
} from '../api/index.ts'
import { NANOS_PER } from '../api/logical-types.ts'
import { perSchema } from '../converters/values.ts'
import { dateFormatter, dateParser, datePatternProblem } from './date-format.ts'
import { fieldsOf, keyAndValue, type Operation, pairsOf, replacesNull, withFields } from './operand.ts'

interface Conversion {
  schema(schema: Schema): Schema
  /** Never receives null. */
  value(value: Data, schema: Schema | null): Data
}

function convertDefault(schema: Schema, conversion: Conversion): Data | undefined {
  try {
    return schema.defaultValue == null ? undefined : conversion.value(schema.defaultValue, schema)
  } catch (error) {
    // A required field has its own values, so a default such as '' for a date must not fail every record.
    if (schema.optional) throw error
    return undefined
  }
}

/** Applies each conversion to its field. The empty name stands for the whole key or value. */
function converting(conversions: ReadonlyMap<string, Conversion>, usesDefaults: boolean): Operation {
  const whole = conversions.get('')
  const convertSchema = (schema: Schema, conversion: Conversion | undefined): Schema => {
    if (conversion === undefined) return schema
    return {
      ...conversion.schema(schema),
      optional: schema.optional,
      defaultValue: convertDefault(schema, conversion),
    }
  }
  const schemaOf = perSchema((schema: Schema): Schema => {
    if (whole !== undefined) return convertSchema(schema, whole)
    const fields = (schema as StructSchema).fields.map(({ name, schema: own }) => ({
      name,
      schema: convertSchema(own, conversions.get(name)),
    }))
    return { ...withFields(schema, fields), optional: schema.optional }
  })
  return (operand) => {
    if (operand.value === null && (whole === undefined || operand.schema === null)) return operand
    const convert = (conversion: Conversion | undefined, value: Data, schema: Schema | null): Data =>
      conversion === undefined || value === null ? value : conversion.value(value, schema)
    const value = whole
      ? convert(whole, operand.value, operand.schema)
      : Object.fromEntries(
          fieldsOf(operand, usesDefaults).map(([name, item, schema]) => [
            name,
            convert(conversions.get(name), item, schema),
          ]),
        )
    return { schema: operand.schema && schemaOf(operand.schema), value }
  }
}

const CAST_TYPES = ['int8', 'int16', 'int32', 'int64', 'float32', 'float64', 'boolean', 'string']

/** Null for NaN and the infinities. */
function wholePartOf(value: Data): bigint | null {
  if (value instanceof Decimal) return BigInt(String(value).split('.')[0] as string)
  if (typeof value !== 'number') return BigInt(value as bigint | boolean)
  return Number.isFinite(value) ? BigInt(Math.trunc(value)) : null
}

/** A number loses its fraction. Where Java would wrap it around, it is refused. */
function toInteger(value: Data, bits: number): bigint {
  if (typeof value === 'string') {
    if (/^[+-]?\d{1,30}$/.test(value) && BigInt.asIntN(bits, BigInt(value)) === BigInt(value))
      return BigInt(value)
    throw new DataError(`A string is not an int${bits}`)
  }
  const whole = wholePartOf(value)
  if (whole !== null && BigInt.asIntN(bits, whole) === whole) return whole
  throw new DataError(`A number does not fit in int${bits}`)
}

function castValue(given: Data, schema: Schema | null, type: PrimitiveType): Data {
  if (
    Array.isArray(given) ||
    given instanceof Map ||
    isStruct(given) ||
    (Buffer.isBuffer(given) && type !== 'string')
  )
    throw new DataError(`Cannot cast ${schema?.type ?? 'an array, object or bytes'} to ${type}`)
  if (type === 'string') return toText(schema, given)
  const value = given instanceof Timestamp ? toPrimitive(schema ?? schemas.timestamp(), given) : given
  if (type === 'boolean')
    return typeof value === 'string' ? value.toLowerCase() === 'true' : Boolean(wholePartOf(value) ?? value)
  if (type === 'int64') return toInteger(value, 64)
  if (type.startsWith('int')) return Number(toInteger(value, Number(type.slice(3))))
  if (
    typeof value === 'string' &&
    !/^\s*[+-]?(NaN|Infinity|(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?)\s*$/.test(value)
  )
    throw new DataError(`A string is not a ${type}`)
  const number = value instanceof Decimal ? value.toNumber() : Number(value)
  return type === 'float32' ? Math.fround(number) : number
}

/** Without a schema, only a Decimal keeps the fraction of 1.0 and the digits of a float32. */
function castSchemaless(value: Data, type: PrimitiveType): Data {
  const result = castValue(value, null, type)
  return type.startsWith('float') && Number.isFinite(result) ? Decimal.from(toText({ type }, result)) : result
}

function specProblem(items: readonly string[]): string | undefined {
  const parts = items.map((item) => item.split(':'))
  if (items.length === 0 || parts.some((one) => one.length > 2 || (one.length === 1 && items.length > 1)))
    return 'expected one type, or pairs such as field:type'
  return parts.every((one) => CAST_TYPES.includes(one.at(-1)?.trim().toLowerCase() ?? ''))
    ? undefined
    : `the types are ${CAST_TYPES.join(', ')}`
}

const cast = keyAndValue(
  'Cast',
  defineConfig({
    spec: key.list({ doc: 'One type, or pairs of field:type.', check: specProblem }),
    'replace.null.with.default': replacesNull,
  }),
  (config) => {
    const pairs = pairsOf(config.spec.map((item) => (item.includes(':') ? item : `:${item}`)))
    const conversions = pairs.map(([name, text]): [string, Conversion] => {
      const type = text.trim().toLowerCase() as PrimitiveType
      return [
        name.trim(),
        {
          schema: () => ({ type }),
          value: (value, schema) => (schema ? castValue(value, schema, type) : castSchemaless(value, type)),
        },
      ]
    })
    return converting(new Map(conversions), config['replace.null.with.default'])
  },
)

function mask(value: Data, schema: Schema | null, replacement: string | null): Data {
  if (typeof value === 'string') return replacement ?? ''
  if (value instanceof Decimal) return Decimal.from(replacement ?? (schema ? '0' : '0.0'))
  if (typeof value === 'bigint') return toInteger(replacement ?? '0', 64)
  if (typeof value === 'number') {
    if (schema !== null) return castValue(replacement ?? '0', null, schema.type as PrimitiveType)
    return castSchemaless(replacement ?? '0', Number.isInteger(value) ? 'int64' : 'float64')
  }
  if (replacement !== null) throw new DataError('A replacement can mask only strings and numbers')
  if (typeof value === 'boolean') return false
  if (value instanceof Timestamp) return new Timestamp(0n)
  if (Array.isArray(value)) return []
  if (value instanceof Map || (schema === null && isStruct(value))) return schema === null ? {} : new Map()
  throw new DataError(`Cannot mask a field of type ${schema?.type ?? 'bytes'}`)
}

const maskField = keyAndValue(
  'MaskField',
  defineConfig({
    fields: key.list({
      doc: 'The fields to mask.',
      check: (names) => (names.length > 0 ? undefined : 'must not be empty'),
    }),
    replacement: key.string({
      doc: "Replaces strings and numbers. The default is the type's zero.",
      default: null,
    }),
    'replace.null.with.default': replacesNull,
  }),
  (config) => (operand) => {
    if (operand.value === null) return operand
    const entries = fieldsOf(operand, config['replace.null.with.default']).map(([name, value, schema]) => [
      name,
      value !== null && config.fields.includes(name) ? mask(value, schema, config.replacement) : value,
    ])
    return { schema: operand.schema, value: Object.fromEntries(entries) }
  },
)

const UNIX_NANOS = {
  seconds: 1_000_000_000n,
  milliseconds: 1_000_000n,
  microseconds: 1_000n,
  nanoseconds: 1n,
}
const TARGET_SCHEMAS = {
  string: schemas.string(),
  unix: schemas.int64(),
  Date: schemas.date(),
  Time: schemas.time(),
  Timestamp: schemas.timestamp(),
}

const timestampConfig = defineConfig(
  {
    field: key.string({ doc: 'The field to convert. The default is the whole key or value.', default: '' }),
    'target.type': key.choice(['string', 'unix', 'Date', 'Time', 'Timestamp'], {
      doc: 'The representation to produce.',
    }),
    format: key.string({
      doc: 'A SimpleDateFormat pattern, for strings.',
      default: '',
      check: datePatternProblem,
    }),
    'unix.precision': key.choice(['seconds', 'milliseconds', 'microseconds', 'nanoseconds'], {
      doc: 'The unit of integers.',
      default: 'milliseconds',
    }),
    'replace.null.with.default': replacesNull,
  },
  {
    check({ format, 'target.type': target }) {
      if (target === 'string')
        return format === '' ? { format: 'is required for the target type string' } : {}
      // Java would read YYYY-MM-dd as the first day of the year's first week.
      const hasWeeks = /[Yw]/.test(format.replace(/'[^']*'/g, ''))
      return hasWeeks ? { format: 'cannot parse weeks and their years. For the year, use yyyy' } : {}
    },
  },
)

const floorTo = (nanos: bigint, unit: bigint): bigint => nanos - (((nanos % unit) + unit) % unit)

function timestampConversion(
  { format, 'target.type': target, 'unix.precision': precision }: ConfigOf<typeof timestampConfig>,
  nowMs: number,
): Conversion {
  const print = dateFormatter(format)
  const parse = dateParser(format, nowMs)
  const unit = UNIX_NANOS[precision]
  const nanosOf = (value: Data): bigint => {
    if (value instanceof Timestamp) return value.epochNanos
    if (typeof value === 'string' && format !== '') return BigInt(parse(value)) * NANOS_PER.millis
    // As in Java, a finer count is rounded towards 1970.
    if (typeof value === 'bigint' || Number.isInteger(value))
      return ((BigInt(value as number) * unit) / NANOS_PER.millis) * NANOS_PER.millis
    throw new DataError('Expected a timestamp, an integer, or a string with format set')
  }
  return {
    schema: () => TARGET_SCHEMAS[target],
    value(value, schema) {
      if (schema?.type === 'int32' && logicalTypeOf(schema) === null)
        throw new DataError('An int32 is not a timestamp')
      const nanos = nanosOf(value)
      const millis = floorTo(nanos, NANOS_PER.millis)
      const midnight = floorTo(nanos, NANOS_PER.days)
      if (target === 'string') return print(Number(millis / NANOS_PER.millis))
      if (target === 'unix') return nanos / unit
      return new Timestamp(target === 'Date' ? midnight : target === 'Time' ? millis - midnight : millis)
    },
  }
}

const timestampConverter = keyAndValue('TimestampConverter', timestampConfig, (config, context) => {
  assert(context !== undefined, 'TimestampConverter needs a clock')
  const conversion = timestampConversion(config, context.clock.wallMs())
  return converting(new Map([[config.field, conversion]]), config['replace.null.with.default'])
})

export const VALUE_TRANSFORMS = [cast, maskField, timestampConverter].flat()
