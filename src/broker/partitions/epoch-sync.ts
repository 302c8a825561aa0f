/** Keeps the synced epoch of one replica, which is part of its log's position (`log-position.ts`). */
import type { LogReport } from '../../coordination/replication/leader-candidacy.ts'
import {
  type LogPosition,
  logPosition,
  recordPosition,
  type SyncedEpoch,
  syncedEpochAt,
  syncedEpochBelow,
  unsyncedOffset,
} from '../../coordination/replication/log-position.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'

export interface SyncedEpochStore {
  get(log: PartitionLog): SyncedEpoch | null
  /** `done` runs when the entry is durable, or the log is offline. */
  set(log: PartitionLog, synced: SyncedEpoch, done: () => void): void
}

/** The log end offset without any corrupt batches at the end. Those may be uncommitted, and then have no other copy. */
export function validEndOffset({ integrity, logEndOffset }: PartitionLog): number {
  return integrity.corruptRanges.reduceRight(
    (endOffset, { fromOffset, toOffset }) =>
      toOffset >= endOffset ? Math.min(fromOffset, endOffset) : endOffset,
    logEndOffset,
  )
}

export class EpochSync {
  readonly #store: SyncedEpochStore
  readonly #onStored: () => void
  #log: PartitionLog
  /** What is durable. */
  #synced: SyncedEpoch | null
  /** The last entry that was passed to the store, until it is durable. */
  #pending: SyncedEpoch | null = null

  constructor(store: SyncedEpochStore, log: PartitionLog, onStored: () => void) {
    this.#store = store
    this.#log = log
    this.#onStored = onStored
    this.#synced = store.get(log)
  }

  get position(): LogPosition {
    return logPosition(this.#log, this.#synced, validEndOffset(this.#log))
  }

  get report(): LogReport {
    return { position: this.position, committed: recordPosition(this.#log, this.#log.highWatermark) }
  }

  /** Whether the log would still have this epoch's position after a crash. Only then may it count towards the high watermark. */
  hasSynced(leaderEpoch: number): boolean {
    const log = this.#log
    return logPosition(log, this.#synced, log.persistedOffset).epoch >= leaderEpoch
  }

  /** Call when the log has every record before the epoch's start, and none of the epoch. */
  sync(leaderEpoch: number): void {
    const log = this.#log
    if (log.logEndOffset === 0 || this.#pending?.epoch === leaderEpoch || this.hasSynced(leaderEpoch)) return
    this.#write(syncedEpochAt(log, { epoch: leaderEpoch, offset: log.logEndOffset }))
  }

  /** Stores the leader's own epoch if necessary. Returns the offset that its log counts towards the high watermark. */
  syncAsLeader(leaderEpoch: number, epochStartOffset: number): number {
    const { persistedOffset, logStartOffset, logEndOffset } = this.#log
    if (persistedOffset > epochStartOffset || this.hasSynced(leaderEpoch)) return persistedOffset
    // A record of this epoch gives the log its position without a stored synced epoch.
    if (logEndOffset === epochStartOffset) this.sync(leaderEpoch)
    return unsyncedOffset(persistedOffset, logStartOffset, epochStartOffset)
  }

  /** Calls `proceed` once a truncation to `offset` can no longer lower the log's epoch. */
  prepareTruncation(offset: number, proceed: () => void): void {
    this.#write(syncedEpochBelow(this.#log, this.#synced, offset), proceed)
  }

  /** The new log may be in another log directory. */
  onLogReplaced(log: PartitionLog): void {
    const hasMoved = log.directoryPath !== this.#log.directoryPath
    const synced = this.#pending ?? this.#synced
    this.#log = log
    if (synced !== null && (hasMoved || this.#pending !== null)) this.#write(synced)
  }

  /** Syncs the log before it writes the entry. After a crash, an entry beyond the log's end would be void, and the previous one gone. */
  #write(synced: SyncedEpoch, done?: () => void): void {
    const log = this.#log
    const finish = (isStored: boolean): void => {
      if (this.#pending === synced) this.#pending = null
      if (isStored) this.#synced = synced
      if (done !== undefined) done()
      else if (isStored) this.#onStored()
    }
    this.#pending = synced
    log.whenDurable((isDurable) => {
      if (isDurable) this.#store.set(log, synced, () => finish(!log.isOffline))
      else finish(false)
    })
  }
}
