/** Applies the progress upstream to one task, as that reads the topics that those tasks write. */

import { partitionName } from '../../client/internal.ts'
import { assert } from '../../common/assert.ts'
import { type InputQueue, type IsFuture, nextQueue } from '../runtime/input-queues.ts'
import type { Advance, InputTime } from '../tasks/input-time.ts'
import type { Watermarks } from '../tasks/task-processor.ts'
import { type Ends, NO_TIME } from './round.ts'
import type { Progress } from './upstream-progress.ts'

export interface Following {
  /** The names of the sources with writers. */
  readonly covered: ReadonlySet<string>
  /** False after a single task, whose order needs no waiting. The target then only adds the time of what that task has dropped. */
  readonly hasWatermark: boolean
}

/** Half an hour of rounds. Beyond that, a task that lags only skips steps. */
const BARRIERS_MAX = 10_000

function offsetsOf(queues: readonly InputQueue[], ends: Ends): (number | undefined)[] {
  return queues.map((queue) => ends.get(partitionName(queue)))
}

/** Values that wait until some queues have been processed up to given offsets. */
class Barriers<Value> {
  readonly #queues: readonly InputQueue[]
  readonly #waiting: { readonly offsets: readonly (number | undefined)[]; readonly value: Value }[] = []

  constructor(queues: readonly InputQueue[]) {
    this.#queues = queues
  }

  get isNeeded(): boolean {
    return this.#queues.length > 0
  }

  add(ends: Ends, value: Value): void {
    const offsets = offsetsOf(this.#queues, ends)
    if (offsets.includes(undefined)) return
    this.#waiting.splice(BARRIERS_MAX)
    this.#waiting.push({ offsets, value })
  }

  takePassed(): Value[] {
    const index = this.#waiting.findIndex(({ offsets }) =>
      this.#queues.some(({ nextOffset }, at) => (nextOffset ?? -1) < (offsets[at] as number)),
    )
    return this.#waiting.splice(0, index < 0 ? this.#waiting.length : index).map(({ value }) => value)
  }
}

export class TaskWatermark {
  /** What the task's processor is to reach. */
  targets: Watermarks
  /** The latest event time of its tables since it started. */
  latestLookupMs = -1
  /** The record that has raised the target. */
  advancedBy: Advance | undefined
  /** Other tasks have records of the present, so the watermark does not pass the clock. */
  isOfPresent = false
  readonly #time: Pick<InputTime<unknown>, 'hasPresent' | 'isFuture'>
  readonly #isFuture: IsFuture
  /** The streams without writers. */
  readonly #uncovered: readonly InputQueue[]
  readonly #streams: readonly InputQueue[]
  readonly #lookups: readonly InputQueue[]
  readonly #watermarks: Barriers<Pick<Progress, 'watermarks' | 'isAhead' | 'cause'>>
  readonly #permits: Barriers<readonly (number | undefined)[]>
  /** For each of the streams, the offset below which the tables are ready for its records. */
  #joinable: readonly number[]
  /** The time of its stage, if the tasks close their windows together. */
  #shared = NO_TIME

  /** `covered` has the names of the sources with writers. */
  constructor(
    queues: readonly InputQueue[],
    covered: ReadonlySet<string>,
    time: Pick<InputTime<unknown>, 'hasPresent' | 'isFuture'>,
    { watermarkMs, advancedBy }: { readonly watermarkMs: number; readonly advancedBy?: Advance | undefined },
  ) {
    const isCovered = ({ source }: InputQueue): boolean => covered.has(source.name)
    this.advancedBy = advancedBy
    this.#time = time
    this.#isFuture = (timestampMs) => time.isFuture(timestampMs)
    // A history keeps its own time, which may be behind a watermark that is ahead of the clock.
    this.targets = { windows: watermarkMs, history: -1 }
    this.#streams = queues.filter(({ isLookup }) => !isLookup)
    this.#lookups = queues.filter(({ isLookup }) => isLookup)
    this.#uncovered = this.#streams.filter((queue) => !isCovered(queue))
    this.#watermarks = new Barriers(this.#streams.filter(isCovered))
    this.#permits = new Barriers(this.#lookups.filter(isCovered))
    this.#joinable = this.#streams.map(() => (this.#permits.isNeeded ? 0 : Number.POSITIVE_INFINITY))
  }

  /** A stream's next record waits until the tasks upstream have sent the rows that it may join. */
  get waitsForTable(): boolean {
    return this.#streams.some((queue) => queue.head !== undefined && !this.#isJoinable(queue))
  }

  /** Whether a round could change anything. */
  needsProgress(streamTimeMs: number): boolean {
    const { windows, history } = this.targets
    return (
      Math.max(streamTimeMs, this.#sharedMs) > windows || this.latestLookupMs > history || this.waitsForTable
    )
  }

  /** Tables go first. Their history gives each record of a stream the row of its own time. */
  nextQueue(): InputQueue | null {
    if (this.#lookups.some(({ hasUnread }) => hasUnread)) return nextQueue(this.#lookups)
    const queue = nextQueue(this.#streams, this.#isFuture)
    return queue !== null && this.#isJoinable(queue) ? queue : null
  }

  onProgress({ ends, watermarks, joinable, shared, isAhead, cause }: Progress): void {
    this.#shared = shared
    this.#watermarks.add(ends, { watermarks, isAhead, cause })
    if (joinable !== null && this.#permits.isNeeded)
      this.#permits.add(ends, offsetsOf(this.#streams, joinable))
  }

  onLookup(timestampMs: number): void {
    if (timestampMs > this.latestLookupMs && !this.#isFuture(timestampMs)) this.latestLookupMs = timestampMs
  }

  rewind(): void {
    this.targets = { windows: -1, history: -1 }
    this.advancedBy = undefined
  }

  updateJoinable(): void {
    for (const offsets of this.#permits.takePassed())
      this.#joinable = this.#joinable.map((known, index) => Math.max(known, offsets[index] ?? 0))
  }

  /** Every record that has left the queues must have passed all operators. */
  updateTargets(streamTimeMs: number): Watermarks {
    // An input without writers has come as far as stream time.
    const hasOwnInput = this.#uncovered.some(({ hasUnread }) => hasUnread)
    const presentMs = this.#time.hasPresent ? streamTimeMs : -1
    const ownMs = hasOwnInput ? presentMs : Number.POSITIVE_INFINITY
    const latestMs = Math.max(streamTimeMs, this.#sharedMs)
    for (const { watermarks, isAhead, cause } of this.#watermarks.takePassed()) {
      if (this.#isTakenBack(isAhead)) continue
      this.isOfPresent ||= !isAhead && watermarks.windows >= 0
      // Beyond stream time, it would let the next records close windows before a round has checked them.
      const windows = Math.min(watermarks.windows, latestMs)
      if (windows > this.targets.windows) this.advancedBy = cause ?? undefined
      this.targets = {
        windows: Math.max(this.targets.windows, windows),
        history: Math.max(this.targets.history, Math.min(watermarks.history, ownMs)),
      }
    }
    return this.targets
  }

  get #sharedMs(): number {
    return this.#isTakenBack(this.#shared.isAhead) ? -1 : this.#shared.timeMs
  }

  /** The task has read a record of the present since a round found only records ahead of the clock. */
  #isTakenBack(isAhead: boolean): boolean {
    return isAhead && this.#time.hasPresent
  }

  #isJoinable(queue: InputQueue): boolean {
    const joinableOffset = this.#joinable[this.#streams.indexOf(queue)]
    assert(joinableOffset !== undefined, 'only a stream waits for a table')
    return (queue.nextOffset ?? 0) < joinableOffset
  }
}
