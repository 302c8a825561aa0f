/** Recognizes Debezium's change events, its logical types, and its placeholder for a value that the database did not send. */
import { createHash } from 'node:crypto'
import { key } from '../../../common/config/keys.ts'
import type { Blame } from '../../../common/failures.ts'
import { Decimal } from '../../../serde/values.ts'
import { DataError } from './errors.ts'
import type { ConnectRecord } from './records.ts'
import { type Data, getField, isStruct, type Schema, type StructSchema, schemas } from './schema.ts'

export const VARIABLE_DECIMAL = 'io.debezium.data.VariableScaleDecimal'
export const ZONED_TIMESTAMP = 'io.debezium.time.ZonedTimestamp'

/** These arrive as plain numbers, although Connect has logical types that store the same counts. */
const COUNTS = new Map([
  ['io.debezium.time.Date', schemas.date()],
  ['io.debezium.time.Time', schemas.time()],
  ['io.debezium.time.Timestamp', schemas.timestamp()],
])

/** Connect's type for Debezium's `Date`, `Time` or `Timestamp`. `fromPrimitive` converts the values. */
export function connectTypeOf(schema: Schema | null): Schema | undefined {
  return COUNTS.get(schema?.name ?? '')
}

export function readVariableDecimal(value: Data): Decimal {
  if (isStruct(value) && Buffer.isBuffer(value.value) && typeof value.scale === 'number')
    return Decimal.fromBytes(value.value, value.scale)
  throw new DataError('A VariableScaleDecimal needs the fields scale and value')
}

export function isEnvelope(schema: Schema | null | undefined): schema is StructSchema {
  if (schema?.type !== 'struct' || !schema.name?.endsWith('.Envelope')) return false
  return ['before', 'after', 'op'].every((name) => schema.fields.some((field) => field.name === name))
}

/** Also without a schema. */
export function isTruncate({ value }: Pick<ConnectRecord, 'value'>): boolean {
  return isStruct(value) && value.op === 't' && 'after' in value && value.after === null
}

/**
 * Stops at a truncate, whatever `errors.tolerance` says: skipping it would keep every old row. Partitions have no common order, so
 * emptying the copy could remove rows that were inserted later. A repair deletes the old ones that the topic still has.
 */
export class TruncateError extends Error {
  readonly blame: Blame = 'setup'

  /** `pass` says how to get past the event. */
  constructor(obstacle: string, pass = 'Pass the event with "sluice connector set-offsets"') {
    super(
      `The event is a truncate, which ${obstacle}. ${pass}, and delete the old rows with "sluice connector verify CAPTURE --repair"`,
    )
  }
}

/** True for the insert with which a change of the primary key ends. */
export function isKeyChange({ headers = [] }: ConnectRecord): boolean {
  return headers.some((header) => header.key === '__debezium.oldkey')
}

export const DEFAULT_PLACEHOLDER = '__debezium_unavailable_value'

export const placeholderKey = key.string({
  doc: "What Debezium's source sends for a large value that an update did not change.",
  default: DEFAULT_PLACEHOLDER,
  check: (text) => (text === '' ? 'must not be empty' : undefined),
})

/** Java's `UUID.nameUUIDFromBytes`. */
export function nameUuid(bytes: Buffer): string {
  const hash = createHash('md5').update(bytes).digest()
  hash.writeUInt8((hash.readUInt8(6) & 0x0f) | 0x30, 6)
  hash.writeUInt8((hash.readUInt8(8) & 0x3f) | 0x80, 8)
  return hash.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/** Finds the fields that hold `unavailable.value.placeholder`, in the form that Debezium gives it for each type. */
export class Placeholder {
  readonly #text: string
  readonly #bytes: Buffer
  /** As text, as an hstore in JSON, and as bytes in JSON without a schema. */
  readonly #texts: readonly string[]
  readonly #uuid: string

  constructor(config: string) {
    this.#bytes = config.startsWith('hex:') ? Buffer.from(config.slice(4), 'hex') : Buffer.from(config)
    this.#text = String(this.#bytes)
    this.#texts = [this.#text, JSON.stringify({ [this.#text]: this.#text }), this.#bytes.toString('base64')]
    this.#uuid = nameUuid(this.#bytes)
  }

  fieldsIn(row: Data): string[] {
    return isStruct(row) ? Object.keys(row).filter((name) => this.#matches(getField(row, name))) : []
  }

  #matches(value: Data): boolean {
    if (typeof value === 'string') return this.#texts.includes(value)
    if (Buffer.isBuffer(value)) return value.equals(this.#bytes)
    if (value instanceof Map) return value.size === 1 && value.get(this.#text) === this.#text
    if (!Array.isArray(value)) return false
    if (value.length === 1 && (value[0] === this.#uuid || this.#matches(value[0]))) return true

    // An array of integers has one item for each of Java's signed bytes.
    const isByte = (item: Data, index: number): boolean =>
      (typeof item === 'number' || typeof item === 'bigint') && Number(item) === this.#bytes.readInt8(index)
    return value.length === this.#bytes.length && value.every(isByte)
  }
}

/** The row is new under its key, so the sink has no value to keep. */
export function lostValueError(field: string): DataError {
  return new DataError(
    `The row's key changed, and the event lacks the large value of field ${field}. Set REPLICA IDENTITY FULL on the source table, then send this record to a dead letter topic and take a snapshot of the table`,
  )
}
