/** Every record acknowledged with acks=all is in the final log (Jepsen's `lost-write`). */
import type { History } from '../../history.ts'

export function noLostWrites({ sends, finalLogs }: History): string[] {
  const logs = new Map(finalLogs.map((log) => [`${log.topic}-${log.partition}`, log]))
  const kept = new Set(
    finalLogs.flatMap(({ topic, partition, records }) =>
      records.map(({ label }) => `${topic}-${partition} ${label}`),
    ),
  )
  return sends
    .filter(({ acks, outcome }) => acks === -1 && outcome === 'acknowledged')
    .flatMap(({ topic, partition, labels, baseOffset }) => {
      const startOffset = logs.get(`${topic}-${partition}`)?.startOffset ?? 0
      // The response to a duplicate may have no offset, so the record could be in the deleted range.
      const isDeleted = (at: number): boolean =>
        startOffset > 0 && (baseOffset < 0 || baseOffset + at < startOffset)
      return labels.filter((_, at) => !isDeleted(at)).map((label) => `${topic}-${partition} ${label}`)
    })
    .filter((key) => !kept.has(key))
    .map((key) => `${key} was acknowledged and is lost`)
}
