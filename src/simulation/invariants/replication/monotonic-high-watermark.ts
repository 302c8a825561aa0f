/**
 * The high watermark that a client sees never decreases, across leader changes. No consumer reads beyond it
 * or gets OFFSET_OUT_OF_RANGE below it, and the log start offset does not exceed it.
 *
 * A leader that was deposed while frozen reports a stale value until it learns of the new epoch. One client
 * may therefore see less than another, but only until the cluster has recovered.
 */
import type { History } from '../../history.ts'
import { committedAt, committedByPartition } from '../committed.ts'

/** No stale leader remains this long after the last fault. */
const RECOVERY_MS = 10_000

export function monotonicHighWatermark(history: History): string[] {
  const { sends, reads, startReads, endReads, lostPositions, healedMs } = history
  const committed = committedByPartition(sends, reads)
  const reported = new Map<string, { endOffset: number; endedMs: number }[]>()

  const behind = endReads.flatMap(({ topic, partition, endOffset, invokedMs, endedMs }) => {
    const key = `${topic}-${partition}`
    const earlier = reported.get(key) ?? []
    reported.set(key, earlier)
    const least = Math.max(
      invokedMs > healedMs + RECOVERY_MS ? committedAt(committed.get(key) ?? [], invokedMs) : 0,
      ...earlier.filter((one) => one.endedMs <= invokedMs).map((one) => one.endOffset),
    )
    earlier.push({ endOffset, endedMs })
    return endOffset < least
      ? [`${key} had high watermark ${endOffset} at ${endedMs} ms after it had reached ${least}`]
      : []
  })

  const beyond = reads
    .filter(({ offset, highWatermark }) => offset >= highWatermark)
    .map(
      ({ topic, partition, offset, highWatermark }) =>
        `${topic}-${partition}@${offset} was read beyond the high watermark ${highWatermark}`,
    )

  // Only committed records are deleted, so the log start offset cannot pass the high watermark.
  const crossed = startReads.flatMap(({ topic, partition, startOffset, endedMs }) => {
    const end = endReads.find(
      (one) =>
        one.topic === topic &&
        one.partition === partition &&
        one.invokedMs >= endedMs &&
        one.endOffset < startOffset,
    )
    const place = `${topic}-${partition}`
    return end === undefined
      ? []
      : [
          `${place} had log start offset ${startOffset} at ${endedMs} ms and high watermark ${end.endOffset} at ${end.endedMs} ms`,
        ]
  })

  return [
    ...behind,
    ...crossed,
    ...beyond,
    ...lostPositions.map(({ reader, message: text }) => `${reader} lost its position: ${text}`),
  ]
}
