/**
 * Produce requests that wait for an offset: the leader's written offset, or the high watermark.
 *
 * Acks complete in offset order. A rollback fails those above its offset, and a new leader epoch ends all of
 * them. The request owns the timeout.
 */
import { assert } from '../../common/assert.ts'
export interface PendingAck {
  /** One past the last offset of the request's records. */
  readonly endOffset: number
  /** The caller would repeat the records after an error, so a planned leader change must find out whether they are stored. */
  readonly outlivesEpoch?: boolean
  /** Called once, with 0 or an error code. */
  readonly settle: (errorCode: number) => void
}

export class PendingAcks {
  /** Sorted by `endOffset`. A retried batch may arrive with a lower offset than the last entry. */
  #waiting: PendingAck[] = []
  #head = 0

  get size(): number {
    return this.#waiting.length - this.#head
  }

  /** 0 if no ack waits. */
  get lastEndOffset(): number {
    return this.size === 0 ? 0 : (this.#waiting.at(-1) as PendingAck).endOffset
  }

  add(ack: PendingAck): void {
    let index = this.#waiting.length
    while (index > this.#head && (this.#waiting[index - 1] as PendingAck).endOffset > ack.endOffset) index--
    if (index === this.#waiting.length) this.#waiting.push(ack)
    else this.#waiting.splice(index, 0, ack)
  }

  /** Completes every ack that ends at or before `offset`. */
  completeUpTo(offset: number, errorCode = 0): void {
    while (this.#head < this.#waiting.length) {
      const ack = this.#waiting[this.#head] as PendingAck
      if (ack.endOffset > offset) break
      this.#head++
      ack.settle(errorCode)
    }
    this.#compact()
  }

  /** Fails every ack that ends after `fromOffset`. */
  failFrom(fromOffset: number, errorCode: number): void {
    for (const ack of this.takeFrom(fromOffset)) ack.settle(errorCode)
  }

  /** Removes the acks that end after `fromOffset`. The caller must settle them. */
  takeFrom(fromOffset: number): readonly PendingAck[] {
    return this.take(({ endOffset }) => endOffset > fromOffset)
  }

  /** Removes the matching acks. The caller must settle them. */
  take(matches: (ack: PendingAck) => boolean): readonly PendingAck[] {
    const taken: PendingAck[] = []
    const kept: PendingAck[] = []
    for (let index = this.#head; index < this.#waiting.length; index++) {
      const ack = this.#waiting[index] as PendingAck
      if (matches(ack)) taken.push(ack)
      else kept.push(ack)
    }
    this.#waiting = kept
    this.#head = 0
    return taken
  }

  #compact(): void {
    assert(this.#head <= this.#waiting.length, 'no more acks are settled than were added')
    if (this.#head === 0) return
    if (this.#head === this.#waiting.length) {
      this.#waiting.length = 0
      this.#head = 0
    } else if (this.#head > 1_024) {
      this.#waiting = this.#waiting.slice(this.#head)
      this.#head = 0
    }
  }
}
