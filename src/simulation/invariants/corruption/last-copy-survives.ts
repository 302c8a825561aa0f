/**
 * A committed record with one intact copy is never lost.
 *
 * Faults leave each batch one intact copy. From a partition's first alteration on, some disk must always have an intact
 * copy of each altered batch, and of the latest committed one. Compaction removes batches by design, so
 * `compaction-keeps-latest.ts` and `same-committed-state.ts` judge compacted partitions.
 */
import type { History, ReplicaObservation } from '../../history.ts'
import { batchAt } from '../batch-at.ts'
import { committedAt, committedByPartition } from '../committed.ts'

export function lastCopySurvives({
  corruption,
  observations,
  sends,
  reads,
  highWatermarks,
}: History): string[] {
  const committed = committedByPartition(sends, reads, [], highWatermarks)
  const byPartition = Map.groupBy(corruption.alterations, ({ topicPartition }) => topicPartition)
  return [...byPartition].flatMap(([name, alterations]) => {
    /** Retention, DeleteRecords or tiering has removed the records below this offset. */
    let startOffset = 0
    for (const { atMs, replicas } of observations) {
      const copies = replicas.filter(({ topic, partition }) => `${topic}-${partition}` === name)
      if (copies.length === 0 || copies.some(({ purgedOffset }) => purgedOffset !== undefined)) return []
      startOffset = Math.max(startOffset, ...copies.map((copy) => copy.startOffset))
      const altered = alterations.filter((one) => one.atMs <= atMs)
      if (altered.length === 0) continue

      const latest = { lastOffset: committedAt(committed.get(name) ?? [], atMs) - 1, checksum: null }
      const lost = [...altered, latest].find(
        ({ lastOffset, checksum }) =>
          lastOffset >= startOffset && !copies.some((copy) => mayHoldIntact(copy, lastOffset, checksum)),
      )
      if (lost !== undefined) return [`${name} had no intact copy of offset ${lost.lastOffset} at ${atMs} ms`]
    }
    return []
  })
}

function mayHoldIntact(
  { batches, count, altered = [], isIntact }: ReplicaObservation,
  offset: number,
  checksum: number | null,
): boolean {
  if (altered.some(({ baseOffset, lastOffset }) => baseOffset <= offset && offset <= lastOffset)) return false
  const found = batchAt(batches, offset, count)
  // The observer does not see beyond a torn write.
  return found === undefined ? !isIntact : checksum === null || found.checksum === checksum
}
