/**
 * The idempotent and transactional producers of one log, and its first unstable offset (KIP-98, KIP-360,
 * KIP-890).
 *
 * It classifies a batch as new, duplicate or out of order. Every change can be undone in reverse order,
 * because a write may fail and a leader change may truncate uncommitted batches. It does no I/O.
 */

import { errorCode } from '../../protocol/errors.ts'
import { limits } from '../../runtime/limits.ts'
import {
  duplicateOf,
  entryBeforeFirstBatch,
  lastSequenceOf,
  type ProducerBatch,
  type ProducerEntry,
  type RecentBatch,
  type TransactionMarker,
  withBatch,
  withMarker,
} from './producer-entry.ts'

export type ProducerCheck =
  | { readonly kind: 'append' }
  | { readonly kind: 'duplicate'; readonly original: RecentBatch }
  | { readonly kind: 'reject'; readonly errorCode: number; readonly message: string }

/** A transaction whose marker is in the log. */
export interface CompletedTransaction {
  readonly producerId: bigint
  readonly firstOffset: number
  /** The marker's offset. */
  readonly lastOffset: number
  readonly isAbort: boolean
  /**
   * The last stable offset right after the marker, ignoring unreplicated markers. The transaction index
   * stores it.
   */
  readonly lastStableOffset: number
}

/** The undo record of one `applyBatch` or `applyMarker`. */
export interface ProducerChange {
  /** The base offset of the batch. */
  readonly offset: number
  readonly producerId: bigint
  readonly before: ProducerEntry | undefined
  readonly completed: CompletedTransaction | null
}

const APPEND: ProducerCheck = { kind: 'append' }

function reject(errorCode: number, message: string): ProducerCheck {
  return { kind: 'reject', errorCode, message }
}

/** The timestamp of the producer's last batch, capped at the time when this node applied that batch. */
function recordedTimeOf({ lastTimestampMs, batches }: ProducerEntry): number {
  return Math.min(lastTimestampMs, batches.at(-1)?.timestampMs ?? lastTimestampMs)
}

export interface ProducerListener {
  /** The state has one more entry. The listener may call `forget`. */
  onAdded(state: ProducerState): void
}

export class ProducerState {
  /** The number of forgotten producers that a replay from the last snapshot would bring back. */
  forgottenSinceSnapshot = 0
  readonly #listener: ProducerListener
  /** In the order of the producers' last batches. */
  readonly #entries = new Map<bigint, ProducerEntry>()
  #newestProducerId = -1n
  /** This node has read the batches below this offset from a log. It has not seen them being produced. */
  #historyEndOffset = 0
  /** The latest record time below `#historyEndOffset`, and the time at which this node read the last of those batches. */
  #historyEndMs = 0
  #historyReadMs = 0
  /** The producer of each open transaction by first offset, oldest first. */
  #ongoingTransactions = new Map<number, bigint>()
  /** Completed transactions whose marker is not yet written, or not yet below the high watermark, in marker order. */
  readonly #unreplicated = new Set<CompletedTransaction>()
  /** All changes from `#undoableFrom` on, oldest first. */
  #changes: ProducerChange[] = []
  #undoableFrom = 0

  constructor(listener: ProducerListener) {
    this.#listener = listener
  }

  get size(): number {
    return this.#entries.size
  }

  entry(producerId: bigint): ProducerEntry | undefined {
    return this.#entries.get(producerId)
  }

  entries(): IterableIterator<ProducerEntry> {
    return this.#entries.values()
  }

  /** The producers with an open transaction, oldest first. */
  openEntries(): ProducerEntry[] {
    return [...this.#ongoingTransactions.values()].flatMap(
      (producerId) => this.#entries.get(producerId) ?? [],
    )
  }

  /** The first offset of the earliest open or unreplicated transaction, or null. */
  get firstUnstableOffset(): number | null {
    let first: number | null = null
    for (const offset of this.#ongoingTransactions.keys()) {
      first = offset
      break
    }
    for (const completed of this.#unreplicated) {
      if (first === null || completed.firstOffset < first) first = completed.firstOffset
    }
    return first
  }

  hasOpenTransaction(producerId: bigint, producerEpoch: number): boolean {
    const entry = this.#entries.get(producerId)
    return entry !== undefined && entry.transactionStartOffset >= 0 && entry.producerEpoch === producerEpoch
  }

  /** Checks a client's batch without changing any state. `reusesSequence` skips the sequence checks within the current epoch. */
  checkBatch(batch: ProducerBatch, reusesSequence = false): ProducerCheck {
    const entry = this.#entries.get(batch.producerId)
    if (entry === undefined) return APPEND
    if (reusesSequence && batch.producerEpoch === entry.producerEpoch)
      return this.#checkTransaction(batch, entry)
    const original = duplicateOf(entry, batch)
    if (original !== null) return { kind: 'duplicate', original }

    if (batch.producerEpoch < entry.producerEpoch) {
      return reject(
        errorCode.INVALID_PRODUCER_EPOCH,
        `Epoch of producer ${batch.producerId} is ${batch.producerEpoch}, which is smaller than the last seen epoch ${entry.producerEpoch}`,
      )
    }
    if (batch.producerEpoch > entry.producerEpoch) {
      return batch.baseSequence === 0
        ? this.#checkTransaction(batch, entry)
        : reject(
            errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
            `Invalid sequence number for new epoch of producer ${batch.producerId}: ${batch.producerEpoch} (request epoch), ${batch.baseSequence} (seq. number), ${entry.producerEpoch} (current producer epoch)`,
          )
    }

    const lastSequence = lastSequenceOf(entry)
    const expected = lastSequence === 0x7fffffff ? 0 : lastSequence + 1
    if (batch.baseSequence === expected) return this.#checkTransaction(batch, entry)
    return reject(
      errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
      `Out of order sequence number for producer ${batch.producerId}: ${batch.baseSequence} (incoming seq. number), ${lastSequence} (current end sequence number)`,
    )
  }

  #checkTransaction(batch: ProducerBatch, entry: ProducerEntry): ProducerCheck {
    if (batch.isTransactional || entry.transactionStartOffset < 0) return APPEND
    return reject(
      errorCode.INVALID_TXN_STATE,
      `Expected transactional write from producer ${batch.producerId} while its transaction is open`,
    )
  }

  /** Checks a coordinator's marker without changing any state. */
  checkMarker(marker: TransactionMarker, transactionVersion: number): ProducerCheck {
    const entry = this.#entries.get(marker.producerId)
    if (entry === undefined) return APPEND
    // From transaction version 2, a marker has a higher epoch than the transaction that it ends. A marker at the open
    // transaction's epoch is thus a retry for the previous transaction, and must not end this one.
    const fenced =
      transactionVersion >= 2 && entry.transactionStartOffset >= 0
        ? marker.producerEpoch <= entry.producerEpoch
        : marker.producerEpoch < entry.producerEpoch
    if (fenced) {
      return reject(
        errorCode.INVALID_PRODUCER_EPOCH,
        `Epoch of producer ${marker.producerId} in the marker is ${marker.producerEpoch}, the last seen epoch ${entry.producerEpoch}`,
      )
    }

    if (marker.coordinatorEpoch < entry.coordinatorEpoch) {
      return reject(
        errorCode.TRANSACTION_COORDINATOR_FENCED,
        `Invalid coordinator epoch for producer ${marker.producerId}: ${marker.coordinatorEpoch} (zombie), ${entry.coordinatorEpoch} (current)`,
      )
    }
    return APPEND
  }

  /** `readMs` is when this node read the batch from a log, if it may have been produced long before. */
  applyBatch(
    batch: ProducerBatch,
    baseOffset: number,
    nowMs: number,
    readMs: number | null = null,
  ): ProducerChange {
    const before = this.#entries.get(batch.producerId)
    const after = withBatch(before, batch, baseOffset, nowMs)
    if (readMs !== null) this.#onHistory(after, baseOffset + batch.lastOffsetDelta + 1, readMs)
    else this.#historyEndOffset = Math.min(this.#historyEndOffset, baseOffset)
    this.#setNewest(after)
    const opened = after.transactionStartOffset
    if (opened >= 0 && opened !== before?.transactionStartOffset)
      this.#ongoingTransactions.set(opened, batch.producerId)
    return this.#recordChange({ offset: baseOffset, producerId: batch.producerId, before, completed: null })
  }

  /** The returned change includes the transaction that the marker completed, if one was open. */
  applyMarker(marker: TransactionMarker, offset: number): ProducerChange {
    const before = this.#entries.get(marker.producerId)
    this.#setNewest(withMarker(before, marker))

    const firstOffset = before?.transactionStartOffset ?? -1
    let completed: CompletedTransaction | null = null
    if (firstOffset >= 0) {
      this.#ongoingTransactions.delete(firstOffset)
      const [nextOpen] = this.#ongoingTransactions.keys()
      completed = {
        producerId: marker.producerId,
        firstOffset,
        lastOffset: offset,
        isAbort: marker.isAbort,
        lastStableOffset: nextOpen ?? offset + 1,
      }
      this.#unreplicated.add(completed)
    }
    return this.#recordChange({ offset, producerId: marker.producerId, before, completed })
  }

  #onHistory(entry: ProducerEntry, endOffset: number, nowMs: number): void {
    this.#historyEndOffset = endOffset
    this.#historyEndMs = Math.max(this.#historyEndMs, Math.min(nowMs, recordedTimeOf(entry)))
    this.#historyReadMs = nowMs
  }

  #setNewest(entry: ProducerEntry): void {
    const { size } = this.#entries
    if (entry.producerId !== this.#newestProducerId) this.#entries.delete(entry.producerId)
    this.#newestProducerId = entry.producerId
    this.#entries.set(entry.producerId, entry)
    if (this.#entries.size > size) this.#listener.onAdded(this)
  }

  #recordChange(change: ProducerChange): ProducerChange {
    this.#changes.push(change)
    if (this.#changes.length > limits.producerChangesPerLogMax) this.#dropChangesBefore(change.offset)
    return change
  }

  /** Drops the undo records of the batches below `offset`. */
  #dropChangesBefore(offset: number): void {
    const kept = this.#changes.findIndex((change) => change.offset >= offset)
    if (kept === 0) return
    this.#changes = kept < 0 ? [] : this.#changes.slice(kept)
    this.#undoableFrom = offset
  }

  /** Changes must be undone newest first. */
  undo(change: ProducerChange): void {
    if (this.#changes.at(-1) === change) this.#changes.pop()
    const after = this.#entries.get(change.producerId)
    const opened = after?.transactionStartOffset ?? -1
    const openBefore = change.before?.transactionStartOffset ?? -1
    if (opened >= 0 && opened !== openBefore) this.#ongoingTransactions.delete(opened)
    const before = change.before ?? (after === undefined ? null : entryBeforeFirstBatch(after))
    if (before === null) this.#entries.delete(change.producerId)
    else this.#entries.set(change.producerId, before)

    if (change.completed === null) return
    this.#unreplicated.delete(change.completed)
    this.#ongoingTransactions.set(change.completed.firstOffset, change.producerId)
    this.#ongoingTransactions = new Map([...this.#ongoingTransactions].sort(([a], [b]) => a - b))
  }

  /**
   * Undoes the batches at and above `offset`. Returns false, changing nothing, if their undo records are
   * gone. Undo records are kept for uncommitted batches, up to `producerChangesPerLogMax`.
   */
  truncateTo(offset: number): boolean {
    if (offset < this.#undoableFrom) return false
    for (const change of this.#changes.toReversed()) {
      if (change.offset < offset) break
      this.undo(change)
    }
    return true
  }

  /** The batches below `offset` are written and replicated, so they need no undo, and their markers take effect. */
  stabilizeBelow(offset: number): void {
    if (this.#changes.length > 0) this.#dropChangesBefore(offset)
    if (this.#unreplicated.size === 0) return
    for (const completed of this.#unreplicated) {
      if (completed.lastOffset >= offset) break
      this.#unreplicated.delete(completed)
    }
  }

  /** Removes up to `countMax` producers that have been idle for `expirationMs` and have no open transaction. */
  expire(nowMs: number, expirationMs: number, countMax: number): number {
    let expired = 0
    for (const entry of this.#entries.values()) {
      if (entry.transactionStartOffset >= 0 || nowMs - entry.lastTimestampMs < expirationMs) continue
      this.#entries.delete(entry.producerId)
      if (++expired === countMax) break
    }
    return expired
  }

  /**
   * Removes up to `countMax` producers that last wrote before `beforeMs` and have no open transaction, longest idle first.
   * Returns their number.
   */
  forget(countMax: number, beforeMs: number): number {
    let count = 0
    for (const entry of this.#entries.values()) {
      if (entry.transactionStartOffset >= 0) continue
      // All later producers wrote after this one, whatever the timestamps of their records say.
      if (count >= countMax || this.#lastWriteMs(entry) >= beforeMs) break
      this.#entries.delete(entry.producerId)
      count++
    }
    this.forgottenSinceSnapshot += count
    return count
  }

  /**
   * After a replay or a follower's catch-up, only record timestamps show when a producer wrote. The newest records count as just
   * written, because a producer could not retry while the node was down, and its clock may be behind.
   */
  #lastWriteMs(entry: ProducerEntry): number {
    const lastOffset = entry.batches.at(-1)?.lastOffset ?? Number.POSITIVE_INFINITY
    if (lastOffset >= this.#historyEndOffset) return entry.lastTimestampMs
    return this.#historyReadMs - Math.max(0, this.#historyEndMs - recordedTimeOf(entry))
  }

  /** Replaces the state with a snapshot taken at `offset`. */
  restore(entries: Iterable<ProducerEntry>, offset: number, nowMs: number): void {
    this.clear()
    this.#undoableFrom = offset
    for (const entry of entries) {
      this.#onHistory(entry, offset, nowMs)
      this.#setNewest(entry)
    }
    const open = [...this.#entries.values()].filter((entry) => entry.transactionStartOffset >= 0)
    open.sort((a, b) => a.transactionStartOffset - b.transactionStartOffset)
    for (const entry of open) this.#ongoingTransactions.set(entry.transactionStartOffset, entry.producerId)
  }

  /** The entries as they were before `changes` (oldest first). */
  entriesBefore(changes: readonly ProducerChange[]): ProducerEntry[] {
    // Keyed by entry object, because hashing every producer id would take longer than encoding the snapshot.
    const before = new Map<ProducerEntry | undefined, ProducerEntry | undefined>()
    for (const change of changes.toReversed()) before.set(this.#entries.get(change.producerId), change.before)
    const entries: ProducerEntry[] = []
    for (const entry of this.#entries.values()) {
      const past = before.has(entry) ? before.get(entry) : entry
      if (past !== undefined) entries.push(past)
    }
    return entries
  }

  clear(): void {
    this.#entries.clear()
    this.#ongoingTransactions.clear()
    this.#unreplicated.clear()
    this.#changes = []
    this.#undoableFrom = 0
    this.#historyEndOffset = 0
    this.#historyEndMs = 0
  }
}
