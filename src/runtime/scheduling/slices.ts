/** Runs a long computation without stalling the event loop. */
import type { Clock } from '../clock.ts'
import { limits } from '../limits.ts'

/** Yields to the event loop when a time slice is used up. */
export class TimeSlicer {
  readonly #clock: Clock
  #startedMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#startedMs = clock.monotonicMs()
  }

  /** Returns null while the slice lasts, which saves an await. */
  maybeYield(): Promise<void> | null {
    if (this.#clock.monotonicMs() - this.#startedMs < limits.computationSliceMs) return null
    return new Promise((resolve) => {
      this.#clock.schedule(0, () => {
        this.#startedMs = this.#clock.monotonicMs()
        resolve()
      })
    })
  }
}

/** Resumes the generator until it returns, and lets other work run every few milliseconds. */
export async function runInSlices<Result>(clock: Clock, work: Generator<void, Result>): Promise<Result> {
  const slicer = new TimeSlicer(clock)
  for (;;) {
    const step = work.next()
    if (step.done) return step.value
    const pause = slicer.maybeYield()
    if (pause !== null) await pause
  }
}

export function forEachInSlices<Item>(
  clock: Clock,
  items: Iterable<Item>,
  visit: (item: Item) => void,
): Promise<void> {
  function* visitAll(): Generator<void, void> {
    for (const item of items) {
      visit(item)
      yield
    }
  }
  return runInSlices(clock, visitAll())
}

/** A merge sort in short steps, in the default order of `Array.prototype.sort`. */
export function* sortStrings(strings: readonly string[]): Generator<void, string[]> {
  if (strings.length <= limits.stringsSortedPerStepMax) return strings.toSorted()
  const middle = strings.length >>> 1
  const left = yield* sortStrings(strings.slice(0, middle))
  const right = yield* sortStrings(strings.slice(middle))

  const merged: string[] = []
  let leftIndex = 0
  let rightIndex = 0
  while (leftIndex < left.length && rightIndex < right.length) {
    const isLeftFirst = (left[leftIndex] as string) <= (right[rightIndex] as string)
    const count = merged.push((isLeftFirst ? left[leftIndex++] : right[rightIndex++]) as string)
    if (count % limits.stringsSortedPerStepMax === 0) yield
  }
  return merged.concat(left.slice(leftIndex), right.slice(rightIndex))
}
