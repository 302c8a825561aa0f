/**
 * No consumer receives altered bytes, even if it checks no checksums.
 *
 * The CRC does not cover a whole batch, so each one is also compared with what the faults wrote, and with the final log.
 */
import type { ServedBatch } from '../../corruption-history.ts'
import type { History } from '../../history.ts'
import { isSameBatch } from '../../observers/replica-tracker.ts'
import { batchAt } from '../batch-at.ts'

export function noAlteredReads({ corruption, finalLogs }: History): string[] {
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
