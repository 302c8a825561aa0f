/** What flows between the nodes of a topology. */
import type { RecordHeaders } from '../client/index.ts'

export interface StreamRecord<Key = unknown, Value = unknown> {
  readonly key: Key
  readonly value: Value
  readonly timestampMs: number
  readonly headers: RecordHeaders
}

/** The value of a record that updates a table. Null means that the row is absent. */
export interface Change {
  readonly next: unknown
  /** Null too unless a downstream operator has requested old values. */
  readonly previous: unknown
  /** A versioned table received the update out of order, so the row's latest version is unchanged. */
  readonly isStale?: boolean | undefined
}

export interface Timestamped<Value> {
  readonly value: Value
  readonly timestampMs: number
}

/** The key of a windowed aggregate. `endMs` is exclusive for time windows, and inclusive for sliding and session windows. */
export interface Windowed<Key> {
  readonly key: Key
  readonly startMs: number
  readonly endMs: number
}

export const NO_HEADERS: RecordHeaders = Object.freeze([])

/** Every record is made here, so that all have one shape. Undefined becomes null. */
export function derive(
  from: Pick<StreamRecord, 'timestampMs' | 'headers'>,
  key: unknown,
  value: unknown,
  timestampMs = from.timestampMs,
): StreamRecord {
  return { key: key ?? null, value: value ?? null, timestampMs, headers: from.headers }
}

export function change(next: unknown, previous: unknown, isStale?: boolean): Change {
  return { next: next ?? null, previous: previous ?? null, isStale }
}
