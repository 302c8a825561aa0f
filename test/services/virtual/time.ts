/** Drives one or more simulations from a single loop, so that a test may await several things at once. */
import { hostTurn } from '../../../src/runtime/node/timers/host-turn.ts'
import type { Simulation } from '../../../src/simulation/simulation.ts'

const LIMIT_MS = 300_000

/** Virtual time stands still while a module loads or a file is read. Otherwise minutes would pass meanwhile. */
export async function turnWithoutFileRequests() {
  do await hostTurn()
  while (process.getActiveResourcesInfo().some((name) => /^(FSReq|CloseReq|FileHandleCloseReq)/.test(name)))
}

export class VirtualTime {
  readonly #queues = []
  /** Each has a deadline on the first queue. */
  readonly #waiters = new Set()
  #isRunning = false

  /** From now on, the simulation's own ways to wait use this loop. */
  adopt(simulation: Simulation) {
    this.#queues.push({
      queue: simulation.queue,
      lagMs: this.#queues.length && this.nowMs - simulation.queue.nowMs,
    })
    simulation.settled = (work, limitMs) => this.run(work, limitMs)
    simulation.pass = (ms) => this.pass(ms)
    this.source ??= simulation.queue.source('test')
  }

  get nowMs() {
    return this.#queues[0].queue.nowMs
  }

  run<T>(work: Promise<T>, limitMs = LIMIT_MS): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const stuck = new Error(`The awaited work did not complete within ${limitMs} ms of virtual time`)
    const timer = this.source.schedule(this.nowMs + limitMs, () => reject(stuck))
    const end = () => {
      timer.cancel()
      this.#waiters.delete(promise)
    }

    this.#waiters.add(promise)
    promise.then(end, end)
    Promise.resolve(work).then(resolve, reject)
    if (!this.#isRunning) void this.#loop()
    return promise
  }

  pass(ms: number): Promise<void> {
    return this.run(new Promise((resolve) => this.source.schedule(this.nowMs + ms, resolve)), ms + 1)
  }

  async #loop() {
    this.#isRunning = true
    for (const { queue } of this.#queues) await queue.settle()
    while (this.#waiters.size > 0) await this.#step()
    this.#isRunning = false
  }

  /** Several simulations take turns, one millisecond at a time. */
  async #step() {
    if (this.#queues.length === 1) return void (await this.#queues[0].queue.step(Infinity))

    const untilMs = Math.floor(this.nowMs) + 1
    for (const { queue, lagMs } of this.#queues)
      while ((await queue.step(untilMs - lagMs)) !== null)
        for (const other of this.#queues) if (other.queue !== queue) await other.queue.settle()
  }
}
