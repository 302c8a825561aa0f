/**
 * The log, every consumer and the producer agree on the record at each offset (Jepsen's
 * `inconsistent-offsets`).
 */
import type { History } from '../../history.ts'

export function consistentOffsets({ sends, reads, finalLogs }: History): string[] {
  const violations: string[] = []
  const named = new Map<string, { label: string; by: string }>()
  const check = (key: string, label: string, by: string): void => {
    const known = named.get(key)
    if (known === undefined) named.set(key, { label, by })
    else if (known.label !== label)
      violations.push(`${key} is ${known.label} for ${known.by} and ${label} for ${by}`)
  }
  for (const { topic, partition, records } of finalLogs)
    for (const { offset, label } of records) check(`${topic}-${partition}@${offset}`, label, 'the log')
  for (const { reader, topic, partition, offset, label } of reads)
    check(`${topic}-${partition}@${offset}`, label, reader)
  for (const { writer, topic, partition, acks, outcome, baseOffset, labels } of sends) {
    if (acks !== -1 || outcome !== 'acknowledged' || baseOffset < 0) continue
    for (const [index, label] of labels.entries())
      check(`${topic}-${partition}@${baseOffset + index}`, label, writer)
  }
  return violations
}
