/** What a coordinator knows of a group's place in each partition of the topics that it reads. */
import type { TopicPartition } from '../../../common/partitions.ts'
import { membersOf } from '../../explain/group-changes.ts'
import type { Consumer } from '../../explain/progress.ts'
import { pausedPartitions } from '../holds/pause.ts'
import {
  assignmentOf,
  findOffsetRecord,
  NO_OFFSET,
  positionsOf,
  type StartContext,
} from '../start-offsets.ts'
import { type GroupsState, isOfDeletedTopic } from '../state.ts'
import { inputTopicsOf } from '../streams/streams-group.ts'

export interface GroupPosition extends TopicPartition {
  /** `NO_OFFSET` without a commit. */
  readonly committedOffset: bigint
  /** Where the group goes on. `NO_OFFSET` if its client decides, so that every record may be unread. */
  readonly offset: bigint
  /** When the group reached `committedOffset`. Null unless a client has committed it. */
  readonly reachedMs: number | null
  readonly owner: Consumer | null
}

type Owners = Map<string, Map<number, Consumer>>

function ownersOf(state: GroupsState, groupId: string, { topics }: StartContext): Owners {
  const owners: Owners = new Map()
  const add = ({ topic, partition }: TopicPartition, owner: Consumer): void => {
    owners.set(topic, (owners.get(topic) ?? new Map<number, Consumer>()).set(partition, owner))
  }
  for (const member of membersOf(state, groupId).values())
    for (const id of assignmentOf(state, groupId, member.id, topics)) add(id, member)

  const streams = state.streamsGroups.get(groupId)
  for (const member of streams?.members.values() ?? [])
    for (const subtopology of streams?.topology.subtopologies ?? [])
      for (const partition of member.assigned.active.get(subtopology.subtopologyId) ?? [])
        for (const topic of inputTopicsOf(subtopology)) add({ topic, partition }, member)
  return owners
}

/** Not for a share group, whose positions the share coordinators have. */
export function groupPositions(state: GroupsState, groupId: string, context: StartContext): GroupPosition[] {
  const { topics } = context
  const owners = ownersOf(state, groupId, context)
  const names = new Set([
    ...owners.keys(),
    ...pausedPartitions(state, groupId, topics).map(({ topic }) => topic),
  ])
  for (const [topic, offsets] of state.offsets.get(groupId) ?? [])
    if ([...offsets.values()].some((one) => !isOfDeletedTopic(one, topics.idOf(topic)))) names.add(topic)

  const positionOf = positionsOf(state, groupId, context)
  return [...names].sort().flatMap((topic) =>
    Array.from({ length: topics.partitionCount(topic) }, (_, partition) => {
      const id = { topic, partition }
      const position = positionOf(id)
      const isCommitted = position.kind === 'committed'
      const start = position.kind === 'start' && position.policy !== 'unknown' ? position.offset : NO_OFFSET
      return {
        ...id,
        committedOffset: isCommitted ? position.offset : NO_OFFSET,
        offset: isCommitted ? position.offset : start,
        reachedMs: isCommitted ? (findOffsetRecord(state, groupId, id, topics)?.reachedMs ?? null) : null,
        owner: owners.get(topic)?.get(partition) ?? null,
      }
    }),
  )
}

/** When the group last had a member or a commit. Null if no record says so. */
export function lastUsedMs(state: GroupsState, groupId: string, nowMs: number): number | null {
  if (membersOf(state, groupId).size > 0) return nowMs
  const serverSide =
    state.consumerGroups.get(groupId) ?? state.streamsGroups.get(groupId) ?? state.shareGroups.get(groupId)
  let lastMs = state.groups.get(groupId)?.stateChangedMs ?? serverSide?.assignedMs ?? 0
  for (const offsets of state.offsets.get(groupId)?.values() ?? [])
    for (const { commitTimestampMs } of offsets.values()) lastMs = Math.max(lastMs, commitTimestampMs)
  return lastMs > 0 ? lastMs : null
}
