/**
 * Notices when the same row gets a key with other bytes, which moves it to another partition and escapes compaction.
 *
 * The first record with each key schema is compared with the form of its topic's earlier keys.
 */

import { createHash } from 'node:crypto'
import { messageOf } from '../../../../../common/errors.ts'
import { timeoutSignal } from '../../../../../runtime/scheduling/waiting.ts'
import {
  isRetriable,
  isStruct,
  type Schema,
  type SourceRecord,
  type TaskContext,
} from '../../../api/index.ts'
import { isFraming, type RecordCodec } from '../../../api/verification.ts'
import { tableOfEvent } from './events.ts'
import type { Ledger } from './ledger.ts'
import { TopicTail } from './topic-tail.ts'

const REGISTRY_HEADER_BYTES = 5
const PAYLOAD = ',"payload":'
/** Enough to get past transaction markers. */
const LAST_OFFSETS = 20
const READ_TIMEOUT_MS = 10_000

const digestOf = (text: string): string => createHash('sha256').update(text).digest('base64url').slice(0, 8)

/** What the keys of all rows have in common: a registry's schema id, an embedded schema, or the names of JSON fields. */
function formOf(key: Buffer, hasSchemaId: boolean): string {
  if (hasSchemaId) return key.toString('hex', 0, REGISTRY_HEADER_BYTES)
  const text = key.toString()
  if (text.startsWith('{"schema":')) return text.slice(0, text.indexOf(PAYLOAD))
  try {
    const fields: unknown = JSON.parse(text)
    return isStruct(fields) ? Object.keys(fields).join() : ''
  } catch {
    // Other formats have no part to compare.
    return ''
  }
}

/** What decides the text of a key that carries no schema. The width of an integer does not. */
function typesOf(schema: Schema | null | undefined): unknown {
  if (schema?.type === 'struct') return schema.fields.map((field) => [field.name, typesOf(field.schema)])
  return [schema?.type.replace(/^int\d+/, 'int'), schema?.name, schema?.parameters?.scale]
}

export class KeyWatch {
  readonly #context: TaskContext
  readonly #codec: RecordCodec
  readonly #ledger: Ledger
  readonly #checked = new WeakSet<Schema>()

  constructor(context: TaskContext, codec: RecordCodec, ledger: Ledger) {
    this.#context = context
    this.#codec = codec
    this.#ledger = ledger
  }

  /** Call it before the records are written. After a transient error, call it again. */
  async check(records: readonly SourceRecord[]): Promise<void> {
    for (const record of records) {
      const { keySchema } = record
      if (!keySchema || this.#checked.has(keySchema)) continue
      const table = tableOfEvent(record.value)
      if (table !== null && (await this.#compare(table, record))) this.#checked.add(keySchema)
    }
  }

  /** Returns false if the record will not be written. */
  async #compare(table: string, original: SourceRecord): Promise<boolean> {
    const { converters } = this.#codec
    const hasSchemaIds = isFraming(converters.key)
    let record: SourceRecord | null
    let key: Buffer
    try {
      record = this.#codec.transform(original)
      if (record?.key == null) return false
      key = Buffer.from(
        (await converters.key.serialize(record.topic, record.keySchema ?? null, record.key)) ?? '',
      )
    } catch (error) {
      if (isRetriable(error)) throw error
      // The worker meets the same error, and applies the error policy.
      return false
    }

    const form = formOf(key, hasSchemaIds)
    const fact = `key ${digestOf(`${table} ${record.topic}`)}`
    const current = digestOf(JSON.stringify([form, typesOf(record.keySchema)]))
    const known = this.#ledger.recall(fact)
    const stored = known === undefined ? await this.#fetchLastKey(record.topic) : null
    if ((known ?? current) !== current || (stored !== null && formOf(stored, hasSchemaIds) !== form))
      this.#ledger.openGap(
        [table],
        'deletes',
        `its keys in ${record.topic} now have other bytes, so rows change partitions, and tombstones do not compact their older records`,
      )
    this.#ledger.remember(fact, current)
    return true
  }

  /** For a topic that Debezium or an earlier release has written. */
  async #fetchLastKey(topic: string): Promise<Buffer | null> {
    const { client, clock, log } = this.#context
    const tail = new TopicTail(client, topic, timeoutSignal(clock, READ_TIMEOUT_MS))
    let last = { key: null as Buffer | null, timestampMs: -1 }
    try {
      await tail.skipToLast(LAST_OFFSETS)
      await tail.read((records) => {
        for (const record of records)
          if (record.key !== null && record.timestampMs >= last.timestampMs) last = record
      })
    } catch (error) {
      // A worker may be allowed to write a topic, but not to read it.
      log.warn(`Cannot compare the new keys of ${topic} with its older ones: ${messageOf(error)}`)
    }
    return last.key
  }
}
