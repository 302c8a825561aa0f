/** Aggregates a record into tumbling, hopping and sliding windows. */
import type { StreamRecord, Timestamped } from '../record.ts'
import type { WindowStore } from '../state/window-store.ts'
import type { SlidingWindows, TimeWindows } from '../windows.ts'
import { forwardWindow, type WindowedInput } from './window-updates.ts'

type Input = WindowedInput<WindowStore<unknown, unknown>>
type Aggregate = Timestamped<unknown>

/** Adds the record to `base`, or to the initial value, and stores the result as the window at `startMs`. */
function addToWindow(
  input: Input,
  record: StreamRecord,
  startMs: number,
  sizeMs: number,
  base: Aggregate | null,
): void {
  const { key, value } = record
  // Read again, because the aggregator may modify its argument.
  const previous = input.sendsOldValues ? input.store.get(key, startMs)?.value : null
  const next = input.add(key, value, base === null ? input.initial() : base.value)
  const timestampMs = Math.max(record.timestampMs, base?.timestampMs ?? 0)
  input.store.put(key, startMs, next, timestampMs)
  forwardWindow(
    input.context,
    record,
    { key, startMs, endMs: startMs + sizeMs },
    { value: next, timestampMs },
    previous,
  )
}

/** Lateness is per window: a record may miss one hopping window and enter the next. */
export function addToTimeWindows(
  input: Input,
  record: StreamRecord,
  { sizeMs, advanceMs }: TimeWindows,
): void {
  const { key, timestampMs } = record
  const firstMs = Math.floor(Math.max(0, timestampMs - sizeMs + advanceMs) / advanceMs) * advanceMs
  for (let startMs = firstMs; startMs <= timestampMs; startMs += advanceMs) {
    if (input.isClosed(startMs + sizeMs - 1)) input.context.drop('late')
    else addToWindow(input, record, startMs, sizeMs, input.store.get(key, startMs))
  }
}

/**
 * Sliding windows (KIP-450). A record at time t defines two: its left window, which ends at t, and its right window, which starts at
 * t + 1 and exists once a later record falls into it. A new window differs from a neighbour by one record, so it is computed from that.
 */
class SlidingUpdate {
  readonly #input: Input
  readonly #record: StreamRecord
  readonly #windows: SlidingWindows
  /** The key's windows that may matter, by start, as they were before this record. Oldest first. */
  readonly #existing: ReadonlyMap<number, Aggregate>

  constructor(input: Input, record: StreamRecord, windows: SlidingWindows) {
    const { key, timestampMs } = record
    const rows = input.store.fetch(key, { fromMs: timestampMs - 2 * windows.sizeMs, toMs: timestampMs + 1 })
    this.#input = input
    this.#record = record
    this.#windows = windows
    this.#existing = new Map(Array.from(rows, (row) => [row.key.startMs, row]))
  }

  apply(): void {
    const { timestampMs } = this.#record
    const leftStartMs = timestampMs - this.#windows.sizeMs
    const containing = [...this.#existing.keys()].filter(
      (startMs) => startMs > Math.max(0, leftStartMs) && startMs <= timestampMs,
    )
    // The latest window that contains the record has exactly the later records of its right window.
    const later = this.#stored(containing.at(-1) ?? (leftStartMs < 0 ? 0 : undefined))
    if (leftStartMs < 0) this.#applyEarly(containing, later)
    else this.#applyRegular(containing, leftStartMs, later)
  }

  #applyRegular(containing: readonly number[], leftStartMs: number, later: Aggregate | null): void {
    const { timestampMs } = this.#record
    for (const startMs of containing.toReversed()) this.#add(startMs)
    const left = this.#existing.get(leftStartMs)
    if (left !== undefined) this.#add(leftStartMs)
    // An earlier record with this timestamp has created both windows.
    if (left !== undefined && left.timestampMs >= timestampMs) return
    const before = left ?? [...this.#existing].findLast(([startMs]) => startMs < leftStartMs)?.[1]
    if (before !== undefined) this.#createRightWindowOf(before.timestampMs)
    if (left === undefined)
      this.#add(leftStartMs, before !== undefined && before.timestampMs >= leftStartMs ? before : null)
    this.#createOwnRightWindow(later)
  }

  /** No window starts below 0, so the records before `sizeMs` share the left window at 0. */
  #applyEarly(containing: readonly number[], later: Aggregate | null): void {
    const shared = this.#existing.get(0)
    for (const startMs of containing) this.#add(startMs)
    this.#createOwnRightWindow(later)
    if (shared !== undefined && shared.timestampMs < this.#record.timestampMs)
      this.#createRightWindowOf(shared.timestampMs)
    this.#add(0)
  }

  #createRightWindowOf(previousMs: number): void {
    const startMs = previousMs + 1
    if (!this.#existing.has(startMs) && startMs + this.#windows.sizeMs >= this.#record.timestampMs)
      this.#add(startMs)
  }

  #createOwnRightWindow(later: Aggregate | null): void {
    const { key, timestampMs } = this.#record
    const startMs = timestampMs + 1
    if (later === null || later.timestampMs <= timestampMs || this.#existing.has(startMs)) return
    this.#input.store.put(key, startMs, later.value, later.timestampMs)
    forwardWindow(
      this.#input.context,
      this.#record,
      { key, startMs, endMs: startMs + this.#windows.sizeMs },
      later,
      null,
    )
  }

  /** A copy that no aggregator has modified. */
  #stored(startMs: number | undefined): Aggregate | null {
    return startMs === undefined ? null : this.#input.store.get(this.#record.key, startMs)
  }

  #add(startMs: number, base = this.#existing.get(startMs) ?? null): void {
    const { sizeMs } = this.#windows
    if (this.#input.isClosed(startMs + sizeMs)) this.#input.context.drop('late')
    else addToWindow(this.#input, this.#record, startMs, sizeMs, base)
  }
}

export function addToSlidingWindows(input: Input, record: StreamRecord, windows: SlidingWindows): void {
  if (input.isClosed(record.timestampMs + windows.sizeMs)) input.context.drop('late')
  else new SlidingUpdate(input, record, windows).apply()
}
