/** This member's acquisition lock on one record, from the fetch until the broker confirms its acknowledgement. */
import { ClientError } from '../client-error.ts'
import type { ConsumerRecord } from '../consumer/consumer-record.ts'

export type Outcome = 'accept' | 'release' | 'reject'

export class RecordLock {
  readonly record: ConsumerRecord
  readonly deliveryCount: number
  /** Monotonic times. The broker has certainly expired the lock at `expiresAtMs`. */
  renewAtMs = 0
  expiresAtMs = 0
  releaseAtMs = 0
  readonly #send: (lock: RecordLock, outcome: Outcome) => void
  #result: Promise<boolean> | null = null
  #resolve: ((isConfirmed: boolean) => void) | null = null
  /** Created on demand, because it costs more than the rest of a record. */
  #abort: AbortController | null = null
  #lossReason: string | null = null

  constructor(
    record: ConsumerRecord,
    deliveryCount: number,
    send: (lock: RecordLock, outcome: Outcome) => void,
  ) {
    this.record = record
    this.deliveryCount = deliveryCount
    this.#send = send
  }

  /** False once the record is acknowledged or the lock is lost. */
  get isHeld(): boolean {
    return this.#result === null
  }

  get signal(): AbortSignal {
    if (this.#abort === null) {
      this.#abort = new AbortController()
      this.#abortIfLost()
    }
    return this.#abort.signal
  }

  /** Only the first outcome counts. */
  acknowledge(outcome: Outcome): Promise<boolean> {
    if (this.#result !== null) return this.#result
    this.#result = new Promise((resolve) => {
      this.#resolve = resolve
    })
    this.#send(this, outcome)
    return this.#result
  }

  confirm(): void {
    this.#resolve?.(true)
  }

  /** Releases a record that the application has not acknowledged. */
  abandon(reason: string): void {
    if (!this.isHeld) return
    this.#send(this, 'release')
    this.lose(reason)
  }

  lose(reason: string): void {
    this.#result ??= Promise.resolve(false)
    this.#resolve?.(false)
    this.#lossReason ??= reason
    this.#abortIfLost()
  }

  #abortIfLost(): void {
    if (this.#abort === null || this.#lossReason === null) return
    const { topic, partition, offset } = this.record
    const message = `${topic}-${partition} at offset ${offset}: the lock is lost: ${this.#lossReason}`
    this.#abort.abort(new ClientError('INVALID_RECORD_STATE', message, false))
  }
}
