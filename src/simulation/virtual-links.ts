/**
 * The links between hosts: latency, partitions in each direction, and blocked ports.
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

/** The connections that one host opens to a port of another. */
export interface Route {
  readonly from: string
  readonly to: string
  readonly port: number
}

/** One connection on a route. */
export interface Dial extends Route {
  /** Rises with each connection. */
  readonly sequence: number
}

function routeKey({ from, to, port }: Route): string {
  return `${from}>${to}:${port}`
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
  /** For each blocked route, the sequence of the first connection that it drops. */
  readonly #blocks = new Map<string, number>()
  #dialCount = 0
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

  /** Drops the packets of a route's connections in both directions, as a firewall does. */
  block(route: Route, { sparesEstablished = false } = {}): void {
    this.#blocks.set(routeKey(route), sparesEstablished ? this.#dialCount : 0)
  }

  dial(from: string, to: string, port: number): Dial {
    return { from, to, port, sequence: this.#dialCount++ }
  }

  isBlocked(dial: Dial | null): boolean {
    if (dial === null || this.#blocks.size === 0) return false
    return dial.sequence >= (this.#blocks.get(routeKey(dial)) ?? Number.POSITIVE_INFINITY)
  }

  /** Delays this fraction of packets by up to several seconds. 0 turns it off. */
  stall(from: string, to: string, share: number): void {
    this.#stallShares.set(`${from}>${to}`, share)
  }

  /** Restores all links and delivers the held packets. */
  heal(): void {
    this.#cut.clear()
    this.#blocks.clear()
    for (const pipe of [...this.#pipes]) pipe.resume()
  }

  /** Deliveries are events of `source`, so they stop when it ends. */
  pipe(from: string, to: string, source: Events, dial: Dial | null = null): Pipe {
    return new Pipe(from, to, source, this, dial)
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
  readonly #dial: Dial | null
  readonly #source: Events
  readonly #links: VirtualLinks
  #lastMs = 0
  #held: (() => void)[] = []

  constructor(from: string, to: string, source: Events, links: VirtualLinks, dial: Dial | null) {
    this.#dial = dial
    this.from = from
    this.to = to
    this.#source = source
    this.#links = links
  }

  get nowMs(): number {
    return this.#links.nowMs
  }

  get isBlocked(): boolean {
    return this.#links.isBlocked(this.#dial)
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

  get #isDown(): boolean {
    return this.#links.isCut(this.from, this.to) || this.isBlocked
  }

  #release(): void {
    if (this.#isDown) {
      this.#links.hold(this)
      return
    }
    for (const arrive of this.#held.splice(0)) arrive()
  }

  #onArrival(arrive: () => void): void {
    // A packet must not overtake a held one.
    if (this.#held.length === 0 && !this.#isDown) {
      arrive()
      return
    }
    this.#held.push(arrive)
    this.#links.hold(this)
  }
}
