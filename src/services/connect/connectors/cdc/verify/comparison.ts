/**
 * Compares one topic with its tables while both change.
 *
 * 1. Note the end of the topic.
 * 2. Read the tables. A chunk arrives only after every change before its read has been queued.
 * 3. Wait until the queue has been written, and read the topic.
 *
 * A row that changed between the first step and its read therefore has a record after the noted end. Such keys are left out. For
 * all others, the topic's last record must equal the row. So must a large value that all those later records omit.
 */

import type { ConsumerRecord } from '../../../../../client/index.ts'
import { messageOf } from '../../../../../common/errors.ts'
import { printExactJson } from '../../../converters/exact-json.ts'
import { identityOf } from '../common/incremental-snapshots.ts'
import { TopicTail } from '../common/topic-tail.ts'
import { KeyGroups } from './key-groups.ts'
import { decodeImage, hashesOf, imageOf, rowOf } from './row-image.ts'
import { scanTable, type TableProfile } from './table-scan.ts'
import type { VerifyContext } from './verify-context.ts'

/** Tuples keep the temporary file small. A record that deletes its row has no hashes. */
type RowEntry = readonly [key: string, kind: 'row', hashes: number[], table: number, identity: string]
type RecordEntry = readonly [
  key: string,
  kind: 'record',
  hashes: number[] | null,
  partition: number,
  offset: number,
  timestampMs: number,
]
type Entry = RowEntry | RecordEntry | readonly [key: string, kind: 'changing', omitted: number[]]

export interface RecordPlace {
  readonly partition: number
  readonly offset: number
}

interface KeyState {
  row: RowEntry | null
  record: (RecordPlace & { readonly hashes: number[] | null; readonly timestampMs: number }) | null
  /** Null unless the key is changing. Then the indexes of the columns for which each change has a placeholder. */
  omitted: number[] | null
  isShared: boolean
}

export type Finding = { readonly key: string; readonly columns: readonly string[] } & (
  | { readonly kind: 'missing' | 'stale'; readonly profile: TableProfile; readonly identity: string }
  | ({ readonly kind: 'surplus' } & RecordPlace)
)

export interface ComparisonListener {
  count(name: 'rows' | 'changing', count: number): void
  onFinding(finding: Finding): void
}

export class Comparison {
  /** After `run`, it has the records that the comparison has not seen. */
  readonly tail: TopicTail
  readonly #verify: VerifyContext
  readonly #topic: string
  readonly #profiles: readonly TableProfile[]
  readonly #listener: ComparisonListener
  readonly #columns: readonly string[]
  readonly #placeholders: readonly (number | undefined)[]
  readonly #groups = new KeyGroups<Entry>()

  constructor(
    verify: VerifyContext,
    topic: string,
    profiles: readonly TableProfile[],
    listener: ComparisonListener,
  ) {
    this.tail = new TopicTail(verify.context.client, topic, verify.signal)
    this.#verify = verify
    this.#topic = topic
    this.#profiles = profiles
    this.#listener = listener
    this.#columns = [...new Set(profiles.flatMap(({ columns }) => columns))]
    const placeholders = new Map(profiles.flatMap((profile) => [...profile.placeholders]))
    this.#placeholders = this.#columns.map((name) => placeholders.get(name))
  }

  async run(): Promise<void> {
    const { gate, signal } = this.#verify
    try {
      // Otherwise the changes that are queued now would be left out.
      await gate.hold(signal)
      const ends = await this.tail.fetchEnds()
      for (const profile of this.#profiles) await this.#addTable(profile)
      await gate.hold(signal)
      await this.tail.read((records) => this.#addRecords(records, ends))
      // Compaction may have removed a record in favour of one after the end of the first read.
      await this.tail.read((records) => this.#addRecords(records, ends))

      for await (const states of this.#groups.fold<KeyState>((state, entry) => this.#step(state, entry))) {
        signal.throwIfAborted()
        for (const [key, state] of states) {
          if (state.omitted !== null) this.#listener.count('changing', 1)
          if (state.omitted === null || (state.omitted.length > 0 && state.row !== null && !state.isShared))
            this.#judge(key, state)
        }
      }
    } finally {
      await this.#groups.close()
    }
  }

  async #addTable(profile: TableProfile): Promise<void> {
    const { stream, codec } = this.#verify
    const { table } = profile
    const index = this.#profiles.indexOf(profile)
    const source = stream.sourceOf(table.description)
    for await (const rows of scanTable(this.#verify, table)) {
      const entries: Entry[] = []
      for (const after of rows) {
        const converted = imageOf(
          codec,
          stream.events.sample({ table, op: 'r', before: null, after, source }),
        )
        const image = converted instanceof Promise ? await converted : converted
        // Without this row, its key would look deleted.
        if (image?.topic !== this.#topic) throw new Error('a transform drops or routes rows by their content')
        entries.push([
          printExactJson(image.key),
          'row',
          hashesOf(rowOf(image.value) ?? {}, this.#columns),
          index,
          identityOf(table.description, after),
        ])
      }
      await this.#groups.add(entries)
      this.#listener.count('rows', rows.length)
    }
  }

  async #addRecords(records: readonly ConsumerRecord[], ends: ReadonlyMap<number, number>): Promise<void> {
    const entries: Entry[] = []
    for (const { topic, partition, offset, timestampMs, key, value } of records) {
      // A truncation has no key.
      if (key === null) continue
      try {
        const isChanging = offset >= (ends.get(partition) ?? 0)
        const decoded = decodeImage(this.#verify.codec, topic, key, value)
        const image = decoded instanceof Promise ? await decoded : decoded
        const row = rowOf(image.value)
        const hashes = row && hashesOf(row, this.#columns)
        const text = printExactJson(image.key)
        entries.push(
          isChanging
            ? [text, 'changing', this.#omittedIn(hashes ?? [])]
            : [text, 'record', hashes, partition, offset, timestampMs],
        )
      } catch (cause) {
        throw new Error(
          `the record at offset ${offset} of ${topic}-${partition} cannot be read: ${messageOf(cause)}`,
          { cause },
        )
      }
    }
    await this.#groups.add(entries)
  }

  #omittedIn(hashes: readonly number[]): number[] {
    return hashes.flatMap((hash, index) => (hash === this.#placeholders[index] ? [index] : []))
  }

  #step(known: KeyState | undefined, entry: Entry): KeyState {
    const state = known ?? { row: null, record: null, omitted: null, isShared: false }
    if (entry[1] === 'changing')
      state.omitted = entry[2].filter((index) => state.omitted?.includes(index) ?? true)
    else if (entry[1] === 'row') {
      state.isShared = state.row !== null
      state.row = entry
    } else {
      const [, , hashes, partition, offset, timestampMs] = entry
      const last = state.record
      // A key has moved if the topic has grown, or its bytes have changed.
      if (last !== null && last.partition !== partition && last.timestampMs > timestampMs) return state
      const filled = hashes?.map((hash, index) =>
        hash === this.#placeholders[index] ? (last?.hashes?.[index] ?? hash) : hash,
      )
      state.record = { hashes: filled ?? null, partition, offset, timestampMs }
    }
    return state
  }

  #judge(key: string, { row, record, omitted, isShared }: KeyState): void {
    if (isShared) throw new Error('several rows have the same key')
    if (row === null) {
      const hasDeletes = this.#profiles.every(({ deleteEvents }) => deleteEvents.length > 0)
      if (record?.hashes && hasDeletes)
        this.#listener.onFinding({
          kind: 'surplus',
          key,
          columns: [],
          partition: record.partition,
          offset: record.offset,
        })
      return
    }

    const [, , hashes, table, identity] = row
    const stored = record?.hashes
    const isCompared = (index: number): boolean => omitted?.includes(index) ?? true
    const columns = stored
      ? this.#columns.filter((_, index) => isCompared(index) && stored[index] !== hashes[index])
      : []
    if (stored && columns.length === 0) return
    this.#listener.onFinding({
      kind: stored ? 'stale' : 'missing',
      key,
      columns,
      profile: this.#profiles[table] as TableProfile,
      identity,
    })
  }
}
