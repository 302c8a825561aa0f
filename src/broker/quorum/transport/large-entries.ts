/**
 * Whose turn it is to get many entries at once.
 *
 * Whoever takes long to receive them hears nothing else of the leader meanwhile, and asks for votes. As long as that is one
 * node at a time, the others know better; two would depose the leader, and the next one in the same way. A turn ends with the
 * answer to that message or to a later one, or with the stream. Who is silent anyway takes no turn, and holds nobody up.
 */
import type { Clock } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'

interface Turn {
  readonly to: number
  readonly round: number
}

export class LargeEntries {
  readonly #clock: Clock
  readonly #heardMs = new Map<number, number>()
  #current: Turn | null = null
  #waiting: Array<{ readonly turn: Turn; readonly begin: () => void }> = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Null when the node may get them now, in the message `round`; else resolves when it is its turn. */
  take(to: number, round: number): Promise<void> | null {
    if (this.#isSilent(to)) return null
    const turn = { to, round }
    if (this.#current !== null) return new Promise((begin) => this.#waiting.push({ turn, begin }))
    this.#current = turn
    return null
  }

  /** The node has answered a message. */
  answered(from: number, round: number): void {
    this.#heardMs.set(from, this.#clock.monotonicMs())
    if (this.#current?.to === from && round >= this.#current.round) this.#next()
  }

  /** The stream to the node is another one, or none: nothing will come of what was sent. */
  lost(to: number): void {
    this.#heardMs.delete(to)
    if (this.#current?.to === to) this.#next()
  }

  /** That message was not sent after all. */
  notSent(to: number, round: number): void {
    if (this.#current?.to === to && this.#current.round === round) this.#next()
  }

  /** This node leads no more: nobody waits for anybody. */
  forget(): void {
    this.#heardMs.clear()
    this.#current = null
    for (const { begin } of this.#waiting.splice(0)) begin()
  }

  /** Of one that was never heard nothing is known yet. */
  #isSilent(nodeId: number): boolean {
    const heardMs = this.#heardMs.get(nodeId)
    return heardMs !== undefined && this.#clock.monotonicMs() - heardMs > limits.quorumSilentMs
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
