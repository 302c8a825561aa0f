/** Pending voter changes, keyed by the token that the Raft node reports back. */
import type { VoterChangeRejection } from '../../../coordination/raft/effect.ts'
import type { RaftEvent } from '../../../coordination/raft/event.ts'
import type { Voter } from '../../../coordination/raft/message.ts'
import { VoterChangeRejected } from '../errors.ts'

interface PendingChange {
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

export class VoterChanges {
  readonly #receive: (event: RaftEvent) => void
  readonly #waiting = new Map<number, PendingChange>()
  #lastToken = 0

  constructor(receive: (event: RaftEvent) => void) {
    this.#receive = receive
  }

  /**
   * Resolves when the set is committed. The Raft node accepts one change at a time, so few are ever pending.
   */
  propose(voters: readonly Voter[]): Promise<void> {
    const token = ++this.#lastToken
    return new Promise((resolve, reject) => {
      this.#waiting.set(token, { resolve, reject })
      this.#receive({ type: 'change-voters', token, voters })
    })
  }

  /** A null `rejection` means that the change is committed. */
  onSettled(token: number, rejection: VoterChangeRejection | null): void {
    const waiting = this.#waiting.get(token)
    this.#waiting.delete(token)
    if (rejection === null) waiting?.resolve()
    else waiting?.reject(new VoterChangeRejected(rejection))
  }

  /** Rejects the pending changes. Their outcome is unknown. */
  fail(error: Error): void {
    const waiting = [...this.#waiting.values()]
    this.#waiting.clear()
    for (const { reject } of waiting) reject(error)
  }
}
