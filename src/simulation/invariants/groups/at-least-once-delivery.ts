/**
 * At-least-once delivery: a consumer group receives every acknowledged record of a topic that is not deleted.
 */
import type { History } from '../../history.ts'

export function atLeastOnceDelivery({ expectedRecords, consumerSessions }: History): string[] {
  const delivered = new Set(
    consumerSessions.flatMap((session) =>
      session.delivered.map(({ topic, partition, label }) => `${topic}-${partition} ${label}`),
    ),
  )
  return expectedRecords
    .flatMap(({ topic, partition, labels }) => labels.map((label) => `${topic}-${partition} ${label}`))
    .filter((key) => !delivered.has(key))
    .map((key) => `${key} was acknowledged but never delivered to the group`)
}
