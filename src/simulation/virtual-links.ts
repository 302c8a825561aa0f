/**
 * The links between hosts: latency, and partitions in each direction.
 *
 * Each direction of a connection is a pipe that delivers packets in order. A packet on a cut link is held
 * until the link heals, as with TCP retransmission; timeouts are up to the endpoints. A stalled packet delays
 * the rest of its pipe, but not other pipes on the same link. Packets are callbacks, not bytes.
 */

import type { SeededRandom } from '../runtime/seeded-random.ts'
import type { Events } from './event-queue.ts'

export interface LinkDelays {
  readonly minMs: number
  readonly maxMs: number
  /** The fraction of packets that take ten times as long. */
  readonly slowShare: number
}

const SLOW_TIMES = 10
/** Roughly TCP's delay before the fourth or fifth retransmission. */
const STALL_MS_MAX = 4_000

export const HEALTHY_DELAYS: LinkDelays = { minMs: 0.05, maxMs: 0.5, slowShare: 0 }

export class VirtualLinks {
  readonly #time: { readonly nowMs: number }
  readonly #random: SeededRandom
  readonly #cut = new Set<string>()
  readonly #pipes = new Set<Pipe>()
  readonly #stallShares = new Map<string, number>()
  delays = HEALTHY_DELAYS

  constructor(time: { readonly nowMs: number }, random: SeededRandom) {
    this.#time = time
    this.#random = random
  }

  /** Blocks traffic in one direction. */
  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`)
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.has(`${from}>${to}`)
  }

  /** Delays this fraction of packets by up to several seconds. 0 turns it off. */
  stall(from: string, to: string, share: number): void {
    this.#stallShares.set(`${from}>${to}`, share)
  }

  /** Restores all links and delivers the held packets. */
  heal(): void {
    this.#cut.clear()
    for (const pipe of [...this.#pipes]) pipe.resume()
  }

  /** Deliveries are events of `source`, so they stop when it ends. */
  pipe(from: string, to: string, source: Events): Pipe {
    return new Pipe(from, to, source, this)
  }

  get nowMs(): number {
    return this.#time.nowMs
  }

  delayMs(from: string, to: string): number {
    const { minMs, maxMs, slowShare } = this.delays
    const delayMs = this.#random.between(minMs, maxMs)
    const stallShare = this.#stallShares.get(`${from}>${to}`) ?? 0
    if (stallShare > 0 && this.#random.chance(stallShare)) return this.#random.between(0, STALL_MS_MAX)
    return this.#random.chance(slowShare) ? delayMs * SLOW_TIMES : delayMs
  }

  /** Registers a pipe to be resumed by `heal`. */
  hold(pipe: Pipe): void {
    this.#pipes.add(pipe)
  }

  unhold(pipe: Pipe): void {
    this.#pipes.delete(pipe)
  }
}

/** One direction of a connection. Packets arrive in send order. */
export class Pipe {
  readonly from: string
  readonly to: string
  readonly #source: Events
  readonly #links: VirtualLinks
  #lastMs = 0
  #held: (() => void)[] = []

  constructor(from: string, to: string, source: Events, links: VirtualLinks) {
    this.from = from
    this.to = to
    this.#source = source
    this.#links = links
  }

  send(arrive: () => void): void {
    this.#lastMs = Math.max(this.#lastMs, this.#links.nowMs + this.#links.delayMs(this.from, this.to))
    this.#source.schedule(this.#lastMs, () => this.#onArrival(arrive))
  }

  /** Redelivers the held packets after one link delay. Later packets queue behind them. */
  resume(): void {
    this.#links.unhold(this)
    this.#source.schedule(this.#links.nowMs + this.#links.delayMs(this.from, this.to), () => this.#release())
  }

  #release(): void {
    if (this.#links.isCut(this.from, this.to)) {
      this.#links.hold(this)
      return
    }
    for (const arrive of this.#held.splice(0)) arrive()
  }

  #onArrival(arrive: () => void): void {
    // A packet must not overtake a held one.
    if (this.#held.length === 0 && !this.#links.isCut(this.from, this.to)) {
      arrive()
      return
    }
    this.#held.push(arrive)
    this.#links.hold(this)
  }
}
