/**
 * Completes the writes that a leader had appended when its leadership was moved on purpose.
 *
 * The successor usually has their records, and commits them. After an error, a producer without idempotence would store them again.
 * So the old leader requests from the current one where the old epoch ends in its log, and how much of that log has committed:
 *
 * - A write within both is acknowledged. Two logs with the same leader epoch at an offset have the same record there.
 * - A write beyond the epoch's end fails. Every replica truncates it, so its retry is the only copy.
 *
 * It needs no local log, which a reassignment may already have deleted.
 */
import type { PartitionImage } from '../../coordination/metadata/image/image.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Clock } from '../../runtime/clock.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { Partition } from './partition.ts'
import { type PendingAck, PendingAcks } from './pending-acks.ts'

/** Doubles after each request. */
const POLL_MS_MIN = 2
const POLL_MS_MAX = 100
/** Only a fault delays a successor for this long. The writes then fail, as they do when a leader dies. */
const WAIT_MS_MAX = 5_000

export interface EpochQuery {
  readonly topic: string
  readonly partition: number
  readonly currentLeaderEpoch: number
  /** The epoch that has ended. */
  readonly leaderEpoch: number
}

export type EpochOutcome =
  /** The successor has not begun to lead. */
  | { readonly kind: 'pending' }
  /** The successor has no record of the epoch, cannot commit, or has not responded. */
  | { readonly kind: 'unknown' }
  | { readonly kind: 'ended'; readonly endOffset: number; readonly highWatermark: number }

/** What a partition's current leader reports about an earlier epoch. */
export function epochOutcomeAt(
  partition: Partition,
  { currentLeaderEpoch, leaderEpoch }: Pick<EpochQuery, 'currentLeaderEpoch' | 'leaderEpoch'>,
): EpochOutcome {
  if (partition.leaderError(currentLeaderEpoch) !== 0) return { kind: 'pending' }
  const end = partition.log.endOffsetForLeaderEpoch(leaderEpoch)
  if (end.leaderEpoch !== leaderEpoch || partition.acksAllError !== 0) return { kind: 'unknown' }
  return { kind: 'ended', endOffset: end.endOffset, highWatermark: partition.log.highWatermark }
}

export interface Successors {
  /** Undefined once the topic has been deleted. */
  assignmentOf(topicId: string, index: number): Pick<PartitionImage, 'leader' | 'leaderEpoch'> | undefined
  query(leader: number, query: EpochQuery): Promise<EpochOutcome>
}

export class MovedAcks {
  readonly #clock: Clock
  readonly #successors: Successors
  readonly #running = new Set<Promise<void>>()

  constructor(clock: Clock, successors: Successors) {
    this.#clock = clock
    this.#successors = successors
  }

  /** The last record of each of `acks` must be of the partition's leader epoch, which is ending. */
  add({ topic, topicId, index, leaderEpoch }: Partition, acks: readonly PendingAck[]): void {
    if (acks.length === 0) return
    const pending = new PendingAcks()
    for (const ack of acks) pending.add(ack)
    const running = this.#complete(topicId, { topic, partition: index, leaderEpoch }, pending)
    this.#running.add(running)
    void running.then(() => this.#running.delete(running))
  }

  /** For a leader that stops without a successor. If it acknowledges alone and only it can lead again, its own sync completes the writes. */
  completeAlone(partition: Partition, after: PartitionImage): void {
    const { leader, isr } = partition.assigned
    const isAlone = [...isr, ...after.isr, ...after.eligibleLeaderReplicas].every((id) => id === leader)
    if (!isAlone || partition.acksOneError !== 0) return

    const acks = partition.takeMovableAcks({ includesAcksAll: partition.acksAllError === 0 })
    if (acks.length === 0) return
    partition.log.whenDurable((isDurable) => {
      for (const ack of acks) ack.settle(isDurable ? 0 : errorCode.NOT_LEADER_OR_FOLLOWER)
    })
  }

  /** Resolves when the acks that have been added so far are settled. */
  async whenSettled(): Promise<void> {
    await Promise.all(this.#running)
  }

  async #complete(
    topicId: string,
    ended: Omit<EpochQuery, 'currentLeaderEpoch'>,
    acks: PendingAcks,
  ): Promise<void> {
    const failAll = (): void => acks.failFrom(-1, errorCode.NOT_LEADER_OR_FOLLOWER)
    const deadline = this.#clock.schedule(WAIT_MS_MAX, failAll)
    for (let pollMs = POLL_MS_MIN; acks.size > 0; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
      await pause(this.#clock, pollMs)
      const assigned = this.#successors.assignmentOf(topicId, ended.partition)
      if (assigned === undefined || assigned.leader < 0) break

      const query = { ...ended, currentLeaderEpoch: assigned.leaderEpoch }
      const outcome = await this.#successors.query(assigned.leader, query)
      if (outcome.kind === 'unknown') break
      if (outcome.kind === 'pending') continue
      acks.failFrom(outcome.endOffset, errorCode.NOT_LEADER_OR_FOLLOWER)
      acks.completeUpTo(outcome.highWatermark)
    }
    deadline.cancel()
    failAll()
  }
}
