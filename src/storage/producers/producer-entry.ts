/**
 * The state of one idempotent producer in a log: its epoch, its last five batches and its open transaction.
 *
 * Entries are immutable, so that a failed write can restore the previous one. Sequence numbers wrap to 0
 * after 2^31 - 1.
 */

/** As in Kafka, a retry of any of the last five batches is detected as a duplicate. */
export const RECENT_BATCHES_MAX = 5

const SEQUENCE_MAX = 0x7fffffff

/** An appended batch. Its first sequence and first offset follow from `offsetDelta`. */
export interface RecentBatch {
  readonly lastSequence: number
  readonly lastOffset: number
  readonly offsetDelta: number
  readonly timestampMs: number
}

export interface ProducerEntry {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** The coordinator epoch in the producer's last marker, or -1. */
  readonly coordinatorEpoch: number
  /** When the producer last wrote, by the broker's clock. Record timestamps may be arbitrarily old. */
  readonly lastTimestampMs: number
  /** -1 when no transaction is open. */
  readonly transactionStartOffset: number
  /** Oldest first, all of the current epoch. */
  readonly batches: readonly RecentBatch[]
}

/** The header fields of a batch that concern its producer. */
export interface ProducerBatch {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly lastOffsetDelta: number
  readonly maxTimestampMs: number
  readonly isTransactional: boolean
}

/** The marker that ends a transaction. */
export interface TransactionMarker {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly isAbort: boolean
  readonly timestampMs: number
}

/** An active producer, for DescribeProducers. */
export interface ProducerDescription {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** -1 when only a marker is known. */
  readonly lastSequence: number
  readonly lastTimestampMs: number
  readonly coordinatorEpoch: number
  /** The first offset of the open transaction, or -1. */
  readonly currentTransactionStartOffset: number
}

export function sequenceAfter(sequence: number, delta: number): number {
  return sequence > SEQUENCE_MAX - delta ? delta - (SEQUENCE_MAX - sequence) - 1 : sequence + delta
}

export function sequenceBefore(sequence: number, delta: number): number {
  return sequence < delta ? SEQUENCE_MAX - (delta - sequence) + 1 : sequence - delta
}

/** Returns -1 if the entry has no batch. */
export function lastSequenceOf(entry: ProducerEntry): number {
  return entry.batches.at(-1)?.lastSequence ?? -1
}

export function describeProducer(entry: ProducerEntry): ProducerDescription {
  return {
    producerId: entry.producerId,
    producerEpoch: entry.producerEpoch,
    lastSequence: lastSequenceOf(entry),
    lastTimestampMs: entry.lastTimestampMs,
    coordinatorEpoch: entry.coordinatorEpoch,
    currentTransactionStartOffset: entry.transactionStartOffset,
  }
}

/** Returns the recent batch that `batch` duplicates, or null. */
export function duplicateOf(entry: ProducerEntry, batch: ProducerBatch): RecentBatch | null {
  if (batch.producerEpoch !== entry.producerEpoch) return null
  return entry.batches.find((known) => hasSameSequences(known, batch)) ?? null
}

export function hasSameSequences(known: RecentBatch, batch: ProducerBatch): boolean {
  return (
    known.lastSequence === sequenceAfter(batch.baseSequence, batch.lastOffsetDelta) &&
    sequenceBefore(known.lastSequence, known.offsetDelta) === batch.baseSequence
  )
}

/** The entry after `batch` was appended or replayed at `baseOffset`. */
export function withBatch(
  entry: ProducerEntry | undefined,
  batch: ProducerBatch,
  baseOffset: number,
  nowMs: number,
): ProducerEntry {
  const recent: RecentBatch = {
    lastSequence: sequenceAfter(batch.baseSequence, batch.lastOffsetDelta),
    lastOffset: baseOffset + batch.lastOffsetDelta,
    offsetDelta: batch.lastOffsetDelta,
    timestampMs: batch.maxTimestampMs,
  }
  const sameEpoch = entry !== undefined && entry.producerEpoch === batch.producerEpoch
  const older = sameEpoch ? entry.batches.slice(1 - RECENT_BATCHES_MAX) : []
  const openSince = entry?.transactionStartOffset ?? -1
  return {
    producerId: batch.producerId,
    producerEpoch: batch.producerEpoch,
    coordinatorEpoch: entry?.coordinatorEpoch ?? -1,
    lastTimestampMs: nowMs,
    transactionStartOffset: batch.isTransactional && openSince < 0 ? baseOffset : openSince,
    batches: [...older, recent],
  }
}

/**
 * The entry to keep when the producer's first batch is rolled back. It expects sequence 0. With no entry, the log would
 * accept a later batch in flight as the first, and then reject every retry of the real first batch as out of order.
 * Returns null if the producer did not start at sequence 0.
 */
export function entryBeforeFirstBatch(entry: ProducerEntry): ProducerEntry | null {
  const [first] = entry.batches
  if (first === undefined || sequenceBefore(first.lastSequence, first.offsetDelta) !== 0) return null
  return { ...entry, transactionStartOffset: -1, batches: [] }
}

/** The entry after a marker: the transaction is closed, and a new epoch starts without batches. */
export function withMarker(entry: ProducerEntry | undefined, marker: TransactionMarker): ProducerEntry {
  const sameEpoch = entry !== undefined && entry.producerEpoch === marker.producerEpoch
  return {
    producerId: marker.producerId,
    producerEpoch: marker.producerEpoch,
    coordinatorEpoch: marker.coordinatorEpoch,
    lastTimestampMs: marker.timestampMs,
    transactionStartOffset: -1,
    batches: sameEpoch ? entry.batches : [],
  }
}
