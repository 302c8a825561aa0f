/** Turns Debezium's change events into the rows and tombstones that the sink writes. */
import { isEnvelope, isKeyChange, lostValueError, Placeholder, TruncateError } from '../../../api/debezium.ts'
import { DataError, getField, type SinkRecord, type Struct, type StructSchema } from '../../../api/index.ts'
import type { SinkConfig } from './config.ts'

export interface RowRecord extends SinkRecord {
  /** It came in an envelope, where a null is the column's value and never stands for its default. */
  readonly isFromEnvelope?: boolean
  /** The fields whose columns keep their value. */
  readonly unchanged?: readonly string[]
}

export class ChangeEvents {
  readonly #config: SinkConfig
  readonly #placeholder: Placeholder

  constructor(config: SinkConfig) {
    this.#config = config
    this.#placeholder = new Placeholder(config['unavailable.value.placeholder'])
  }

  /** Any other record is returned as it is. */
  rowOf(record: SinkRecord): RowRecord {
    const row = this.#unwrap(record)
    const { 'fields.whitelist': wanted, 'insert.mode': mode, 'pk.mode': pkMode } = this.#config
    // Each record is a row of its own, so the placeholder overwrites nothing.
    if (mode === 'insert' || pkMode === 'kafka') return row

    const unchanged = this.#placeholder
      .fieldsIn(row.value)
      .filter((name) => wanted.length === 0 || wanted.includes(name))
    if (unchanged[0] === undefined) return row
    if (isKeyChange(record)) throw lostValueError(unchanged[0])
    return { ...row, unchanged }
  }

  #unwrap(record: SinkRecord): RowRecord {
    const { value, valueSchema } = record
    if (value === null || !isEnvelope(valueSchema) || this.#selectsFrom(valueSchema)) return record

    const op = getField(value as Struct, 'op')
    if (op === 'd') {
      if (this.#config['delete.enabled']) return { ...record, value: null, valueSchema: null }
      throw new Error('The event is a delete; set delete.enabled=true and pk.mode=record_key, or filter it')
    }
    if (op === 't') throw new TruncateError('the sink does not apply')

    const after = getField(value as Struct, 'after')
    if (after === null) throw new DataError('The change event has no row in its field after')
    const schema = valueSchema.fields.find(({ name }) => name === 'after')?.schema ?? null
    return { ...record, value: after, valueSchema: schema, isFromEnvelope: true }
  }

  /** A whitelist such as `op,ts_ms` writes the envelope's own fields. */
  #selectsFrom({ fields }: StructSchema): boolean {
    const wanted = this.#config['fields.whitelist']
    return wanted.length > 0 && wanted.every((name) => fields.some((field) => field.name === name))
  }
}
