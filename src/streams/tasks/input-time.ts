/**
 * How far a task's input has advanced event time. Every record counts, except one that is ahead of the clock: it would close the windows of
 * the present. That record counts once the clock has passed it. If the whole input is ahead of the clock, as in a test, it counts at once.
 */
import type { RecordSource } from '../topology/graph.ts'

/** The offset is -1 if the record is unknown. */
export type Stamp = readonly [timeMs: number, offset: number]

/** It is committed with the partition's offset. */
export interface PartitionTime {
  /** The latest record that counts in any case. */
  readonly at?: Stamp
  /** The earliest and the latest record that the clock has not passed. */
  readonly ahead?: readonly [Stamp, Stamp]
  /** Every record so far was ahead of the clock when it was read. */
  readonly isAhead?: true
}

/** The record that has advanced time. */
export interface Advance extends RecordSource {
  readonly timestampMs: number
}

/** A record of the present may take this long to be read. */
const TRANSIT_MS = 1_000

export function hasPresent({ at, isAhead }: PartitionTime): boolean {
  return at !== undefined && !isAhead
}

/** `isAhead` says that no partition of the input has had a record of the present. */
export function latestOf({ at, ahead }: PartitionTime, isAhead: boolean): Stamp | undefined {
  return isAhead && ahead !== undefined ? ahead[1] : at
}

/** For a commit up to release 0.5.0, which has only the task's stream time. */
export function timeOfStream(streamTimeMs: number, nowMs: number): PartitionTime {
  if (streamTimeMs < 0) return {}
  const stamp: Stamp = [streamTimeMs, -1]
  return { at: [0, -1], ...(streamTimeMs > nowMs && { ahead: [stamp, stamp], isAhead: true }) }
}

/** A `PartitionTime` that a record can update without an allocation. */
export class PartitionClock {
  timeMs: number
  offset: number
  ahead: readonly [Stamp, Stamp] | undefined
  hasPresent: boolean

  constructor(time: PartitionTime = {}) {
    this.timeMs = time.at?.[0] ?? -1
    this.offset = time.at?.[1] ?? -1
    this.ahead = time.ahead
    this.hasPresent = hasPresent(time)
  }

  get time(): PartitionTime {
    const { timeMs, offset, ahead } = this
    return {
      ...(timeMs >= 0 && { at: [timeMs, offset] }),
      ...(ahead !== undefined && { ahead }),
      ...(!this.hasPresent && (timeMs >= 0 || ahead !== undefined) && { isAhead: true }),
    }
  }

  count(timeMs: number, offset: number): void {
    if (timeMs <= this.timeMs) return
    this.timeMs = timeMs
    this.offset = offset
  }

  defer(stamp: Stamp): void {
    const [first, last] = this.ahead ?? [stamp, stamp]
    this.ahead = [stamp[0] < first[0] ? stamp : first, stamp[0] > last[0] ? stamp : last]
  }

  /** Counts the deferred records that the clock has passed. Returns whether there were any. */
  countPassed(nowMs: number): boolean {
    if (this.ahead === undefined) return false
    const [first, last] = this.ahead
    const passed = [last, first].find(([timeMs]) => timeMs + TRANSIT_MS <= nowMs)
    if (passed === undefined) return false
    this.count(...passed)
    this.ahead = passed === last ? undefined : [last, last]
    return true
  }
}

/** The clocks of one task's partitions, by the key that its caller has for each. */
export class InputTime<Key> {
  /** Whether any partition has had a record of the present. */
  hasPresent: boolean
  readonly #partitions: ReadonlyMap<Key, PartitionClock>
  readonly #wallMs: () => number
  /** Spares most records a look at the clock. */
  #nowMs = -1

  constructor(partitions: ReadonlyMap<Key, PartitionClock>, wallMs: () => number) {
    this.#partitions = partitions
    this.#wallMs = wallMs
    this.hasPresent = [...partitions.values()].some((partition) => partition.hasPresent)
  }

  /** Whether a record has been read that must not advance time yet. */
  get hasDeferred(): boolean {
    if (this.hasPresent) for (const { ahead } of this.#partitions.values()) if (ahead) return true
    return false
  }

  /** Whether the clock has reached none of the records. Then no window of the present has had a result. */
  get isUnreached(): boolean {
    return [...this.#partitions.values()].every(
      ({ timeMs, ahead }) => timeMs < 0 && (ahead === undefined || this.isFuture(ahead[0][0])),
    )
  }

  isFuture(timestampMs: number): boolean {
    if (timestampMs > this.#nowMs) this.#nowMs = this.#wallMs()
    return timestampMs > this.#nowMs
  }

  /** A partition without a clock, as that of a join's table, advances no time. */
  observe(key: Key, timestampMs: number, offset: number): void {
    const partition = this.#partitions.get(key)
    if (partition === undefined) return
    if (this.isFuture(timestampMs)) {
      partition.defer([timestampMs, offset])
      return
    }
    partition.count(timestampMs, offset)
    partition.hasPresent = true
    this.hasPresent = true
  }

  timeOf(key: Key): number {
    const partition = this.#partitions.get(key)
    if (partition === undefined) return -1
    return this.hasPresent || partition.ahead === undefined ? partition.timeMs : partition.ahead[1][0]
  }
}
