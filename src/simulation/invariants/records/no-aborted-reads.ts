/** A rejected record is never stored or read (Jepsen's aborted read, `G1a`). */
import type { History } from '../../history.ts'

export function noAbortedReads({ sends, reads, finalLogs }: History): string[] {
  const shown = new Set([
    ...reads.map(({ topic, partition, label }) => `${topic}-${partition} ${label}`),
    ...finalLogs.flatMap(({ topic, partition, records }) =>
      records.map(({ label }) => `${topic}-${partition} ${label}`),
    ),
  ])
  return sends
    .filter(({ outcome }) => outcome === 'refused')
    .flatMap(({ topic, partition, labels, error }) =>
      labels
        .map((label) => `${topic}-${partition} ${label}`)
        .filter((key) => shown.has(key))
        .map((key) => `${key} was rejected (${error?.code}) but is in the log`),
    )
}
