/** Input records that wait for their turn in event time, as they were read. Keys are: that time, the source's rank, a sequence number. */
import type { ConsumerRecord } from '../../client/index.ts'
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
import { NO_HEADERS } from '../record.ts'
import { type BufferedStore, keyspace } from './buffered-store.ts'
import type { Mark } from './event-time.ts'
import { defineStore, type StoreDefinition } from './store-definition.ts'
import { TimeQueue } from './time-queue.ts'

/** The task knows the topic of each source, and its own partition. */
export type HeldRecord = Omit<ConsumerRecord, 'topic' | 'partition'>

export interface HeldEntry {
  readonly timeMs: number
  readonly id: Bytes
  readonly source: string
  read(): HeldRecord
}

/** One more than the length, or 0 for null, and then the bytes. */
function encodePart(bytes: Bytes | null): Bytes {
  return encodeNumber(bytes === null ? 0 : bytes.length + 1) + (bytes ?? '')
}

function decodeRecord(stored: Bytes, start: number): HeldRecord {
  let position = start + 2 * NUMBER_SIZE
  const readPart = (): Bytes | null => {
    const length = decodeNumber(stored, position) - 1
    const from = position + NUMBER_SIZE
    position = from + Math.max(0, length)
    return length < 0 ? null : stored.slice(from, position)
  }
  const key = readPart()
  const value = readPart()
  const headers = readPart()
  return {
    offset: decodeNumber(stored, start),
    timestampMs: decodeNumber(stored, start + NUMBER_SIZE) - 1,
    leaderEpoch: -1,
    key: key === null ? null : toBuffer(key),
    value: value === null ? null : toBuffer(value),
    headers: headers === null ? NO_HEADERS : (defaultValueCodec.decode(headers) as HeldRecord['headers']),
  }
}

function indexOf(source: string, key: Buffer): Bytes {
  return keyspace.data + encodePart(source) + fromBuffer(key)
}

export class HeldInput {
  readonly #store: BufferedStore
  readonly #queue: TimeQueue
  readonly #sequence: Mark
  /** No entry is later. */
  readonly #latest: Mark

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

  /** The time of the last entry with this key, for a source that keeps the order of each key. -1 if it has none. */
  keyTimeOf(source: string, key: Buffer): number {
    const stored = this.#store.get(indexOf(source, key))
    return stored === null ? -1 : decodeNumber(stored)
  }

  setKeyTime(source: string, key: Buffer, timeMs: number | null): void {
    this.#store.put(indexOf(source, key), timeMs === null ? null : encodeNumber(timeMs))
  }

  /** Of the records of one millisecond, those of a lower `rank` go first. Returns the entry's id. */
  add(
    timeMs: number,
    rank: 0 | 1,
    source: string,
    { offset, timestampMs, key, value, headers }: HeldRecord,
  ): Bytes {
    const id = rank + encodeNumber(++this.#sequence.value)
    const stored =
      encodePart(source) +
      encodeNumber(offset) +
      encodeNumber(Math.max(0, timestampMs + 1)) +
      encodePart(key && fromBuffer(key)) +
      encodePart(value && fromBuffer(value)) +
      encodePart(headers.length === 0 ? null : defaultValueCodec.encode(headers))
    this.#queue.put(timeMs, id, stored)
    this.#latest.value = Math.max(this.#latest.value, timeMs)
    return id
  }

  /** In their order, up to the first that is not due. */
  *due(isDue: (timeMs: number) => boolean): Generator<HeldEntry> {
    for (const { timeMs, id, value } of this.#queue.due(isDue)) {
      const end = NUMBER_SIZE + decodeNumber(value) - 1
      yield { timeMs, id, source: value.slice(NUMBER_SIZE, end), read: () => decodeRecord(value, end) }
    }
  }

  hasDue(timeMs: number): boolean {
    return this.#queue.hasDue(timeMs)
  }

  has({ timeMs, id }: HeldEntry): boolean {
    return this.#queue.get(timeMs, id) !== null
  }

  remove({ timeMs, id }: HeldEntry): void {
    this.#queue.put(timeMs, id, null)
  }

  /** Makes every entry due at once, in the order that they have. */
  expedite(): void {
    for (const { timeMs, id, value } of [...this.#queue.due(() => true)]) {
      this.#queue.put(timeMs, id, null)
      this.#queue.put(0, `0${encodeNumber(++this.#sequence.value)}`, value)
    }
    for (const [key] of this.#store.range({ from: keyspace.data, to: prefixEnd(keyspace.data) }))
      this.#store.put(key, null)
    this.#latest.value = -1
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
