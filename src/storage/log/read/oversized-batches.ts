/**
 * Limits the memory of batches that exceed what their fetch has reserved.
 *
 * A fetch returns its first batch whatever the size (KIP-74), and holds it until the consumer has read it. Four rules
 * keep stalled consumers from taking all memory, and from starving the others:
 *
 * 1. A batch may take at most half of the free bytes, so large batches leave memory for smaller ones.
 * 2. One batch at a time is exempt, so a batch of any size is served in its turn.
 * 3. The turn belongs to the connection, so a consumer keeps its place when its fetch times out.
 * 4. Half of the bytes are kept for consumers that have just sent a request. A frozen one sends none, and the others do when their
 *    fetches time out.
 */
import type { Clock } from '../../../runtime/clock.ts'
import type { OversizedBatchGate } from './read-outcome.ts'

/** One fetch's claim on the memory for oversized batches. The fetch holds admitted memory until `release`. */
export interface BatchClaim extends OversizedBatchGate {
  /** Whether the fetch still lacks the memory for a batch that was refused. */
  isRefused(): boolean
  /** Releases the fetch's memory. If a batch was refused, calls `admitted` once the fetch holds memory for it. */
  waitIfRefused(admitted: () => void): void
  stopWaiting(): void
  release(): void
}

/** For how long a request shows that its consumer is running. */
export const RECENT_REQUEST_MS = 1_000

interface Consumer {
  /** The monotonic time of its last request. */
  readonly lastActiveMs: number
}

interface Holder {
  readonly connection: Consumer
  heldBytes: number
  /** The smallest batch that was refused since the last wait, or 0. */
  refusedBytes: number
}

export class OversizedBatches {
  readonly #keptBytes: number
  readonly #clock: Pick<Clock, 'monotonicMs'>
  #freeBytes: number
  #exempt: Holder | null = null
  readonly #waiting = new Map<Holder, () => void>()
  /** The queue positions of the connections that were refused since their last oversized batch. */
  readonly #turns = new WeakMap<object, number>()
  #nextTurn = 0
  #hasRefused = false

  constructor(sizeBytesMax: number, clock: Pick<Clock, 'monotonicMs'>) {
    this.#keptBytes = sizeBytesMax / 2
    this.#clock = clock
    this.#freeBytes = sizeBytesMax
  }

  /** Whether a fetch has lacked memory since the previous call. */
  takeShortage(): boolean {
    const wasShort = this.#hasRefused || this.#waiting.size > 0
    this.#hasRefused = false
    return wasShort
  }

  claim(connection: Consumer): BatchClaim {
    const holder: Holder = { connection, heldBytes: 0, refusedBytes: 0 }
    return {
      admitsOversized: (sizeBytes) => {
        if (this.#tryHold(holder, sizeBytes)) {
          if (holder.refusedBytes === 0) this.#turns.delete(connection)
          return true
        }
        if (!this.#turns.has(connection)) this.#turns.set(connection, this.#nextTurn++)
        holder.refusedBytes = Math.min(holder.refusedBytes || sizeBytes, sizeBytes)
        this.#hasRefused = true
        return false
      },
      isRefused: () => holder.refusedBytes > 0,
      waitIfRefused: (admitted) => {
        // Release first: two fetches that held memory while waiting could deadlock.
        this.#release(holder)
        if (holder.refusedBytes === 0) return
        this.#waiting.set(holder, admitted)
        this.#admitIfFree(holder, admitted)
      },
      stopWaiting: () => void this.#waiting.delete(holder),
      release: () => {
        this.#waiting.delete(holder)
        this.#release(holder)
      },
    }
  }

  #tryHold(holder: Holder, sizeBytes: number): boolean {
    const addedBytes = sizeBytes - holder.heldBytes
    if (addedBytes <= 0 || this.#exempt === holder) return true
    const isRunning = this.#clock.monotonicMs() - holder.connection.lastActiveMs < RECENT_REQUEST_MS
    if (addedBytes <= (this.#freeBytes - (isRunning ? 0 : this.#keptBytes)) / 2) {
      this.#freeBytes -= addedBytes
      holder.heldBytes = sizeBytes
      return true
    }
    this.#exempt ??= holder
    return this.#exempt === holder
  }

  #release(holder: Holder): void {
    if (holder.heldBytes === 0 && this.#exempt !== holder) return
    this.#freeBytes += holder.heldBytes
    holder.heldBytes = 0
    if (this.#exempt === holder) this.#exempt = null
    const turnOf = ({ connection }: Holder): number => this.#turns.get(connection) ?? this.#nextTurn
    const inTurn = [...this.#waiting].sort(([a], [b]) => turnOf(a) - turnOf(b))
    for (const [waiter, admitted] of inTurn) this.#admitIfFree(waiter, admitted)
  }

  #admitIfFree(waiter: Holder, admitted: () => void): void {
    if (!this.#tryHold(waiter, waiter.refusedBytes)) return
    waiter.refusedBytes = 0
    this.#waiting.delete(waiter)
    admitted()
  }
}
