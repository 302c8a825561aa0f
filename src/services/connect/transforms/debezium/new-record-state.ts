/** Debezium's ExtractNewRecordState, which replaces a change event by its row. */
import { isEnvelope, TruncateError } from '../../api/debezium.ts'
import {
  type ConfigOf,
  type ConnectRecord,
  type Data,
  DataError,
  defineConfig,
  defineTransform,
  type Field,
  getField,
  type Header,
  isStruct,
  key,
  type Schema,
  type Struct,
  type StructSchema,
  schemas,
  setField,
} from '../../api/index.ts'
import { perSchema } from '../../converters/values.ts'
import { fieldSchema, fieldsOf, replacesNull, withFields } from '../operand.ts'

/** What a delete event becomes, and whether the tombstone after it stays. Unlike a tombstone, a null has a schema. */
interface DeleteHandling {
  readonly deletes: 'drop' | 'null' | 'tombstone' | 'rewrite'
  readonly keepsTombstones: boolean
}

const MODES = {
  drop: { deletes: 'drop', keepsTombstones: false },
  tombstone: { deletes: 'null', keepsTombstones: false },
  'delete-to-tombstone': { deletes: 'tombstone', keepsTombstones: false },
  rewrite: { deletes: 'rewrite', keepsTombstones: false },
  'rewrite-with-tombstone': { deletes: 'rewrite', keepsTombstones: true },
} as const satisfies Record<string, DeleteHandling>

const DELETED: Field = { name: '__deleted', schema: schemas.string({ optional: true }) }
const ENVELOPE_FIELDS = ['op', 'ts_ms', 'ts_us', 'ts_ns']
const TRANSACTION_FIELDS = ['id', 'total_order', 'data_collection_order']

const metadataKey = (doc: string) =>
  key.list({
    doc,
    default: [],
    check: (items) =>
      items.every((item) => /^[^.:]+(\.[^.:]+)?(:[^:]+)?$/.test(item))
        ? undefined
        : 'expected FIELD or STRUCT.FIELD, each with an optional :NAME',
  })

const stateConfig = defineConfig(
  {
    'delete.tombstone.handling.mode': key.choice(Object.keys(MODES) as (keyof typeof MODES)[], {
      doc: 'What becomes of a delete and its tombstone. The default is tombstone.',
      default: null,
    }),
    'delete.handling.mode': key.choice(['drop', 'rewrite', 'none'], {
      doc: 'The older config for deletes.',
      default: null,
    }),
    'drop.tombstones': key.boolean({ doc: 'The older config for tombstones.', default: null }),
    'truncate.handling.mode': key.choice(['fail', 'drop'], {
      doc: 'What becomes of a truncate, which has no row. It is always dropped if deletes and tombstones are.',
      default: 'fail',
    }),
    'add.fields': metadataKey('Fields of the envelope to add to the row, such as op or source.ts_ms.'),
    'add.fields.prefix': key.string({ doc: 'Precedes the names of added fields.', default: '__' }),
    'add.headers': metadataKey('Fields of the envelope to add as headers.'),
    'add.headers.prefix': key.string({ doc: 'Precedes the names of added headers.', default: '__' }),
    'route.by.field': key.string({ doc: "The row's field that names the topic.", default: '' }),
    'replace.null.with.default': replacesNull,
  },
  {
    unsupported: {
      'drop.fields.header.name': { reason: 'use the ReplaceField transform', allowed: [''] },
      'add.source.fields': { reason: 'use add.fields' },
      'operation.header': { reason: 'use add.headers=op', allowed: ['false'] },
    },
    accepted: ['drop.fields.from.key', 'drop.fields.keep.schema.compatible'],
  },
)

type StateConfig = ConfigOf<typeof stateConfig>

/** The older configs count only without the newer one, and then have the defaults of Debezium 2. */
function deleteHandlingOf(config: StateConfig): DeleteHandling {
  const {
    'delete.tombstone.handling.mode': mode,
    'delete.handling.mode': old,
    'drop.tombstones': drops,
  } = config
  if (mode !== null || (old === null && drops === null)) return MODES[mode ?? 'tombstone']
  return { deletes: old === 'none' ? 'null' : (old ?? 'drop'), keepsTombstones: drops === false }
}

/** A field of the envelope, or of one of its structs, and the name that it gets. */
interface Metadata {
  readonly struct: string | null
  readonly field: string
  readonly name: string
}

function parseMetadata(item: string, prefix: string): Metadata {
  const [path = '', alias] = item.split(':')
  const [first = '', second] = path.split('.')
  const name = prefix + (alias ?? path.replace('.', '_'))
  if (second !== undefined) return { struct: first, field: second, name }
  if (ENVELOPE_FIELDS.includes(first)) return { struct: null, field: first, name }
  return { struct: TRANSACTION_FIELDS.includes(first) ? 'transaction' : 'source', field: first, name }
}

function metadataSchema(envelope: Schema, { struct, field }: Metadata): Schema {
  const parent = struct === null ? envelope : fieldSchema(envelope, struct)
  return { ...fieldSchema(parent, field), optional: true, defaultValue: undefined }
}

/** Debezium leaves out what the envelope lacks, so that one config serves all databases. */
function presentIn(envelope: Schema, metadata: readonly Metadata[]): Metadata[] {
  const has = (schema: Schema, name: string): boolean =>
    schema.type === 'struct' && schema.fields.some((field) => field.name === name)
  return metadata.filter(({ struct, field }) =>
    struct === null
      ? has(envelope, field)
      : has(envelope, struct) && has(fieldSchema(envelope, struct), field),
  )
}

function metadataValue(event: Struct, { struct, field }: Metadata): Data {
  const parent = struct === null ? event : getField(event, struct)
  return isStruct(parent) ? getField(parent, field) : null
}

class RowExtractor {
  readonly #config: StateConfig
  readonly #handling: DeleteHandling
  readonly #fields: readonly Metadata[]
  readonly #headers: readonly Metadata[]
  readonly #rowSchemaOf = perSchema((envelope: Schema) => this.#createRowSchema(envelope))

  constructor(config: StateConfig) {
    this.#config = config
    this.#handling = deleteHandlingOf(config)
    this.#fields = config['add.fields'].map((item) => parseMetadata(item, config['add.fields.prefix']))
    this.#headers = config['add.headers'].map((item) => parseMetadata(item, config['add.headers.prefix']))
  }

  apply(record: ConnectRecord): ConnectRecord | null {
    const { value: event, valueSchema: envelope } = record
    if (event === null) return this.#handling.keepsTombstones ? this.#markTombstone(record) : null
    if (!isEnvelope(envelope) || !isStruct(event)) return record

    const isDelete = event.op === 'd'
    const { deletes, keepsTombstones } = this.#handling
    if (isDelete && deletes === 'drop') return null
    if (event.op === 't') {
      // The tombstone of a dropped delete still removes the row from a copy.
      const keepsDeletedRows = deletes === 'drop' && !keepsTombstones
      if (keepsDeletedRows || this.#config['truncate.handling.mode'] === 'drop') return null
      throw new TruncateError(
        'has no row to extract',
        "Set the capture's skipped.operations=t, or in a sink this transform's truncate.handling.mode=drop",
      )
    }

    const row = getField(event, isDelete ? 'before' : 'after')
    const headers = presentIn(envelope, this.#headers).map(
      (one): Header => ({
        key: one.name,
        value: metadataValue(event, one),
        schema: metadataSchema(envelope, one),
      }),
    )
    const routed = {
      ...record,
      topic: this.#topicOf(record, row),
      headers: [...(record.headers ?? []), ...headers],
    }
    const valueSchema = fieldSchema(envelope, 'after')
    if (isDelete && deletes === 'tombstone') return { ...routed, value: null, valueSchema: null }
    if (row === null || (isDelete && deletes === 'null')) return { ...routed, value: null, valueSchema }
    return { ...routed, value: this.#valueOf(envelope, event, row), valueSchema: this.#rowSchemaOf(envelope) }
  }

  /** A tombstone has no envelope, so only its operation is known. */
  #markTombstone(record: ConnectRecord): ConnectRecord {
    const headers = this.#headers
      .filter(({ field }) => field === 'op')
      .map(({ name }) => ({ key: name, value: 'd', schema: schemas.string() }))
    return { ...record, headers: [...(record.headers ?? []), ...headers] }
  }

  #topicOf({ topic }: ConnectRecord, row: Data): string {
    const field = this.#config['route.by.field']
    if (field === '') return topic
    const routed = isStruct(row) ? getField(row, field) : null
    if (routed !== null) return String(routed)
    throw new DataError(`The field ${field}, which route.by.field names, is null or missing`)
  }

  #valueOf(envelope: Schema, event: Struct, row: Data): Struct {
    const operand = { schema: fieldSchema(envelope, 'after'), value: row }
    const isRewritten = this.#handling.deletes === 'rewrite'
    // Debezium applies defaults only in these modes. Otherwise it leaves them to the converter.
    const usesDefaults = isRewritten && this.#config['replace.null.with.default']

    const value: Record<string, Data> = {}
    for (const [name, item] of fieldsOf(operand, usesDefaults)) setField(value, name, item)
    if (isRewritten) value[DELETED.name] = String(event.op === 'd')
    for (const one of presentIn(envelope, this.#fields)) setField(value, one.name, metadataValue(event, one))
    return value
  }

  #createRowSchema(envelope: Schema): Schema {
    const row = fieldSchema(envelope, 'after') as StructSchema
    const added = presentIn(envelope, this.#fields).map((one) => ({
      name: one.name,
      schema: metadataSchema(envelope, one),
    }))
    if (this.#handling.deletes === 'rewrite') added.unshift(DELETED)
    return withFields(row, [...row.fields, ...added])
  }
}

export const NEW_RECORD_STATE_TRANSFORMS = ['ExtractNewRecordState', 'UnwrapFromEnvelope'].map((name) =>
  defineTransform({
    name: `io.debezium.transforms.${name}`,
    config: stateConfig,
    create(config) {
      const extractor = new RowExtractor(config)
      return (record) => extractor.apply(record)
    },
  }),
)
