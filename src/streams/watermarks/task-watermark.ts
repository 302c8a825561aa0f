/** Applies the progress upstream to one task, as that reads its repartition topics. */
import { partitionName } from '../../client/internal.ts'
import { type InputQueue, nextQueue } from '../runtime/input-queues.ts'
import type { Watermarks } from '../tasks/task-processor.ts'
import { isInternal } from '../topology/graph.ts'
import type { Ends, Progress } from './upstream-progress.ts'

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
    this.#queues = queues.filter(({ source }) => isInternal(source.name))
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
  readonly #streams: readonly InputQueue[]
  readonly #lookups: readonly InputQueue[]
  readonly #watermarks: Barriers<Watermarks>
  readonly #permits: Barriers<readonly (number | undefined)[]>
  /** For each of the streams, the offset below which the tables are ready for its records. */
  #joinable: readonly number[]
  /** The latest stream time of its sub-topology's tasks, if they close their windows together. */
  #sharedMs = -1

  constructor(queues: readonly InputQueue[], watermarkMs: number) {
    this.targets = { windows: watermarkMs, history: watermarkMs }
    this.#streams = queues.filter(({ isLookup }) => !isLookup)
    this.#lookups = queues.filter(({ isLookup }) => isLookup)
    this.#watermarks = new Barriers(this.#streams)
    this.#permits = new Barriers(this.#lookups)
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
    const queue = nextQueue(this.#streams)
    return queue !== null && this.#isJoinable(queue) ? queue : null
  }

  onProgress({ ends, watermarks, joinable }: Progress, sharedMs = -1): void {
    this.#sharedMs = sharedMs
    this.#watermarks.add(ends, watermarks)
    if (joinable !== null && this.#permits.isNeeded)
      this.#permits.add(ends, offsetsOf(this.#streams, joinable))
  }

  onLookup(timestampMs: number): void {
    if (timestampMs > this.latestLookupMs) this.latestLookupMs = timestampMs
  }

  updateJoinable(): void {
    for (const offsets of this.#permits.takePassed())
      this.#joinable = this.#joinable.map((known, index) => Math.max(known, offsets[index] ?? 0))
  }

  /** Every record that has left the queues must have passed all operators. */
  updateTargets(streamTimeMs: number): Watermarks {
    // An input that is not repartitioned has come as far as stream time.
    const hasOwnInput = this.#streams.some(({ source, hasUnread }) => hasUnread && !isInternal(source.name))
    const ownMs = hasOwnInput ? streamTimeMs : Number.POSITIVE_INFINITY
    const latestMs = Math.max(streamTimeMs, this.#sharedMs)
    for (const passed of this.#watermarks.takePassed())
      this.targets = {
        // Beyond stream time, it would let the next records close windows before a round has checked them.
        windows: Math.max(this.targets.windows, Math.min(passed.windows, latestMs)),
        history: Math.max(this.targets.history, Math.min(passed.history, ownMs)),
      }
    return this.targets
  }

  #isJoinable(queue: InputQueue): boolean {
    return (queue.nextOffset ?? 0) < (this.#joinable[this.#streams.indexOf(queue)] as number)
  }
}
