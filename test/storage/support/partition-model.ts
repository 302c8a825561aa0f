/**
 * A model of one partition's guarantees across appends, truncations, compactions, moves and deletions.
 *
 * It is plain data, so that it can be copied at every possible crash point. Batches that are being truncated
 * may survive or not. Rolled-back batches may reappear until a sync covers their position, because nothing
 * reported them as permanently removed.
 */
import type { Log } from '../../../src/storage/log/log.ts'
import { sequenceAfter } from '../../../src/storage/producers/producer-entry.ts'

export interface ModelBatch {
  readonly baseOffset: number
  readonly recordCount: number
  readonly leaderEpoch: number
  readonly checksum: number
  readonly key: string
  readonly kind: 'data' | 'commit' | 'abort'
  /** -1 for none. */
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly isTransactional: boolean
  readonly timestampMs: number
}

export interface ModelProducer {
  readonly epoch: number
  /** -1 when only a marker is known in this epoch. */
  readonly lastSequence: number
  /** -1 when no transaction is open. */
  readonly transactionStartOffset: number
}

interface FoundBatch {
  readonly baseOffset: number
  readonly nextOffset: number
  readonly leaderEpoch: number
  readonly checksum: number
  readonly recordCount: number
}

function endOf({ baseOffset, recordCount }: ModelBatch): number {
  return baseOffset + recordCount
}

function identityOf(batch: Pick<FoundBatch, 'baseOffset' | 'leaderEpoch' | 'checksum'>): string {
  return `${batch.baseOffset} of epoch ${batch.leaderEpoch} with checksum ${batch.checksum.toString(16)}`
}

function foundIn(bytes: Buffer): FoundBatch[] {
  const found: FoundBatch[] = []
  for (let at = 0; at < bytes.length; at += 12 + bytes.readInt32BE(at + 8)) {
    const baseOffset = Number(bytes.readBigInt64BE(at))
    found.push({
      baseOffset,
      nextOffset: baseOffset + bytes.readInt32BE(at + 23) + 1,
      leaderEpoch: bytes.readInt32BE(at + 12),
      checksum: bytes.readUInt32BE(at + 17),
      recordCount: bytes.readInt32BE(at + 57),
    })
  }
  return found
}

export class PartitionModel {
  /** The id of the topic that currently has the name, or null. */
  topicId: string | null = null
  compacts = false
  /** Includes batches below the log start offset, which still determine the producer state. */
  batches: readonly ModelBatch[] = []
  /** Batches that were rolled back or silently lost, but may still be on disk. */
  rolledBack: readonly ModelBatch[] = []
  /** Everything below was acknowledged. */
  durableOffset = 0
  /** The log start offset must be within [startMin, startMax]. */
  startMin = 0
  startMax = 0
  /** The cleaner may have compacted up to this offset. */
  committedOffset = 0
  /** The offset of a pending truncation. A sync that completes meanwhile proves nothing above it. */
  truncationOffset = Number.POSITIVE_INFINITY
  /** A full truncation is pending. */
  isRestarting = false
  /** On a full disk, the log may lose producers whose batches retention deleted. */
  mayLoseProducers = false

  copy(): PartitionModel {
    return Object.assign(new PartitionModel(), this)
  }

  /** Starts a new topic with the name, or none. */
  begin(topicId: string | null): void {
    const { compacts } = this
    Object.assign(this, new PartitionModel(), { topicId, compacts })
  }

  append(batch: ModelBatch): void {
    this.batches = [...this.batches, batch]
  }

  acknowledged(endOffset: number): void {
    this.durableOffset = Math.max(this.durableOffset, Math.min(endOffset, this.truncationOffset))
  }

  rollBack(fromOffset: number): void {
    this.rolledBack = [
      ...this.rolledBack,
      ...this.batches.filter(({ baseOffset }) => baseOffset >= fromOffset),
    ]
    this.batches = this.batches.filter(({ baseOffset }) => baseOffset < fromOffset)
  }

  /** From now on, the batch that contains `offset` and all later ones may be removed. */
  startTruncation(offset: number): void {
    const kept = this.batches.findLast((batch) => endOf(batch) <= offset)
    // If compaction on the leader left a gap, the log ends before it.
    this.truncationOffset = kept === undefined ? Math.min(offset, this.startMin) : endOf(kept)
    this.durableOffset = Math.min(this.durableOffset, this.truncationOffset)
  }

  /** The truncation completed, and its batches must not reappear. `isTruncated` is whether it removed any. */
  finishTruncation(endOffset: number, isTruncated: boolean): void {
    this.batches = this.batches.filter((batch) => endOf(batch) <= endOffset)
    if (isTruncated) this.rolledBack = []
    // The log may end below a compaction gap.
    this.durableOffset = Math.min(this.durableOffset, endOffset)
    this.startMin = Math.min(this.startMin, endOffset)
    this.startMax = Math.min(this.startMax, endOffset)
    this.truncationOffset = Number.POSITIVE_INFINITY
  }

  startRestart(offset: number): void {
    this.durableOffset = 0
    this.committedOffset = 0
    this.truncationOffset = 0
    this.isRestarting = true
    this.startMin = 0
    this.startMax = Math.max(this.startMax, offset, ...this.batches.map(endOf))
  }

  restarted(offset: number): void {
    this.batches = []
    this.rolledBack = []
    this.startMax = offset
    this.truncationOffset = Number.POSITIVE_INFINITY
    this.isRestarting = false
  }

  /** From now on, everything below `offset` may be deleted. */
  startDeletion(offset: number): void {
    this.startMax = Math.max(this.startMax, offset)
  }

  /** The first offset from `startOffset` on with a timestamp at or after `timestampMs`, or null. */
  offsetAt(timestampMs: number, startOffset: number): number | null {
    const found = this.batches.find((batch) => endOf(batch) > startOffset && batch.timestampMs >= timestampMs)
    return found === undefined ? null : Math.max(found.baseOffset, startOffset)
  }

  /** The producer state implied by the batches below `endOffset`. */
  producers(endOffset = Number.POSITIVE_INFINITY): Map<number, ModelProducer> {
    const known = new Map<number, ModelProducer>()
    for (const batch of this.batches) {
      if (batch.producerId < 0 || batch.baseOffset >= endOffset) continue
      const before = known.get(batch.producerId)
      const isSameEpoch = before?.epoch === batch.producerEpoch
      const openSince = before?.transactionStartOffset ?? -1
      known.set(
        batch.producerId,
        batch.kind === 'data'
          ? {
              epoch: batch.producerEpoch,
              lastSequence: sequenceAfter(batch.baseSequence, batch.recordCount - 1),
              transactionStartOffset: batch.isTransactional && openSince < 0 ? batch.baseOffset : openSince,
            }
          : {
              epoch: batch.producerEpoch,
              lastSequence: isSameEpoch ? before.lastSequence : -1,
              transactionStartOffset: -1,
            },
      )
    }
    return known
  }

  /**
   * Throws if a reloaded log violates the model, and otherwise adopts its content. `bytes` is the whole log
   * from its start offset.
   */
  check(log: Log, bytes: Buffer): void {
    if (log.isOffline) throw new Error('the log is offline')
    if (log.corruption !== null) throw new Error(`the log is corrupt: ${log.corruption.reason}`)
    const { logStartOffset: start, logEndOffset: end } = log
    if (end < this.durableOffset)
      throw new Error(`the log ends at ${end}, ${this.durableOffset} was acknowledged`)
    // With relaxed durability, deleted records may never have reached the disk.
    if (start < Math.min(this.startMin, end) || start > this.startMax)
      throw new Error(`the log begins at ${start}, not in ${this.startMin}…${this.startMax}`)
    const found = foundIn(bytes)
    this.#checkBatches(found, start, end)
    for (const { baseOffset, leaderEpoch } of found)
      if (baseOffset >= start && log.leaderEpochOf(baseOffset) !== leaderEpoch)
        throw new Error(
          `offset ${baseOffset} is of epoch ${leaderEpoch}, not ${log.leaderEpochOf(baseOffset)}`,
        )
    this.#settle(found, start, end)
    this.#checkProducers(log)
    this.#checkTransactions(log, found)
  }

  #checkBatches(found: readonly FoundBatch[], start: number, end: number): void {
    const appended = new Set(this.batches.map(identityOf))
    const rolledBack = new Set(this.rolledBack.map(identityOf))
    const offsets = new Map(this.batches.map((batch) => [batch.baseOffset, batch]))
    let next = start
    for (const batch of found) {
      // The cleaner rewrites batches that it empties, and markers that get a delete horizon.
      const before = offsets.get(batch.baseOffset)
      const isEmptied =
        this.compacts && (batch.recordCount === 0 || before?.kind !== 'data') && before !== undefined
      const mayBeThere = batch.baseOffset >= this.durableOffset && rolledBack.has(identityOf(batch))
      if (!isEmptied && !mayBeThere && !appended.has(identityOf(batch)))
        throw new Error(`never appended, or gone: ${identityOf(batch)}`)
      if (this.compacts ? batch.nextOffset <= next : batch.baseOffset > next || batch.nextOffset <= next)
        if (batch.nextOffset > start) throw new Error(`batch ${batch.baseOffset} follows offset ${next}`)
      next = batch.nextOffset
    }
    if (!this.compacts && next !== end && found.length > 0)
      throw new Error(`batches end at ${next}, the log at ${end}`)
    if (!this.compacts && found.length === 0 && start !== end)
      throw new Error(`nothing is there from ${start} to ${end}`)
    if (this.compacts) this.#checkCompacted(found, start)
  }

  /** The latest committed record of each key must be present. */
  #checkCompacted(found: readonly FoundBatch[], start: number): void {
    const there = new Set(
      found.filter(({ recordCount }) => recordCount > 0).map(({ baseOffset }) => baseOffset),
    )
    const latest = new Map<string, number>()
    for (const batch of this.batches)
      if (batch.kind === 'data' && this.#outcomeOf(batch) === 'commit' && there.has(batch.baseOffset))
        latest.set(batch.key, batch.baseOffset)
    for (const batch of this.batches) {
      if (batch.kind !== 'data' || batch.baseOffset < start || batch.baseOffset >= this.durableOffset)
        continue
      const isCovered = this.#outcomeOf(batch) === 'abort' || (latest.get(batch.key) ?? -1) > batch.baseOffset
      if (!isCovered && !there.has(batch.baseOffset)) throw new Error(`lost: ${identityOf(batch)}`)
    }
  }

  /** The outcome of the batch's transaction, or `commit` if it is not transactional. */
  #outcomeOf(batch: ModelBatch): 'commit' | 'abort' | 'open' {
    if (!batch.isTransactional) return 'commit'
    const marker = this.batches.find(
      (other) =>
        other.kind !== 'data' && other.producerId === batch.producerId && other.baseOffset > batch.baseOffset,
    )
    return marker === undefined || marker.kind === 'data' ? 'open' : marker.kind
  }

  #settle(found: readonly FoundBatch[], start: number, end: number): void {
    const isRestarted = this.isRestarting && found.length === 0
    if (isRestarted) {
      // The full truncation is not synced yet.
      this.rolledBack = [...this.rolledBack, ...this.batches]
      this.batches = []
    }
    // Segments with producer batches may be missing, or may remain below the log start offset.
    this.mayLoseProducers ||= this.isRestarting
    this.isRestarting = false
    this.truncationOffset = Number.POSITIVE_INFINITY
    const there = new Set(found.map(identityOf))
    const firstOffset = found[0]?.baseOffset ?? end
    const returned = this.rolledBack.filter((batch) => there.has(identityOf(batch)))
    const returnedOffsets = new Set(returned.map(({ baseOffset }) => baseOffset))
    const kept = this.batches.filter(
      (batch) =>
        endOf(batch) <= end &&
        (there.has(identityOf(batch)) ||
          (!returnedOffsets.has(batch.baseOffset) && (this.compacts || batch.baseOffset < firstOffset))),
    )
    const known = new Set(kept.map(identityOf))
    // The removal is not synced yet.
    const dropped = this.batches.filter((batch) => endOf(batch) > end)
    this.rolledBack = [...this.rolledBack, ...dropped]
    this.batches = [...kept, ...returned.filter((batch) => !known.has(identityOf(batch)))].sort(
      (a, b) => a.baseOffset - b.baseOffset,
    )
    this.startMin = Math.min(this.startMin, start)
    // A deletion that was not checkpointed may still reach the disk.
    if (!isRestarted) this.startMax = Math.max(start, Math.min(this.startMax, end))
  }

  #checkProducers(log: Log): void {
    if (this.mayLoseProducers) return
    const active = new Map(log.activeProducers().map((producer) => [Number(producer.producerId), producer]))
    for (const [producerId, { epoch, lastSequence, transactionStartOffset }] of this.producers()) {
      const known = active.get(producerId)
      const expected = `epoch ${epoch}, sequence ${lastSequence}, transaction ${transactionStartOffset}`
      const is =
        known === undefined
          ? 'forgotten'
          : `epoch ${known.producerEpoch}, sequence ${known.lastSequence}, transaction ${known.currentTransactionStartOffset}`
      if (is !== expected) throw new Error(`producer ${producerId}: ${is}, not ${expected}`)
    }
    // The log may keep an empty entry for a producer whose first batch was rolled back.
    for (const [producerId, { lastSequence }] of active)
      if (lastSequence >= 0 && !this.producers().has(producerId))
        throw new Error(`unexpected producer ${producerId}`)
  }

  /** Reads as a read_committed consumer. */
  #checkTransactions(log: Log, found: readonly FoundBatch[]): void {
    const there = new Set(
      found.filter(({ recordCount }) => recordCount > 0).map(({ baseOffset }) => baseOffset),
    )
    log.setHighWatermark(log.logEndOffset)
    const open = [...this.producers().values()].flatMap(({ transactionStartOffset: offset }) =>
      offset < 0 ? [] : [offset],
    )
    const stableOffset = Math.max(log.logStartOffset, Math.min(log.logEndOffset, ...open))
    if (log.lastStableOffset !== stableOffset && !this.mayLoseProducers)
      throw new Error(`the last stable offset is ${log.lastStableOffset}, not ${stableOffset}`)
    const aborted = log
      .abortedTransactions(log.logStartOffset, stableOffset)
      .sort((a, b) => a.firstOffset - b.firstOffset)
    const hidden = new Set<number>()
    for (const batch of this.batches) {
      if (batch.baseOffset < log.logStartOffset || batch.baseOffset >= stableOffset) continue
      while ((aborted[0]?.firstOffset ?? Number.POSITIVE_INFINITY) < endOf(batch))
        hidden.add(Number(aborted.shift()?.producerId))
      if (batch.kind === 'abort') hidden.delete(batch.producerId)
      if (batch.kind !== 'data' || !batch.isTransactional || !there.has(batch.baseOffset)) continue
      const isAborted = this.#outcomeOf(batch) === 'abort'
      if (hidden.has(batch.producerId) !== isAborted)
        throw new Error(
          `offset ${batch.baseOffset} is ${isAborted ? 'aborted, and read' : 'committed, and hidden'}`,
        )
    }
  }
}
