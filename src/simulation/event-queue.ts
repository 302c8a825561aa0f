/**
 * The event loop of a simulation, and the only place where virtual time advances.
 *
 * Events run in time order. The seed breaks ties between sources, and the events of one source keep their
 * order. After each event the queue runs promise callbacks and then end-of-turn callbacks, as Node.js does.
 */
import type { Timer } from '../runtime/clock.ts'
import { TimerHeap } from '../runtime/scheduling/timer-heap.ts'
import type { SeededRandom } from '../runtime/seeded-random.ts'

/** Schedules the events of one node incarnation. */
export interface Events {
  /**
   * Runs `callback` at `atMs`, or now if that time has passed. Events due at the same time keep their order.
   */
  schedule(atMs: number, callback: () => void): Timer
  endOfTurn(callback: () => void): void
}

/** The events of a node incarnation, a link or a workload. */
export class EventSource implements Events {
  readonly name: string
  readonly #queue: EventQueue
  heap = new TimerHeap()
  #frozenUntilMs = 0
  #isEnded = false

  constructor(name: string, queue: EventQueue) {
    this.name = name
    this.#queue = queue
  }

  get earliestMs(): number {
    return Math.max(this.heap.earliestMs, this.#frozenUntilMs)
  }

  /** Does nothing after `end`. */
  schedule(atMs: number, callback: () => void): Timer {
    if (this.#isEnded) return { cancel() {} }
    return this.heap.add(Math.max(atMs, this.#queue.nowMs), callback)
  }

  endOfTurn(callback: () => void): void {
    this.#queue.endOfTurn(() => {
      if (!this.#isEnded) callback()
    })
  }

  /** Delays all events until `untilMs`. */
  freeze(untilMs: number): void {
    this.#frozenUntilMs = Math.max(this.#frozenUntilMs, untilMs)
  }

  /** Drops all pending and future events. */
  end(): void {
    this.#isEnded = true
    this.heap = new TimerHeap()
    this.#queue.remove(this)
  }
}

export class EventQueue {
  readonly #random: SeededRandom
  readonly #hostTurn: () => Promise<void>
  readonly #sources: EventSource[] = []
  readonly #timeBits = new DataView(new ArrayBuffer(8))
  #endOfTurnCallbacks: (() => void)[] = []
  #nowMs = 0
  #count = 0
  #hash = 0

  /** `hostTurn` must resolve after the microtask queue has drained. */
  constructor(random: SeededRandom, hostTurn: () => Promise<void>) {
    this.#random = random
    this.#hostTurn = hostTurn
  }

  /** Milliseconds since the simulation started. */
  get nowMs(): number {
    return this.#nowMs
  }

  /** The number of events run so far. */
  get count(): number {
    return this.#count
  }

  /** A hash of each event's source and time, as eight hexadecimal digits. */
  get hash(): string {
    return (this.#hash >>> 0).toString(16).padStart(8, '0')
  }

  source(name: string): EventSource {
    const source = new EventSource(name, this)
    this.#sources.push(source)
    return source
  }

  remove(source: EventSource): void {
    const index = this.#sources.indexOf(source)
    if (index >= 0) this.#sources.splice(index, 1)
  }

  endOfTurn(callback: () => void): void {
    this.#endOfTurnCallbacks.push(callback)
  }

  /** Runs the next event due by `untilMs`. Returns the name of its source, or null if none is due. */
  async step(untilMs: number): Promise<string | null> {
    const source = this.#next(untilMs)
    if (source === null) {
      this.#nowMs = Math.max(this.#nowMs, Math.min(untilMs, this.#earliestMs()))
      return null
    }
    this.#nowMs = Math.max(this.#nowMs, source.earliestMs)
    this.#count++
    this.#mix(source.name)
    source.heap.runOne(this.#nowMs)
    await this.settle()
    return source.name
  }

  /** Runs pending promise and end-of-turn callbacks without advancing time. */
  async settle(): Promise<void> {
    await this.#hostTurn()
    while (this.#endOfTurnCallbacks.length > 0) {
      const round = this.#endOfTurnCallbacks
      this.#endOfTurnCallbacks = []
      for (const callback of round) callback()
      if (this.#endOfTurnCallbacks.length === 0) await this.#hostTurn()
    }
  }

  /** FNV-1a over the source's name and the bits of the time. */
  #mix(name: string): void {
    for (let at = 0; at < name.length; at++)
      this.#hash = Math.imul(this.#hash ^ name.charCodeAt(at), 0x01000193)
    this.#timeBits.setFloat64(0, this.#nowMs)
    for (let at = 0; at < 8; at++)
      this.#hash = Math.imul(this.#hash ^ this.#timeBits.getUint8(at), 0x01000193)
  }

  #earliestMs(): number {
    let earliestMs = Number.POSITIVE_INFINITY
    for (const source of this.#sources) earliestMs = Math.min(earliestMs, source.earliestMs)
    return earliestMs
  }

  #next(untilMs: number): EventSource | null {
    const earliestMs = this.#earliestMs()
    if (earliestMs > untilMs || earliestMs === Number.POSITIVE_INFINITY) return null
    const due = this.#sources.filter((source) => source.earliestMs === earliestMs)
    return due.length === 1 ? (due[0] ?? null) : this.#random.pick(due)
  }
}
