/**
 * Stores the updates of one share partition. One write is in flight at a time, and covers every change before it.
 *
 * If the share coordinator is unavailable, the requests that wait fail, and the write is retried: its changes may
 * already be stored, so they cannot be taken back.
 */
import type { ShareStateResult } from '../../coordination/share/coordinator/decide.ts'
import { shareLimits } from '../../coordination/share/limits.ts'
import type { ShareError } from '../../coordination/share/partition/acknowledgements.ts'
import type {
  SharePartition,
  SharePartitionUpdate,
} from '../../coordination/share/partition/share-partition.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Clock } from '../../runtime/clock.ts'

export interface StateWriterHost {
  write(update: SharePartitionUpdate): Promise<ShareStateResult>
  /** A write has succeeded, or has failed for good. */
  onWritten(result: ShareStateResult): void
}

type Waiter = (error: ShareError | null) => void

export class StateWriter {
  readonly #clock: Clock
  readonly #state: SharePartition
  readonly #host: StateWriterHost
  /** The requests that wait for the write in flight, and those that wait for the next. */
  #current: Waiter[] | null = null
  #next: Waiter[] | null = null
  #isStalled = false
  #error: ShareError | null = null

  constructor(clock: Clock, state: SharePartition, host: StateWriterHost) {
    this.#clock = clock
    this.#state = state
    this.#host = host
  }

  get isIdle(): boolean {
    return this.#current === null && this.#next === null
  }

  /** The last write found no coordinator. */
  get isStalled(): boolean {
    return this.#isStalled
  }

  /** Waits for the end of the turn, so that a fetch's acknowledgements and acquisitions share a write. */
  schedule(): void {
    if (this.#next !== null || this.#error !== null) return
    this.#next = []
    if (this.#current === null) this.#clock.endOfTurn(() => void this.#write())
  }

  /** Resolves with null once every change so far is durable. */
  whenDurable(): Promise<ShareError | null> {
    if (this.#state.hasUpdate) this.schedule()
    const waiters = this.#next ?? this.#current
    if (waiters === null) return Promise.resolve(this.#error)
    return new Promise((resolve) => waiters.push(resolve))
  }

  /** A write in flight must not be confirmed: a successor in the same leader epoch may have loaded the state without it. */
  close(error: ShareError): void {
    this.#error = error
    this.#failAll(error)
    this.#current = null
    this.#next = null
  }

  async #write(): Promise<void> {
    const waiters = this.#next
    if (waiters === null) return
    this.#current = waiters
    this.#next = null
    const update = this.#state.takeUpdate()
    const result = await this.#host.write(update)
    if (this.#error !== null) return
    this.#isStalled = result.errorCode === errorCode.COORDINATOR_NOT_AVAILABLE
    if (this.#isStalled) {
      this.#state.restoreUpdate(update)
      this.#failAll(result)
      this.#next ??= []
      this.#clock.schedule(shareLimits.retryMs, () => void this.#write())
      return
    }
    if (result.errorCode === 0) {
      this.#current = null
      for (const resolve of waiters) resolve(null)
      if (this.#next !== null) this.#clock.endOfTurn(() => void this.#write())
    }
    this.#host.onWritten(result)
  }

  #failAll(error: ShareError): void {
    for (const waiters of [this.#current, this.#next])
      for (const resolve of waiters?.splice(0) ?? []) resolve(error)
  }
}
