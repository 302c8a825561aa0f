/**
 * A record has one holder at a time: it is not delivered while a member certainly holds it, and no two deliveries have
 * the same delivery count. A hold ends with its acknowledgement, its lock, its session or the leader epoch.
 */
import type { History } from '../../history.ts'
import { type EpochChange, type JobDelivery, jobKey, LOCK_MS } from '../../share-history.ts'

/** A broker's clock may run fast. */
const CERTAIN_LOCK_MS = 0.9 * LOCK_MS

function heldUntilMs(delivery: JobDelivery, epochChanges: readonly EpochChange[]): number {
  const { session, partition, requestedMs, lockedMs, outcome } = delivery
  const epochEnd = epochChanges.find(
    (change) => change.node === session.node && change.partition === partition && change.atMs >= requestedMs,
  )
  const never = Number.POSITIVE_INFINITY
  return Math.min(
    lockedMs + CERTAIN_LOCK_MS,
    session.openUntilMs,
    outcome?.sentMs ?? never,
    epochEnd?.atMs ?? never,
  )
}

export function oneHolderAtATime({ share }: History): string[] {
  const violations: string[] = []
  for (const [job, deliveries] of Map.groupBy(share.deliveries, jobKey))
    for (const [index, later] of deliveries.entries())
      for (const earlier of deliveries.slice(0, index)) {
        const members = `${earlier.session.memberId} and ${later.session.memberId}`
        const overlaps =
          later.session.node === earlier.session.node &&
          later.deliveryCount > earlier.deliveryCount &&
          later.receivedMs < heldUntilMs(earlier, share.epochChanges)
        if (later.deliveryCount === earlier.deliveryCount)
          violations.push(`${job} went to ${members} as delivery ${later.deliveryCount}`)
        else if (overlaps) violations.push(`${job} was held by ${members} at ${later.receivedMs} ms`)
      }
  return violations
}
