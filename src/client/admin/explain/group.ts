/** Explains a group: why it rebalanced, and why it lags. */

import { partitionName } from '../../../common/partitions.ts'
import { pauseText } from '../../../common/reports/pauses.ts'
import { durationText } from '../../../protocol/durations.ts'
import type { Cluster } from '../../cluster.ts'
import { describeGroup, type GroupDescription, lagTotals } from '../groups/group-lag.ts'
import type { GroupDetails } from '../groups/groups.ts'
import type { BrokerFacts } from './broker-facts.ts'
import { type Explanation, type Finding, findingOf, type HistoryEvent } from './explanation.ts'
import {
  explainBlockedMembers,
  explainFailure,
  explainLag,
  explainMissedRecords,
  type LagFacts,
} from './lag.ts'
import { confirmedFacts } from './partitions.ts'

const FREQUENT_WINDOW_MS = 10 * 60_000
const FREQUENT_COUNT_MIN = 3
/** Members that time out. Joins and clean leaves are usually a deployment. */
const FAILURE_CAUSES = ['session-timeout', 'poll-timeout', 'rebalance-timeout']
/** A member needs some time with its partitions before its progress means anything. */
const SETTLING_MS = 30_000
/** kafkajs waits for up to 30 s before it restarts a consumer that has crashed. */
const RESTART_MS_MAX = 60_000
const ABANDONED_MS = 24 * 3_600_000

export interface GroupExplanation extends Explanation {
  readonly state: string
  readonly memberCount: number

  /** Of the partitions whose leader has responded. */
  readonly lag: number
  /** For how long the oldest unread record has waited. Null if that is unknown. */
  readonly waitMs: number | null
}

function historyOf({ responses }: BrokerFacts, { type }: GroupDetails): HistoryEvent[] {
  const hasStaticMembers = type !== 'share' && type !== 'streams'
  return responses
    .flatMap(({ groupEvents }) => groupEvents)
    .map(({ timeMs, cause, message, memberId }) => ({
      timeMs: Number(timeMs),
      memberId: memberId || null,
      ...findingOf(null, cause, message),
      ...(cause === 'member-left' && !hasStaticMembers ? { remedy: null } : {}),
    }))
    .sort((a, b) => a.timeMs - b.timeMs)
}

function knownLagOf({ partitions }: GroupDescription): number {
  return partitions.reduce((sum, { lag }) => sum + (lag ?? 0), 0)
}

function absenceFindings(group: GroupDescription): Finding[] {
  const { members, partitions, idleMs } = group
  const isRestarting = partitions.some(
    ({ failure }) => failure !== null && failure.lastAgeMs < RESTART_MS_MAX,
  )
  if (
    members.length > 0 ||
    isRestarting ||
    !partitions.some(({ lag, progress }) => lag && progress !== 'caught-up' && progress !== 'paused')
  )
    return []
  const absence = idleMs === null ? 'has no members' : `has had no members for ${durationText(idleMs)}`
  return [
    findingOf(
      null,
      (idleMs ?? 0) < ABANDONED_MS && !group.isDiscarded ? 'no-members' : 'abandoned',
      `Lag ${knownLagOf(group)}: the group ${absence}`,
    ),
  ]
}

function groupFindings(group: GroupDescription, recent: readonly HistoryEvent[]): Finding[] {
  const findings = group.pauses.map((one) => findingOf(null, 'paused', `The group ${pauseText(one)}`))
  if (group.hiddenTopicCount > 0) {
    const message = `The lag leaves out ${group.hiddenTopicCount} topic(s) of the group that this login may not describe`
    findings.push(findingOf(null, 'topics-hidden', message))
  }
  if (group.state === 'NotReady')
    findings.push(
      findingOf(
        null,
        'topology-not-ready',
        'The group has no tasks: a topic is missing or has the wrong partition count',
      ),
    )
  else if (group.members.length > 0 && group.state !== 'Stable')
    findings.push(findingOf(null, 'rebalancing', `The group is in state ${group.state}`))
  findings.push(...absenceFindings(group))
  const failureCount = recent.filter(({ cause }) => FAILURE_CAUSES.includes(cause)).length
  if (failureCount >= FREQUENT_COUNT_MIN) {
    const message = `Members timed out ${failureCount} times in the last ${durationText(FREQUENT_WINDOW_MS)}`
    findings.push(findingOf(null, 'frequent-rebalances', message))
  }
  return findings
}

function commitWaitFindings({ responses }: BrokerFacts): Finding[] {
  const percent = Math.max(0, ...responses.map(({ commitWaitPercent }) => commitWaitPercent))
  if (percent === 0) return []
  return [findingOf(null, 'commit-waits', `A member waits for its commits ${percent} % of the time`)]
}

/** Commits say nothing about the progress of a share group. */
function shareFindings(group: GroupDescription): Finding[] {
  const assigned = new Set(group.members.flatMap(({ assignment }) => assignment.map(partitionName)))
  const unassigned = group.partitions
    .filter(
      (one) => one.lag && one.progress !== 'paused' && assigned.size > 0 && !assigned.has(partitionName(one)),
    )
    .map((one) =>
      findingOf(one, 'partition-unassigned', `Lag ${one.lag}: no member is assigned the partition`),
    )
  const unwritable = group.partitions.flatMap((one) =>
    one.deadLetterProblem === null ? [] : findingOf(one, 'dead-letters-unwritable', one.deadLetterProblem),
  )
  return [...unwritable, ...groupFindings(group, []), ...unassigned]
}

function consumerFindings(
  group: GroupDescription,
  brokers: BrokerFacts,
  history: readonly HistoryEvent[],
): Finding[] {
  const { partitions, members } = group
  const nowMs = Number(brokers.responses[0]?.nowMs ?? 0n)
  const isSettled = history.every(({ timeMs }) => nowMs - timeMs >= SETTLING_MS)
  const commits = isSettled ? brokers.responses.flatMap(({ commits }) => commits) : []
  const facts: LagFacts = {
    group,
    brokers,
    committed: new Map(
      partitions.flatMap((id) =>
        id.committedOffset === null ? [] : [[partitionName(id), id.committedOffset]],
      ),
    ),
    owners: new Map(members.flatMap((member) => member.assignment.map((id) => [partitionName(id), member]))),
    recentCommits: new Map(commits.map((id) => [partitionName(id), Number(id.recentRecords)])),
  }

  const recent = history.filter(({ timeMs }) => nowMs - timeMs < FREQUENT_WINDOW_MS)
  return [
    ...partitions.flatMap((one) => explainFailure(one, nowMs)),
    ...groupFindings(group, recent),
    ...commitWaitFindings(brokers),
    ...explainBlockedMembers(facts),
    ...explainMissedRecords(facts),
    ...partitions.flatMap((one) => (one.failure === null ? explainLag(facts, one) : [])),
  ]
}

export async function explainGroup(cluster: Cluster, groupId: string): Promise<GroupExplanation> {
  // A partition without a leader gets a finding, and is not waited for.
  const group = await describeGroup(cluster, groupId, { retryMs: 0 })
  const isShared = group.type === 'share'
  const brokers = await confirmedFacts(cluster, groupId, isShared ? [] : group.partitions)
  const history = historyOf(brokers, group)
  return {
    state: group.state,
    memberCount: group.memberCount,
    lag: knownLagOf(group),
    waitMs: lagTotals(group.partitions).waitMs,
    findings: [
      ...brokers.addressFindings,
      ...(isShared ? shareFindings(group) : consumerFindings(group, brokers, history)),
    ],
    history,
    missingBrokers: brokers.missingBrokers,
  }
}
