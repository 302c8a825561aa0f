/** What consumer groups promise about ownership, delivery and committed offsets. */

import type { History } from '../history.ts'

/** At-least-once delivery: a consumer group receives every acknowledged record of a topic that is not deleted. */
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

/** OffsetFetch returns an offset that the group committed, and none older than the last acknowledged commit. */
export function committedOffsetsDurable({ commits, offsetReads }: History): string[] {
  return offsetReads.flatMap(({ group, offset, invokedMs }) => {
    const ofGroup = commits.filter((commit) => commit.group === group)
    const least = Math.max(
      -1,
      ...ofGroup.filter(({ acknowledgedMs }) => acknowledgedMs <= invokedMs).map((commit) => commit.offset),
    )
    if (offset < least)
      return [`${group} fetched offset ${offset} after the commit of ${least} was acknowledged`]
    if (offset >= 0 && !ofGroup.some((commit) => commit.offset === offset))
      return [`${group} fetched offset ${offset}, which it never committed`]
    return []
  })
}

/** A group consumer survives every fault. Only the deletion of a subscribed topic may end it. */
export function consumersSurvive({ consumerSessions }: History): string[] {
  return consumerSessions.flatMap(({ reader, failure }) => {
    if (failure === null) return []
    const { code, message, isTopicGone } = failure
    return code === 'UNKNOWN_TOPIC_OR_PARTITION' && isTopicGone
      ? []
      : [`${reader} failed: ${code}, ${message}`]
  })
}

/** A consumer receives no record below the offset that its group had committed before it joined. */
export function noGroupRewind({ consumerSessions }: History): string[] {
  return consumerSessions.flatMap(({ reader, committed, delivered }) =>
    delivered.flatMap(({ topic, partition, offset }) => {
      const least = committed.get(`${topic}-${partition}`) ?? -1
      return offset >= least
        ? []
        : [
            `${reader} received offset ${offset} of ${topic}-${partition}, below the committed offset ${least}`,
          ]
    }),
  )
}

/** The coordinator rejects an offset commit from an earlier generation. */
export function noStaleGenerationCommits({ commits, joins }: History): string[] {
  return commits.flatMap(({ group, offset, generation, invokedMs, acknowledgedMs }) => {
    if (generation === undefined || acknowledgedMs === Number.POSITIVE_INFINITY) return []
    const later = joins.find(
      (join) =>
        group.startsWith(`${join.group} `) && join.generation > generation && join.endedMs < invokedMs,
    )
    return later === undefined
      ? []
      : [
          `${group} accepted offset ${offset} from generation ${generation} after generation ${later.generation} had begun`,
        ]
  })
}

/** A partition is assigned to one member per generation, and a group's generation never decreases. */
export function oneOwnerPerGeneration({ joins }: History): string[] {
  const violations: string[] = []
  const owners = new Map<string, string>()
  for (const { group, member, generation, assignment } of joins)
    for (const place of assignment) {
      const key = `${place} in generation ${generation} of ${group}`
      const before = owners.get(key) ?? member
      owners.set(key, before)
      if (before !== member) violations.push(`${key} belongs to ${before} and to ${member}`)
    }
  for (const { group, generation, invokedMs } of joins) {
    const earlier = joins.find(
      (one) => one.group === group && one.endedMs < invokedMs && one.generation > generation,
    )
    if (earlier !== undefined)
      violations.push(`${group} is in generation ${generation} after generation ${earlier.generation}`)
  }
  return violations
}

/**
 * Two consumers never own a partition at the same time, whatever their protocols.
 *
 * A consumer that is frozen or cut off believes in its assignment after the coordinator has fenced it. So an ownership
 * counts only up to its last acknowledged commit, which proves that the consumer was still a member.
 */
export function oneOwnerPerPartition({ ownerships }: History): string[] {
  const confirmed = ownerships.filter(({ assignedMs, confirmedMs }) => confirmedMs > assignedMs)
  return [...Map.groupBy(confirmed, ({ partition }) => partition).values()].flatMap((ofPartition) =>
    ofPartition.flatMap((earlier, index) =>
      ofPartition
        .slice(index + 1)
        .filter((later) => later.assignedMs < earlier.confirmedMs)
        .map(
          (later) =>
            `${later.partition} was assigned to ${later.reader} at ${later.assignedMs} ms, but ${earlier.reader} owned it from ${earlier.assignedMs} to ${earlier.confirmedMs} ms`,
        ),
    ),
  )
}

/** A consumer delivers only what it owns, and runs no rebalance callback while the application works on records. */
export function orderlyHandovers({ handoverFaults }: History): string[] {
  return [...handoverFaults]
}

/** Time to elect a coordinator after the last fault. */
const RECOVERY_MS = 10_000
const JOIN_MS_MAX = 15_000

/** Once the cluster has recovered, every member receives its assignment within the group's timeouts. */
export function rebalancesComplete({ joins, healedMs }: History): string[] {
  return joins
    .filter(({ invokedMs, endedMs }) => endedMs - Math.max(invokedMs, healedMs + RECOVERY_MS) > JOIN_MS_MAX)
    .map(
      ({ group, member, invokedMs, endedMs }) =>
        `${member} began joining ${group} at ${invokedMs} ms and got its assignment at ${endedMs} ms`,
    )
}
