/**
 * Collects the records of a batch that a sink has not written.
 *
 * The worker learns of them only after the others are written, because it takes the records before a halt as written, and because a
 * retry of the batch would report them twice.
 */
import { partitionName } from '../../../../client/internal.ts'
import { toError } from '../../../../common/errors.ts'
import { type Blame, blameOf } from '../../../../common/failures.ts'
import type { SinkRecord, SinkTaskContext } from '../../api/index.ts'

interface Failure {
  readonly record: SinkRecord
  readonly error: Error
  readonly blame: Blame
  /** A config of the sink skips the record, also without `errors.tolerance=all`. */
  readonly maySkip: boolean
}

/** Receives the record at which a partition waits after a transient failure. */
type Defer = (record: SinkRecord, error: Error) => void

export class BatchFailures {
  readonly #context: SinkTaskContext
  readonly #defer: Defer | undefined
  readonly #failures: Failure[] = []
  /** By partition, the offset of the first failed record that is not skipped. */
  readonly #stops = new Map<string, number>()

  /** Without `defer`, `add` throws a transient error, which repeats the whole batch. */
  constructor(context: SinkTaskContext, defer?: Defer) {
    this.#context = context
    this.#defer = defer
  }

  get records(): ReadonlySet<SinkRecord> {
    return new Set(this.#failures.map(({ record }) => record))
  }

  get hasStops(): boolean {
    return this.#stops.size > 0
  }

  add(record: SinkRecord, thrown: unknown, maySkip = false): void {
    const blame = blameOf(thrown)
    if (blame === 'transient' && this.#defer === undefined) throw thrown
    this.#failures.push({ record, error: toError(thrown), blame, maySkip })

    const isSkipped = blame === 'record' && (maySkip || this.#context.toleratesErrors)
    if (!isSkipped && this.allows(record))
      this.#stops.set(partitionName(record.original), record.original.offset)
  }

  /** False if the record's partition has stopped at it or before it. */
  allows({ original }: SinkRecord): boolean {
    return !this.hasStops || original.offset < this.#stopOf(original)
  }

  report(): void {
    const context = this.#context
    const ordered = this.#failures.toSorted((a, b) => a.record.original.offset - b.record.original.offset)
    for (const { record, error, blame, maySkip } of ordered) {
      // It will be delivered again.
      if (record.original.offset > this.#stopOf(record.original)) continue

      if (blame === 'transient') this.#defer?.(record, error)
      else if (blame === 'record' && maySkip && !context.toleratesErrors) context.reportSkipped(record, error)
      else context.handleFailure(record, error)
    }
  }

  #stopOf(original: SinkRecord['original']): number {
    return this.#stops.get(partitionName(original)) ?? Infinity
  }
}
