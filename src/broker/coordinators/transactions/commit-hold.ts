/** Briefly keeps this broker's coordinators from committing transactions, so that a backup can cut all logs between commits. */
import type { Coordinator } from '../runtime/coordinator.ts'
import type { TransactionTypes } from './transaction-state-machine.ts'

export class CommitHold {
  /** How often markers of a commit were sent. A hold is broken if this changes after the broker was quiet. */
  commitCount = 0
  readonly #coordinators: () => Iterable<Coordinator<TransactionTypes>>
  #held: PromiseWithResolvers<void> | null = null

  constructor(coordinators: () => Iterable<Coordinator<TransactionTypes>>) {
    this.#coordinators = coordinators
  }

  /** Null unless commits are held. */
  get released(): Promise<void> | null {
    return this.#held?.promise ?? null
  }

  /** Whether every decided commit has all its markers. */
  get isQuiet(): boolean {
    for (const { phase, state } of this.#coordinators()) {
      if (phase !== 'serving') return false
      for (const { status } of state.transactions.values()) if (status === 'PrepareCommit') return false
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
