/**
 * Sends the events that make a topic equal its tables. None of them can undo a newer change.
 *
 * A row is read again and sent like one of an incremental snapshot. A delete is sent while the stream is held, and only if its key
 * has had no record since the comparison.
 */

import { type ConsumerRecord, headerText } from '../../../../../client/index.ts'
import type { Awaitable, Struct } from '../../../api/index.ts'
import { ENCODED, type EncodedSourceRecord, isFraming } from '../../../api/verification.ts'
import { printExactJson } from '../../../converters/exact-json.ts'
import { tableOfEvent } from '../common/events.ts'
import type { TableId } from '../common/filters.ts'
import { topicOf } from '../common/table.ts'
import { TopicTail } from '../common/topic-tail.ts'
import type { Finding, RecordPlace } from './comparison.ts'
import { decodeImage, type Image, rowOf, shapeOf } from './row-image.ts'
import { scanTable, type TableProfile } from './table-scan.ts'
import { addNote, type VerifyContext } from './verify-context.ts'

/** They are kept in memory. With more rows the whole table is sent, and more deletes need another round. */
export const repairLimits = { keyCount: 100_000 }
const FLUSH_BYTES = 4 * 1024 * 1024
const RECORD_OVERHEAD_BYTES = 1024

export class Repair {
  readonly #verify: VerifyContext
  readonly #topic: string
  readonly #profiles: readonly TableProfile[]
  readonly #knowsAllTables: boolean
  /** The transforms route a table that was not read to the topic. */
  readonly #hasUnreadRows: boolean
  /** The rows to send, by `identityOf`. */
  readonly #rows = new Map<TableProfile, Set<string> | 'all'>()
  #rowCount = 0
  /** The last record of each surplus key. */
  readonly #surplus = new Map<string, RecordPlace>()
  #sentCount = 0

  /** `skipped` are the captured tables without a profile, which may be writing to the topic too. */
  constructor(
    verify: VerifyContext,
    topic: string,
    profiles: readonly TableProfile[],
    skipped: readonly TableId[],
  ) {
    this.#verify = verify
    this.#topic = topic
    this.#profiles = profiles
    this.#knowsAllTables = skipped.length === 0
    const sample = profiles[0]?.deleteEvents[0]
    this.#hasUnreadRows = skipped.some(
      (table) =>
        sample &&
        verify.codec.transform({ ...sample, topic: topicOf(verify.config, table) })?.topic === topic,
    )
  }

  get hasDeletes(): boolean {
    return this.#surplus.size > 0
  }

  add(finding: Finding): void {
    if (finding.kind === 'surplus') {
      if (this.#surplus.size < repairLimits.keyCount) this.#surplus.set(finding.key, finding)
      return
    }
    const rows = this.#rows.get(finding.profile) ?? new Set()
    const isTooMany = ++this.#rowCount > repairLimits.keyCount
    this.#rows.set(finding.profile, rows === 'all' || isTooMany ? 'all' : rows.add(finding.identity))
  }

  /** `unseen` has the records since the comparison. Returns whether anything was sent. */
  async run(unseen: TopicTail): Promise<boolean> {
    // Deletes go first: to a sink that ignores case, a surplus key and a missing one can be the same row.
    if (this.#surplus.size > 0) await this.#deleteSurplus(unseen)
    for (const [{ table }, rows] of this.#rows)
      for await (const _ of scanTable(
        this.#verify,
        table,
        (identity) => rows === 'all' || rows.has(identity),
      ));
    return this.#rowCount + this.#sentCount > 0
  }

  async #deleteSurplus(unseen: TopicTail): Promise<void> {
    const { context, gate, signal } = this.#verify
    const keys = new Map(
      [...this.#surplus].map(([key, { partition, offset }]) => [`${partition} ${offset}`, key]),
    )
    const stored = new TopicTail(context.client, this.#topic, signal, unseen.positions)
    for (const { partition, offset } of this.#surplus.values())
      stored.positions.set(partition, Math.min(offset, stored.positions.get(partition) ?? 0))

    const deletes = new Map<string, EncodedSourceRecord[]>()
    let sizeBytes = 0
    const flush = async (): Promise<void> => {
      // This first read keeps the time short for which the stream is held.
      await this.#forgetChanged(unseen)
      await gate.hold(signal, async () => {
        await this.#forgetChanged(unseen)
        const records = [...deletes].flatMap(([key, own]) => (this.#surplus.has(key) ? own : []))
        this.#sentCount += records.length
        return records
      })
      deletes.clear()
      sizeBytes = 0
    }

    await stored.read(async (records) => {
      for (const record of records) {
        const key = keys.get(`${record.partition} ${record.offset}`)
        if (key === undefined) continue
        deletes.set(key, await this.#deletesOf(record))
        sizeBytes += RECORD_OVERHEAD_BYTES + (record.value?.length ?? 0)
      }
      if (sizeBytes >= FLUSH_BYTES) await flush()
    })
    await flush()
  }

  #forgetChanged(unseen: TopicTail): Promise<void> {
    return unseen.read(async (records) => {
      for (const { topic, key } of records)
        this.#surplus.delete(printExactJson((await decodeImage(this.#verify.codec, topic, key, null)).key))
    })
  }

  /** They keep the bytes and the partition of the record's key, so that compaction removes it. */
  async #deletesOf(record: ConsumerRecord): Promise<EncodedSourceRecord[]> {
    const { codec } = this.#verify
    const { topic, partition } = record
    const profile = this.#findOwner(record, await decodeImage(codec, topic, record.key, record.value))
    if (profile === null) return []

    const converter = codec.converters.value
    const { schema, value: last } = await converter.deserialize(topic, record.value)
    // A schema that was read back may be registered as a new version.
    const serialize = (value: Struct): Awaitable<Buffer | string | null> =>
      isFraming(converter) && schema !== null
        ? converter.rewrite(topic, record.value as Buffer, schema, value)
        : converter.serialize(topic, schema, value)
    const key = Buffer.from(record.key as Buffer)
    const deletes: EncodedSourceRecord[] = []
    for (const event of profile.deleteEvents) {
      const model = await codec.encode(event)
      const marked = codec.transform(event)?.value ? this.#deleteValueOf(profile, last as Struct) : null
      // A flat record from before the connector marked its deletes has no field for that.
      if (rowOf(marked) !== null) continue
      const value = marked === null ? model?.value : await serialize(marked)
      deletes.push({ ...model, topic, partition, key, value, [ENCODED]: true } as EncodedSourceRecord)
    }
    return deletes
  }

  /** Null, with a note, unless the record proves that its row was in one of the tables that were read. */
  #findOwner(record: ConsumerRecord, { key, value }: Image): TableProfile | null {
    const prefix = this.#verify.config['topic.prefix']
    const named = tableOfEvent(value)
    const writer =
      named === null
        ? headerText(record, '__debezium.context.connectorLogicalName')
        : ((value as Struct).source as Struct).name
    const isOnlyTable = this.#profiles.length === 1 && this.#knowsAllTables
    const mayBeForeign = (writer ?? prefix) !== prefix || this.#hasUnreadRows
    const owner = this.#profiles.find(({ table }) =>
      named === null
        ? (table.topic === this.#topic && !mayBeForeign) || (writer === prefix && isOnlyTable)
        : writer === prefix && table.name === named,
    )
    if (owner?.keyShape === shapeOf(key)) return owner

    const reason =
      owner === undefined
        ? 'they may be from another table or connector'
        : "they have other columns or types than the table's keys"
    addNote(this.#verify, `Some surplus keys of ${this.#topic} were not deleted, because ${reason}`)
    return null
  }

  /** Turns the row's last event into a delete at the stream's current position. */
  #deleteValueOf({ table }: TableProfile, last: Struct): Struct {
    const { stream, context } = this.#verify
    if (tableOfEvent(last) === null)
      return replaceFields(last, { __deleted: last.__deleted === false ? true : 'true', __op: 'd' })
    const nowMs = BigInt(Math.floor(context.clock.wallMs()))
    return replaceFields(last, {
      ...{ op: 'd', before: last.after ?? null, after: null, transaction: null },
      ...{ ts_ms: nowMs, ts_us: nowMs * 1_000n, ts_ns: nowMs * 1_000_000n },
      source: replaceFields(last.source as Struct, stream.sourceOf(table.description)),
    })
  }
}

/** Adds no field, because the record's schema would lack it. */
function replaceFields(struct: Struct, changes: Struct): Struct {
  return { ...struct, ...Object.fromEntries(Object.entries(changes).filter(([name]) => name in struct)) }
}
