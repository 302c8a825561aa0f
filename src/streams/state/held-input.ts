/**
 * Input records that wait for their turn in event time, as they were read. They are stored in batches, because an entry for each record
 * would double the cost of an aggregate. Keys are: the batch's earliest time, the sequence number of its first record.
 */
import type { ConsumerRecord } from '../../client/index.ts'
import { withBlame } from '../../common/failures.ts'
import {
  type Bytes,
  decodeNumber,
  encodeNumber,
  fromBuffer,
  NUMBER_SIZE,
  prefixEnd,
  toBuffer,
} from '../encoding/bytes.ts'
import { defaultValueCodec } from '../encoding/codec.ts'
import { RefusedWriteError } from '../errors.ts'
import { NO_HEADERS } from '../record.ts'
import { type BufferedStore, keyspace } from './buffered-store.ts'
import type { Mark } from './event-time.ts'
import { defineStore, type StoreDefinition } from './store-definition.ts'
import { TimeQueue } from './time-queue.ts'

/** The task knows the topic of each source, and its own partition. */
type Content = Omit<ConsumerRecord, 'topic' | 'partition'>

export interface HeldRecord {
  readonly timeMs: number
  /** It rises in the order of arrival. */
  readonly sequence: number
  readonly source: string
  readonly content: Bytes
}

export interface HeldBatch {
  readonly timeMs: number
  readonly id: Bytes
  readonly records: readonly HeldRecord[]
}

/** A larger record is stored alone, so that only it fails if the changelog refuses it. */
const BATCH_BYTES_MAX = 16 * 1024

/** One more than the length, or 0 for null, and then the bytes. */
function encodePart(bytes: Bytes | null): Bytes {
  return encodeNumber(bytes === null ? 0 : bytes.length + 1) + (bytes ?? '')
}

class PartReader {
  readonly #bytes: Bytes
  #position = 0

  constructor(bytes: Bytes) {
    this.#bytes = bytes
  }

  get isDone(): boolean {
    return this.#position === this.#bytes.length
  }

  number(): number {
    this.#position += NUMBER_SIZE
    return decodeNumber(this.#bytes, this.#position - NUMBER_SIZE)
  }

  part(): Bytes | null {
    const length = this.number() - 1
    if (length < 0) return null
    this.#position += length
    return this.#bytes.slice(this.#position - length, this.#position)
  }
}

function encodeContent({ offset, timestampMs, key, value, headers }: Content): Bytes {
  return (
    encodeNumber(offset) +
    encodeNumber(Math.max(0, timestampMs + 1)) +
    encodePart(key && fromBuffer(key)) +
    encodePart(value && fromBuffer(value)) +
    encodePart(headers.length === 0 ? null : defaultValueCodec.encode(headers))
  )
}

export function contentOf({ content }: HeldRecord): Content {
  const reader = new PartReader(content)
  const offset = reader.number()
  const timestampMs = reader.number() - 1
  const key = reader.part()
  const value = reader.part()
  const headers = reader.part()
  return {
    offset,
    timestampMs,
    leaderEpoch: -1,
    key: key === null ? null : toBuffer(key),
    value: value === null ? null : toBuffer(value),
    headers: headers === null ? NO_HEADERS : (defaultValueCodec.decode(headers) as Content['headers']),
  }
}

function encodeRecord({ timeMs, sequence, source, content }: HeldRecord): Bytes {
  return encodeNumber(timeMs) + encodeNumber(sequence) + encodePart(source) + encodePart(content)
}

function decodeBatch(stored: Bytes): HeldRecord[] {
  const records: HeldRecord[] = []
  for (const reader = new PartReader(stored); !reader.isDone;)
    records.push({
      timeMs: reader.number(),
      sequence: reader.number(),
      source: reader.part() ?? '',
      content: reader.part() ?? '',
    })
  return records
}

function indexOf(source: string, key: Buffer): Bytes {
  return keyspace.data + encodePart(source) + fromBuffer(key)
}

export class HeldInput {
  readonly #store: BufferedStore
  readonly #queue: TimeQueue
  readonly #sequence: Mark
  /** No record is later. */
  readonly #latest: Mark
  /** The records that are not in the store yet. */
  #open: HeldRecord[] = []
  #openBytes = 0

  constructor(store: BufferedStore) {
    this.#store = store
    this.#queue = new TimeQueue(store)
    this.#sequence = store.mark('sequence')
    this.#latest = store.mark('latest')
  }

  get latestMs(): number {
    return this.#latest.value
  }

  /** The time of a source's last record, for one whose records keep the order of their offsets. */
  lastTimeOf(source: string): Mark {
    return this.#store.mark(`last-${source}`)
  }

  /** The time of the last record with this key, for a source that keeps the order of each key. -1 if it has none. */
  keyTimeOf(source: string, key: Buffer): number {
    const stored = this.#store.get(indexOf(source, key))
    return stored === null ? -1 : decodeNumber(stored)
  }

  setKeyTime(source: string, key: Buffer, timeMs: number | null): void {
    this.#store.put(indexOf(source, key), timeMs === null ? null : encodeNumber(timeMs))
  }

  /** Returns its sequence number. Call `flush` before a commit or any other method that reads the records. */
  add(timeMs: number, source: string, raw: Content): number {
    const record = { timeMs, sequence: ++this.#sequence.value, source, content: encodeContent(raw) }
    const { length } = record.content
    if (this.#openBytes + length > BATCH_BYTES_MAX) this.flush()
    if (length > BATCH_BYTES_MAX) this.#put([record])
    else {
      this.#open.push(record)
      this.#openBytes += length
    }
    this.#latest.value = Math.max(this.#latest.value, timeMs)
    return record.sequence
  }

  flush(): void {
    const records = this.#open
    this.#open = []
    this.#openBytes = 0
    try {
      this.#put(records)
    } catch (error) {
      // Skipping the current record would lose the whole batch.
      throw error instanceof RefusedWriteError ? withBlame(error, 'setup') : error
    }
  }

  /** By their earliest time, up to the first batch that has no record that is due. */
  *due(isDue: (timeMs: number) => boolean): Generator<HeldBatch> {
    for (const { timeMs, id, value } of this.#queue.due(isDue))
      yield { timeMs, id, records: decodeBatch(value) }
  }

  hasDue(timeMs: number): boolean {
    return this.#queue.hasDue(timeMs)
  }

  has({ timeMs, id }: HeldBatch): boolean {
    return this.#queue.get(timeMs, id) !== null
  }

  removeUpTo({ timeMs, id, records }: HeldBatch, untilMs: number): void {
    if (timeMs > untilMs) return
    this.#queue.put(timeMs, id, null)
    this.#put(records.filter((record) => record.timeMs > untilMs))
  }

  /** Makes every record due at once. Those of one source keep their order. */
  expedite(): void {
    this.flush()
    const batches = [...this.due(() => true)]
    for (const batch of batches) this.removeUpTo(batch, Number.POSITIVE_INFINITY)
    const inOrder = batches
      .flatMap(({ records }) => records)
      .sort((a, b) => a.timeMs - b.timeMs || a.sequence - b.sequence)
    for (const record of inOrder) this.add(0, record.source, contentOf(record))
    this.flush()

    for (const [key] of this.#store.range({ from: keyspace.data, to: prefixEnd(keyspace.data) }))
      this.#store.put(key, null)
    this.#latest.value = -1
  }

  #put(records: readonly HeldRecord[]): void {
    const [first] = records
    if (first === undefined) return
    const earliestMs = Math.min(...records.map(({ timeMs }) => timeMs))
    this.#queue.put(earliestMs, encodeNumber(first.sequence), records.map(encodeRecord).join(''))
  }
}

export function heldInputAmong(stores: readonly StoreDefinition[]): StoreDefinition<HeldInput> | undefined {
  return stores.find((store): store is StoreDefinition<HeldInput> => store.holdsInput === true)
}

export function defineHeldInput(name: string): StoreDefinition<HeldInput> {
  return {
    ...defineStore(name, 'held input', {}, (bytes) => new HeldInput(bytes), 'windows'),
    holdsInput: true,
  }
}
