/**
 * The calls in progress of one asynchronous operator.
 *
 * Results leave in the order of submission, whichever call finishes first. So stream time downstream, and with it every window's
 * result, does not depend on how long the calls take.
 */

interface Call<Origin> {
  readonly origin: Origin
  readonly order: string | null
  readonly work: () => Promise<() => void>
  hasStarted: boolean
  /** Set when the call has finished. It throws if the call has failed. */
  continuation: (() => void) | null
}

/** Calls that wait for a slot or for an earlier result, per slot. */
const BACKLOG_PER_SLOT = 8

export class AsyncLane<Origin> {
  readonly #concurrency: number
  readonly #onSettled: () => void
  readonly #busyOrders = new Set<string | null>()
  #calls: Call<Origin>[] = []
  #runningCount = 0

  constructor(concurrency: number, onSettled: () => void) {
    this.#concurrency = concurrency
    this.#onSettled = onSettled
  }

  get size(): number {
    return this.#calls.length
  }

  get isFull(): boolean {
    return this.#calls.length >= BACKLOG_PER_SLOT * this.#concurrency
  }

  submit(origin: Origin, order: string | null, work: () => Promise<() => void>): void {
    const call = { origin, order, work, hasStarted: false, continuation: null }
    this.#calls.push(call)
    this.#maybeStart(call)
  }

  /** Removes the oldest call if it has finished. */
  takeFinished(): { readonly origin: Origin; readonly continuation: () => void } | null {
    const [oldest] = this.#calls
    if (oldest === undefined || oldest.continuation === null) return null
    this.#calls.shift()
    return { origin: oldest.origin, continuation: oldest.continuation }
  }

  /** Starts nothing more, and discards the results of the running calls. */
  close(): void {
    this.#calls = []
  }

  #maybeStart(call: Call<Origin>): void {
    if (call.hasStarted || this.#runningCount >= this.#concurrency || this.#busyOrders.has(call.order)) return
    call.hasStarted = true
    this.#runningCount++
    if (call.order !== null) this.#busyOrders.add(call.order)
    const finish = (continuation: () => void): void => {
      call.continuation = continuation
      this.#runningCount--
      this.#busyOrders.delete(call.order)
      for (const next of this.#calls) this.#maybeStart(next)
      this.#onSettled()
    }
    call.work().then(finish, (error: unknown) =>
      finish(() => {
        throw error
      }),
    )
  }
}
