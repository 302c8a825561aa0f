/** A captured table: its topic, its schemas, and the conversion of its rows. */

import { messageOf } from '../../../../../common/errors.ts'
import {
  type Data,
  DataError,
  type Field,
  fromPrimitive,
  type Schema,
  type Struct,
  type StructSchema,
  schemas,
  setField,
} from '../../../api/index.ts'
import type { ColumnType } from './column-types.ts'
import type { CommonConfig } from './config.ts'
import { type Filters, type Mask, qualifiedName, type TableId } from './filters.ts'

/** In place of a large value that the log omits because it has not changed. */
export const UNCHANGED = Symbol('unchanged')

/** One cell for each column. A cell is undefined if the log has only the row's key. */
export type Row<Raw> = readonly (Raw | null | undefined | typeof UNCHANGED)[]

export interface Column<Raw> {
  readonly name: string
  /** Null for a type that events omit. */
  readonly type: ColumnType<Raw> | null
  readonly isOptional: boolean
  readonly defaultValue?: Data | undefined
}

export interface TableDescription<Raw> extends TableId {
  readonly columns: readonly Column<Raw>[]
  readonly primaryKey: readonly string[]
}

interface Cell<Raw> extends Field {
  readonly index: number
  readonly column: string
  readonly type: ColumnType<Raw>
  /** Replaces every value, also null. */
  readonly mask?: string
}

export const TRANSACTION_BLOCK = schemas.struct(
  [
    { name: 'id', schema: schemas.string() },
    { name: 'total_order', schema: schemas.int64() },
    { name: 'data_collection_order', schema: schemas.int64() },
  ],
  { optional: true, name: 'event.block', version: 1 },
)

export function fieldsOf(byName: Record<string, Schema>): Field[] {
  return Object.entries(byName).map(([name, schema]) => ({ name, schema }))
}

/** A user's query may select other columns than the table's, in another order. */
export function inColumnOrder<Raw>(
  { columns }: { readonly columns: readonly { readonly name: string }[] },
  selected: readonly string[],
  rows: readonly (readonly Raw[])[],
): (Raw | undefined)[][] {
  const indexes = columns.map(({ name }) => selected.indexOf(name))
  return rows.map((row) => indexes.map((index) => row[index]))
}

const avroName = (name: string): string => name.replace(/\W/g, '_').replace(/^\d/, '_$&')

/** Before the transforms. */
export function topicOf(config: CommonConfig, table: TableId): string {
  return `${config['topic.prefix']}.${qualifiedName(table)}`.replace(/[^\w.-]/g, '_')
}

export function adjustSchemaName(config: CommonConfig, name: string): string {
  return config['schema.name.adjustment.mode'] === 'avro' ? name.split('.').map(avroName).join('.') : name
}

/** What Debezium reports for a required column that the log does not have. */
export function zeroOf(schema: Schema): Data {
  if (schema.type === 'struct')
    return Object.fromEntries(
      schema.fields.map((one) => [one.name, one.schema.optional ? null : zeroOf(one.schema)]),
    )
  if (schema.type === 'array') return []
  if (schema.type === 'map') return new Map()
  if (schema.name === 'io.debezium.time.ZonedTimestamp') return fromPrimitive(schema, '1970-01-01T00:00:00Z')
  if (schema.name === 'io.debezium.time.ZonedTime') return fromPrimitive(schema, '00:00:00Z')
  const bytes = Buffer.alloc(schema.parameters?.scale === undefined ? 0 : 1)
  const zeros: Record<string, Data> = { string: '', boolean: false, int64: 0n, bytes }
  return fromPrimitive(schema, zeros[schema.type] ?? 0)
}

function masked<Raw>(cell: Cell<Raw>, mask: Mask | undefined): Cell<Raw> {
  const { schema, type } = cell
  if (mask === undefined || schema.type !== 'string') return cell
  const marked = (parameter: Record<string, string>): Schema => ({
    ...schema,
    parameters: { ...schema.parameters, ...parameter },
  })
  if (mask.kind === 'mask')
    return { ...cell, schema: marked({ masked: 'true' }), mask: '*'.repeat(mask.length) }
  // Half of a surrogate pair is not text that a converter or a sink accepts.
  const decode = (raw: Raw): string =>
    String(type.decode(raw))
      .slice(0, mask.length)
      .replace(/[\ud800-\udbff]$/, '')
  return { ...cell, schema: marked({ truncateLength: String(mask.length) }), type: { ...type, decode } }
}

function cellsOf<Raw>({ columns }: TableDescription<Raw>, config: CommonConfig): Cell<Raw>[] {
  return columns.flatMap(({ name: column, type, isOptional, defaultValue }, index) => {
    if (type === null) return []
    const name = config['field.name.adjustment.mode'] === 'avro' ? avroName(column) : column
    const schema = { ...type.schema, optional: isOptional, ...(defaultValue != null && { defaultValue }) }
    return [{ name, schema, index, column, type }]
  })
}

export class CapturedTable<Raw> {
  readonly description: TableDescription<Raw>
  /** Such as `public.orders`. */
  readonly name: string
  readonly topic: string
  readonly keySchema: StructSchema | null
  readonly envelopeSchema: StructSchema
  /** The columns that a mask names, but cannot hide because they are not text. */
  readonly unmasked: readonly string[]
  readonly #keyCells: readonly Cell<Raw>[]
  readonly #valueCells: readonly Cell<Raw>[]

  constructor(description: TableDescription<Raw>, config: CommonConfig, filters: Filters, source: Schema) {
    this.description = description
    this.name = qualifiedName(description)
    this.topic = topicOf(config, description)

    const cells = cellsOf(description, config)
    const customKey = filters.keyColumnsOf(
      description,
      cells.map(({ column }) => column),
    )
    this.#keyCells = (customKey.length > 0 ? customKey : description.primaryKey).map((name) => {
      const cell = cells.find(({ column }) => column === name)
      if (cell !== undefined) return cell
      throw new Error(`Events cannot hold the key column ${name} of ${this.name}. Set message.key.columns`)
    })
    this.#valueCells = cells
      .filter(({ column }) => filters.hasColumn(description, column))
      .map((cell) => masked(cell, filters.maskOf(description, cell.column)))
    this.unmasked = this.#valueCells
      .filter(
        ({ column, mask }) => mask === undefined && filters.maskOf(description, column)?.kind === 'mask',
      )
      .map(({ column }) => column)

    const nameOf = (suffix: string): string => adjustSchemaName(config, `${this.topic}.${suffix}`)
    const fields = (own: readonly Cell<Raw>[]): Field[] => own.map(({ name, schema }) => ({ name, schema }))
    const row = schemas.struct(fields(this.#valueCells), { optional: true, name: nameOf('Value') })
    const time = schemas.int64({ optional: true })
    this.keySchema =
      this.#keyCells.length === 0 ? null : schemas.struct(fields(this.#keyCells), { name: nameOf('Key') })
    this.envelopeSchema = schemas.struct(
      fieldsOf({
        ...{ before: row, after: row, source, transaction: TRANSACTION_BLOCK },
        ...{ op: schemas.string(), ts_ms: time, ts_us: time, ts_ns: time },
      }),
      { name: nameOf('Envelope'), version: 2 },
    )
  }

  keyOf(row: Row<Raw>): Struct | null {
    if (this.keySchema === null) return null
    const absent = this.#keyCells.find(({ index }) => row[index] === undefined || row[index] === UNCHANGED)
    if (absent === undefined) return this.#convert(this.#keyCells, row)
    throw new DataError(
      `The log lacks the key column ${absent.column} of ${this.name}. Log whole rows, or change message.key.columns`,
    )
  }

  sampleKeyOf(row: Row<Raw>): Struct | null {
    return this.keySchema && this.#convert(this.#keyCells, row)
  }

  rowValueOf(row: Row<Raw>): Struct {
    return this.#convert(this.#valueCells, row)
  }

  /** The row's event would have a placeholder. */
  omitsValueOf(row: Row<Raw>): boolean {
    return this.#valueCells.some(({ index, mask }) => row[index] === UNCHANGED && mask === undefined)
  }

  /** False also if `before` lacks the key. */
  hasKeyChanged(before: Row<Raw>, after: Row<Raw>): boolean {
    if (this.#keyCells.some(({ index }) => before[index] === undefined)) return false
    return this.#keyCells.some(({ index }) => {
      const old = before[index]
      const current = after[index]
      if (old === current) return false
      return !(Buffer.isBuffer(old) && Buffer.isBuffer(current) && old.equals(current))
    })
  }

  /** Such as `id=7`, for a message. */
  describeKey(row: Row<Raw>): string {
    return this.#keyCells.map(({ column, index }) => `${column}=${String(row[index])}`).join() || 'no key'
  }

  #convert(cells: readonly Cell<Raw>[], row: Row<Raw>): Struct {
    const struct: Record<string, Data> = {}
    for (const cell of cells)
      try {
        setField(struct, cell.name, decodeCell(cell, row[cell.index]))
      } catch (error) {
        const place = `column ${cell.column} of ${this.name} (${this.describeKey(row)})`
        throw new DataError(`Cannot capture ${place}: ${messageOf(error)}`)
      }
    return struct
  }
}

function decodeCell<Raw>({ schema, type, mask }: Cell<Raw>, raw: Row<Raw>[number]): Data {
  if (mask !== undefined) return mask
  if (raw === null) return null
  if (raw === undefined) return schema.optional ? null : (schema.defaultValue ?? type.zero ?? zeroOf(schema))
  if (raw !== UNCHANGED) return type.decode(raw)
  if (type.placeholder !== undefined) return type.placeholder
  throw new DataError(
    'the log omits its unchanged value, and its type has no placeholder; add it to column.exclude.list',
  )
}
