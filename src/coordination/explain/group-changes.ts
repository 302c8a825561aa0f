/**
 * Explains a rebalance by comparing a group before and after a command. It covers all types of groups.
 *
 * Messages name no topics, because a client that may describe the group need not be allowed to know them.
 */

import { durationText } from '../../protocol/durations.ts'
import type { GroupCause } from '../../protocol/extensions/explain.ts'
import { type Member, subscribedTopicsOfMember } from '../groups/classic-group.ts'
import type { ConsumerMember } from '../groups/consumer/consumer-group.ts'
import type { GroupCommand } from '../groups/decision.ts'
import type { ShareMember } from '../groups/share/share-group.ts'
import type { GroupsState } from '../groups/state.ts'
import type { StreamsMember } from '../groups/streams/streams-group.ts'
import { OrderedMap } from '../ordered-map.ts'

export interface GroupChangeEvent {
  readonly groupId: string
  readonly cause: GroupCause
  /** Empty if no member caused the change. */
  readonly memberId: string
  readonly message: string
}

type AnyMember = Member | ConsumerMember | ShareMember | StreamsMember
type Members = Pick<OrderedMap<string, AnyMember>, 'get' | 'has' | 'values' | 'size'>
type Explanation = readonly [cause: GroupCause, message: string]

/** Clients choose ids and reasons, so their length is not bounded. */
const CLIENT_TEXT_LENGTH_MAX = 200
/** The Java consumer's reason for leaving when the application exceeds `max.poll.interval.ms`. */
const POLL_TIMEOUT_REASON = 'poll timeout'

const GROUP_MAPS = ['groups', 'consumerGroups', 'shareGroups', 'streamsGroups'] as const

function shortened(text: string): string {
  return text.length > CLIENT_TEXT_LENGTH_MAX ? `${text.slice(0, CLIENT_TEXT_LENGTH_MAX)}…` : text
}

function quoted(text: string): string {
  return JSON.stringify(shortened(text))
}

function nameOf({ id, clientId, clientHost }: AnyMember): string {
  return `Member ${quoted(id)} (client ${quoted(clientId)} at ${clientHost.replace(/^\//, '')})`
}

function instanceIdOf(member: AnyMember): string | null {
  return 'instanceId' in member ? member.instanceId : null
}

/** Undefined if the coordinator chooses it. */
function sessionTimeoutOf(member: AnyMember): number | undefined {
  if ('classic' in member) return member.classic?.sessionTimeoutMs
  return 'sessionTimeoutMs' in member ? member.sessionTimeoutMs : undefined
}

/** The reason that the client sent (KIP-800). */
function reasonOf(command: GroupCommand, member: AnyMember): string {
  if (command.type === 'join-group') return command.request.reason ?? ''
  if (command.type !== 'leave-group') return ''
  const entry = command.request.members.find(
    ({ memberId, groupInstanceId }) =>
      memberId === member.id || (groupInstanceId !== null && groupInstanceId === instanceIdOf(member)),
  )
  return entry?.reason ?? ''
}

function withReason(text: string, reason: string): string {
  return reason === '' ? text : `${text}, with the reason ${quoted(reason)}`
}

function explainRemoval(command: GroupCommand, member: AnyMember): Explanation {
  // A member of a share group has nothing to give up, and is never late.
  const rebalanceTimeoutMs = 'rebalanceTimeoutMs' in member ? member.rebalanceTimeoutMs : 0
  const late = (step: string): Explanation => [
    'rebalance-timeout',
    `was removed: it did not ${step} within its rebalance timeout of ${durationText(rebalanceTimeoutMs)}`,
  ]
  switch (command.type) {
    case 'session-expired': {
      if (command.isRebalanceTimeout)
        return late(`give up its ${'processId' in member ? 'tasks' : 'partitions'}`)
      const timeoutMs = sessionTimeoutOf(member)
      const timeout = timeoutMs === undefined ? '' : ` of ${durationText(timeoutMs)}`
      return ['session-timeout', `was removed: it sent no heartbeat within its session timeout${timeout}`]
    }
    case 'sync-phase-ended':
      return late('send SyncGroup')
    case 'join-group':
      return ['group-full', 'was removed: the group is larger than group.max.size']
    case 'leave-group':
    case 'share-group-heartbeat':
    case 'streams-group-heartbeat':
    case 'consumer-group-heartbeat': {
      const reason = reasonOf(command, member)
      return [
        reason.includes(POLL_TIMEOUT_REASON) ? 'poll-timeout' : 'member-left',
        withReason('left', reason),
      ]
    }
    default:
      return late('rejoin')
  }
}

function subscriptionOf(member: Exclude<AnyMember, StreamsMember>): string {
  return 'topicNames' in member
    ? JSON.stringify([member.topicNames, 'regex' in member ? member.regex : ''])
    : JSON.stringify([[...subscribedTopicsOfMember(member)].sort(), ''])
}

function serverSideGroup(state: GroupsState, groupId: string) {
  return (
    state.consumerGroups.get(groupId) ?? state.shareGroups.get(groupId) ?? state.streamsGroups.get(groupId)
  )
}

export function membersOf(state: GroupsState, groupId: string): Members {
  return (state.groups.get(groupId) ?? serverSideGroup(state, groupId))?.members ?? OrderedMap.empty()
}

function startsRebalance(before: GroupsState, after: GroupsState, groupId: string): boolean {
  const epoch = serverSideGroup(after, groupId)?.epoch
  if (epoch !== undefined) return epoch !== serverSideGroup(before, groupId)?.epoch
  const from = before.groups.get(groupId)
  const to = after.groups.get(groupId)
  if (to === undefined || from?.phase === 'PreparingRebalance') return false
  return to.phase === 'PreparingRebalance' || to.generation !== from?.generation
}

function membershipChanges(
  before: Members,
  after: Members,
  command: GroupCommand,
): (readonly [AnyMember, Explanation])[] {
  const added = [...after.values()].filter(({ id }) => !before.has(id))
  const removed = [...before.values()].filter(({ id }) => !after.has(id))
  const hasInstanceIn = (others: readonly AnyMember[], member: AnyMember): boolean =>
    instanceIdOf(member) !== null && others.some((other) => instanceIdOf(other) === instanceIdOf(member))
  const explainJoin = (member: AnyMember): Explanation =>
    hasInstanceIn(removed, member)
      ? [
          'static-member-restarted',
          'replaced an earlier member with its instance id, and needs a new assignment',
        ]
      : ['member-joined', withReason('joined', reasonOf(command, member))]
  return [
    ...removed
      .filter((member) => !hasInstanceIn(added, member))
      .map((member) => [member, explainRemoval(command, member)] as const),
    ...added.map((member) => [member, explainJoin(member)] as const),
  ]
}

/** A request of a member started a rebalance, although the members stayed the same. */
function explainUpdate(before: AnyMember, after: AnyMember, command: GroupCommand): Explanation {
  if ('processId' in before || 'processId' in after)
    return [
      'topics-changed',
      "found a change in the topology's topics, in the number of standby replicas, or in its own settings",
    ]
  if (subscriptionOf(before) !== subscriptionOf(after))
    return ['subscription-changed', 'changed its subscription']
  if ('regex' in before && 'regex' in after && before.serverAssignor !== after.serverAssignor)
    return ['subscription-changed', 'changed its assignor']
  if (command.type === 'share-group-heartbeat')
    return ['topics-changed', 'found that partitions were added, deleted or initialized for the group']
  if (command.type === 'heartbeat' || ('regex' in before && 'regex' in after))
    return ['topics-changed', 'subscribes to topics that were created, deleted or given more partitions']
  return ['member-rejoined', withReason('requested a new assignment', reasonOf(command, after))]
}

function completionOf(before: GroupsState, after: GroupsState, groupId: string): GroupChangeEvent[] {
  const group = after.groups.get(groupId)
  if (group?.phase !== 'Stable' || before.groups.get(groupId)?.phase !== 'CompletingRebalance') return []
  const message = `Generation ${group.generation} is stable, with ${group.members.size} member(s)`
  return [{ groupId, cause: 'rebalance-completed', memberId: '', message }]
}

/** Null for a command that concerns several groups. */
export function groupIdOf(command: GroupCommand): string | null {
  if ('request' in command) return command.request.groupId
  return 'groupId' in command ? command.groupId : null
}

/** Null unless the command has changed the group's pauses or moved it. */
function operatorChange(
  before: GroupsState,
  after: GroupsState,
  command: GroupCommand,
): GroupChangeEvent | null {
  const event = (groupId: string, cause: GroupCause, message: string) => ({
    groupId,
    cause,
    memberId: '',
    message,
  })
  if (command.type === 'move-group' && before.offsets !== after.offsets)
    return event(command.request.groupId, 'offsets-moved', "An operator changed the group's offsets")
  if (command.type === 'pause-group' && before.holds !== after.holds) {
    const { groupId, topics, isPaused } = command.request
    const what = topics.length === 0 ? 'the group' : `${topics.length} topic(s)`
    const message = `${quoted(command.principal)} ${isPaused ? 'paused' : 'resumed'} ${what}`
    return event(groupId, isPaused ? 'group-paused' : 'group-resumed', message)
  }
  if (command.type !== 'check-holds') return null
  const countIn = (state: GroupsState): number => state.holds.get(command.groupId)?.pauses.length ?? 0
  return countIn(after) < countIn(before)
    ? event(command.groupId, 'group-resumed', 'The time of a pause ran out')
    : null
}

export function groupChanges(
  before: GroupsState,
  after: GroupsState,
  command: GroupCommand,
): GroupChangeEvent[] {
  const operated = operatorChange(before, after, command)
  if (operated !== null) return [operated]
  if (GROUP_MAPS.every((map) => before[map] === after[map])) return []
  const groupId = groupIdOf(command)
  if (groupId === null) return []
  const from = membersOf(before, groupId)
  const to = membersOf(after, groupId)
  if (from.size === to.size && !startsRebalance(before, after, groupId))
    return completionOf(before, after, groupId)
  const changes = membershipChanges(from, to, command)
  if (changes.length === 0 && 'request' in command && 'memberId' in command.request) {
    const old = from.get(command.request.memberId)
    const updated = to.get(command.request.memberId)
    if (old && updated) changes.push([updated, explainUpdate(old, updated, command)])
  }
  return changes.map(([member, [cause, text]]) => ({
    groupId,
    cause,
    memberId: shortened(member.id),
    message: `${nameOf(member)} ${text}`,
  }))
}
