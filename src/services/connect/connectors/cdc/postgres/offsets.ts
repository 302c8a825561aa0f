/**
 * The stored offset, in Debezium's format.
 *
 * Transactions arrive in the order of their commits, so the LSNs of rows do not increase across them. The stream therefore resumes
 * after the last complete transaction, `lsn_commit`. The server sends the next one from its start, and the other fields say how much
 * of that was already delivered.
 */

import type { SourceOffset } from '../../../api/index.ts'

export type MessageType = 'BEGIN' | 'INSERT' | 'UPDATE' | 'DELETE' | 'TRUNCATE' | 'MESSAGE'

/** A place inside a transaction. */
export interface Progress {
  readonly xid: bigint | null
  readonly lsn: bigint
  readonly type: MessageType
  /** The rows so far at `lsn`, because one WAL record of a COPY holds many. */
  readonly rowCount: number
}

/** The last row of an unfinished snapshot. `key` is null if its table must be read again from the start. */
export interface SnapshotProgress {
  readonly table: string
  readonly key: Readonly<Record<string, string>> | null
}

/** The last transaction that the server has begun to send. Until there is one, it is the start of the stream, without a time. */
export interface Commit {
  /** Where its commit record starts. */
  readonly lsn: bigint
  readonly timeUs: bigint | null
}

export interface Position {
  /** The slot must not be past it. */
  readonly lsn: bigint
  /** Null if Debezium had not yet seen a commit. The stream then starts at the slot. */
  readonly commitLsn: bigint | null
  readonly lastCommit: Commit | null
  readonly progress: Progress | null
  readonly isInSnapshot: boolean
  readonly snapshot: SnapshotProgress | null
}

function integerOf(offset: SourceOffset, field: string): bigint | null {
  const value = offset[field] ?? null
  if (value === null) return null
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return BigInt(value)
  throw new Error(`The offset's ${field} must be an integer`)
}

export function parseOffset(offset: SourceOffset): Position {
  const lsn = integerOf(offset, 'lsn')
  if (lsn === null) throw new Error('The offset needs an lsn, as an integer')
  const commitLsn = integerOf(offset, 'lsn_commit')
  const lastLsn = integerOf(offset, 'last_commit_lsn')
  const xid = integerOf(offset, 'txId')
  const rowCount = Number(integerOf(offset, 'lsn_events_processed') ?? 1)
  const { messageType = 'COMMIT', snapshot, snapshot_table: table, snapshot_key: key } = offset

  const isComplete = offset.snapshot_completed === true || offset.last_snapshot_record === true
  return {
    lsn: commitLsn ?? lsn,
    commitLsn,
    lastCommit: lastLsn === null ? null : { lsn: lastLsn, timeUs: integerOf(offset, 'last_commit_usec') },
    progress:
      messageType === 'COMMIT' || xid === null
        ? null
        : { xid, lsn, type: messageType as MessageType, rowCount },
    isInSnapshot: (snapshot === true || snapshot === 'INITIAL') && !isComplete,
    snapshot: typeof table === 'string' ? { table, key: JSON.parse(String(key ?? null)) } : null,
  }
}

export function streamOffset(
  commitLsn: bigint,
  progress: Progress | null,
  last: Commit = { lsn: commitLsn, timeUs: null },
): SourceOffset {
  if (progress === null)
    return {
      lsn: commitLsn,
      lsn_proc: commitLsn,
      lsn_commit: commitLsn,
      messageType: 'COMMIT',
      last_commit_lsn: last.lsn,
      last_commit_usec: last.timeUs,
    }
  const { xid, lsn, type, rowCount } = progress
  return {
    lsn,
    lsn_proc: lsn,
    lsn_commit: commitLsn,
    messageType: type,
    txId: xid,
    lsn_events_processed: rowCount,
    last_commit_lsn: last.lsn,
    last_commit_usec: last.timeUs,
  }
}

/** `lsn` is where the stream will start. */
export function snapshotOffset(lsn: bigint, progress: SnapshotProgress | null): SourceOffset {
  return {
    lsn,
    lsn_commit: lsn,
    snapshot: 'INITIAL',
    snapshot_completed: false,
    snapshot_table: progress?.table ?? null,
    snapshot_key: progress?.key ? JSON.stringify(progress.key) : null,
  }
}

/** At one LSN, BEGIN comes first, then a logical message, whose LSN is its end, and then the rows. */
function rankOf({ type, rowCount }: Progress): number {
  if (type === 'BEGIN') return -1
  return type === 'MESSAGE' ? 0 : rowCount
}

export function isDelivered(change: Progress, delivered: Progress): boolean {
  if (change.xid !== delivered.xid) return false
  if (change.type === 'BEGIN') return true
  return change.lsn === delivered.lsn ? rankOf(change) <= rankOf(delivered) : change.lsn < delivered.lsn
}
