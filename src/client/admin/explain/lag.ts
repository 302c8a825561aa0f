/** Why a group lags in one partition. It compares the appends and the commits of about the last minute. */

import { listFirst } from '../../../common/list-first.ts'
import { partitionName } from '../../../common/partitions.ts'
import { durationText } from '../../../protocol/durations.ts'
import type { GroupDescription, PartitionProgress } from '../groups/group-lag.ts'
import type { GroupMember } from '../groups/groups.ts'
import type { BrokerFacts, LeaderFacts } from './broker-facts.ts'
import { type Finding, findingOf } from './explanation.ts'
import { corruptionFinding, corruptionsOf, offlineFindings, transactionFindings } from './partitions.ts'

/** Commits trail consumption by an interval, typically 5 s, so a healthy consumer seems a little slower than producers. */
const SLOW_RATIO = 0.8
/** A partition is hot if it receives this many times the mean of the topic's other partitions. */
const HOT_RATIO = 3
const PARTITIONS_LISTED_MAX = 5

export interface LagFacts {
  readonly group: GroupDescription
  readonly brokers: BrokerFacts
  /** These maps are keyed by partition name. */
  readonly committed: ReadonlyMap<string, number>
  readonly owners: ReadonlyMap<string, GroupMember>
  /** Empty if the coordinator or the assignment is too new to judge progress. */
  readonly recentCommits: ReadonlyMap<string, number>
}

function isHot(leader: LeaderFacts, { leaders }: BrokerFacts): boolean {
  const others = [...leaders.values()].filter((other) => other.topic === leader.topic && other !== leader)
  const total = others.reduce((sum, { recentRecords }) => sum + Number(recentRecords), 0)
  return others.length > 0 && Number(leader.recentRecords) > (HOT_RATIO * total) / others.length
}

function explainProgress(facts: LagFacts, leader: LeaderFacts, owner: GroupMember, lag: number): Finding[] {
  const consumed = facts.recentCommits.get(partitionName(leader))
  if (consumed === undefined) return []
  const appended = Number(leader.recentRecords)
  const member = `member ${JSON.stringify(owner.memberId)}`
  const prefix = `Lag ${lag}: in the last ${durationText(leader.windowMs)},`
  // Records from before the window are still waiting. Newer ones may only be waiting for the next commit.
  if (consumed <= 0)
    return lag > appended
      ? [findingOf(leader, 'consumer-stalled', `${prefix} ${member} committed no progress`)]
      : []
  if (consumed >= SLOW_RATIO * appended) return []
  const message = `${prefix} producers wrote ${appended} records, and ${member} committed ${consumed}`
  if (isHot(leader, facts.brokers))
    return [findingOf(leader, 'hot-partition', `${message}. The other partitions receive far fewer`)]
  return [findingOf(leader, owner.assignment.length === 1 ? 'too-few-partitions' : 'consumer-slow', message)]
}

/**
 * Finds the members that one partition keeps from fetching the others. kafkajs fetches from a broker only when it has handled that
 * broker's whole response, and a gateway's response has all partitions.
 *
 * A fetch names no group. It belongs to the member that owns its partitions and has committed exactly what some of them delivered.
 */
export function explainBlockedMembers({ group, brokers, committed, owners }: LagFacts): Finding[] {
  // Between its attempts, a member that fails sends no fetch either.
  const failing = new Set(
    group.partitions.flatMap((one) => (one.failure === null ? [] : [owners.get(partitionName(one))])),
  )
  return brokers.responses
    .flatMap(({ busyConsumers }) => busyConsumers)
    .flatMap(({ busyMs, partitions }) => {
      const read = partitions.map((id) => {
        const name = partitionName(id)
        const nextOffset = Number(id.nextOffset)
        return { id, name, nextOffset, offset: committed.get(name) ?? -1, leader: brokers.leaders.get(name) }
      })
      const [owner, ...others] = new Set(read.map(({ name }) => owners.get(name)))
      if (owner === undefined || others.length > 0 || failing.has(owner)) return []

      const slow = read.filter(({ id, offset, nextOffset }) => offset < nextOffset && id.hasRecords)
      const waiting = read.filter(
        ({ id, offset, nextOffset, leader }) =>
          (offset === nextOffset || (offset < 0 && !id.hasRecords && nextOffset >= 0)) &&
          nextOffset < Number(leader?.lastStableOffset) &&
          // Without a gateway, a partition still waits for the others of its leader.
          slow.every((one) => one.leader?.brokerId !== leader?.brokerId),
      )
      if (slow[0] === undefined || waiting.length === 0) return []
      const names = listFirst(
        waiting.map(({ name }) => name),
        PARTITIONS_LISTED_MAX,
      )
      const message = `Member ${JSON.stringify(owner.memberId)} has been handling this partition's records for ${durationText(busyMs)}, and meanwhile fetches none of the new records in ${names}`
      return findingOf(slow[0].id, 'slow-partition-blocks', message)
    })
}

/** A fetch names no group. It belongs to the partition's owner if that member has its client id and host. */
export function explainMissedRecords({ brokers, committed, owners }: LagFacts): Finding[] {
  return brokers.responses.flatMap(({ nowMs, missedRanges }) =>
    missedRanges.flatMap(({ clientId, clientHost, fromOffset, toOffset, timeMs, ...id }) => {
      const owner = owners.get(partitionName(id))
      // `explainLag` reports a group that has not committed since.
      const isPassed = (committed.get(partitionName(id)) ?? toOffset) >= toOffset
      if (owner?.clientId !== clientId || owner.host !== clientHost || !isPassed) return []
      const message = `${durationText(Number(nowMs - timeMs))} ago, client ${JSON.stringify(clientId)} missed ${toOffset - fromOffset} record(s) from offset ${fromOffset} on, which were deleted before it consumed them`
      return findingOf(id, 'offset-out-of-range', message)
    }),
  )
}

export function explainFailure(one: PartitionProgress, nowMs: number): Finding[] {
  if (one.failure === null) return []
  const { offset, endOffset, canIsolate, attemptCount, lastAgeMs } = one.failure
  const standstillMs = one.standstillMs ?? 0
  const timesOut = one.progress === 'timing-out'
  const since = `${new Date(nowMs - standstillMs).toISOString().replace(/\.\d+/, '')} (${durationText(standstillMs)} ago)`
  const isKnown = endOffset === offset + 1
  const place = isKnown ? `offset ${offset}` : `offset ${offset} or a later one up to ${endOffset - 1}`
  const message = `The group keeps ${timesOut ? 'timing out' : 'failing'} at ${place}, and has not advanced since ${since}. It has tried ${attemptCount} times, last ${durationText(lastAgeMs)} ago`
  return [
    {
      ...findingOf(one, timesOut ? 'record-timing-out' : 'record-failing', message),
      offset,
      ...(!isKnown && { canIsolate }),
    },
  ]
}

export function explainLag(facts: LagFacts, id: PartitionProgress): Finding[] {
  const name = partitionName(id)
  const leader = facts.brokers.leaders.get(name)
  if (leader === undefined) return offlineFindings(facts.brokers, id)
  const logStartOffset = Number(leader.logStartOffset)
  const offset = facts.committed.get(name) ?? logStartOffset
  if (offset < logStartOffset) {
    const message = `${logStartOffset - offset} record(s) were deleted before the group consumed them`
    return [findingOf(id, 'offset-out-of-range', message)]
  }
  // A group that reads without commits has no position to compare.
  const isUnplaced = id.progress === 'reading' && id.lag === null
  const lag =
    id.progress === 'caught-up' || isUnplaced ? 0 : (id.lag ?? Number(leader.highWatermark) - offset)
  const blocked = leader.findings.find(({ cause }) => cause === 'under-min-isr')
  if (lag <= 0) return blocked ? [findingOf(id, blocked.cause, blocked.message)] : []
  const corrupt = corruptionsOf(facts.brokers, id).filter(
    ({ brokerId, toOffset }) => brokerId === leader.brokerId && offset < toOffset,
  )
  if (corrupt.length > 0) return corrupt.map(corruptionFinding)
  const outage = leader.findings.find(({ cause }) => cause === 'tiering-failing')
  if (outage && offset < leader.localStartOffset) return [findingOf(id, outage.cause, outage.message)]
  // A committed offset can trail the last stable offset by the marker of the previous transaction.
  if (offset + 1 >= Number(leader.lastStableOffset)) return transactionFindings(facts.brokers, leader)
  if (facts.group.state !== 'Stable' || id.progress === 'paused' || id.progress === 'pausing') return []
  const owner = facts.owners.get(name)
  if (owner === undefined)
    return [findingOf(id, 'partition-unassigned', `Lag ${lag}: no member is assigned the partition`)]
  // A consumer that started at the end and has not committed yet is not behind.
  return facts.committed.has(name) || leader.recentRecords > 0n
    ? explainProgress(facts, leader, owner, lag)
    : []
}
