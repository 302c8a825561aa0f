/**
 * Debezium's `TimezoneConverter`. A value with a zone keeps its instant, and gets the zone's offset. A timestamp without one is taken
 * for a local time of the zone, and becomes that instant.
 */
import {
  instantOf,
  printOffset,
  type TimeZone,
  timeZone,
  timeZoneProblem,
} from '../../../common/java/time-zone.ts'
import { connectTypeOf, isEnvelope, ZONED_TIMESTAMP } from '../../api/debezium.ts'
import {
  type ConnectRecord,
  type Data,
  DataError,
  defineConfig,
  defineTransform,
  fromPrimitive,
  isStruct,
  key,
  logicalTypeOf,
  type Schema,
  type Struct,
  Timestamp,
  toPrimitive,
} from '../../api/index.ts'
import { fieldSchema, fieldsOf } from '../operand.ts'

const ZONED_TIME = 'io.debezium.time.ZonedTime'
const RULE = /^(?:(source|topic):)?([^:]+)(?::([^:]+))?$/
const ZONED = /^(.*\d\d:\d\d:\d\d)(\.\d+)?(Z|[+-]\d\d:\d\d)$/

const rulesKey = (doc: string) =>
  key.list({
    doc: `${doc}, as source:TABLE or topic:TOPIC, with :FIELD for one field.`,
    default: [],
    check(rules) {
      if (rules.some((rule) => /:source\./.test(rule)))
        return 'the fields of the source block cannot be converted'
      return rules.every((rule) => rule.includes(':') && RULE.test(rule))
        ? undefined
        : 'expected source:TABLE[:FIELD], topic:TOPIC[:FIELD] or NAME:FIELD'
    },
  })

/** With `nowMs`, the text is a time of day, and gets the offset that the zone has now. */
function convertZoned(text: string, zone: TimeZone, nowMs: number | null): string {
  if (/^-?infinity$/.test(text)) return text
  const [, seconds, fraction = '', offset] = ZONED.exec(text) ?? []
  const epochMs = Date.parse(`${nowMs === null ? '' : '1970-01-01T'}${seconds}${offset}`)
  if (Number.isNaN(epochMs)) throw new DataError('Expected an ISO time with an offset')

  const offsetMs = zone.offsetMsAt(nowMs ?? epochMs)
  const local = new Date(epochMs + offsetMs).toISOString().slice(nowMs === null ? 0 : 11, -5)
  return local + fraction.replace(/\.?0+$/, '') + (offsetMs === 0 ? 'Z' : printOffset(offsetMs))
}

function convertLocal({ epochNanos }: Timestamp, zone: TimeZone): Timestamp {
  const localMs = Number(epochNanos / 1_000_000n)
  // PostgreSQL's infinities lie beyond every calendar.
  if (Number.isNaN(new Date(localMs).getTime())) return new Timestamp(epochNanos)
  return new Timestamp(epochNanos + BigInt(instantOf(localMs, zone) - localMs) * 1_000_000n)
}

function convert(schema: Schema, value: Data, zone: TimeZone, nowMs: number): Data {
  if (value === null) return null
  if (schema.name === ZONED_TIMESTAMP) return convertZoned(String(value), zone, null)
  if (schema.name === ZONED_TIME) return convertZoned(String(value), zone, nowMs)
  const counted = connectTypeOf(schema)
  if (logicalTypeOf(counted ?? schema)?.kind !== 'timestamp') return value
  if (counted === undefined) return convertLocal(value as Timestamp, zone)
  return toPrimitive(counted, convertLocal(fromPrimitive(counted, value) as Timestamp, zone))
}

/** The fields that the rules name for a record. Undefined stands for all. */
function namedFields(rules: readonly string[], { topic, value }: ConnectRecord): (string | undefined)[] {
  const { source } = value as Struct
  const names = { topic, source: isStruct(source) ? source.table : undefined }
  return rules.flatMap((rule) => {
    const [, kind, name, field] = RULE.exec(rule) ?? []
    const candidates = kind === undefined ? Object.values(names) : [names[kind as keyof typeof names]]
    return candidates.includes(name) ? [field] : []
  })
}

export const timezoneConverter = defineTransform({
  name: 'io.debezium.transforms.TimezoneConverter',
  config: defineConfig(
    {
      'converted.timezone': key.string({
        doc: 'A region such as Europe/Paris, or an offset such as +05:30.',
        importance: 'HIGH',
        check: timeZoneProblem,
      }),
      'include.list': rulesKey('What to convert'),
      'exclude.list': rulesKey('What not to convert'),
    },
    {
      check: (config) => ({
        'exclude.list':
          config['include.list'].length > 0 && config['exclude.list'].length > 0
            ? 'cannot be combined with include.list'
            : undefined,
      }),
    },
  ),
  create({ 'converted.timezone': id, 'include.list': included, 'exclude.list': excluded }, context) {
    const zone = timeZone(id)
    const includes = included.length > 0
    return (record) => {
      const { value: event, valueSchema } = record
      if (!isEnvelope(valueSchema) || !isStruct(event)) return record
      const named = namedFields(includes ? included : excluded, record)
      const nowMs = context?.clock.wallMs() ?? 0

      const convertRow = (part: string): Data => {
        const row = event[part] ?? null
        const isSelected = (name: string): boolean =>
          includes === named.some((field) => [undefined, name, `${part}.${name}`].includes(field))
        return (
          row &&
          Object.fromEntries(
            fieldsOf({ schema: fieldSchema(valueSchema, part), value: row }, false).map(
              ([name, value, schema]) => [
                name,
                isSelected(name) ? convert(schema as Schema, value, zone, nowMs) : value,
              ],
            ),
          )
        )
      }
      return { ...record, value: { ...event, before: convertRow('before'), after: convertRow('after') } }
    }
  },
})
