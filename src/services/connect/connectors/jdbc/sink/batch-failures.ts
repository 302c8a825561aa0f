/**
 * Collects the records of a batch that fail. The worker learns of them only after the commit, because it then takes the records
 * before a halt as written, and because a retry of the batch would report them twice.
 */
import { partitionName } from '../../../../../client/internal.ts'
import { toError } from '../../../../../common/errors.ts'
import { blameOf } from '../../../../../common/failures.ts'
import type { SinkRecord, SinkTaskContext } from '../../../api/index.ts'

export class BatchFailures {
  readonly #context: SinkTaskContext
  readonly #failures: { readonly record: SinkRecord; readonly error: Error }[] = []
  /** The offset at which each partition halts. */
  readonly #halts = new Map<string, number>()

  constructor(context: SinkTaskContext) {
    this.#context = context
  }

  get hasHalts(): boolean {
    return this.#halts.size > 0
  }

  /** False if an earlier record halts its partition. */
  admits({ original }: SinkRecord): boolean {
    return !this.hasHalts || original.offset <= (this.#halts.get(partitionName(original)) ?? original.offset)
  }

  /** Throws a transient error, which repeats the whole batch. */
  add(record: SinkRecord, thrown: unknown): void {
    const blame = blameOf(thrown)
    if (blame === 'transient') throw thrown
    if (!this.admits(record)) return

    this.#failures.push({ record, error: toError(thrown) })
    if (blame === 'setup' || !this.#context.toleratesErrors)
      this.#halts.set(partitionName(record.original), record.original.offset)
  }

  report(): void {
    const admitted = this.#failures.filter(({ record }) => this.admits(record))
    for (const { record, error } of admitted.sort((a, b) => a.record.offset - b.record.offset))
      this.#context.handleFailure(record, error)
  }
}
