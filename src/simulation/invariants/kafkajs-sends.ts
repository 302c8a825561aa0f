/** What producers with the retry rules of kafkajs can rely on. */
import type { History } from '../history.ts'

/** A send that resolves keeps what `KafkajsSend` says of it, and no send fails without a fault. */
export function legacySendsAreKept({ kafkajs: { sends, logs } }: Pick<History, 'kafkajs'>): string[] {
  const places = Map.groupBy(
    logs.flatMap((labels, partition) => labels.map((label, offset) => ({ label, partition, offset }))),
    ({ label }) => label,
  )
  const lastOffsets = new Map<string, number>()
  const violations: string[] = []
  for (const { labels, isExact, isOrdered, phase, error } of sends) {
    if (error !== null && (phase === 'steady' || phase === 'planned moves'))
      violations.push(`the send of ${labels[0]} failed with ${error}`)
    for (const label of error === null ? labels : []) {
      const [first, second] = places.get(label) ?? []
      if (first === undefined) violations.push(`${label} was acknowledged and is lost`)
      if (second !== undefined && isExact) violations.push(`${label} is stored twice`)
      if (first === undefined || !isOrdered) continue

      const stream = `${label.split(':')[0]} ${first.partition}`
      if (first.offset < (lastOffsets.get(stream) ?? -1)) violations.push(`${label} is out of order`)
      lastOffsets.set(stream, first.offset)
    }
  }
  return violations
}

/** Under any fault, a batch is where its response says, also if it was forwarded or taken for a retry. */
export function legacyAcksAreTrue({ kafkajs: { batches, logs } }: Pick<History, 'kafkajs'>): string[] {
  return batches.flatMap(({ partition, baseOffset, labels }) =>
    labels.flatMap((label, at) => {
      const stored = logs[partition]?.[baseOffset + at]
      return stored === label
        ? []
        : `${label} was acknowledged at ${partition}@${baseOffset + at}, which has ${stored}`
    }),
  )
}

/** No fault leaves a producer's sequence numbers out of order for good. */
export function legacyProducersSurvive({ kafkajs: { sends } }: Pick<History, 'kafkajs'>): string[] {
  return sends
    .filter(({ phase, error }) => phase === 'recovered' && error !== null)
    .map(
      ({ labels, error }) => `the send of ${labels[0]} failed with ${error} after the cluster had recovered`,
    )
}
