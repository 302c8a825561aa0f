/** What becomes of the records of one batch that were not written. */
import { partitionName } from '../../../../client/internal.ts'
import { type Blame, blameOf } from '../../../../common/failures.ts'
import type { SinkRecord, SinkTaskContext } from '../../api/index.ts'

interface Failure {
  readonly record: SinkRecord
  readonly error: Error
  readonly blame: Blame
  /** A config of the sink skips the record, also without `errors.tolerance=all`. */
  readonly maySkip: boolean
}

/** They are reported last, so that a retry of the batch does not report them twice. */
export class BatchFailures {
  readonly #context: SinkTaskContext
  readonly #failures: Failure[] = []
  /** By partition, the offset of the first failed record that is not skipped. */
  readonly #stops = new Map<string, number>()

  constructor(context: SinkTaskContext) {
    this.#context = context
  }

  get records(): ReadonlySet<SinkRecord> {
    return new Set(this.#failures.map(({ record }) => record))
  }

  add(record: SinkRecord, error: Error, maySkip = false): void {
    const blame = blameOf(error)
    this.#failures.push({ record, error, blame, maySkip })

    const isSkipped = blame === 'record' && (maySkip || this.#context.toleratesErrors)
    if (!isSkipped && this.allows(record)) this.#stops.set(partitionName(record.original), record.offset)
  }

  /** False if the record's partition has stopped at it or before it. */
  allows({ original }: SinkRecord): boolean {
    return this.#stops.size === 0 || original.offset < this.#stopOf(original)
  }

  /** `defer` receives the record at which a partition waits, for a transient failure. */
  report(defer: (record: SinkRecord, error: Error) => void): void {
    const context = this.#context
    for (const { record, error, blame, maySkip } of this.#failures.sort(
      (a, b) => a.record.offset - b.record.offset,
    )) {
      const { topic, partition, offset } = record.original
      // It will be delivered again.
      if (offset > this.#stopOf(record.original)) continue

      if (blame === 'transient') defer(record, error)
      else if (blame === 'record' && maySkip && !context.toleratesErrors)
        context.log.warn('Skipped a record', { topic, partition, offset, reason: error.message })
      else context.handleFailure(record, error)
    }
  }

  #stopOf(original: SinkRecord['original']): number {
    return this.#stops.get(partitionName(original)) ?? Infinity
  }
}
