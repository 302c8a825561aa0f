/** Iteration by record and by batch. An async generator would cost several promises per record. */
import type { ConsumerSpans } from '../tracing/consumer-spans.ts'
import type { AnyBatch, AnyRecord, Delivery } from './delivery.ts'

const DONE = { done: true, value: undefined } as const

abstract class DeliveryIterator<T> implements AsyncIterableIterator<T> {
  protected readonly delivery: Delivery
  protected readonly spans: ConsumerSpans
  /** Mirrors `#ended`, whose getter is too slow to call for every record. */
  protected isEnded = false
  /** Lets `return` end a pending `next`, as a destroyed stream needs. */
  readonly #ended = new AbortController()
  readonly #outerSignal: AbortSignal | undefined
  readonly #end = (): void => {
    this.isEnded = true
    this.#ended.abort()
  }
  #isDone = false

  constructor(delivery: Delivery, spans: ConsumerSpans, signal: AbortSignal | undefined) {
    this.delivery = delivery
    this.spans = spans
    this.#outerSignal = signal
    if (signal?.aborted) this.#end()
    else signal?.addEventListener('abort', this.#end)
  }

  abstract next(): Promise<IteratorResult<T>>

  /** A `break` and an exception both end up here, so the current item cannot count as finished. */
  async return(): Promise<IteratorResult<T>> {
    if (!this.#isDone) this.delivery.abandon()
    return this.#finish()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  protected async poll(recordsMax: number, select: (batch: AnyBatch) => T): Promise<IteratorResult<T>> {
    if (this.#isDone) return DONE
    try {
      const [batch] = await this.delivery.poll(recordsMax, 1, Number.POSITIVE_INFINITY, this.#ended.signal)
      return batch === undefined ? this.#finish() : { done: false, value: select(batch) }
    } catch (error) {
      this.#finish()
      throw error
    }
  }

  #finish(): typeof DONE {
    this.#isDone = true
    this.#end()
    this.#outerSignal?.removeEventListener('abort', this.#end)
    return DONE
  }
}

export class RecordIterator extends DeliveryIterator<AnyRecord> {
  next(): Promise<IteratorResult<AnyRecord>> {
    const value = this.isEnded ? undefined : this.delivery.nextRecord()
    if (value !== undefined) return Promise.resolve({ done: false, value: this.#traced(value) })
    return this.poll(1, ({ records }) => this.#traced(records[0] as AnyRecord))
  }

  #traced(record: AnyRecord): AnyRecord {
    this.spans.onRecord(record)
    return record
  }
}

export class BatchIterator extends DeliveryIterator<AnyBatch> {
  readonly #recordsMax: number

  constructor(delivery: Delivery, spans: ConsumerSpans, signal: AbortSignal | undefined, recordsMax: number) {
    super(delivery, spans, signal)
    this.#recordsMax = recordsMax
  }

  next(): Promise<IteratorResult<AnyBatch>> {
    const startMs = this.spans.startPoll()
    return this.poll(this.#recordsMax, (batch) => {
      this.spans.onBatches([batch], startMs)
      return batch
    })
  }
}
