/** Makes rows of records for one schema of the table, or says which schema a record needs. */
import { excerpt } from '../../../../../common/errors.ts'
import {
  DataError,
  isStruct,
  type Schema,
  type SinkRecord,
  type Struct,
  schemas,
  type TaskContext,
  Timestamp,
} from '../../../api/index.ts'
import { NANOS_PER } from '../../../api/logical-types.ts'
import type { NewSchema } from '../catalog/catalog.ts'
import { type IcebergConfig, partitionTermsOf } from '../config.ts'
import { childrenOf, currentLayout, type Layout, type Metadata, type StructType } from '../format/metadata.ts'
import { newSpec, partitionOf } from '../format/partitions.ts'
import type { Row } from '../format/values.ts'
import { type Convert, rowConverter } from './conversion.ts'
import { declaredType, evolvedSchema, fieldOf, firstSchema, inferredType } from './evolution.ts'

const struct = (fields: Record<string, Schema>): Schema =>
  schemas.struct(Object.entries(fields).map(([name, schema]) => ({ name, schema })))

const KAFKA_COLUMN = struct({
  topic: schemas.string(),
  partition: schemas.int32(),
  offset: schemas.int64(),
  timestamp: schemas.timestamp(),
  key: schemas.bytes(),
  headers: schemas.array(struct({ key: schemas.string(), value: schemas.bytes() })),
})
const NO_TIMESTAMP = -1
const NO_SCHEMA = {}

export class RowMapper {
  /** Null while the table does not exist. */
  readonly layout: Layout | null
  readonly #metadata: Metadata | undefined
  readonly #config: IcebergConfig
  readonly #context: TaskContext
  readonly #converters = new WeakMap<object, Convert>()
  #hasWarned = false

  constructor(metadata: Metadata | undefined, config: IcebergConfig, context: TaskContext) {
    this.layout = metadata ? currentLayout(metadata) : null
    this.#metadata = metadata
    this.#config = config
    this.#context = context
  }

  /** Returns the row, or the layout that the table must have first. `peers` help to infer types. */
  map(record: SinkRecord, peers: readonly SinkRecord[]): Row | (Layout & NewSchema) {
    const value = this.#valueOf(record)
    const { valueSchema } = record
    let convert = this.#converters.get(valueSchema ?? NO_SCHEMA)
    if (convert === undefined) {
      const needed = this.#neededLayout(record, peers)
      if (needed !== null) return needed
      convert = rowConverter((this.layout as Layout).schema, valueSchema, this.#onUntyped)
      this.#converters.set(valueSchema ?? NO_SCHEMA, convert)
    }

    try {
      return convert(value) as Row
    } catch (error) {
      // Inference from the peers is too slow to repeat for each bad record.
      const needed = this.#neededLayout(record, []) && this.#neededLayout(record, peers)
      if (needed === null) throw error
      return needed
    }
  }

  #valueOf({ value: given, original }: SinkRecord): Struct {
    if (given === null && this.#config['behavior.on.null.values'] === 'fail')
      throw new DataError('The record is a tombstone; see behavior.on.null.values')
    const value = given ?? {}
    if (!isStruct(value))
      throw new DataError('A row needs a struct or a JSON object; use the HoistField transform')
    const column = this.#config['iceberg.tables.kafka-column']
    if (column === '') return value
    if (Object.hasOwn(value, column))
      throw new DataError(`The record has a field ${column}; choose another iceberg.tables.kafka-column`)

    const { topic, partition, offset, timestampMs, key, headers } = original
    const timestamp =
      timestampMs === NO_TIMESTAMP ? null : new Timestamp(BigInt(timestampMs) * NANOS_PER.millis)
    return { [column]: { topic, partition, offset, timestamp, key, headers }, ...value }
  }

  #wantedType({ value, valueSchema }: SinkRecord, peers: readonly SinkRecord[]): StructType {
    const { 'iceberg.tables.kafka-column': column, 'behavior.on.null.values': onNull } = this.#config
    const type = valueSchema
      ? declaredType(valueSchema, this.#config['iceberg.tables.schema-force-optional'] || onNull === 'write')
      : inferredType(
          [value],
          peers.map((peer) => peer.value),
        )
    const kafka = column === '' ? [] : fieldOf(column, declaredType(KAFKA_COLUMN, true))
    return { type: 'struct', fields: [...(type === null ? [] : childrenOf(type)), ...kafka] }
  }

  /** Throws if the record would not fit even then, so that a bad record never changes the table. */
  #neededLayout(record: SinkRecord, peers: readonly SinkRecord[]): (Layout & NewSchema) | null {
    if (this.#metadata && !this.#config['iceberg.tables.evolve-schema-enabled']) return null
    const wanted = this.#wantedType(record, peers)
    const next = this.#metadata
      ? evolvedSchema(this.#metadata, wanted, record.valueSchema !== null)
      : firstSchema(wanted)
    if (next === null) return null

    const spec =
      this.layout?.spec ?? newSpec(next.schema, partitionTermsOf(this.#config, this.#context.properties))
    const layout = { ...next, spec }
    partitionOf(
      layout,
      rowConverter(next.schema, record.valueSchema, this.#onUntyped)(this.#valueOf(record)) as Row,
    )
    return layout
  }

  readonly #onUntyped = (field: string): void => {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#context.setWarning(
      'empty fields',
      `The field ${excerpt(field)} was an empty list or object and had no column, so those rows read as null there`,
    )
  }
}
