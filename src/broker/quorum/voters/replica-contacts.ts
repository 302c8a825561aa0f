/**
 * When each replica last responded to the leader and was last caught up, for DescribeQuorum.
 *
 * Also records each replica's directory id, which the config does not give (KIP-853). Safety does not depend
 * on this state.
 */
import type { RaftMessage, ReplicaKey } from '../../../coordination/raft/message.ts'

export interface ReplicaContact {
  readonly directoryId: string
  /** Wall clock. */
  readonly lastResponseMs: number
  /** Wall clock, or -1 if never. */
  readonly caughtUpMs: number
}

export class ReplicaContacts {
  readonly #contacts = new Map<number, ReplicaContact>()

  get(id: number): ReplicaContact | undefined {
    return this.#contacts.get(id)
  }

  /** `logEndOffset` is the leader's. */
  record(from: ReplicaKey, message: RaftMessage, logEndOffset: number, nowMs: number): void {
    if (message.type !== 'append-response' && message.type !== 'snapshot-response') return
    const isCaughtUp =
      message.type === 'append-response' &&
      message.outcome.kind === 'accepted' &&
      message.outcome.endOffset >= logEndOffset
    const known = this.#contacts.get(from.id)
    const before = known?.directoryId === from.directoryId ? known.caughtUpMs : -1
    this.#contacts.set(from.id, {
      directoryId: from.directoryId,
      lastResponseMs: nowMs,
      caughtUpMs: isCaughtUp ? nowMs : before,
    })
  }

  /** Called at the start of a leader epoch. */
  clear(): void {
    this.#contacts.clear()
  }
}
