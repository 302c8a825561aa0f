/** Debezium's outbox EventRouter, which turns the rows that are inserted into an outbox table into their messages. */
import { connectTypeOf, isEnvelope, ZONED_TIMESTAMP } from '../../api/debezium.ts'
import {
  type ConfigOf,
  type ConnectRecord,
  DataError,
  defineConfig,
  defineTransform,
  fromPrimitive,
  getField,
  type Header,
  isStruct,
  key,
  type Log,
  type Schema,
  type SchemaAndValue,
  type Struct,
  type StructSchema,
  schemas,
  Timestamp,
} from '../../api/index.ts'
import { patternProblem } from '../../config/patterns.ts'
import { cached, perSchema } from '../../converters/values.ts'
import { fieldSchema } from '../operand.ts'
import { PayloadExpander } from './json-payload.ts'
import { createRenamer } from './names.ts'

const column = (content: string, name: string) =>
  key.string({ doc: `The column with ${content}.`, default: name })

const outboxConfig = defineConfig(
  {
    'table.field.event.id': column('the header id', 'id'),
    'table.field.event.key': column('the key', 'aggregateid'),
    'table.field.event.payload': column('the value', 'payload'),
    'table.field.event.timestamp': column('the timestamp', ''),
    'table.field.event.schema.version': column("the version of the envelope's schema", ''),
    'table.fields.additional.placement': key.list({
      doc: 'More columns, as COLUMN:header, COLUMN:envelope or COLUMN:partition, each with an optional :NAME.',
      default: [],
      check: (items) =>
        items.every((item) => /^[^:]+:(header|envelope|partition)(:[^:]+)?$/i.test(item))
          ? undefined
          : 'expected COLUMN:header, COLUMN:envelope or COLUMN:partition, each with an optional :NAME',
    }),
    'table.field.additional.missing': key.choice(['error', 'ignore'], {
      doc: 'For an additional column that the table lacks.',
      default: 'error',
    }),
    'table.expand.json.payload': key.boolean({ doc: 'Parse the payload as JSON.', default: false }),
    'table.json.payload.null.behavior': key.choice(['ignore', 'optional_bytes'], {
      doc: 'For a null in an expanded payload.',
      default: 'ignore',
    }),
    'table.op.invalid.behavior': key.choice(['warn', 'error', 'fatal'], {
      doc: 'An update is logged and dropped, or fails.',
      default: 'warn',
      aliases: ['debezium.op.invalid.behavior'],
    }),
    'route.by.field': column('the value that selects the topic', 'aggregatetype'),
    'route.topic.regex': key.string({
      doc: 'Matches that value.',
      default: '(?<routedByValue>.*)',
      check: patternProblem,
    }),
    'route.topic.replacement': key.string({ doc: 'The topic.', default: `outbox.event.\${routedByValue}` }),
    'route.tombstone.on.empty.payload': key.boolean({
      doc: 'An empty payload is a tombstone.',
      default: false,
    }),
  },
  {
    // Debezium reads neither the type, nor the tracing configs without OpenTelemetry.
    accepted: ['table.field.event.type', /^tracing\./],
    unsupported: {
      'table.field.event.payload.id': { reason: 'use table.field.event.key' },
      'table.json.payload.empty.array.behavior': {
        reason: 'an empty array is left out',
        allowed: ['ignore'],
      },
    },
  },
)

type OutboxConfig = ConfigOf<typeof outboxConfig>

interface Placement {
  readonly column: string
  readonly place: string
  readonly name: string
}

interface Row {
  readonly schema: StructSchema
  readonly value: Struct
}

function parsePlacement(item: string): Placement {
  const [column = '', place = '', name = column] = item.split(':')
  return { column, place: place.toLowerCase(), name }
}

/** Every row of the table lacks a missing column, so that is no DataError. */
function cellOf(row: Row, name: string): SchemaAndValue & { readonly schema: Schema } {
  const schema = row.schema.fields.find((field) => field.name === name)?.schema
  if (schema === undefined)
    throw new Error(
      `The outbox ${row.schema.name} has no column ${name}; name its columns in the EventRouter's config`,
    )
  return { schema, value: getField(row.value, name) ?? schema.defaultValue ?? null }
}

class OutboxRouter {
  readonly #config: OutboxConfig
  readonly #log: Log | undefined
  readonly #placements: readonly Placement[]
  readonly #route: (value: string) => string | null
  readonly #expander: PayloadExpander | null
  /** By the schemas of the row and of the payload, and then by version and name. */
  readonly #envelopes = perSchema((_: Schema) => perSchema((_: Schema) => new Map<string, Schema>()))

  constructor(config: OutboxConfig, log: Log | undefined) {
    const keepsNulls = config['table.json.payload.null.behavior'] === 'optional_bytes'
    this.#config = config
    this.#log = log
    this.#placements = config['table.fields.additional.placement'].map(parsePlacement)
    this.#route = createRenamer(
      config['route.topic.regex'],
      config['route.topic.replacement'],
      'route.topic.replacement',
    )
    this.#expander = config['table.expand.json.payload']
      ? new PayloadExpander(config['table.field.event.payload'], keepsNulls, log)
      : null
  }

  apply(record: ConnectRecord): ConnectRecord | null {
    const { value: event, valueSchema: envelope } = record
    if (event === null) return null
    if (!isEnvelope(envelope) || !isStruct(event)) return record
    if (event.op === 'u') this.#onUpdate(record)
    if (event.op === 'u' || !isStruct(event.after)) return null

    const config = this.#config
    const row = { schema: fieldSchema(envelope, 'after') as StructSchema, value: event.after }
    const routedBy = cellOf(row, config['route.by.field']).value
    if (typeof routedBy !== 'string')
      throw new DataError(`The column ${config['route.by.field']}, which selects the topic, holds no text`)

    const key = cellOf(row, config['table.field.event.key'])
    const { schema, value } = this.#valueOf(row, routedBy)
    return {
      ...record,
      topic: this.#route(routedBy) ?? routedBy,
      partition: this.#partitionOf(row) ?? record.partition,
      timestampMs: this.#timestampOf(row) ?? (event.ts_ms === null ? undefined : Number(event.ts_ms)),
      key: key.value,
      keySchema: key.schema,
      value,
      valueSchema: schema,
      headers: [...(record.headers ?? []), ...this.#headersOf(row)],
    }
  }

  #onUpdate({ topic }: ConnectRecord): void {
    const behavior = this.#config['table.op.invalid.behavior']
    if (behavior === 'fatal')
      throw new DataError('A row of the outbox was updated, and table.op.invalid.behavior is fatal')
    this.#log?.[behavior]('Dropped an update of a row of the outbox', { topic })
  }

  #placed(row: Row, place: string): Header[] {
    const mustExist = this.#config['table.field.additional.missing'] === 'error'
    return this.#placements
      .filter((one) => one.place === place && (mustExist || Object.hasOwn(row.value, one.column)))
      .map(({ column, name }) => ({ key: name, ...cellOf(row, column) }))
  }

  #headersOf(row: Row): Header[] {
    return [
      { key: 'id', ...cellOf(row, this.#config['table.field.event.id']) },
      ...this.#placed(row, 'header'),
    ]
  }

  #partitionOf(row: Row): number | undefined {
    const partition = this.#placed(row, 'partition').at(-1)?.value ?? undefined
    if (partition === undefined || (typeof partition === 'number' && Number.isInteger(partition)))
      return partition
    throw new Error("The outbox's column for the partition must be a 32-bit integer")
  }

  #timestampOf(row: Row): number | undefined {
    const name = this.#config['table.field.event.timestamp']
    if (name === '') return undefined
    const { schema, value } = cellOf(row, name)
    if (value === null) return undefined

    const meant = connectTypeOf(schema)
    const time = meant === undefined ? value : fromPrimitive(meant, value)
    if (time instanceof Timestamp) return Number(time.epochNanos / 1_000_000n)
    if (schema.name !== ZONED_TIMESTAMP) throw new Error(`The outbox's column ${name} must be a timestamp`)

    const timestampMs = Date.parse(String(value))
    if (Number.isNaN(timestampMs))
      throw new DataError(`The outbox's column ${name} holds no finite timestamp`)
    return timestampMs
  }

  #valueOf(row: Row, routedBy: string): SchemaAndValue {
    const config = this.#config
    const stored = cellOf(row, config['table.field.event.payload'])
    const isEmpty = stored.value === null || (typeof stored.value === 'string' && stored.value.trim() === '')
    if (isEmpty && config['route.tombstone.on.empty.payload']) return { schema: null, value: null }

    const payload = this.#expander?.expand(stored) ?? stored
    if (!this.#placements.some(({ place }) => place === 'envelope')) return payload

    const members = [{ key: 'payload', ...payload }, ...this.#placed(row, 'envelope')]
    const versionColumn = config['table.field.event.schema.version']
    const version = versionColumn === '' ? undefined : Number(cellOf(row, versionColumn).value)
    const name = row.schema.name?.replace(/\.Value$/, () => `.${routedBy}.Value`)
    const fields = members.map((member) => ({ name: member.key, schema: member.schema as Schema }))
    const known = this.#envelopes(row.schema)(payload.schema as Schema)
    return {
      schema: cached(known, `${version} ${name}`, () => schemas.struct(fields, { name, version })),
      value: Object.fromEntries(members.map((member) => [member.key, member.value])),
    }
  }
}

export const eventRouter = defineTransform({
  name: 'io.debezium.transforms.outbox.EventRouter',
  config: outboxConfig,
  create(config, context) {
    const router = new OutboxRouter(config, context?.log)
    return (record) => router.apply(record)
  },
})
