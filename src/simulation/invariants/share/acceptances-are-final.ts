/** Once an acceptance is confirmed, no later fetch acquires the record, on any broker. */
import type { History } from '../../history.ts'
import { jobKey } from '../../share-history.ts'

export function acceptancesAreFinal({ share }: History): string[] {
  return [...Map.groupBy(share.deliveries, jobKey)].flatMap(([job, deliveries]) => {
    const acceptedMs = Math.min(
      ...deliveries.flatMap(({ outcome }) => (outcome?.type === 'accept' ? (outcome.confirmedMs ?? []) : [])),
    )
    return deliveries
      .filter(({ requestedMs }) => requestedMs > acceptedMs)
      .map(
        ({ session }) => `${job} was accepted at ${acceptedMs} ms, and then delivered to ${session.memberId}`,
      )
  })
}
