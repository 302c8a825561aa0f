/** Makes rows of records for one schema of the table, or says which schema a record needs. */
import { excerpt } from '../../../../../common/errors.ts'
import {
  type Data,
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
import { cached } from '../../../converters/values.ts'
import type { NewSchema } from '../catalog/catalog.ts'
import { type IcebergConfig, partitionTermsOf } from '../config.ts'
import { currentLayout, type Layout, type Metadata, type StructType } from '../format/metadata.ts'
import { newSpec, partitionOf } from '../format/partitions.ts'
import type { Row } from '../format/values.ts'
import { CAPTURED_TYPES_KEY, CHANGE_COLUMN, type TableRecord } from './changes.ts'
import { type Convert, hasScalar, rowConverter } from './conversion.ts'
import {
  checkFormerNames,
  declaredType,
  evolvedSchema,
  fieldOf,
  firstSchema,
  hasFormerNames,
  inferredType,
} from './evolution.ts'
import {
  columnNameOf,
  type Misfit,
  type MisfitCounts,
  mayNameColumn,
  namesIn,
  overflowText,
} from './overflow.ts'
import { withPartitionSources } from './partition-sources.ts'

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
  readonly #counts: MisfitCounts
  /** By the schemas that need no other layout. That of the newest change event must be checked again, because it can change types. */
  readonly #converters = { newest: new WeakMap<object, Convert>(), other: new WeakMap<object, Convert>() }
  /** The columns that the sink adds to each row. */
  readonly #ownColumns: readonly string[]
  /** Those of the current record. Undefined without an overflow column. */
  readonly #misfits: Misfit[] | undefined
  readonly #overflowIndex: number
  /** The fields that could not get a column. Inference is too slow to repeat for each of their values. */
  readonly #refused = new Map<string, true>()
  #hasWarned = false

  constructor(
    metadata: Metadata | undefined,
    config: IcebergConfig,
    context: TaskContext,
    counts: MisfitCounts,
  ) {
    const { 'iceberg.tables.kafka-column': kafka, 'iceberg.tables.overflow-column': overflow } = config
    this.layout = metadata ? currentLayout(metadata) : null
    this.#metadata = metadata
    this.#config = config
    this.#context = context
    this.#counts = counts
    this.#ownColumns = [config['iceberg.tables.change-column'], kafka, overflow].filter((name) => name !== '')
    this.#misfits = overflow === '' ? undefined : []
    this.#overflowIndex =
      this.layout?.schema.fields.findIndex(({ name, type }) => name === overflow && type === 'string') ?? -1
  }

  /** Returns the row, or the layout that the table must have first. `peers` help to infer types. */
  map(record: TableRecord, peers: readonly SinkRecord[]): Row | (Layout & NewSchema) {
    const { valueSchema } = record
    const converters = record.isNewest ? this.#converters.newest : this.#converters.other
    let convert = converters.get(valueSchema ?? NO_SCHEMA)
    if (convert === undefined) {
      const needed = this.#neededLayout(record, peers)
      if (needed !== null) return needed
      convert = rowConverter((this.layout as Layout).schema, valueSchema, this.#onUntyped, this.#misfits)
      converters.set(valueSchema ?? NO_SCHEMA, convert)
    }

    const value = this.#valueOf(record)
    let row: Row
    try {
      row = convert(value) as Row
    } catch (error) {
      const needed = this.#layoutAfterMisfit(record, peers)
      if (needed === null) throw error
      return needed
    }
    return this.#misfits?.length ? this.#withOverflow(row, [...this.#misfits], record, peers) : row
  }

  /** A schema has said all that it has to say, but JSON without one may have a new field. */
  #withOverflow(
    row: Row,
    misfits: readonly Misfit[],
    record: TableRecord,
    peers: readonly SinkRecord[],
  ): Row | (Layout & NewSchema) {
    checkFormerNames(this.#metadata as Metadata, namesIn(misfits))
    const untried = misfits
      .filter(
        ({ lacksColumn, path, value }) =>
          lacksColumn &&
          record.valueSchema === null &&
          mayNameColumn(String(path.at(-1))) &&
          hasScalar(value),
      )
      .map(columnNameOf)
      .filter((name) => !this.#refused.has(name))
    const needed = untried.length > 0 ? this.#layoutAfterMisfit(record, peers) : null
    if (needed !== null) return needed
    for (const name of untried) cached(this.#refused, name, () => true)

    if (this.#overflowIndex < 0)
      throw new Error(
        `The table needs the column ${this.#config['iceberg.tables.overflow-column']} of type string, for values that fit no other`,
      )
    this.#counts.add(misfits)
    return row.with(this.#overflowIndex, overflowText(misfits))
  }

  /** Starts the record's misfits with what cannot even be a field of the row. */
  #valueOf({ value: given, original, change }: TableRecord): Struct {
    if (given === null && this.#config['behavior.on.null.values'] === 'fail')
      throw new DataError('The record is a tombstone; see behavior.on.null.values')
    const misfits = this.#misfits
    misfits?.splice(0)
    if (given !== null && !isStruct(given)) {
      if (!misfits) throw new DataError('A row needs a struct or a JSON object; use the HoistField transform')
      misfits.push({ path: [], value: given, lacksColumn: false })
    }

    let value = isStruct(given) ? given : {}
    for (const name of this.#ownColumns) {
      if (!Object.hasOwn(value, name)) continue
      if (!misfits)
        throw new DataError(`The record has a field ${name}; choose another iceberg.tables.kafka-column`)
      const { [name]: taken = null, ...others } = value
      misfits.push({ path: [name], value: taken, lacksColumn: false })
      value = others
    }
    if (change) value = { [this.#config['iceberg.tables.change-column']]: change, ...value }
    const column = this.#config['iceberg.tables.kafka-column']
    if (column === '') return value

    const { topic, partition, offset, timestampMs, key, headers } = original
    const timestamp =
      timestampMs === NO_TIMESTAMP ? null : new Timestamp(BigInt(timestampMs) * NANOS_PER.millis)
    return { [column]: { topic, partition, offset, timestamp, key, headers }, ...value }
  }

  #wantedType({ value, valueSchema }: TableRecord, peers: readonly SinkRecord[]): StructType {
    const {
      'iceberg.tables.change-column': change,
      'iceberg.tables.kafka-column': kafka,
      'iceberg.tables.overflow-column': overflow,
      'behavior.on.null.values': onNull,
    } = this.#config
    const forcesOptional =
      this.#config['iceberg.tables.schema-force-optional'] || onNull === 'write' || overflow !== ''
    const hasCapturedTypes = this.#metadata ? CAPTURED_TYPES_KEY in this.#metadata.properties : change !== ''
    const type = valueSchema
      ? declaredType(valueSchema, forcesOptional, hasCapturedTypes ? 'event' : undefined)
      : inferredType(
          [value, ...this.#companions(peers)],
          peers.map((peer) => peer.value),
          overflow !== '',
        )
    const fields = typeof type === 'object' && type?.type === 'struct' ? type.fields : []
    return {
      type: 'struct',
      fields: [
        ...fields.filter(({ name }) => !this.#ownColumns.includes(name)),
        ...(change === '' ? [] : fieldOf(change, declaredType(CHANGE_COLUMN, true))),
        ...(kafka === '' ? [] : fieldOf(kafka, declaredType(KAFKA_COLUMN, true))),
        ...(overflow === '' ? [] : fieldOf(overflow, 'string')),
      ],
    }
  }

  /**
   * The values whose new fields join the same change of the schema. The metadata keeps every schema, so a change for each record
   * would make a backlog of varied records quadratic. A record that may be refused must not change the table, or halt another.
   */
  #companions(peers: readonly SinkRecord[]): Data[] {
    if (!this.#misfits || !this.#metadata || hasFormerNames(this.#metadata)) return []
    return peers.flatMap(({ value, valueSchema }) => (valueSchema === null && isStruct(value) ? [value] : []))
  }

  /** Inference from the peers is too slow to repeat for each record that no layout would help. */
  #layoutAfterMisfit(record: TableRecord, peers: readonly SinkRecord[]): (Layout & NewSchema) | null {
    return this.#neededLayout(record, []) && this.#neededLayout(record, peers)
  }

  /** Throws if the record would not fit even then, so that a bad record never changes the table. */
  #neededLayout(record: TableRecord, peers: readonly SinkRecord[]): (Layout & NewSchema) | null {
    const value = this.#valueOf(record)
    if (this.#metadata && !this.#config['iceberg.tables.evolve-schema-enabled']) return null
    const wanted = this.#wantedType(record, peers)
    const isDeclared = record.valueSchema !== null
    const growth = {
      isDeclared,
      changesTypes: isDeclared && record.isNewest === true,
      ownColumns: this.#misfits && this.#ownColumns,
      onLimit: (limit: string): void => this.#counts.onLimit(limit),
    }
    const terms = partitionTermsOf(this.#config, this.#context.properties)
    const next = this.#metadata
      ? evolvedSchema(this.#metadata, wanted, growth)
      : firstSchema(withPartitionSources(wanted, terms, value), growth)
    if (next === null) return null

    const layout = { ...next, spec: this.layout?.spec ?? newSpec(next.schema, terms) }
    partitionOf(
      layout,
      rowConverter(next.schema, record.valueSchema, this.#onUntyped, this.#misfits && [])(value) as Row,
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
