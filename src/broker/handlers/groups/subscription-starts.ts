/** Stores a group's start offsets in all its subscribed topics before a member gets its assignment. `coordination/groups/start-offsets.ts` has the rules. */

import { listFirst } from '../../../common/list-first.ts'
import { partitionName, type TopicPartition } from '../../../common/partitions.ts'
import { pausedPartitions } from '../../../coordination/groups/holds/pause.ts'
import {
  allSubscribedTopics,
  firstOfNewTopics,
  NO_OFFSET,
  withoutStart,
} from '../../../coordination/groups/start-offsets.ts'
import type { StartPolicy } from '../../../coordination/groups/state.ts'
import { topicNameProblem } from '../../../coordination/metadata/topic-name.ts'
import { BOUNDS_WAIT_MS_MAX, fetchBounds } from '../../coordinators/groups/partition-bounds.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { type Call, continueAfter } from '../common/handler.ts'
import type { BrokerServices } from '../common/services.ts'

const PARTITIONS_LISTED_MAX = 5

export interface AssignedMember {
  readonly groupId: string
  /** The client needs start offsets with its assignment. For other clients, only the topics' partition counts are stored. */
  readonly usesStarts: boolean
  /** The client has declared that it starts at the end. kafkajs shows that only later. */
  readonly startsAtEnd: boolean
}

/** Calls `respond` with false if the member must not get its assignment yet, because it would skip records. */
export function afterStoringStarts(
  { groupId, usesStarts, startsAtEnd }: AssignedMember,
  call: Call<never>,
  permissions: Permissions,
  respond: (isStored: boolean) => void,
): void {
  const { broker } = call
  const state = broker.groups.stateOf(groupId)
  if (typeof state === 'number') {
    respond(!usesStarts)
    return
  }

  const context = broker.groups.context()
  const { topics } = context
  const readable = (partitions: readonly TopicPartition[]): TopicPartition[] =>
    partitions.filter(({ topic }) => permissions.allows('READ', 'Topic', topic))
  const names = allSubscribedTopics(state, groupId, topics)
  const subscribed = names.flatMap((topic) =>
    Array.from({ length: topics.partitionCount(topic) }, (_, partition) => ({ topic, partition })),
  )
  const coordinator = broker.groups.of(groupId)
  if (usesStarts) {
    const awaited = names.filter(
      (topic) =>
        topics.idOf(topic) === undefined &&
        !state.offsets.get(groupId)?.has(topic) &&
        topicNameProblem(topic) === undefined &&
        permissions.allows('READ', 'Topic', topic),
    )
    if (awaited.length > 0 && typeof coordinator !== 'number')
      coordinator.execute({ type: 'topics-awaited', groupId, topics: awaited })
    const missing = readable(withoutStart(state, groupId, subscribed, context))
    continueAfter(call, storeStarts(broker, groupId, missing, startsAtEnd ? 'end' : 'unknown'), respond)
    return
  }

  // The group must get what arrives during a pause. No request shows this client's reset policy, and only the beginning loses nothing with either.
  const paused = readable(withoutStart(state, groupId, pausedPartitions(state, groupId, topics), context))
  const starts = readable(firstOfNewTopics(state, groupId, subscribed)).map((id) => ({
    ...id,
    topicId: topics.idOf(id.topic) ?? '',
    logStartOffset: NO_OFFSET,
    endOffset: NO_OFFSET,
  }))
  if (starts.length > 0 && typeof coordinator !== 'number')
    coordinator.execute({ type: 'starts-found', groupId, starts })
  if (paused.length > 0) continueAfter(call, storeStarts(broker, groupId, paused, 'any'), respond)
  else respond(true)
}

/** Resolves with whether the start offsets of all `partitions` have committed. */
export async function storeStarts(
  broker: BrokerServices,
  groupId: string,
  partitions: readonly TopicPartition[],
  policy: StartPolicy = 'unknown',
): Promise<boolean> {
  const { groups, world } = broker
  // All members get their assignments at once, and share one lookup.
  const key = JSON.stringify([groupId, partitions.map(({ topic, partition }) => [topic, partition])])
  const lookup = groups.boundsLookups.get(key) ?? fetchBounds(broker, partitions)
  groups.boundsLookups.set(key, lookup)
  const { found, unknown } = await lookup.finally(() => groups.boundsLookups.delete(key))

  const coordinator = groups.of(groupId)
  if (typeof coordinator === 'number' || coordinator.unavailableCode !== 0) return false
  if (found.length > 0 && !coordinator.execute({ type: 'starts-found', groupId, starts: found, policy }))
    return false
  if (unknown.length === 0) return (await new Promise((resolve) => coordinator.whenCommitted(resolve))) === 0

  const names = listFirst(unknown.map(partitionName), PARTITIONS_LISTED_MAX)
  world.log.warn(
    `Group ${JSON.stringify(groupId)} cannot start yet: no leader has reported the end of ${names} within ${BOUNDS_WAIT_MS_MAX} ms`,
  )
  return false
}
