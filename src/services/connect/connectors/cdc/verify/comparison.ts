/**
 * Compares one topic with its tables while both change.
 *
 * 1. Note the end of the topic.
 * 2. Read the tables. A chunk arrives only after every change before its read has been queued.
 * 3. Wait until the queue has been written, and read the topic.
 *
 * A row that changed between the first step and its read therefore has a record after the noted end. Such keys are left out. For
 * all others, the topic's last record must equal the row. So must a large value that all those later records omit.
 *
 * Keys are compared decoded, but compaction goes by their bytes. So in a compacted topic, a row's record under other key bytes
 * is a difference too: it would outlast the tombstone of the row.
 */

import type { DifferenceKind } from '../../../../../admin-tools/connector-verification.ts'
import type { ConsumerRecord } from '../../../../../client/index.ts'
import { messageOf } from '../../../../../common/errors.ts'
import { printExactJson } from '../../../converters/exact-json.ts'
import { identityOf } from '../common/incremental-snapshots.ts'
import { TopicTail } from '../common/topic-tail.ts'
import { KeyGroups } from './key-groups.ts'
import { decodeImage, hashesOf, hashOf, hashOfOthers, type Image, imageOf } from './row-image.ts'
import type { TableProfile } from './table-profile.ts'
import { scanTable } from './table-scan.ts'
import type { VerifyContext } from './verify-context.ts'

/** Tuples keep the temporary file small. `keyHash` is that of the key's bytes. A record that deletes its row has no hashes. */
type RowEntry = readonly [
  key: string,
  kind: 'row' | 'selected',
  keyHash: number,
  hashes: number[],
  table: number,
  identity: string,
]
type RecordEntry = readonly [
  key: string,
  kind: 'record',
  keyHash: number,
  hashes: number[] | null,
  partition: number,
  offset: number,
  timestampMs: number,
]
type Entry =
  RowEntry | RecordEntry | readonly [key: string, kind: 'changing', keyHash: number, omitted: number[]]

export interface RecordPlace {
  readonly partition: number
  readonly offset: number
}

interface KeyState {
  row: RowEntry | null
  /** The row as the table's snapshot query returns it. */
  selected: RowEntry | null
  record: (RecordPlace & { readonly hashes: number[] | null; readonly timestampMs: number }) | null
  /** In a compacted topic, the records with a row that compaction keeps: one for each partition and form of the key. */
  copies: (RecordPlace & { readonly keyHash: number })[]
  /** Null unless the key is changing. Then the indexes of the columns for which each change has a placeholder. */
  omitted: number[] | null
  /** Of the last change, if the key is changing. */
  changedKeyHash?: number
  isShared: boolean
}

export interface Finding {
  readonly kind: DifferenceKind
  readonly key: string
  readonly columns: readonly string[]
  /** The row to send, if a repair may. */
  readonly row?: { readonly profile: TableProfile; readonly identity: string } | undefined
  /** The last record of a row that the table lacks. */
  readonly surplus?: RecordPlace | undefined
  /** Older records that only a tombstone removes. */
  readonly outdated: readonly RecordPlace[]
}

/** These stand among the columns of a finding. */
const KEY_BYTES = '(key bytes)'
const DROPPED_COLUMNS = '(dropped columns)'

const keyHashOf = ({ keyBytes }: Image): number => hashOf(keyBytes?.toString('latin1') ?? '')

export interface ComparisonListener {
  count(name: 'rows' | 'changing', count: number): void
  onFinding(finding: Finding): void
}

export class Comparison {
  /** After `run`, it has the records that the comparison has not seen. */
  readonly tail: TopicTail
  /** Set by `run` if the topic has the event of a truncate. */
  hasTruncate = false
  readonly #verify: VerifyContext
  readonly #topic: string
  readonly #profiles: readonly TableProfile[]
  readonly #listener: ComparisonListener
  readonly #columns: readonly string[]
  readonly #knownFields: ReadonlySet<string>
  readonly #placeholders: readonly (number | undefined)[]
  readonly #groups = new KeyGroups<Entry>()
  /** Without compaction or without tombstones, the newer records of a key stay as long as the older ones. */
  #tracksCopies = false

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
    this.#knownFields = new Set([...this.#columns, ...profiles.flatMap((profile) => profile.volatileFields)])
    const placeholders = new Map(profiles.flatMap((profile) => [...profile.placeholders]))
    this.#placeholders = this.#columns.map((name) => placeholders.get(name))
  }

  async run(): Promise<void> {
    const { gate, signal } = this.#verify
    try {
      // Otherwise the changes that are queued now would be left out.
      await gate.hold(signal)
      const ends = await this.tail.fetchEnds()
      const hasTombstones = this.#profiles.every((profile) => profile.hasTombstones)
      this.#tracksCopies = hasTombstones && ends.size > 0 && (await this.tail.mayBeCompacted())
      for (const profile of this.#profiles) {
        await this.#addRows(profile, 'row')
        if (profile.query !== undefined) await this.#addRows(profile, 'selected')
      }
      await gate.hold(signal)
      await this.tail.read((records) => this.#addRecords(records, ends))
      // Compaction may have removed a record in favour of one after the end of the first read.
      await this.tail.read((records) => this.#addRecords(records, ends))

      for await (const states of this.#groups.fold<KeyState>((state, entry) => this.#step(state, entry))) {
        signal.throwIfAborted()
        for (const [key, state] of states) {
          if (state.omitted !== null) this.#listener.count('changing', 1)
          if (state.isShared && state.omitted === null) throw new Error('several rows have the same key')
          if (state.isShared) continue
          const finding =
            state.row === null ? this.#judgeAbsent(key, state) : this.#judgeRow(state.row, state)
          if (finding !== null) this.#listener.onFinding(finding)
        }
      }
    } finally {
      await this.#groups.close()
    }
  }

  async #addRows(profile: TableProfile, kind: RowEntry[1]): Promise<void> {
    const { stream, codec } = this.#verify
    const { table } = profile
    const index = this.#profiles.indexOf(profile)
    const source = stream.sourceOf(table.description)
    for await (const rows of scanTable(this.#verify, table, {
      query: kind === 'row' ? undefined : profile.query,
    })) {
      const entries: Entry[] = []
      for (const after of rows) {
        const event = stream.events.sample({ table, op: 'r', before: null, after, source })
        const converted = imageOf(codec, event)
        const image = converted instanceof Promise ? await converted : converted
        // Without this row, its key would look deleted.
        if (image?.topic !== this.#topic) throw new Error('a transform drops or routes rows by their content')
        const identity = identityOf(table.description, after)
        entries.push([
          printExactJson(image.key),
          kind,
          keyHashOf(image),
          this.#hashesOf(image) ?? [],
          index,
          identity,
        ])
      }
      await this.#groups.add(entries)
      if (kind === 'row') this.#listener.count('rows', rows.length)
    }
  }

  async #addRecords(records: readonly ConsumerRecord[], ends: ReadonlyMap<number, number>): Promise<void> {
    const entries: Entry[] = []
    for (const { topic, partition, offset, timestampMs, key, value } of records) {
      // A truncation has no key.
      if (key === null) {
        this.hasTruncate = true
        continue
      }
      try {
        const isChanging = offset >= (ends.get(partition) ?? 0)
        const decoded = decodeImage(this.#verify.codec, topic, key, value)
        const image = decoded instanceof Promise ? await decoded : decoded
        const hashes = this.#hashesOf(image)
        const text = printExactJson(image.key)
        entries.push(
          isChanging
            ? [text, 'changing', keyHashOf(image), this.#omittedIn(hashes ?? [])]
            : [text, 'record', keyHashOf(image), hashes, partition, offset, timestampMs],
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

  /** One for each column, and a last one for `DROPPED_COLUMNS`. */
  #hashesOf(image: Image): number[] | null {
    return hashesOf(image, this.#columns)?.concat(hashOfOthers(image, this.#knownFields)) ?? null
  }

  #omittedIn(hashes: readonly number[]): number[] {
    return hashes.flatMap((hash, index) => (hash === this.#placeholders[index] ? [index] : []))
  }

  #step(known: KeyState | undefined, entry: Entry): KeyState {
    const state = known ?? {
      row: null,
      selected: null,
      record: null,
      copies: [],
      omitted: null,
      isShared: false,
    }
    if (entry[1] === 'changing') {
      state.omitted = entry[3].filter((index) => state.omitted?.includes(index) ?? true)
      state.changedKeyHash = entry[2]
    } else if (entry[1] === 'record') this.#addRecord(state, entry)
    else if (entry[1] === 'selected') state.selected = entry
    else {
      state.isShared = state.row !== null
      state.row = entry
    }
    return state
  }

  #addRecord(state: KeyState, [, , keyHash, hashes, partition, offset, timestampMs]: RecordEntry): void {
    if (this.#tracksCopies) {
      state.copies = state.copies.filter((copy) => copy.keyHash !== keyHash || copy.partition !== partition)
      if (hashes !== null) state.copies.push({ partition, offset, keyHash })
    }

    const last = state.record
    // A key has moved if the topic has grown, or its bytes have changed.
    if (last !== null && last.partition !== partition && last.timestampMs > timestampMs) return
    const filled = hashes?.map((hash, index) =>
      hash === this.#placeholders[index] ? (last?.hashes?.[index] ?? hash) : hash,
    )
    state.record = { hashes: filled ?? null, partition, offset, timestampMs }
  }

  get #hasDeletes(): boolean {
    return this.#profiles.every(({ deleteEvents }) => deleteEvents.length > 0)
  }

  /** For a key that no table has. */
  #judgeAbsent(key: string, { selected, record, copies, omitted, changedKeyHash }: KeyState): Finding | null {
    if (!this.#hasDeletes || selected !== null) return null
    if (omitted !== null) {
      // The row may be back, so its outdated records wait for the next comparison.
      const hasOutdated = copies.some(({ keyHash }) => keyHash !== changedKeyHash)
      return hasOutdated ? { kind: 'surplus', key, columns: [KEY_BYTES], outdated: [] } : null
    }

    const surplus = record?.hashes ? record : undefined
    const outdated = copies.filter(
      ({ partition, offset }) => partition !== surplus?.partition || offset !== surplus.offset,
    )
    if (surplus === undefined && outdated.length === 0) return null
    return { kind: 'surplus', key, columns: outdated.length > 0 ? [KEY_BYTES] : [], surplus, outdated }
  }

  #judgeRow(row: RowEntry, { selected, record, copies, omitted }: KeyState): Finding | null {
    const [key, , keyHash, , table, identity] = row
    const profile = this.#profiles[table] as TableProfile
    const sendable = profile.query === undefined ? row : selected
    const stored = record?.hashes
    const differingFrom = ([, , , hashes]: RowEntry): string[] =>
      [...this.#columns, DROPPED_COLUMNS].filter(
        (_, index) => (omitted?.includes(index) ?? true) && stored?.[index] !== hashes[index],
      )

    // The stream sends a row as it is, and a snapshot as its query returns it. Either is right.
    const isEqual = stored && [row, selected ?? row].some((one) => differingFrom(one).length === 0)
    const isFine = isEqual || omitted?.length === 0 || (!stored && sendable === null)
    const outdated = copies.filter((copy) => copy.keyHash !== keyHash)
    if (isFine && outdated.length === 0) return null

    const columns = [
      ...(stored && !isFine ? differingFrom(sendable ?? row) : []),
      ...(outdated.length > 0 ? [KEY_BYTES] : []),
    ]
    const kind = stored || isFine ? 'stale' : 'missing'
    // To a consumer, a tombstone deletes the row. So it needs the row after it.
    return sendable === null
      ? { kind, key, columns, outdated: [] }
      : { kind, key, columns, row: { profile, identity }, outdated }
  }
}
