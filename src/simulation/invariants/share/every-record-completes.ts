/**
 * The start offset passes every record, and only for a reason: a worker accepted the record, or it has a dead letter
 * because it was rejected or reached the delivery limit.
 */
import type { History } from '../../history.ts'
import { DELIVERY_LIMIT, jobKey } from '../../share-history.ts'

export function everyRecordCompletes({ share }: History): string[] {
  const deliveries = Map.groupBy(share.deliveries, jobKey)
  const deadLetters = new Map(share.deadLetters.map((letter) => [jobKey(letter), letter]))
  return share.jobs.flatMap((job) => {
    const key = jobKey(job)
    const mayHave = (type: string): boolean =>
      deliveries.get(key)?.some(({ outcome }) => outcome?.type === type && !outcome.isRefused) ?? false
    const letter = deadLetters.get(key)
    if (job.offset >= (share.finalStartOffsets.get(job.partition) ?? 0)) return [`${key} never completed`]
    if (letter === undefined)
      return mayHave('accept') ? [] : [`${key} completed without an acceptance or a dead letter`]
    return letter.deliveryCount >= DELIVERY_LIMIT || mayHave('reject')
      ? []
      : [`${key} was archived after ${letter.deliveryCount} deliveries, without a rejection`]
  })
}
