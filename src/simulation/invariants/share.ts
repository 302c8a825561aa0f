/** What share groups promise about locks and acknowledgements. */

import type { History } from '../history.ts'
import { DELIVERY_LIMIT, type EpochChange, type JobDelivery, jobKey, LOCK_MS } from '../share-history.ts'

/** Once an acceptance is confirmed, no later fetch acquires the record, on any broker. */
function acceptancesAreFinal({ share }: History): string[] {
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

/**
 * The start offset passes every record, and only for a reason: a worker accepted the record, or it has a dead letter
 * because it was rejected or reached the delivery limit.
 */
function everyRecordCompletes({ share }: History): string[] {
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

/**
 * A record has one holder at a time: it is not delivered while a member certainly holds it, and no two deliveries have
 * the same delivery count. A hold ends with its acknowledgement, its lock, its session or the leader epoch.
 */
function oneHolderAtATime({ share }: History): string[] {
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

export const shareInvariants: Readonly<Record<string, (history: History) => string[]>> = {
  'a record has one holder at a time': oneHolderAtATime,
  'a confirmed acceptance is never redelivered': acceptancesAreFinal,
  'every record ends accepted or archived': everyRecordCompletes,
}
