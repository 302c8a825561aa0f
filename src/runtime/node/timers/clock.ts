/**
 * `Clock` on the system's clocks and timers. A test's fake timers affect only `wallMs`.
 *
 * All `endOfTurn` callbacks of a turn share one `setImmediate`, which runs after the sockets were read. It
 * drains the queue completely, so an append, its acknowledgement and the response can complete in one turn.
 */
import { performance } from 'node:perf_hooks'
import type { Clock, Timer } from '../../clock.ts'
import { TimerHeap } from '../../scheduling/timer-heap.ts'
import { realTimers } from './real-timers.ts'

const TIMER_MS_MAX = 2 ** 31 - 1

/**
 * Multiplexes all timers onto one Node.js timer. With a `Timeout` per request, the GC promoted each one and
 * everything it referenced, which was a quarter of the garbage under acks=all.
 */
class MultiplexedTimer {
  readonly #heap: TimerHeap
  readonly #keepsAlive: boolean
  #handle: NodeJS.Timeout | null = null
  #armedForMs = Number.POSITIVE_INFINITY

  constructor(keepsAlive: boolean) {
    this.#keepsAlive = keepsAlive
    // An empty heap must not keep the process alive.
    this.#heap = new TimerHeap(() => this.#disarm())
  }

  schedule(delayMs: number, callback: () => void): Timer {
    const dueMs = performance.now() + delayMs
    const timer = this.#heap.add(dueMs, callback)
    if (dueMs < this.#armedForMs) this.#arm()
    return timer
  }

  #arm(): void {
    this.#disarm()
    if (this.#heap.size === 0) return
    this.#armedForMs = this.#heap.earliestMs
    const remainingMs = Math.max(0, Math.ceil(this.#armedForMs - performance.now()))
    this.#handle = realTimers().setTimeout(this.#fire, Math.min(remainingMs, TIMER_MS_MAX))
    if (!this.#keepsAlive) this.#handle.unref()
  }

  #disarm(): void {
    if (this.#handle !== null) realTimers().clearTimeout(this.#handle)
    this.#handle = null
    this.#armedForMs = Number.POSITIVE_INFINITY
  }

  /** A Node.js timer may fire up to 1 ms early, so the heap checks the due time again. */
  readonly #fire = (): void => {
    const nowMs = performance.now()
    // Suppresses re-arming until all due timers have run.
    this.#armedForMs = Number.NEGATIVE_INFINITY
    try {
      while (this.#heap.runOne(nowMs)) {}
    } finally {
      this.#arm()
    }
  }
}

export interface NodeClockOptions {
  /** Pending timers keep the process alive. For CLI commands, which exit when they have no work left. */
  readonly keepsAlive?: boolean
}

export function createNodeClock(options: NodeClockOptions = {}): Clock {
  const timers = new MultiplexedTimer(options.keepsAlive ?? false)
  let queue: Array<() => void> = []
  let scheduled = false
  const drain = (): void => {
    while (queue.length > 0) {
      const round = queue
      queue = []
      for (const callback of round) callback()
    }
    scheduled = false
  }
  return {
    wallMs: () => Date.now(),
    monotonicMs: () => performance.now(),
    schedule: (delayMs, callback) => timers.schedule(Math.max(0, delayMs), callback),
    endOfTurn(callback) {
      queue.push(callback)
      if (scheduled) return
      scheduled = true
      realTimers().setImmediate(drain)
    },
  }
}
