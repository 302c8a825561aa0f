/** The consume-transform-produce pipeline writes exactly one committed output for each committed input. */
import type { History } from '../../history.ts'
import { inputLabel } from '../../transaction-history.ts'
import { LEDGER, OUTPUTS } from '../../workload/topics.ts'
import { finalReads } from './outcomes.ts'

export function exactlyOnceProcessing({ transactional }: History): string[] {
  // The pipeline cannot read past a hanging transaction, which has its own invariant.
  if (transactional.stillOpen.length > 0) return []
  const labelsOf = (name: string): string[] =>
    finalReads(transactional)
      .filter(({ topic }) => topic === name)
      .map(({ label }) => label)
  const inputs = new Set(labelsOf(LEDGER))
  const outputs = Map.groupBy(labelsOf(OUTPUTS), inputLabel)
  return [
    ...[...inputs].filter((input) => !outputs.has(input)).map((input) => `${input} has no output`),
    ...[...outputs].flatMap(([input, labels]) => {
      if (!inputs.has(input)) return [`${labels[0]} has no committed input`]
      return labels.length > 1 ? [`${input} has ${labels.length} outputs: ${labels.join(', ')}`] : []
    }),
  ]
}
