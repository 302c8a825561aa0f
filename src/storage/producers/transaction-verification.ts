/**
 * Tracks transactions that wait for their coordinator to verify that they include this partition (KIP-890).
 *
 * A guard links the verification to the append that follows. An abort in between invalidates the guard
 * (KAFKA-14884). A producer with an open transaction needs no verification.
 */

import { errorCode } from '../../protocol/errors.ts'
import type { ProducerBatch, TransactionMarker } from './producer-entry.ts'

/** How long a log remembers an abort, to refuse the writes of that transaction that are still waiting. */
const ABORT_MEMORY_MS = 120_000

export interface VerificationGuard {
  readonly producerId: bigint
  readonly token: number
}

interface Verification {
  readonly guard: VerificationGuard
  readonly startedMs: number
  producerEpoch: number
  /** The sequence of the first waiting append, which later ones must not overtake. */
  lowestSequence: number
}

export class TransactionVerifications {
  readonly #byProducer = new Map<bigint, Verification>()
  /** The monotonic time at which this replica appended each producer's last abort marker. Null until the first. */
  #abortedMs: Map<bigint, number> | null = null
  #tokens = 0

  /** Concurrent appends of one producer share a guard. */
  begin(producerId: bigint, producerEpoch: number, baseSequence: number, nowMs: number): VerificationGuard {
    const known = this.#byProducer.get(producerId)
    if (known !== undefined && known.producerEpoch >= producerEpoch) {
      if (known.producerEpoch === producerEpoch)
        known.lowestSequence = Math.min(known.lowestSequence, baseSequence)
      return known.guard
    }
    const guard = { producerId, token: ++this.#tokens }
    this.#byProducer.set(producerId, { guard, startedMs: nowMs, producerEpoch, lowestSequence: baseSequence })
    return guard
  }

  /**
   * Returns an error, or null if `batch` may open its transaction under `guard`. If the log does not know the producer's
   * sequence, the batch must be the earliest one seen.
   */
  check(
    batch: ProducerBatch,
    guard: VerificationGuard | null,
    isSequenceKnown: boolean,
  ): { errorCode: number; message: string } | null {
    const known = this.#byProducer.get(batch.producerId)
    if (known === undefined || guard === null || known.guard.token !== guard.token) {
      return {
        errorCode: errorCode.INVALID_TXN_STATE,
        message: 'Record was not part of an ongoing transaction',
      }
    }
    if (
      !isSequenceKnown &&
      batch.producerEpoch === known.producerEpoch &&
      batch.baseSequence > known.lowestSequence
    ) {
      return {
        errorCode: errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        message: `Out of order sequence number for producer ${batch.producerId}: ${batch.baseSequence} (incoming seq. number), ${known.lowestSequence} (earliest seen sequence)`,
      }
    }
    return null
  }

  /** Invalidates the guard once the transaction is open. */
  end(producerId: bigint): void {
    this.#byProducer.delete(producerId)
  }

  /**
   * Invalidates the guard of the transaction that a marker ends. With the epoch bump, the marker has the epoch of the next
   * transaction, whose first write may already be waiting.
   */
  onMarker({ producerId, producerEpoch }: TransactionMarker, transactionVersion: number): void {
    const isNext =
      transactionVersion >= 2 && this.#byProducer.get(producerId)?.producerEpoch === producerEpoch
    if (!isNext) this.end(producerId)
  }

  /** Followers must call this too, because a write may be waiting for this replica to become the leader. */
  onAbort(producerId: bigint, monotonicMs: number): void {
    this.#abortedMs ??= new Map()
    this.#abortedMs.delete(producerId)
    for (const [id, abortedMs] of this.#abortedMs) {
      if (monotonicMs - abortedMs < ABORT_MEMORY_MS) break
      this.#abortedMs.delete(id)
    }
    this.#abortedMs.set(producerId, monotonicMs)
  }

  /**
   * Whether the producer aborted a transaction after `monotonicMs`. The log rejects a write that has been waiting since
   * before the abort. Without the epoch bump, the coordinator would verify that write as part of the next transaction.
   */
  hasAbortedSince(producerId: bigint, monotonicMs: number): boolean {
    return (this.#abortedMs?.get(producerId) ?? Number.NEGATIVE_INFINITY) > monotonicMs
  }

  expire(nowMs: number, expirationMs: number): void {
    for (const [producerId, verification] of this.#byProducer) {
      if (nowMs - verification.startedMs >= expirationMs) this.#byProducer.delete(producerId)
    }
  }
}
