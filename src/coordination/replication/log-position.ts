/**
 * The position by which the copies of a log are ranked: a leader epoch, and then an offset.
 *
 * Raft ranks logs by their last entry, and can do so because a new leader writes an empty one. A leader of a Kafka partition
 * writes nothing, yet commits the records of earlier epochs:
 *
 * 1. Broker 1 appends a record in epoch 1, and crashes. Broker 2 appends another at that offset in epoch 2, and crashes.
 * 2. Broker 1 leads epoch 3, and commits its record. An older copy of broker 2's disk would now outrank it.
 *
 * So a replica stores a synced epoch, which stands in for Raft's empty entry.
 */

export interface LogPosition {
  /** -1 if unknown. */
  readonly epoch: number
  readonly offset: number
}

/** A leader epoch whose start the log has reached, at `offset`. */
export interface SyncedEpoch extends LogPosition {
  /** The epoch of the record before `offset`. It ties the entry to one history of the log. */
  readonly previousEpoch: number
}

export interface EpochLog {
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly latestLeaderEpoch: number
  leaderEpochOf(offset: number): number
}

/** A log that was emptied may know no epoch. Everything before its start was committed, so its offset decides. */
export function isAhead(one: LogPosition, other: LogPosition): boolean {
  const comparesEpochs = one.epoch !== other.epoch && one.epoch >= 0 && other.epoch >= 0
  return comparesEpochs ? one.epoch > other.epoch : one.offset > other.offset
}

/** The position of the record before `offset`. */
export function recordPosition(log: EpochLog, offset: number): LogPosition {
  return { epoch: offset > log.logStartOffset ? log.leaderEpochOf(offset - 1) : -1, offset }
}

/** The position of the log up to `endOffset`: that of its synced epoch or of its last record, whichever has the later epoch. */
export function logPosition(log: EpochLog, synced: SyncedEpoch | null, endOffset: number): LogPosition {
  const isEmpty = log.logStartOffset === log.logEndOffset
  const last = isEmpty ? { epoch: log.latestLeaderEpoch, offset: endOffset } : recordPosition(log, endOffset)
  if (synced === null || synced.epoch <= last.epoch || synced.offset > endOffset) return last

  if (synced.offset <= log.logStartOffset) return { epoch: synced.epoch, offset: log.logStartOffset }
  const matchesLog = log.leaderEpochOf(synced.offset - 1) === synced.previousEpoch
  return matchesLog ? { epoch: synced.epoch, offset: synced.offset } : last
}

export function syncedEpochAt(log: EpochLog, { epoch, offset }: LogPosition): SyncedEpoch {
  return { epoch, offset, previousEpoch: recordPosition(log, offset).epoch }
}

/** The synced epoch to store before a truncation to `offset`, which may remove the log's only records of its last epoch. */
export function syncedEpochBelow(log: EpochLog, synced: SyncedEpoch | null, offset: number): SyncedEpoch {
  const position = logPosition(log, synced, log.logEndOffset)
  return syncedEpochAt(log, { epoch: position.epoch, offset: Math.min(position.offset, offset) })
}

/**
 * The offset that a leader counts for a replica that has not synced the leader's epoch. It is below the epoch's start, so that the
 * replica neither advances the high watermark nor joins the ISR. A persisted record of the epoch lifts that limit.
 */
export function unsyncedOffset(
  persistedOffset: number,
  logStartOffset: number,
  epochStartOffset: number,
): number {
  if (persistedOffset > Math.max(epochStartOffset, logStartOffset)) return persistedOffset
  return Math.min(persistedOffset, Math.max(0, epochStartOffset - 1))
}
