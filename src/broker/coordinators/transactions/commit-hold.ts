/**
 * Briefly delays transaction commits on this broker's coordinators, so that a backup can choose end offsets that split
 * no commit.
 */
import type { PartitionSet } from '../../../coordination/transactions/partition-set.ts'
import type { Coordinator } from '../runtime/coordinator.ts'
import type { TransactionTypes } from './transaction-state-machine.ts'

export class CommitHold {
  /**
   * Counts the deliveries of commit markers that have started. If it changes after `hasWrittenCommitMarkers` returned true, a commit
   * got past the hold.
   */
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

  /** Resolves when the hold ends. Null unless commits are held. */
  get released(): Promise<void> | null {
    return this.#held?.promise ?? null
  }

  /**
   * Whether every coordinator is serving, and every prepared commit has its marker in all partitions that are not
   * offline.
   */
  hasWrittenCommitMarkers(isOffline: (topic: string, partition: number) => boolean): boolean {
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
