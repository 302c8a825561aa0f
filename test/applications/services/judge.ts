/**
 * Compares a service's counts on Sluice with those on Kafka. No count may be higher. No record may be missing, also if Kafka skips it.
 * The only exception is a crash of a consumer while the only node restarts, for the reason that `../judge.ts` gives.
 */
import type { Difference } from '../judge.ts'
import type { Service, ServiceOutcome } from './service.ts'

export function judgeService(
  { steps }: Service,
  kafka: ServiceOutcome,
  sluice: ServiceOutcome,
): Difference[] {
  return sluice.flatMap(({ failure, ...counts }, step) => {
    const differences = Object.entries(counts).flatMap(([kind, count]) => {
      const onKafka = kafka[step]?.[kind] ?? 0
      const isOutage = kind === 'crashes' && steps[step].do === 'restart'
      if (isOutage || (count <= onKafka && kind !== 'missing')) return []
      return { step, kind, detail: `${count}, and ${onKafka} on Kafka` }
    })
    return failure ? [...differences, { step, kind: 'end', detail: failure }] : differences
  })
}
