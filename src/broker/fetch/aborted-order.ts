/**
 * Orders the aborted transactions of a Fetch response by their first batch in that response.
 *
 * Kafka lists them by their markers, and most clients sort the list themselves. kafkajs does not: it takes at most one
 * entry per record from the head of the list, so it delivers aborted records when transactions interleave. In this order,
 * it reaches every entry in time.
 */
import { BATCH_HEADER_BYTES, baseOffset, batchSizeBytes, producerId } from '../../protocol/records/batch.ts'
import type { AbortedTransaction } from '../../storage/log/read/read-outcome.ts'

/** The offset of each producer's first batch. */
function firstBatchOffsets(buffers: readonly Buffer[]): Map<bigint, number> {
  const batches = buffers.length === 1 && buffers[0] !== undefined ? buffers[0] : Buffer.concat(buffers)
  const offsets = new Map<bigint, number>()
  for (let at = 0; at + BATCH_HEADER_BYTES <= batches.length; at += batchSizeBytes(batches, at)) {
    const producer = producerId(batches, at)
    if (!offsets.has(producer)) offsets.set(producer, baseOffset(batches, at))
  }
  return offsets
}

/** `buffers` hold the response's batches, the first of which begins at `fromOffset`. */
export function inResponseOrder(
  aborted: readonly AbortedTransaction[],
  fromOffset: number,
  buffers: readonly Buffer[],
): readonly AbortedTransaction[] {
  if (aborted.length < 2) return aborted
  const hasEarlier = aborted.some(({ firstOffset }) => firstOffset < fromOffset)
  const firstBatches = hasEarlier ? firstBatchOffsets(buffers) : null
  const positionOf = (transaction: AbortedTransaction): number =>
    transaction.firstOffset >= fromOffset
      ? transaction.firstOffset
      : (firstBatches?.get(transaction.producerId) ?? Number.MAX_SAFE_INTEGER)
  return aborted.toSorted((a, b) => positionOf(a) - positionOf(b))
}
