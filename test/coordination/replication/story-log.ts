/**
 * A model log for replication stories: one record per offset with its epoch, a persisted prefix and an
 * optional corrupt suffix. It implements the follower's log contract without any broker code.
 */
import type { FollowedLog } from '../../../src/coordination/replication/follower-events.ts'

export interface StoryRecord {
  readonly offset: number
  readonly epoch: number
  /** Unique per append, to distinguish logs of equal length. */
  readonly mark: number
}

interface EpochStart {
  readonly epoch: number
  readonly offset: number
}

export class StoryLog implements FollowedLog {
  logStartOffset = 0
  highWatermark = 0
  /** The known persisted offset. After a restart it comes from the checkpoint. */
  persistedOffset = 0
  /** What actually survives a power failure. */
  durableOffset = 0
  /** The high watermark after a restart. */
  checkpointedHighWatermark = 0
  checkpointedPersistedOffset = 0
  corruption: { readonly offset: number; readonly isEndUnknown: boolean } | null = null
  isElectable = false
  records: StoryRecord[] = []
  #epochs: EpochStart[] = []
  #end = 0

  get logEndOffset(): number {
    return this.#end
  }

  /** -1 before the first known epoch. */
  leaderEpochOf(offset: number): number {
    return this.#epochs.findLast((start) => start.offset <= offset)?.epoch ?? -1
  }

  get latestLeaderEpoch(): number {
    return this.#epochs.at(-1)?.epoch ?? -1
  }

  assignEpoch(epoch: number): void {
    if (epoch > this.latestLeaderEpoch) this.#epochs.push({ epoch, offset: this.#end })
  }

  append(record: StoryRecord): void {
    if (record.offset !== this.#end) throw new Error(`${record.offset} appended at ${this.#end}`)
    if (record.epoch !== this.latestLeaderEpoch) {
      this.#epochs = this.#epochs.filter(
        ({ offset, epoch }) => offset < record.offset && epoch < record.epoch,
      )
      this.#epochs.push({ epoch: record.epoch, offset: record.offset })
    }
    this.records.push(record)
    this.#end = record.offset + 1
  }

  persistAll(): void {
    this.persistedOffset = this.#end
    this.durableOffset = this.#end
  }

  /** `isEndUnknown`: the corruption also hides the log end offset. */
  corrupt(offset: number, isEndUnknown: boolean): void {
    if (isEndUnknown) this.truncateTo(offset)
    this.corruption = { offset, isEndUnknown }
  }

  truncateTo(offset: number): void {
    this.records = this.records.filter((record) => record.offset < offset)
    this.#end = Math.min(this.#end, offset)
    this.#epochs = this.#epochs.filter((start) => start.offset < offset)
    this.persistedOffset = Math.min(this.persistedOffset, this.#end)
    this.durableOffset = Math.min(this.durableOffset, this.#end)
    this.#lowerCheckpoint()
    this.highWatermark = Math.min(this.highWatermark, this.#end)
    this.logStartOffset = Math.min(this.logStartOffset, this.#end)
    if (this.corruption !== null && offset <= this.corruption.offset) this.corruption = null
  }

  restartAt(offset: number): void {
    this.records = []
    this.#epochs = []
    this.#end = offset
    this.logStartOffset = offset
    this.persistedOffset = offset
    this.durableOffset = offset
    this.#lowerCheckpoint()
    this.highWatermark = offset
    this.corruption = null
  }

  /** The recovery point never exceeds the log end offset. */
  #lowerCheckpoint(): void {
    this.checkpointedPersistedOffset = Math.min(this.checkpointedPersistedOffset, this.#end)
  }

  deleteBefore(offset: number): void {
    this.logStartOffset = Math.max(this.logStartOffset, offset)
    this.records = this.records.filter((record) => record.offset >= offset)
    const cut = this.#epochs.findLast((start) => start.offset <= offset)
    this.#epochs = this.#epochs.filter((start) => start.offset > offset)
    if (cut !== undefined) this.#epochs.unshift({ epoch: cut.epoch, offset })
  }

  endOffsetForLeaderEpoch(leaderEpoch: number): { leaderEpoch: number; endOffset: number } {
    if (leaderEpoch < 0 || leaderEpoch > this.latestLeaderEpoch) return { leaderEpoch: -1, endOffset: -1 }
    const above = this.#epochs.findIndex(({ epoch }) => epoch > leaderEpoch)
    const endOffset = above < 0 ? this.#end : (this.#epochs[above]?.offset ?? this.#end)
    const known = above < 0 ? this.#epochs.at(-1) : this.#epochs[above - 1]
    return { leaderEpoch: known?.epoch ?? leaderEpoch, endOffset }
  }

  /** `0-4@1 5-9@3`: offsets and the epochs that wrote them. */
  get text(): string {
    const runs: { first: number; last: number; epoch: number }[] = []
    for (const { offset, epoch } of this.records) {
      const run = runs.at(-1)
      if (run !== undefined && run.epoch === epoch && run.last + 1 === offset) run.last = offset
      else runs.push({ first: offset, last: offset, epoch })
    }
    const parts = runs.map(({ first, last, epoch }) => `${first}-${last}@${epoch}`)
    return parts.length === 0 ? `empty at ${this.#end}` : parts.join(' ')
  }
}
