/** Explains a group: why it rebalanced, and why it lags. */
import { durationText } from '../../../protocol/durations.ts'
import type { Cluster } from '../../cluster.ts'
import { partitionName } from '../../group/partitions.ts'
import { byTopicAndPartition } from '../batch.ts'
import { listGroupOffsets } from '../groups/group-offsets.ts'
import { describeGroups, type GroupDetails } from '../groups/groups.ts'
import { listShareGroupOffsets } from '../groups/share-groups.ts'
import type { BrokerFacts } from './broker-facts.ts'
import { type Explanation, type Finding, findingOf, type HistoryEvent } from './explanation.ts'
import { explainBlockedMembers, explainLag, explainMissedRecords, type LagFacts } from './lag.ts'
import { confirmedFacts } from './partitions.ts'

const FREQUENT_WINDOW_MS = 10 * 60_000
const FREQUENT_COUNT_MIN = 3
/** Members that time out. Joins and clean leaves are usually a deployment. */
const FAILURE_CAUSES = ['session-timeout', 'poll-timeout', 'rebalance-timeout']
/** A member needs some time with its partitions before its progress means anything. */
const SETTLING_MS = 30_000

export interface GroupExplanation extends Explanation {
  readonly state: string
  readonly memberCount: number
  /** Over the partitions that have a committed offset and a leader. */
  readonly lag: number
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

function groupFindings(group: GroupDetails, lag: number, recent: readonly HistoryEvent[]): Finding[] {
  const findings: Finding[] = []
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
  if (group.members.length === 0 && lag > 0)
    findings.push(findingOf(null, 'no-members', `Lag ${lag}: the group has no members`))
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

/** Commits say nothing about the progress of a share group, and its lag comes from its share state. */
async function explainShareGroup(cluster: Cluster, group: GroupDetails): Promise<GroupExplanation> {
  const offsets = await listShareGroupOffsets(cluster, group.groupId)
  const lag = offsets.reduce((sum, one) => sum + (one.lag ?? 0), 0)
  const assigned = new Set(group.members.flatMap(({ assignment }) => assignment.map(partitionName)))
  const unassigned = offsets
    .filter((one) => one.lag && assigned.size > 0 && !assigned.has(partitionName(one)))
    .map((one) =>
      findingOf(one, 'partition-unassigned', `Lag ${one.lag}: no member is assigned the partition`),
    )
  const brokers = await confirmedFacts(cluster, group.groupId, [])
  const findings = [...brokers.addressFindings, ...groupFindings(group, lag, []), ...unassigned]
  return {
    state: group.state,
    memberCount: group.members.length,
    lag,
    findings,
    history: historyOf(brokers, group),
    missingBrokers: brokers.missingBrokers,
  }
}

export async function explainGroup(cluster: Cluster, groupId: string): Promise<GroupExplanation> {
  const group = (await describeGroups(cluster, [groupId]))[0] as GroupDetails
  if (group.type === 'share') return explainShareGroup(cluster, group)

  const offsets = await listGroupOffsets(cluster, groupId)
  const assigned = group.members.flatMap((member) => member.assignment.map((id) => ({ ...id, member })))
  const named = new Map([...offsets, ...assigned].map((id) => [partitionName(id), id]))
  // Metadata omits the topics that the client may not describe.
  const { topics } = await cluster.retrying(() => cluster.refresh(null))
  const visible = new Set(topics.map(({ name }) => name))
  const partitions = [...named.values()].filter(({ topic }) => visible.has(topic)).sort(byTopicAndPartition)

  const brokers = await confirmedFacts(cluster, groupId, partitions)
  const history = historyOf(brokers, group)
  const nowMs = Number(brokers.responses[0]?.nowMs ?? 0n)
  const isSettled = history.every(({ timeMs }) => nowMs - timeMs >= SETTLING_MS)
  const commits = isSettled ? brokers.responses.flatMap(({ commits }) => commits) : []
  const facts: LagFacts = {
    group,
    brokers,
    committed: new Map(offsets.map((id) => [partitionName(id), id.offset])),
    owners: new Map(assigned.map((id) => [partitionName(id), id.member])),
    recentCommits: new Map(commits.map((id) => [partitionName(id), Number(id.recentRecords)])),
  }

  const lag = offsets.reduce(
    (sum, id) =>
      sum + Math.max(0, Number(brokers.leaders.get(partitionName(id))?.highWatermark ?? 0n) - id.offset),
    0,
  )
  const recent = history.filter(({ timeMs }) => nowMs - timeMs < FREQUENT_WINDOW_MS)
  return {
    state: group.state,
    memberCount: group.members.length,
    lag,
    findings: [
      ...brokers.addressFindings,
      ...groupFindings(group, lag, recent),
      ...commitWaitFindings(brokers),
      ...explainBlockedMembers(facts),
      ...explainMissedRecords(facts),
      ...partitions.flatMap((id) => explainLag(facts, id)),
    ],
    history,
    missingBrokers: brokers.missingBrokers,
  }
}
