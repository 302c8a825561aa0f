/**
 * Converts a live group between classic and consumer, so that an application can change its protocol by a rolling
 * restart.
 *
 * The coordinator upgrades a classic group when the first member joins with the consumer protocol (KIP-848). It
 * downgrades the group when the last such member leaves.
 */

import { partitionKey } from '../../../common/partitions.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { Problem } from '../../problem.ts'
import {
  type ClassicGroup,
  type Member,
  newGroup,
  selectProtocol,
  usesConsumerProtocolType,
  withMember,
  withoutMember,
} from '../classic-group.ts'
import { type GroupsContext, type GroupsDecision, timerKey } from '../decision.ts'
import { draftOf, noChange, persistGroup, renewSession, toDecision } from '../draft.ts'
import { failParkedRequests, prepareRebalance } from '../rebalance.ts'
import { cancelTimers, write } from '../record-draft.ts'
import { groupTombstone } from '../tombstones.ts'
import {
  byTopicId,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from './classic-protocol.ts'
import {
  type ConsumerGroup,
  type ConsumerMember,
  newConsumerGroup,
  newMember,
  topicsOfMember,
} from './consumer-group.ts'
import { consumerDraft, sessionTimer } from './draft.ts'
import { eachPartition, filter, type PartitionSet, union } from './partitions.ts'
import {
  assignmentEpochRecord,
  consumerGroupTombstones,
  currentAssignmentRecord,
  groupEpochRecord,
  memberMetadataRecord,
  targetRecord,
} from './records.ts'

/** Replaces a classic group with a consumer group that has the same members and partitions. */
export function upgrade(group: ClassicGroup, context: GroupsContext): GroupsDecision | Problem {
  const refusal = (reason: string): Problem => ({
    errorCode: errorCode.GROUP_ID_NOT_FOUND,
    errorMessage: `Cannot upgrade classic group ${group.id} to consumer group because ${reason}.`,
  })
  if (group.members.size > 0) {
    if (!context.consumer.allowsUpgrade) return refusal('online upgrade is disabled')
    if (!usesConsumerProtocolType(group))
      return refusal('the group does not use the consumer embedded protocol')
    if (group.members.size > context.consumer.groupSizeMax)
      return refusal('the group size exceeds the consumer group maximum size')
  }

  const classic = draftOf(group, context)
  const draft = consumerDraft(newConsumerGroup(group.id), context)
  const epoch = Math.max(group.generation, draft.group.epoch)
  const ordered = [...group.members.values()]
  const members = ordered.flatMap((member) => upgradedMember(group, member, context) ?? [])
  if (members.length < ordered.length)
    return refusal(
      'an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor before re-attempting the upgrade',
    )
  const assignedKeys = new Set(
    members.flatMap(({ converted }) => [...eachPartition(converted.assigned)].map(partitionKey)),
  )

  for (const [index, { converted, claimed }] of members.entries()) {
    // A cooperative member may still be revoking partitions that it claimed in JoinGroup. It keeps them until it
    // rejoins, unless they are assigned to another member.
    const retained = filter(claimed, (partition) => !assignedKeys.has(partitionKey(partition)))
    // If two members claim a partition, the first one keeps it.
    const assigned = filter(
      union(converted.assigned, retained),
      (partition) => !draft.group.owners.has(partitionKey(partition)),
    )
    const assignmentEpochs = new Map(
      [...eachPartition(assigned)].map((partition) => [partitionKey(partition), group.generation]),
    )
    const member = { ...converted, assigned, assignmentEpochs }
    write(
      draft,
      memberMetadataRecord(group.id, member),
      targetRecord(group.id, member.id, assigned),
      currentAssignmentRecord(group.id, member),
    )
    failParkedRequests(classic, ordered[index] as Member, errorCode.REBALANCE_IN_PROGRESS)
    draft.timers.push(sessionTimer(group.id, member, context))
  }

  // The classic assignment may be incomplete. Without a metadata hash, the next heartbeat computes a new one.
  write(draft, groupEpochRecord(group.id, epoch, 0n), assignmentEpochRecord(group.id, epoch, context.nowMs))
  const staleTimers = [
    timerKey.join(group.id),
    timerKey.sync(group.id),
    ...[...group.pendingMembers.keys()].map((id) => timerKey.session(group.id, id)),
  ]
  return {
    records: [groupTombstone(group.id), ...draft.records],
    changes: [],
    replies: classic.replies,
    timers: [...staleTimers.map((key) => ({ type: 'cancel', key }) as const), ...draft.timers],
  }
}

/**
 * Returns null if the member's subscription or assignment is malformed, or the assignment has user data. `claimed` has
 * the owned partitions that the member reported in its last JoinGroup.
 */
function upgradedMember(
  group: ClassicGroup,
  member: Member,
  { topics }: GroupsContext,
): { readonly converted: ConsumerMember; readonly claimed: PartitionSet } | null {
  const protocol = member.protocols.find(({ name }) => name === group.protocolName) ?? member.protocols[0]
  const subscription = protocol === undefined ? null : decodeSubscription(protocol.metadata)
  const assigned = decodeAssignment(member.assignment, topics)
  if (subscription === null || assigned === null) return null
  const converted = {
    ...newMember(member.id),
    instanceId: member.instanceId,
    rackId: subscription.rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    topicNames: [...new Set(subscription.topics)].sort(),
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    classic: { sessionTimeoutMs: member.sessionTimeoutMs, protocols: member.protocols },
    epoch: group.generation,
    previousEpoch: group.generation,
    assigned,
  }
  return { converted, claimed: byTopicId(subscription.ownedPartitions, topics) }
}

/** A downgrade requires that at least one member remains without `leaving`, and that all remaining members are classic. */
export function mayDowngrade(
  group: ConsumerGroup,
  leaving: ReadonlySet<string>,
  context: GroupsContext,
): boolean {
  const staying = [...group.members.values()].filter(({ id }) => !leaving.has(id))
  const fits = staying.length > 0 && staying.length <= context.config.groupSizeMax
  return context.consumer.allowsDowngrade && fits && staying.every(({ classic }) => classic !== null)
}

/**
 * Replaces a consumer group with a classic group, which rebalances without `leaving`.
 *
 * The group's record still includes the leaving members, as after any departure from a classic group. If the
 * coordinator reloads before the rebalance ends, their sessions expire and trigger a new rebalance. Without them, the
 * reloaded group would stay Stable, and their partitions would have no owner.
 */
export function downgrade(
  group: ConsumerGroup,
  leaving: ReadonlySet<string>,
  context: GroupsContext,
): GroupsDecision {
  const timers = consumerDraft(group, context)
  for (const memberId of group.members.keys()) cancelTimers(timers, memberId)

  const members = [...group.members.values()]
  const join = (classic: ClassicGroup, member: ConsumerMember): ClassicGroup =>
    withMember(classic, downgradedMember(group, member, classic.protocolName, context))
  const staying = members
    .filter(({ id }) => !leaving.has(id))
    .reduce(join, {
      ...newGroup(group.id),
      phase: 'Stable',
      generation: group.epoch,
      protocolType: 'consumer',
    })
  const selected = { ...staying, protocolName: selectProtocol(staying) }

  const draft = draftOf(members.filter(({ id }) => leaving.has(id)).reduce(join, selected), context)
  draft.timers.push(...timers.timers)
  draft.records.push(...consumerGroupTombstones(group))
  persistGroup(draft)

  for (const member of draft.group.members.values()) {
    if (leaving.has(member.id)) draft.group = withoutMember(draft.group, member)
    else renewSession(draft, member)
  }
  prepareRebalance(draft)
  return toDecision(draft, undefined)
}

function downgradedMember(
  group: ConsumerGroup,
  member: ConsumerMember,
  protocolName: string | null,
  context: GroupsContext,
): Member {
  return {
    id: member.id,
    instanceId: member.instanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    sessionTimeoutMs: member.classic?.sessionTimeoutMs ?? context.consumer.sessionTimeoutMs(group.id),
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    protocols: member.classic?.protocols ?? [
      { name: protocolName ?? '', metadata: encodeSubscription(topicsOfMember(group, member)) },
    ],
    assignment: encodeAssignment(union(member.assigned, member.revoking), context.topics),
    joining: null,
    syncing: null,
    hasSynced: true,
    isNew: false,
    needsRejoinHelp: true,
  }
}

/** Deletes an empty consumer group, so that a classic group can take its id. The committed offsets stay. */
export function deleteEmptyGroup(group: ConsumerGroup): GroupsDecision {
  return { ...noChange, records: consumerGroupTombstones(group) }
}
