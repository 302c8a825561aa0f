/**
 * Adapts the metadata log to Raft: orders appends and truncations, and reports their progress.
 *
 * A local entry is reported to Raft only after it is written, so Raft never sees an entry that a full disk
 * rolls back. Replicated entries and a leader's control batches are retried until there is space. Commands
 * fail instead. Nothing is appended during a truncation.
 */
import type { EntrySpan } from '../../../coordination/raft/message.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { baseOffset, batchSizeBytes } from '../../../protocol/records/batch.ts'
import { limits } from '../../../runtime/limits.ts'
import type { LogListener } from '../../../storage/log/log-listener.ts'
import type { PartitionLog } from '../../../storage/log/partition-log.ts'
import type { LogSlice } from '../../../storage/log/read/read-outcome.ts'
import type { QuorumWorld } from '../raft-quorum-options.ts'

export interface RaftLogListener {
  /** Everything below `endOffset` is written. */
  written(endOffset: number): void
  /** Everything below `endOffset` is durable and known to Raft. */
  persisted(endOffset: number): void
  /** A full disk rolled back the commands from this offset on. */
  rolledBack(fromOffset: number): void
  /** The log has failed permanently. */
  failed(reason: string): void
  /** The log or a snapshot is corrupt. */
  corrupted(reason: string): void
}

/** A local entry that is not written yet. `announce` runs once it is. */
interface OwnEntry {
  readonly span: EntrySpan
  readonly announce: (span: EntrySpan) => void
  /** Set for a control batch, which is appended again after a rollback. */
  readonly control: ControlEntry | null
}

interface ControlEntry {
  readonly batch: () => Buffer
  readonly epoch: number
  readonly announce: (span: EntrySpan) => void
}

interface ReplicaEntries {
  readonly batches: Buffer
  readonly endOffset: number
  readonly epoch: number
  /** The log has accepted them, though it may not have written them. */
  isQueued: boolean
}

/** `full` is temporary. `too-large` is permanent for this batch. */
export type DecisionAppend = EntrySpan | 'full' | 'too-large'

export class RaftLog implements LogListener {
  readonly #log: PartitionLog
  readonly #world: QuorumWorld
  readonly #listener: RaftLogListener
  #own: OwnEntry[] = []
  #controls: ControlEntry[] = []
  #replica: ReplicaEntries[] = []
  /** The size of unwritten replicated entries, including those that wait for a truncation. */
  #replicaBytes = 0
  /** The log end offset as Raft knows it, without unannounced local entries. */
  #knownEndOffset: number
  #isTruncating = false
  /** While this is positive, the durable offset may include entries that are being truncated. */
  #pendingTruncations = 0
  #waiting: Array<() => void> = []
  /** The log rolled back appends, and it is not yet known whether the failure is permanent. */
  #isFailing = false
  #retryIsSet = false
  #isClosed = false

  constructor(log: PartitionLog, world: QuorumWorld, listener: RaftLogListener) {
    this.#log = log
    this.#world = world
    this.#listener = listener
    this.#knownEndOffset = log.logEndOffset
    log.setListener(this)
  }

  get startOffset(): number {
    return this.#log.logStartOffset
  }

  get endOffset(): number {
    return this.#log.logEndOffset
  }

  get writtenOffset(): number {
    return this.#log.writtenOffset
  }

  get isBroken(): boolean {
    return this.#log.isOffline || this.#log.corruption !== null
  }

  /** The epoch of the entry before `offset`, or -1 if the log lacks it. */
  epochBefore(offset: number): number {
    return offset <= this.#log.logStartOffset ? -1 : this.#log.leaderEpochOf(offset - 1)
  }

  appendDecision(batch: Buffer, epoch: number, announce: (span: EntrySpan) => void): DecisionAppend {
    if (this.#isTruncating || this.#isFailing || this.#isClosed) return 'full'
    return this.#appendOwn(batch, epoch, announce, null)
  }

  /** Appends a leader's control batch. Retries until it succeeds or `discardUnannounced` is called. */
  appendControl(batch: () => Buffer, epoch: number, announce: (span: EntrySpan) => void): void {
    this.#controls.push({ batch, epoch, announce })
    this.#afterTruncation(() => this.#appendPendingControls())
  }

  /** Appends the leader's entries. They must follow the log end offset that Raft knows. */
  appendReplica(batches: Buffer, endOffset: number, epoch: number): void {
    this.#knownEndOffset = endOffset
    this.#replicaBytes += batches.length
    if (this.#replicaBytes > limits.quorumWaitingEntriesBytesMax)
      this.#listener.failed('the disk cannot keep up with the leader')
    this.#afterTruncation(() => {
      this.#replica.push({ batches, endOffset, epoch, isQueued: false })
      this.#appendPendingReplica()
    })
  }

  /** Removes everything from `offset` on. Calls `done` when that is durable. */
  truncate(offset: number, done: () => void): void {
    this.#knownEndOffset = Math.min(this.#knownEndOffset, offset)
    this.#runTruncation(
      (truncate) => {
        this.#truncatePending(offset)
        this.#log.truncateTo(offset, truncate)
      },
      () => {
        done()
        this.#reportPersisted()
      },
    )
  }

  /** Empties the log and starts it at `offset`. */
  restartAt(offset: number, done: () => void): void {
    this.#knownEndOffset = offset
    this.#runTruncation((truncate) => {
      this.#truncatePending(0)
      this.#log.truncateFullyAndStartAt(offset, truncate)
    }, done)
  }

  /** On resignation, truncates the local entries that Raft never saw, before anything else is appended. */
  discardUnannounced(): void {
    const first = this.#own[0]
    this.#own = []
    this.#controls = []
    if (first === undefined) return
    const { baseOffset } = first.span
    this.#runTruncation(
      (truncate) => this.#log.truncateTo(baseOffset, truncate),
      () => this.#reportPersisted(),
    )
  }

  /** Advances the log start offset. A snapshot must cover everything below it. */
  deleteBefore(offset: number): void {
    this.#log.deleteRecordsBefore(offset)
  }

  setHighWatermark(offset: number): void {
    this.#log.setHighWatermark(offset)
  }

  /** Whole batches from `fromOffset` to below `upperBoundOffset`, or null if the read fails. */
  read(fromOffset: number, upperBoundOffset: number, sizeBytesMax: number): Promise<LogSlice | null> {
    return new Promise((resolve) => {
      const options = { sizeBytesMax, upperBoundOffset, atLeastOneBatch: true, skipsEmptyBatches: false }
      this.#log.read(fromOffset, options, (outcome) => {
        this.#checkForCorruption()
        resolve(outcome.ok ? outcome : null)
      })
    })
  }

  /** Schedules a retry after a transient disk error. */
  retryAfterDelay(work: () => void): void {
    this.#world.clock.schedule(limits.quorumDiskRetryMs, () => {
      if (!this.#isClosed) work()
    })
  }

  /** Stops all appends and callbacks. */
  close(): void {
    this.#isClosed = true
    this.#waiting = []
  }

  onWritten(endOffset: number): void {
    if (this.#isClosed) return
    this.#setReplica(this.#replica.filter((entries) => !entries.isQueued || entries.endOffset > endOffset))
    const announced = this.#own.filter(({ span }) => span.endOffset <= endOffset)
    this.#own = this.#own.slice(announced.length)
    const last = announced.at(-1)
    if (last !== undefined) this.#knownEndOffset = Math.max(this.#knownEndOffset, last.span.endOffset)
    for (const { announce, span } of announced) announce(span)
    this.#listener.written(endOffset)
    this.#syncSoon()
  }

  /** Delays the sync so that follow-up entries share it, above all a new leader's first commands. */
  #syncSoon(): void {
    const { clock } = this.#world
    // Those are decided by the end of this turn and written by the end of the next.
    clock.endOfTurn(() => clock.endOfTurn(() => this.#log.requestDurable()))
  }

  onDurable(endOffset: number): void {
    if (this.#isClosed || this.#pendingTruncations > 0) return
    this.#listener.persisted(Math.min(endOffset, this.#knownEndOffset))
  }

  onFailed(fromOffset: number): void {
    if (this.#isClosed) return
    // A permanent failure is reported right after this call. Wait for it, because it decides the error that
    // commands get.
    this.#isFailing = true
    this.#world.clock.endOfTurn(() => {
      this.#isFailing = false
      if (this.#isClosed || this.#log.isOffline) return
      this.#onRolledBack(fromOffset)
      this.#runWaiting()
    })
  }

  #onRolledBack(fromOffset: number): void {
    const lost = this.#own.filter(({ span }) => span.baseOffset >= fromOffset)
    this.#own = this.#own.filter(({ span }) => span.baseOffset < fromOffset)
    this.#controls.unshift(...lost.flatMap(({ control }) => (control === null ? [] : [control])))
    for (const entries of this.#replica) if (entries.endOffset > fromOffset) entries.isQueued = false
    this.#retryLater()
    this.#listener.rolledBack(fromOffset)
  }

  onLogStartOffsetMoved(): void {}

  onOffline(reason: string): void {
    if (!this.#checkForCorruption() && !this.#isClosed) this.#listener.failed(reason)
  }

  reportCorruption(reason: string): void {
    if (!this.#isClosed) this.#listener.corrupted(reason)
  }

  /** Returns whether it reported a corruption. */
  #checkForCorruption(): boolean {
    const reason = corruptionOf(this.#log)
    if (reason !== null) this.reportCorruption(reason)
    return reason !== null
  }

  /** Reports the durable offset, which was suppressed during the truncation. */
  #reportPersisted(): void {
    this.onDurable(this.#log.durableOffset)
  }

  #appendOwn(
    batch: Buffer,
    epoch: number,
    announce: (span: EntrySpan) => void,
    control: ControlEntry | null,
  ): DecisionAppend {
    this.#log.assignLeaderEpoch(epoch)
    const nowMs = this.#world.clock.wallMs()
    const outcome = this.#log.append(batch, { origin: 'coordinator', leaderEpoch: epoch, nowMs })
    if (!outcome.ok) return outcome.errorCode === errorCode.MESSAGE_TOO_LARGE ? 'too-large' : 'full'
    const span = { epoch, baseOffset: outcome.baseOffset, endOffset: outcome.lastOffset + 1 }
    this.#own.push({ span, announce, control })
    return span
  }

  #appendPendingControls(): void {
    // The previous leader's entries must come first, even if they still wait for space.
    if (this.#replica.some(({ isQueued }) => !isQueued)) return
    for (let control = this.#controls.shift(); control !== undefined; control = this.#controls.shift()) {
      const appended = this.#appendOwn(control.batch(), control.epoch, control.announce, control)
      if (typeof appended !== 'string') continue
      this.#controls.unshift(control)
      this.#retryLater()
      return
    }
  }

  #appendPendingReplica(): void {
    for (const entries of this.#replica) {
      if (entries.isQueued) continue
      const outcome = this.#log.append(entries.batches, {
        origin: 'replica',
        leaderEpoch: entries.epoch,
        nowMs: this.#world.clock.wallMs(),
      })
      if (!outcome.ok) {
        this.#retryLater()
        return
      }
      if (this.#log.logEndOffset !== entries.endOffset)
        throw new Error(
          `The metadata log ends at offset ${this.#log.logEndOffset}, expected ${entries.endOffset}`,
        )
      entries.isQueued = true
    }
  }

  /** Keeps only the pending replicated entries below `offset`. */
  #truncatePending(offset: number): void {
    this.#setReplica(
      this.#replica
        .map((entries) =>
          entries.endOffset <= offset
            ? entries
            : { ...entries, batches: batchesBelow(entries.batches, offset), endOffset: offset },
        )
        .filter(({ batches }) => batches.length > 0),
    )
  }

  #setReplica(replica: ReplicaEntries[]): void {
    const sizeBytes = (all: ReplicaEntries[]): number =>
      all.reduce((sum, { batches }) => sum + batches.length, 0)
    this.#replicaBytes -= sizeBytes(this.#replica) - sizeBytes(replica)
    this.#replica = replica
  }

  #retryLater(): void {
    if (this.#retryIsSet) return
    this.#retryIsSet = true
    this.#world.clock.schedule(limits.quorumDiskRetryMs, () => {
      this.#retryIsSet = false
      if (this.#isClosed || this.isBroken) return
      this.#afterTruncation(() => {
        this.#appendPendingReplica()
        this.#appendPendingControls()
      })
    })
  }

  #runTruncation(truncate: (done: () => void) => void, done: () => void): void {
    this.#pendingTruncations++
    this.#afterTruncation(() => {
      this.#isTruncating = true
      truncate(() => {
        // The retained part is corrupt and nothing was removed. The old entries would pass for the new ones.
        if (this.#log.corruption !== null) {
          this.onOffline(this.#log.corruption.reason)
          return
        }
        this.#isTruncating = false
        this.#pendingTruncations--
        if (this.#isClosed) return
        done()
        this.#runWaiting()
      })
    })
  }

  /** Runs `work` now, or after the current truncation and the work queued behind it. */
  #afterTruncation(work: () => void): void {
    this.#waiting.push(work)
    this.#runWaiting()
  }

  #runWaiting(): void {
    while (!this.#isTruncating && !this.#isFailing && !this.#isClosed) {
      const work = this.#waiting.shift()
      if (work === undefined) return
      work()
    }
  }
}

/** Why the log is corrupt, or null. A snapshot has replaced the entries below the log start offset. */
export function corruptionOf(log: PartitionLog): string | null {
  const range = log.integrity.corruptRanges.find(({ toOffset }) => toOffset > log.logStartOffset)
  return (log.corruption ?? range)?.reason ?? null
}

/** The log's epoch spans, oldest first. Throws if an offset has no epoch. */
export function epochSpans(log: PartitionLog): EntrySpan[] {
  const spans: EntrySpan[] = []
  let offset = log.logStartOffset
  while (offset < log.logEndOffset) {
    const epoch = log.leaderEpochOf(offset)
    const { endOffset } = log.endOffsetForLeaderEpoch(epoch)
    if (epoch < 0 || endOffset <= offset)
      throw new Error(`The metadata log has no leader epoch for offset ${offset}`)
    spans.push({ epoch, baseOffset: offset, endOffset })
    offset = endOffset
  }
  return spans
}

function batchesBelow(batches: Buffer, offset: number): Buffer {
  let at = 0
  while (at < batches.length && baseOffset(batches, at) < offset) at += batchSizeBytes(batches, at)
  return batches.subarray(0, at)
}
