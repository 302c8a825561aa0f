/** Briefly keeps this broker's coordinators from committing transactions, so that a backup can cut all logs between commits. */
import type { PartitionSet } from '../../../coordination/transactions/partition-set.ts'
import type { Coordinator } from '../runtime/coordinator.ts'
import type { TransactionTypes } from './transaction-state-machine.ts'

export class CommitHold {
  /** How often markers of a commit were sent. A hold is broken if this changes after the broker was quiet. */
  commitCount = 0
  readonly #coordinators: () => Iterable<Coordinator<TransactionTypes>>
  readonly #unmarked: (transactionalId: string) => PartitionSet | null
  #held: PromiseWithResolvers<void> | null = null

  constructor(
    coordinators: () => Iterable<Coordinator<TransactionTypes>>,
    unmarked: (transactionalId: string) => PartitionSet | null,
  ) {
    this.#coordinators = coordinators
    this.#unmarked = unmarked
  }

  /** Null unless commits are held. */
  get released(): Promise<void> | null {
    return this.#held?.promise ?? null
  }

  /** Whether every decided commit has all its markers, other than those of offline partitions. */
  isQuiet(isOffline: (topic: string, partition: number) => boolean): boolean {
    for (const { phase, state } of this.#coordinators()) {
      if (phase !== 'serving') return false
      for (const [transactionalId, { status }] of state.transactions) {
        if (status !== 'PrepareCommit') continue
        const isMarked = this.#unmarked(transactionalId)?.every(({ topic, partitionIds }) =>
          partitionIds.every((partition) => isOffline(topic, partition)),
        )
        if (isMarked !== true) return false
      }
    }
    return true
  }

  hold(): void {
    this.#held ??= Promise.withResolvers()
  }

  release(): void {
    this.#held?.resolve()
    this.#held = null
  }
}
