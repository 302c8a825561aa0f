/** The column that says of each change event which row it concerns, what it does to that row, and where it comes among all events. */
import { Placeholder } from '../../../api/debezium.ts'
import { type Data, isStruct, type SinkRecord, type Struct, schemas } from '../../../api/index.ts'
import { printExactJson } from '../../../converters/exact-json.ts'
import type { Metadata } from '../format/metadata.ts'

export interface Change extends Struct {
  readonly key: string | null
  readonly key_columns: string
  readonly op: string | null
  readonly order: bigint
  /** The columns whose large values the event omits. */
  readonly unchanged: string[] | null
}

export interface TableRecord extends SinkRecord {
  readonly change?: Change
  /** No known event has a later row, so this one has the source table's current types. */
  readonly isNewest?: boolean
}

export const CHANGE_COLUMN = schemas.struct([
  { name: 'key', schema: schemas.string() },
  { name: 'key_columns', schema: schemas.string() },
  { name: 'op', schema: schemas.string() },
  { name: 'order', schema: schemas.decimal(0, { precision: 38 }) },
  { name: 'unchanged', schema: schemas.array(schemas.string()) },
])

/** A table property: the order of the newest row that was known when the schema last changed. */
export const SCHEMA_ORDER_KEY = 'sluice.schema-order'
/**
 * A table property: `before` and `after` have the types for captured columns. The sink sets it when it creates a table with a change
 * column. Other tables keep the general types, because a column of a new type would be null in every row until that row changes.
 */
export const CAPTURED_TYPES_KEY = 'sluice.captured-types'
/** A position in a database's log has at most 64 bits. */
const POSITIONS_PER_MS = 10n ** 20n
/** Keeps an order within 38 digits. */
const TIME_BITS = 56

/** 0 for anything else than a whole number. */
function toCount(value: Data | undefined): bigint {
  return /^\d+$/.test(String(value)) ? BigInt.asUintN(64, BigInt(String(value))) : 0n
}

/** PostgreSQL's LSN, or MySQL's binlog file and position. */
function positionOf(source: Data | undefined): bigint {
  if (!isStruct(source)) return 0n
  const file = toCount(/\d{1,9}$/.exec(String(source.file))?.[0])
  return toCount(source.lsn) || BigInt.asUintN(64, (file << 32n) + toCount(source.pos))
}

/** Each part is text, so that a row keeps its key when a key column gets another type. */
function keyOf(key: Data): string | null {
  if (key === null) return null
  const parts = isStruct(key) ? Object.values<Data>(key) : [key]
  return JSON.stringify(parts.map((part) => (typeof part === 'string' ? part : printExactJson(part))))
}

export class Changes {
  readonly #placeholder: Placeholder
  #newestOrder = 0n

  constructor(placeholder: string) {
    this.#placeholder = new Placeholder(placeholder)
  }

  /** The properties to commit with a new schema. */
  get properties(): Record<string, string> {
    return { [SCHEMA_ORDER_KEY]: String(this.#newestOrder) }
  }

  onTableLoaded({ properties }: Metadata): void {
    const stored = properties[SCHEMA_ORDER_KEY] ?? ''
    if (/^\d+$/.test(stored) && BigInt(stored) > this.#newestOrder) this.#newestOrder = BigInt(stored)
  }

  /**
   * The order follows the offsets of a partition, whatever the clocks did: it exceeds `lastOrder`, that of the previous record.
   * Between partitions, which matters for a truncate and for a key that has moved, the event's time decides, and then its log
   * position. A record's timestamp would not do, because each partition's leader may set it.
   */
  describe(record: SinkRecord, lastOrder: bigint): TableRecord & { readonly change: Change } {
    const { op, after = null, source, ts_ms: timeMs }: Struct = isStruct(record.value) ? record.value : {}
    const place = BigInt.asUintN(TIME_BITS, toCount(timeMs)) * POSITIONS_PER_MS + positionOf(source)
    const order = place > lastOrder ? place : lastOrder + 1n
    // A delete does not count, because that of a repair has the schema of its row's last event.
    const isNewest = after !== null && order >= this.#newestOrder
    if (isNewest) this.#newestOrder = order

    // An insert has the placeholder only after a change of the key. An earlier row of that key must not supply the value.
    const unchanged = op === 'u' ? this.#placeholder.fieldsIn(after) : []
    const change = {
      key: keyOf(record.key),
      key_columns: isStruct(record.key) ? Object.keys(record.key).join() : '',
      // Compaction can leave only the tombstone of a delete.
      op: record.value === null ? 'd' : typeof op === 'string' ? op : null,
      order,
      unchanged: unchanged.length > 0 ? unchanged : null,
    }
    return { ...record, change, isNewest }
  }
}
