/** What holds while faults alter stored bytes. */

import type { ServedBatch } from '../corruption-history.ts'
import type { History, ReplicaObservation } from '../history.ts'
import { parseTopicPartition } from '../nemesis/partition-copies.ts'
import { isSameBatch } from '../observers/replica-tracker.ts'
import { committedAt, committedByPartition } from './committed.ts'
import { afterLoss } from './exemptions.ts'
import { batchAt } from './lookups.ts'

/**
 * A committed record with one intact copy is never lost.
 *
 * Faults leave each batch one intact copy. From a partition's first alteration on, some disk must always have an intact
 * copy of each altered batch, and of the latest committed one. Compaction removes batches by design, so
 * `compaction-keeps-latest.ts` and `same-committed-state.ts` judge compacted partitions.
 */
function lastCopySurvives({ corruption, observations, sends, reads, highWatermarks }: History): string[] {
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

/**
 * No consumer receives altered bytes, even if it checks no checksums.
 *
 * The CRC does not cover a whole batch, so each one is also compared with what the faults wrote, and with the final
 * log.
 */
function noAlteredReads({ corruption, finalLogs }: History): string[] {
  const alteredDigests = new Set(corruption.alterations.map(({ digest }) => digest))
  const finals = new Map(finalLogs.map(({ topic, partition, batches }) => [`${topic}-${partition}`, batches]))
  const isAltered = (served: ServedBatch): boolean => {
    if (!served.isValid || alteredDigests.has(served.digest)) return true
    const committed = batchAt(finals.get(served.topicPartition) ?? [], served.baseOffset)
    return committed !== undefined && !isSameBatch(committed, served)
  }
  return corruption.served
    .filter(isAltered)
    .map(
      ({ topicPartition, baseOffset, atMs }) =>
        `${topicPartition}@${baseOffset} was served altered at ${atMs} ms`,
    )
}

/**
 * A broker reports no corrupt range in a replica whose bytes no fault has changed. A torn write is not corruption.
 */
function noFalseReports(history: History): string[] {
  const { corruption } = history
  const hasLoss = afterLoss(history)
  const faults = [
    ...corruption.alterations,
    ...corruption.metadataAlterations,
    ...corruption.staleReads,
    ...corruption.shortenedLogs,
  ]
  return corruption.reports
    .filter(
      ({ atMs, node, topicPartition }) =>
        !hasLoss({ ...parseTopicPartition(topicPartition), node }, atMs) &&
        !faults.some(
          (fault) => fault.node === node && fault.topicPartition === topicPartition && fault.atMs <= atMs,
        ),
    )
    .map(
      ({ atMs, node, topicPartition, reason }) =>
        `node ${node} reported ${topicPartition} as corrupt at ${atMs} ms: ${reason}`,
    )
}

export const corruptionInvariants = {
  'a committed record with one intact copy is never lost': lastCopySurvives,
  'no consumer receives altered bytes': noAlteredReads,
  'no false reports of corruption': noFalseReports,
}
