/** A broker reports no corrupt range in a replica whose bytes no fault has changed. A torn write is not corruption. */
import type { History } from '../../history.ts'

export function noFalseReports({ corruption, corruptions }: History): string[] {
  const faults = [...corruption.alterations, ...corruption.metadataAlterations, ...corruptions]
  return corruption.reports
    .filter(
      ({ atMs, node, topicPartition }) =>
        !faults.some(
          (fault) => fault.node === node && fault.topicPartition === topicPartition && fault.atMs <= atMs,
        ),
    )
    .map(
      ({ atMs, node, topicPartition, reason }) =>
        `node ${node} reported ${topicPartition} as corrupt at ${atMs} ms: ${reason}`,
    )
}
