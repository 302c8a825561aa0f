/**
 * Assigns offsets to validated batches, patches their headers in place and queues them for writing.
 *
 * It checks duplicates, sequences and transactions against the producer state, and decides when to roll.
 * Apart from loading metadata of the active segment after a restart, it does no I/O.
 */

import { assert } from '../../../common/assert.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { setBaseOffset, setLeaderEpoch, setLogAppendTime } from '../../../protocol/records/batch.ts'
import type { DiskError } from '../../../runtime/disk.ts'
import { limits } from '../../../runtime/limits.ts'
import { isTransient, toDiskError } from '../../disk-errors.ts'
import type { TransactionMarker } from '../../producers/producer-entry.ts'
import type { ProducerChange } from '../../producers/producer-state.ts'
import { readTransactionMarker } from '../../producers/transaction-marker.ts'
import type { TransactionVerifications } from '../../producers/transaction-verification.ts'
import { type BatchInfo, nextOffsetOf } from '../../segment/batch-info.ts'
import { verifiedMaxTimestampMs } from '../../segment/index-repair.ts'
import { RELATIVE_OFFSET_MAX } from '../../segment/offset-index.ts'
import { Segment } from '../../segment/segment.ts'
import { assertOffset, type LogState } from '../log-state.ts'
import type { InspectedBatches } from './append-outcome.ts'
import {
  type AppendFailure,
  type AppendOptions,
  type AppendOutcome,
  type AppendSuccess,
  appendFailure,
} from './append-outcome.ts'
import { validateBlocking } from './append-validation.ts'
import { validateReplicaBatches } from './header-validation.ts'
import type { LogWriter } from './log-writer.ts'

export interface RollListener {
  /**
   * The log rolled from `sealed` to a new segment at `baseOffset`. `changes` are the producer changes already
   * applied by the append that caused the roll.
   */
  onRolled(sealed: Segment, baseOffset: number, changes: readonly ProducerChange[]): void
}

export class LogAppender {
  readonly #state: LogState
  readonly #writer: LogWriter
  readonly #verifications: TransactionVerifications
  readonly #rollListener: RollListener

  constructor(
    state: LogState,
    writer: LogWriter,
    verifications: TransactionVerifications,
    rollListener: RollListener,
  ) {
    this.#state = state
    this.#writer = writer
    this.#verifications = verifications
    this.#rollListener = rollListener
  }

  append(records: Buffer, options: AppendOptions): AppendOutcome {
    if (this.#writer.queuedBytes + records.length > limits.pendingAppendBytesPerLogMax) {
      return appendFailure(
        errorCode.REQUEST_TIMED_OUT,
        'too many appends to this log are waiting for the disk',
      )
    }
    const refusal = this.#state.environment.volume.admit(this.#state.topic, options.origin, records)
    if (refusal !== null) return appendFailure(errorCode.KAFKA_STORAGE_ERROR, refusal)
    return options.origin === 'replica'
      ? this.#appendAsFollower(records, options)
      : this.#appendAsLeader(records, options)
  }

  #appendAsLeader(received: Buffer, options: AppendOptions): AppendOutcome {
    const inspected = options.validated ?? validateBlocking(received, options, this.#state.config)
    if (!inspected.ok) return inspected
    const { records } = inspected
    const changes: ProducerChange[] = []
    let offset = this.#state.logEndOffset
    for (const batch of inspected.batches) {
      const result = this.#applyToProducers(records, batch, offset, options, changes)
      if (result !== null) {
        for (const change of changes.reverse()) this.#state.producers.undo(change)
        return result.ok && inspected.batches.length > 1
          ? this.#resolveDuplicates(inspected.batches, result)
          : result
      }
      batch.baseOffset = offset
      offset = nextOffsetOf(batch)
    }

    const usesLogAppendTime = this.#state.config.timestampType === 'LogAppendTime'
    for (const batch of inspected.batches) {
      setBaseOffset(records, batch.position, batch.baseOffset)
      setLeaderEpoch(records, batch.position, options.leaderEpoch)
      batch.leaderEpoch = options.leaderEpoch
      if (usesLogAppendTime && !batch.isControl) {
        setLogAppendTime(records, batch.position, options.nowMs)
        batch.maxTimestampMs = options.nowMs
      }
    }
    return this.#enqueue(received, inspected, options, changes, usesLogAppendTime ? options.nowMs : -1)
  }

  /**
   * An append of several batches contains a duplicate. It succeeds only if all of its batches are duplicates.
   */
  #resolveDuplicates(batches: readonly BatchInfo[], found: AppendSuccess): AppendOutcome {
    let { baseOffset, lastOffset } = found
    for (const batch of batches) {
      const result = this.#state.producers.checkBatch(batch)
      if (!batch.hasProducer || result.kind !== 'duplicate')
        return appendFailure(errorCode.INVALID_RECORD, 'only some of the record batches are duplicates')
      lastOffset = Math.max(lastOffset, result.original.lastOffset)
      baseOffset = Math.min(baseOffset, result.original.lastOffset - result.original.offsetDelta)
    }
    return { ...found, baseOffset, lastOffset }
  }

  /**
   * Checks a batch against the producer state and applies it. Returns null, or the outcome that ends the
   * append.
   */
  #applyToProducers(
    records: Buffer,
    batch: BatchInfo,
    offset: number,
    options: AppendOptions,
    changes: ProducerChange[],
  ): AppendOutcome | null {
    if (!batch.hasProducer) return null
    const { producers } = this.#state
    if (batch.isControl) {
      const marker = readTransactionMarker(records, batch.position)
      if (marker === null) return null
      const result = producers.checkMarker(marker, options.transactionVersion ?? 0)
      if (result.kind === 'reject') return appendFailure(result.errorCode, result.message)
      changes.push(this.#applyMarker(marker, offset))
      this.#verifications.onMarker(marker, options.transactionVersion ?? 0)
      return null
    }

    if (options.origin === 'client') {
      const result = producers.checkBatch(batch, options.reusesSequence)
      if (result.kind === 'reject') return appendFailure(result.errorCode, result.message)
      if (result.kind === 'duplicate') {
        const { original } = result
        return {
          ok: true,
          baseOffset: original.lastOffset - original.offsetDelta,
          lastOffset: original.lastOffset,
          logAppendTimeMs: this.#state.config.timestampType === 'LogAppendTime' ? original.timestampMs : -1,
          logStartOffset: this.#state.logStartOffset,
          duplicate: true,
          recordCount: batch.recordCount,
          sizeBytes: batch.sizeBytes,
        }
      }
    }

    const unverified = this.#verify(batch, options)
    if (unverified !== null) return unverified
    changes.push(producers.applyBatch(batch, offset, options.nowMs))
    return null
  }

  #applyMarker(marker: TransactionMarker, offset: number): ProducerChange {
    const { producers, environment } = this.#state
    if (marker.isAbort) this.#verifications.onAbort(marker.producerId, environment.clock.monotonicMs())
    return producers.applyMarker(marker, offset)
  }

  /** The first batch of a transaction requires the coordinator to have verified the partition (KIP-890). */
  #verify(batch: BatchInfo, options: AppendOptions): AppendFailure | null {
    if (!batch.isTransactional) return null
    const entry = this.#state.producers.entry(batch.producerId)
    // A coordinator's batches have no sequence, so `checkBatch` has not seen them.
    if (entry !== undefined && batch.producerEpoch < entry.producerEpoch)
      return appendFailure(errorCode.INVALID_PRODUCER_EPOCH, `Producer ${batch.producerId} has been fenced`)
    if (
      options.arrivedMs !== undefined &&
      this.#verifications.hasAbortedSince(batch.producerId, options.arrivedMs)
    )
      return appendFailure(
        errorCode.INVALID_TXN_STATE,
        'The transaction was aborted while the batch was waiting',
      )

    if (!this.#state.config.verifiesTransactions) return null
    if (options.origin === 'coordinator' && options.verificationGuard === undefined) return null
    if (this.#state.producers.hasOpenTransaction(batch.producerId, batch.producerEpoch)) return null
    const fault = this.#verifications.check(batch, options.verificationGuard ?? null, entry !== undefined)
    if (fault !== null) return appendFailure(fault.errorCode, fault.message)
    this.#verifications.end(batch.producerId)
    return null
  }

  #appendAsFollower(records: Buffer, options: AppendOptions): AppendOutcome {
    const inspected = validateReplicaBatches(records, this.#state.logEndOffset, options.leaderEpoch)
    if (!inspected.ok) return inspected
    if (inspected.batches.length === 0) return this.#nothingAppended()
    const { producers } = this.#state
    const { nowMs, leaderHighWatermark = Number.POSITIVE_INFINITY } = options
    const changes: ProducerChange[] = []
    for (const batch of inspected.batches) {
      if (!batch.hasProducer) continue
      const marker = batch.isControl ? readTransactionMarker(records, batch.position) : null
      const readMs = batch.baseOffset < leaderHighWatermark ? nowMs : null
      if (marker !== null) changes.push(this.#applyMarker(marker, batch.baseOffset))
      else if (!batch.isControl) changes.push(producers.applyBatch(batch, batch.baseOffset, nowMs, readMs))
    }
    return this.#enqueue(records, inspected, options, changes, -1)
  }

  #nothingAppended(): AppendOutcome {
    return {
      ok: true,
      baseOffset: this.#state.logEndOffset,
      lastOffset: this.#state.logEndOffset - 1,
      logAppendTimeMs: -1,
      logStartOffset: this.#state.logStartOffset,
      duplicate: false,
      recordCount: 0,
      sizeBytes: 0,
    }
  }

  #enqueue(
    received: Buffer,
    inspected: InspectedBatches,
    options: AppendOptions,
    changes: readonly ProducerChange[],
    logAppendTimeMs: number,
  ): AppendOutcome {
    const state = this.#state
    const { records, batches, sizeBytes } = inspected
    const first = batches[0]
    const last = batches.at(-1)
    if (first === undefined || last === undefined) throw new Error('an append without a batch')
    const endOffset = nextOffsetOf(last)
    assertOffset(endOffset)
    assert(
      first.baseOffset >= state.logEndOffset && endOffset > first.baseOffset,
      'offsets only rise within a log',
    )

    let segment: Segment
    try {
      segment = this.#segmentFor(inspected, first, endOffset - 1, options, changes)
    } catch (error) {
      return this.#onRollFailed(toDiskError(error), changes)
    }

    let recordCount = 0
    for (const batch of batches) {
      recordCount += batch.recordCount
      // The cache may hold a higher epoch in which this node was leader but wrote nothing. `assign` removes
      // it.
      if (batch.leaderEpoch !== state.epochs.latestEpoch)
        state.epochs.assign(batch.leaderEpoch, batch.baseOffset)
    }

    const position = segment.sizeBytes
    segment.sizeBytes += sizeBytes
    const endOffsetBefore = state.logEndOffset
    state.logEndOffset = endOffset
    state.arrivals.truncateTo(endOffsetBefore)
    if (options.arrivals !== undefined) state.arrivals.inherit(options.arrivals, endOffset)
    if (state.arrivals.endOffset < endOffset)
      state.arrivals.add(endOffset, options.nowMs, position === 0, state.config.deliveryDelayMs)
    this.#writer.enqueue({
      segment,
      position,
      bytes: sizeBytes === records.length ? records : records.subarray(0, sizeBytes),
      batches,
      endOffsetBefore,
      baseOffset: first.baseOffset,
      endOffset,
      producerChanges: changes,
      released: records === received ? options.released : undefined,
      memory: records === received ? options.memory : undefined,
    })

    if (records !== received) options.released?.()
    return {
      ok: true,
      baseOffset: first.baseOffset,
      lastOffset: endOffset - 1,
      logAppendTimeMs,
      logStartOffset: state.logStartOffset,
      duplicate: false,
      recordCount,
      sizeBytes,
    }
  }

  /** Reverts the producer changes, so that a retry is not mistaken for a duplicate. */
  #onRollFailed(error: DiskError, changes: readonly ProducerChange[]): AppendFailure {
    for (const change of changes.toReversed()) this.#state.producers.undo(change)
    if (!isTransient(error)) this.#state.environment.directoryFailed(error)
    return appendFailure(errorCode.KAFKA_STORAGE_ERROR, error.message)
  }

  /** Returns the segment for this append, rolling first if necessary. Throws `DiskError`. */
  #segmentFor(
    { sizeBytes }: InspectedBatches,
    first: BatchInfo,
    lastOffset: number,
    { nowMs, arrivals }: AppendOptions,
    changes: readonly ProducerChange[],
  ): Segment {
    const { segments, config, logEndOffset, environment } = this.#state
    const { active } = segments
    // Verify the time index before appending to it. New entries would hide a corrupt last entry, and the segment's max
    // timestamp would be lost.
    if (!active.isTimeIndexVerified) verifiedMaxTimestampMs(this.#state, active)
    const arrivedMs = arrivals?.find(({ endOffset }) => endOffset > first.baseOffset)?.timeMs ?? nowMs
    const isFull =
      active.sizeBytes > Math.min(config.segmentBytes, environment.volume.segmentBytesMax) - sizeBytes ||
      active.isIndexFull(config.segmentIndexBytes) ||
      this.#exceedsRollTime(active, first.maxTimestampMs, arrivedMs)

    // Roll at the log end offset even if compaction on the leader left a gap, because recovery truncates a
    // log at a gap between segments. The exception is a gap too large for the index.
    if (lastOffset - logEndOffset > RELATIVE_OFFSET_MAX) this.roll(first.baseOffset, nowMs, changes)
    else if (!active.fitsOffset(lastOffset) || (active.sizeBytes > 0 && isFull))
      this.roll(logEndOffset, nowMs, changes)
    return segments.active
  }

  #exceedsRollTime(active: Segment, timestampMs: number, arrivedMs: number): boolean {
    const { config, arrivals } = this.#state
    const { compacts, maxCompactionLagMs, segmentMs, retentionBasis } = config
    // The active segment is never compacted, so it must roll within the maximum compaction lag.
    const ageMsMax = compacts ? Math.min(segmentMs, maxCompactionLagMs) : segmentMs
    const rollMs = ageMsMax - this.#jitterMs(active, ageMsMax)
    const firstTimestampMs = active.firstTimestampMs
    if (firstTimestampMs >= 0 && timestampMs - firstTimestampMs > rollMs) return true
    // Each arrival postpones the segment's expiry, so it must roll even if the timestamps do not advance.
    return (
      retentionBasis === 'arrival' && arrivedMs - (arrivals.timeOf(active.baseOffset) ?? arrivedMs) > rollMs
    )
  }

  /** Spreads the rolls of many partitions. The jitter is fixed per segment and always below `ageMsMax`. */
  #jitterMs(active: Segment, ageMsMax: number): number {
    const jitterMax = Math.min(this.#state.config.segmentJitterMs, ageMsMax)
    if (jitterMax <= 0) return 0
    let hash = active.baseOffset % 65_521
    for (const character of `${this.#state.topic}-${this.#state.partition}`) {
      hash = (hash * 31 + (character.codePointAt(0) ?? 0)) % 65_521
    }
    return Math.floor((hash / 65_521) * jitterMax)
  }

  roll(baseOffset: number, nowMs: number, changes: readonly ProducerChange[]): void {
    const { segments, environment, dir } = this.#state
    const sealed = segments.active
    segments.add(Segment.fresh(environment.files, dir, baseOffset, nowMs))
    this.#rollListener.onRolled(sealed, baseOffset, changes)
  }
}
