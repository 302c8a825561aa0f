/** What the replica fetcher does to a partition's log. Records and offsets that arrive once this broker leads are ignored. */
import { errorCode } from '../../protocol/errors.ts'
import {
  type AppendOptions,
  type AppendOutcome,
  appendFailure,
} from '../../storage/log/append/append-outcome.ts'
import type { Replica } from './partition-inputs.ts'

interface FollowingReplica extends Replica {
  readonly watchers: { notifyAdvanced(): void }
}

export class FollowerLog {
  readonly #replica: FollowingReplica
  readonly #moveToStray: ((hasCommitted: boolean) => void) | undefined

  constructor(replica: FollowingReplica, moveToStray?: (hasCommitted: boolean) => void) {
    this.#replica = replica
    this.#moveToStray = moveToStray
  }

  append(
    records: Buffer,
    leaderEpoch: number,
    nowMs: number,
    released?: () => void,
    leaderHighWatermark = Number.POSITIVE_INFINITY,
    arrivals?: AppendOptions['arrivals'],
  ): AppendOutcome {
    const { log, isLeader, assigned } = this.#replica
    if (isLeader || leaderEpoch !== assigned.leaderEpoch) {
      released?.()
      return appendFailure(errorCode.FENCED_LEADER_EPOCH, 'the records are from a different leader epoch')
    }
    return log.append(records, {
      origin: 'replica',
      leaderEpoch,
      nowMs,
      released,
      leaderHighWatermark,
      arrivals,
    })
  }

  followHighWatermark(offset: number): void {
    const { log, isLeader, watchers } = this.#replica
    if (isLeader) return
    log.setHighWatermark(offset)
    watchers.notifyAdvanced()
  }

  followLogStart(offset: number): void {
    if (!this.#replica.isLeader) this.#replica.records.followLogStart(offset)
  }

  /**
   * Keeps the log as a `-stray` directory and starts an empty one. Call for a log that is corrupt, or has committed records
   * that the leader lacks, which health then reports. Returns false and keeps nothing if the log is valid and the topic allows
   * unclean elections.
   */
  moveToStray(hasCommitted: boolean): boolean {
    const { log, settings } = this.#replica
    const mayDrop = settings.allowsUnclean === true && log.corruption === null
    if (mayDrop || this.#moveToStray === undefined) return false
    this.#moveToStray(hasCommitted)
    return true
  }

  /**
   * Call before replicating the log again. Keeps the old log as a `-stray` directory if the leader has the only complete copy.
   * Returns whether it did.
   */
  moveOutdatedToStray(): boolean {
    const { log, assigned } = this.#replica
    const isPartialCopy = log.logEndOffset < log.purgeMark.offset
    if (assigned.isr.length > 1 || isPartialCopy || this.#moveToStray === undefined) return false
    this.#moveToStray(false)
    return true
  }
}
