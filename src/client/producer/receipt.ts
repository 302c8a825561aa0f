/** The outcome of the records that were appended to one batch. It outlives the batch's buffer, and any split. */
import type { DeliveryError } from './delivery-error.ts'
import type { RecordMetadata } from './records.ts'

/** The outcome of the records from `first` on: of all, or of one part of a batch that was split. */
export interface Outcome {
  readonly first: number
  readonly count: number
  /** -1 if unknown. */
  readonly baseOffset: number
  /** -1 unless the topic uses LogAppendTime. */
  readonly logAppendTimeMs: number
  readonly logStartOffset?: number
  readonly error: DeliveryError | null
}

/** The leader's response for consecutive records. What is unknown is -1. */
export interface PartitionResult {
  readonly partition: number
  readonly baseOffset: number
  readonly logAppendTimeMs: number
  readonly logStartOffset: number
}

function offsetAt({ baseOffset, first }: Outcome, index: number): number {
  return baseOffset < 0 ? -1 : baseOffset + index - first
}

export class Receipt {
  /** Resolves when every record has an outcome. It never rejects. */
  readonly settled: Promise<void>
  readonly #resolve: () => void
  readonly #topic: string
  readonly #partition: number
  readonly #timestamps: number[] = []
  readonly #outcomes: Outcome[] = []
  #settledCount = 0
  /** The records that have a promise of their own, and how many of those promises have been settled. */
  readonly #promised: number[] = []
  #delivered = 0

  constructor(topic: string, partition: number) {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.settled = promise
    this.#resolve = resolve
    this.#topic = topic
    this.#partition = partition
  }

  /** A receipt for one record that never reached a batch. */
  static failed(error: DeliveryError): Receipt {
    const receipt = new Receipt('', -1)
    receipt.add(-1)
    receipt.settle({ first: 0, count: 1, baseOffset: -1, logAppendTimeMs: -1, error })
    return receipt
  }

  get lastIndex(): number {
    return this.#timestamps.length - 1
  }

  add(timestampMs: number): void {
    this.#timestamps.push(timestampMs)
  }

  /** Reactions run in the order of their registration, so all records can share one callback. */
  promiseOfLast(): Promise<RecordMetadata> {
    this.#promised.push(this.lastIndex)
    return this.settled.then(this.#deliverNext)
  }

  settle(outcome: Outcome): void {
    this.#outcomes.push(outcome)
    this.#settledCount += outcome.count
    if (this.#settledCount === this.#timestamps.length) this.#resolve()
  }

  resultAt(index: number): RecordMetadata | DeliveryError {
    const outcome = this.#outcomeAt(index)
    const { error, logAppendTimeMs } = outcome
    if (error !== null) return error
    return {
      topic: this.#topic,
      partition: this.#partition,
      offset: offsetAt(outcome, index),
      timestampMs: logAppendTimeMs < 0 ? (this.#timestamps[index] as number) : logAppendTimeMs,
    }
  }

  /** Throws if the run that starts at `index` has failed. */
  resultOfRun(index: number): PartitionResult {
    const outcome = this.#outcomeAt(index)
    const { error, logAppendTimeMs, logStartOffset = -1 } = outcome
    if (error !== null) throw error
    return {
      partition: this.#partition,
      baseOffset: offsetAt(outcome, index),
      logAppendTimeMs,
      logStartOffset,
    }
  }

  #outcomeAt(index: number): Outcome {
    for (const outcome of this.#outcomes)
      if (index >= outcome.first && index < outcome.first + outcome.count) return outcome
    throw new Error(`record ${index} of a batch for ${this.#topic}-${this.#partition} has no outcome`)
  }

  readonly #deliverNext = (): RecordMetadata => {
    const result = this.resultAt(this.#promised[this.#delivered++] as number)
    if (result instanceof Error) throw result
    return result
  }
}
