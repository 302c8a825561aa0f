/**
 * Sends large appends to one follower at a time.
 *
 * A follower that is busy receiving one gets no heartbeats and starts a pre-vote. The others reject it if it
 * is alone, but two such followers would depose the leader, and then its successor. A turn ends with the
 * response to that message or a later one, or with the stream. An unresponsive follower takes no turn, so it
 * blocks no other.
 */
import type { Clock } from '../../../runtime/clock.ts'

/** A peer that has not responded for this long no longer delays large entries for the others. */
const QUORUM_SILENT_MS = 500

interface Turn {
  readonly to: number
  readonly round: number
}

export class LargeAppendScheduler {
  readonly #clock: Clock
  readonly #lastResponseMs = new Map<number, number>()
  #current: Turn | null = null
  #waiting: Array<{ readonly turn: Turn; readonly begin: () => void }> = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns null if message `round` may be sent now, otherwise a promise for its turn. */
  acquire(to: number, round: number): Promise<void> | null {
    if (this.#isSilent(to)) return null
    const turn = { to, round }
    if (this.#current !== null) return new Promise((begin) => this.#waiting.push({ turn, begin }))
    this.#current = turn
    return null
  }

  onResponse(from: number, round: number): void {
    this.#lastResponseMs.set(from, this.#clock.monotonicMs())
    if (this.#current?.to === from && round >= this.#current.round) this.#next()
  }

  /** The stream was closed or replaced, so no response will come. */
  onStreamReset(to: number): void {
    this.#lastResponseMs.delete(to)
    if (this.#current?.to === to) this.#next()
  }

  cancel(to: number, round: number): void {
    if (this.#current?.to === to && this.#current.round === round) this.#next()
  }

  /** Releases all waiters when this node resigns. */
  reset(): void {
    this.#lastResponseMs.clear()
    this.#current = null
    for (const { begin } of this.#waiting.splice(0)) begin()
  }

  /** A node that has never responded does not count as silent. */
  #isSilent(nodeId: number): boolean {
    const lastResponseMs = this.#lastResponseMs.get(nodeId)
    return lastResponseMs !== undefined && this.#clock.monotonicMs() - lastResponseMs > QUORUM_SILENT_MS
  }

  #next(): void {
    this.#current = null
    while (this.#current === null) {
      const next = this.#waiting.shift()
      if (next === undefined) return
      if (!this.#isSilent(next.turn.to)) this.#current = next.turn
      next.begin()
    }
  }
}
