/**
 * Refuses a forwarded request of a transaction if its producer may have gone on without it. Such a request does not name its transaction:
 *
 * 1. Node 1 forwards an EndTxn, and is cut off.
 * 2. The producer ends that transaction through node 3, and begins the next.
 * 3. The cut heals. Node 1's kernel delivers the EndTxn, or node 1 repeats it. It would end the next transaction.
 *
 * So a request is refused if the coordinator has served another of its producer since it arrived at its sender. The sender reports that
 * age, but cannot know how long the request then takes. A request therefore also needs the claim on its producer, which belongs
 * to one connection and ends when a request comes another way. A request without the claim is refused and takes it, and is repeated.
 */
import type { Clock } from '../../runtime/clock.ts'

/** Longer than a sender repeats a request. An older one is refused, so a producer can be forgotten after this time. */
export const LATE_COPY_MS = 60_000
/** Bounds the memory. A period ends early when its producers' names have this many characters. */
const NAMES_LENGTH_MAX = 4_000_000

/** `unclaimed` is worth a repeat, and `late` is not. */
export type Verdict = 'admitted' | 'unclaimed' | 'late'

export interface Copy {
  /** The same for all copies of a request. */
  readonly requestId: string
  /** From its arrival at its sender until this copy was sent. */
  readonly waitedMs: number
  /** Names the connection, and the coordinator's epoch: the producer may have gone on at another coordinator in between. */
  readonly claim: string
}

interface Producer {
  /** When a request was last served, and which. The id is null unless it was forwarded. */
  readonly servedMs: number
  readonly requestId: string | null
  readonly claim: string | null
}

const UNKNOWN: Producer = { servedMs: Number.NEGATIVE_INFINITY, requestId: null, claim: null }

export class LateCopies {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  /** By name. A producer stays for one to two periods of `LATE_COPY_MS` after its last request. */
  #current = new Map<string, Producer>()
  #previous = new Map<string, Producer>()
  #periodEndMs = 0
  #namesLength = 0

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
  }

  /** Call with each request of a transaction that another node has forwarded. */
  judge(producerName: string, { requestId, waitedMs, claim }: Copy): Verdict {
    const nowMs = this.#clock.monotonicMs()
    const known = this.#current.get(producerName) ?? this.#previous.get(producerName) ?? UNKNOWN
    const isOvertaken = known.servedMs > nowMs - waitedMs && known.requestId !== requestId
    if (isOvertaken || waitedMs >= LATE_COPY_MS) return 'late'

    const hasClaim = known.claim === claim
    this.#note(producerName, hasClaim ? { servedMs: nowMs, requestId, claim } : { ...known, claim }, nowMs)
    return hasClaim ? 'admitted' : 'unclaimed'
  }

  /** Call with each request of a transaction that comes from the client itself. */
  onClientRequest(producerName: string): void {
    const nowMs = this.#clock.monotonicMs()
    this.#note(producerName, { servedMs: nowMs, requestId: null, claim: null }, nowMs)
  }

  #note(name: string, producer: Producer, nowMs: number): void {
    if (nowMs >= this.#periodEndMs || this.#namesLength >= NAMES_LENGTH_MAX) {
      this.#previous = this.#current
      this.#current = new Map()
      this.#periodEndMs = nowMs + LATE_COPY_MS
      this.#namesLength = 0
    }
    if (!this.#current.has(name)) this.#namesLength += name.length
    this.#current.set(name, producer)
  }
}
