/** Holds a table's updates back, and emits only the latest of each row. */
import {
  type Bytes,
  decodeNumber,
  delimit,
  encodeNumber,
  NUMBER_SIZE,
  readDelimited,
} from '../encoding/bytes.ts'
import { type Codec, defaultValueCodec } from '../encoding/codec.ts'
import { checkedInteger, TopologyError } from '../errors.ts'
import { type Change, change, derive, type StreamRecord, type Timestamped, type Windowed } from '../record.ts'
import { type BufferedStore, keyspace } from '../state/buffered-store.ts'
import type { Codecs } from '../state/codecs.ts'
import type { EventTime, Mark } from '../state/event-time.ts'
import { defineStore } from '../state/store-definition.ts'
import { TimeQueue } from '../state/time-queue.ts'
import type { NodeContext, Operator } from '../topology/graph.ts'
import { closeDelayMs } from '../windows.ts'
import { type Materialized, storeName } from './materialized.ts'
import { type TablePlan, withNode } from './plan.ts'

export type Suppression =
  /** Emits each window once, when it closes. The windows must have a `graceMs`. */
  | { readonly until: 'window-closes' }
  /** Emits a row `forMs` of stream time after its first held update. With `maxRows`, the oldest rows leave early. */
  | { readonly forMs: number; readonly maxRows?: number | undefined }

/** A held row: the encoded value that will be emitted, and the one that was emitted last. */
type Held = readonly [
  next: Bytes | null,
  emitted: Bytes | null,
  timestampMs: number,
  headers: StreamRecord['headers'],
]

/** Orders the windows that close together by key, as Kafka Streams does. */
function windowedCodec(inner: Codec): Codec {
  return {
    encode(window) {
      const { key, startMs, endMs } = window as Windowed<unknown>
      return delimit(inner.encode(key)) + encodeNumber(endMs) + encodeNumber(startMs)
    },
    decode(bytes) {
      const { key, end } = readDelimited(bytes, 0)
      return {
        key: inner.decode(key),
        startMs: decodeNumber(bytes, end + NUMBER_SIZE),
        endMs: decodeNumber(bytes, end),
      }
    },
  }
}

/** Lengths instead of JSON, because the values are already encoded. */
function encodeHeld([next, emitted, timestampMs, headers]: Held): Bytes {
  const side = (bytes: Bytes | null): Bytes =>
    encodeNumber(bytes === null ? 0 : bytes.length + 1) + (bytes ?? '')
  const rest = headers.length === 0 ? '' : defaultValueCodec.encode(headers)
  return encodeNumber(timestampMs) + side(next) + side(emitted) + rest
}

function decodeHeld(bytes: Bytes): Held {
  let position = NUMBER_SIZE
  const side = (): Bytes | null => {
    const length = decodeNumber(bytes, position) - 1
    const start = position + NUMBER_SIZE
    position = start + Math.max(0, length)
    return length < 0 ? null : bytes.slice(start, position)
  }
  const next = side()
  const emitted = side()
  const headers =
    position === bytes.length ? [] : (defaultValueCodec.decode(bytes.slice(position)) as Held[3])
  return [next, emitted, decodeNumber(bytes), headers]
}

/** The rows wait in a queue. An index finds a row's time in it, unless that time is its window's end. */
class HeldRows {
  readonly queue: TimeQueue
  readonly streamTime: EventTime
  /** One less than the number of rows, because a mark starts at -1. */
  readonly lastRow: Mark
  readonly codecs: Codecs
  readonly #store: BufferedStore
  readonly #isFinal: boolean

  constructor(store: BufferedStore, codecs: Codecs, isFinal: boolean) {
    this.queue = new TimeQueue(store)
    this.streamTime = store.eventTime('stream-time')
    this.lastRow = store.mark('last-row')
    this.codecs = codecs
    this.#store = store
    this.#isFinal = isFinal
  }

  find(key: unknown): { readonly id: Bytes; readonly timeMs: number | null; readonly held: Held | null } {
    const id = this.codecs.key.encode(key)
    const timeMs = this.#isFinal ? (key as Windowed<unknown>).endMs : this.#indexedTimeMs(id)
    const stored = timeMs === null ? null : this.queue.get(timeMs, id)
    return { id, timeMs, held: stored === null ? null : decodeHeld(stored) }
  }

  put(timeMs: number, id: Bytes, held: Held | null): void {
    this.queue.put(timeMs, id, held && encodeHeld(held))
    if (!this.#isFinal) this.#store.put(keyspace.data + id, held && encodeNumber(timeMs))
  }

  encodeValue(value: unknown): Bytes | null {
    return value === null ? null : this.codecs.value.encode(value)
  }

  decodeValue(bytes: Bytes | null): unknown {
    return bytes === null ? null : this.codecs.value.decode(bytes)
  }

  #indexedTimeMs(id: Bytes): number | null {
    const indexed = this.#store.get(keyspace.data + id)
    return indexed === null ? null : decodeNumber(indexed)
  }
}

function suppressor(
  context: NodeContext,
  rows: HeldRows,
  delayMs: number,
  maxRows: number,
  isFinal: boolean,
): Operator {
  const emitDue = (): void => {
    const dueMs = rows.streamTime.value - delayMs
    const isFull = (): boolean => rows.lastRow.value >= maxRows
    if (!isFull() && !rows.queue.hasDue(dueMs)) return
    for (const entry of rows.queue.due((entryMs) => entryMs <= dueMs || isFull())) {
      const [next, emitted, timestampMs, headers] = decodeHeld(entry.value)
      rows.put(entry.timeMs, entry.id, null)
      rows.lastRow.value = Math.max(-1, rows.lastRow.value - 1)
      // No earlier result of a window was emitted, so a tombstone has nothing to delete.
      if (isFinal && next === null) continue
      const value = change(rows.decodeValue(next), rows.decodeValue(emitted))
      context.forwardHeld(derive({ timestampMs, headers }, rows.codecs.key.decode(entry.id), value))
    }
  }
  const advanceTime = (timeMs: number): void => {
    rows.streamTime.observe(timeMs)
    emitDue()
  }
  return {
    advanceTime,
    onWatermark: emitDue,
    stepTowards: (targetMs) => rows.queue.stepTowards(targetMs, delayMs),
    process({ key, value, timestampMs, headers }) {
      const { next, previous } = value as Change
      const { id, timeMs, held } = rows.find(key)
      const emitted = held === null ? rows.encodeValue(isFinal ? null : previous) : held[1]
      rows.put(timeMs ?? timestampMs, id, [rows.encodeValue(next), emitted, timestampMs, headers])
      if (held === null) rows.lastRow.value++
      advanceTime(timestampMs)
    },
  }
}

export function suppress(table: TablePlan, suppression: Suppression, options: Materialized): TablePlan {
  const { windows } = table
  const isFinal = 'until' in suppression
  if (isFinal && (windows === null || suppression.until !== 'window-closes'))
    throw new TopologyError("suppress({ until: 'window-closes' }) needs a windowed aggregate")
  if (isFinal && !windows?.hasStatedGrace)
    throw new TopologyError(
      "suppress({ until: 'window-closes' }) needs a grace period, because a final result lacks the records that arrive after it. Add to the windows how long to wait for them, such as graceMs: 60_000.",
    )
  if (table.isVersioned) throw new TopologyError('A versioned table cannot be suppressed')
  const delayMs = isFinal
    ? closeDelayMs(windows as NonNullable<typeof windows>)
    : checkedInteger('forMs', suppression.forMs)
  const maxRows = checkedInteger(
    'maxRows',
    (isFinal ? undefined : suppression.maxRows) ?? Number.MAX_SAFE_INTEGER,
    1,
  )

  const held = defineStore(
    storeName(table, 'suppress', options),
    isFinal ? 'final results' : 'held updates',
    options,
    (bytes, codecs) =>
      new HeldRows(bytes, windows === null ? codecs : { ...codecs, key: windowedCodec(codecs.key) }, isFinal),
    'windows',
  )
  const store = { ...held, holdsResults: true }

  // Kafka Streams does the same, which decides whether a filter upstream drops tombstones.
  table.requestOldValues(true)
  const plan = withNode(
    table,
    'suppress',
    (context) => suppressor(context, context.store(store), delayMs, maxRows, isFinal),
    [store],
  )
  // A window's result has the timestamp of its last record.
  plan.node.holdMs = delayMs + (isFinal && windows !== null && 'sizeMs' in windows ? windows.sizeMs : 0)
  return {
    ...plan,
    reader() {
      const upstream = table.reader()
      return {
        stores: [store, ...upstream.stores],
        open(context) {
          const rows = context.store(store)
          const read = upstream.open(context)
          return (key): Timestamped<unknown> | null => {
            const { held } = rows.find(key)
            if (held === null) return read(key)
            return held[1] === null ? null : { value: rows.decodeValue(held[1]), timestampMs: 0 }
          }
        },
      }
    },
  }
}
