/** One partition's outstanding requests to the controller: its pending ISR proposal and its resignation. */
import type { Verdict } from '../../coordination/replication/leader-candidacy.ts'
import type { LeaderPartition } from '../../coordination/replication/partition-leader.ts'
import type { IsrProposal, PartitionController } from './partition-controller.ts'

/** Back-off of a leader with a corrupt log between attempts to resign. */
const RESIGN_RETRY_MS = 5_000

type PartitionId = Pick<IsrProposal, 'topic' | 'topicId' | 'partition'>

export class ControllerRequests {
  readonly #controller: PartitionController
  readonly #id: PartitionId
  readonly #onRejected: () => void
  #pending: IsrProposal | null = null
  #resignedMs = Number.NEGATIVE_INFINITY

  constructor(controller: PartitionController, id: PartitionId, onRejected: () => void) {
    this.#controller = controller
    this.#id = id
    this.#onRejected = onRejected
  }

  get hasPendingProposal(): boolean {
    return this.#pending !== null
  }

  proposeIsr(change: Omit<IsrProposal, keyof PartitionId | 'onRejected'>): void {
    const proposal: IsrProposal = {
      ...this.#id,
      ...change,
      onRejected: () => {
        // The rejection of an older proposal says nothing about the pending one.
        if (this.#pending !== proposal) return
        this.#pending = null
        this.#onRejected()
      },
    }
    this.#pending = proposal
    this.#controller.proposeIsr(proposal)
  }

  /** Proposes an ISR of only the successor, which makes the controller elect it. */
  handOver(
    { leaderEpoch, partitionEpoch, leaderRecoveryState }: LeaderPartition,
    { successor, staysElectable }: Extract<Verdict, { kind: 'hand-over' }>,
    brokerEpochs: ReadonlyMap<number, bigint>,
  ): void {
    const isr = [{ brokerId: successor, brokerEpoch: brokerEpochs.get(successor) ?? -1n }]
    this.proposeIsr({
      leaderEpoch,
      partitionEpoch,
      leaderRecoveryState,
      isr,
      lost: [],
      isHandOver: staysElectable,
    })
  }

  /** A new partition epoch either contains the pending proposal or fences it. */
  onNewPartitionEpoch(): void {
    this.#pending = null
  }

  /** Requests a new leader, at most once per `RESIGN_RETRY_MS`. */
  resign(leaderEpoch: number, reason: string, nowMs: number): void {
    if (nowMs - this.#resignedMs < RESIGN_RETRY_MS) return
    this.#resignedMs = nowMs
    this.#controller.resign({ ...this.#id, leaderEpoch, reason })
  }

  /** A new leader may resign without waiting for the retry interval. */
  onBecameLeader(): void {
    this.#resignedMs = Number.NEGATIVE_INFINITY
  }
}
