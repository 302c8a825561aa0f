/** Delays a kafkajs member's request until its coordinator knows which of the group's partitions are empty. */
import { subscribedTopics, type TopicStart } from '../../../coordination/groups/classic-group.ts'
import { uncommittedPartitions } from '../../../coordination/groups/kafkajs/start-offsets.ts'
import type { GroupsState } from '../../../coordination/groups/state.ts'
import { findEmptyPartitions } from '../../coordinators/groups/empty-partitions.ts'
import type { Permissions } from '../../security/authorizer.ts'
import { type Call, continueAfter } from '../common/handler.ts'
import type { BrokerServices } from '../common/services.ts'
import { isKafkajsRequest } from './consumer-requests.ts'

/**
 * The leader's SyncGroup is the last moment before the members choose their offsets. The other requests are delayed only
 * if the coordinator has loaded the group since then.
 */
export function afterObservingPartitions<Response>(
  api: 'SyncGroup' | 'Heartbeat' | 'OffsetCommit',
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
  call: Call<Response>,
  permissions: Permissions,
  proceed: () => void,
): void {
  const { groups } = call.broker
  const state = isKafkajsRequest(api, call) ? groups.stateOf(groupId) : null
  if (state === null || typeof state === 'number') {
    proceed()
    return
  }
  const group = state.groups.get(groupId)
  const isDue =
    group?.members.has(memberId) &&
    (api === 'SyncGroup' ? group.leaderId === memberId : group.starts === null)
  const subscribed =
    group && isDue && groups.context().config.commitsStartOffsets ? subscribedTopics(group) : null
  if (subscribed === null) {
    proceed()
    return
  }

  const topics = [...subscribed].filter((topic) => permissions.allows('DESCRIBE', 'Topic', topic))
  continueAfter(call, observe(call.broker, state, groupId, topics), (starts) => {
    const coordinator = groups.of(groupId)
    if (typeof coordinator !== 'number') coordinator.execute({ type: 'partitions-observed', groupId, starts })
    proceed()
  })
}

async function observe(
  broker: BrokerServices,
  state: GroupsState,
  groupId: string,
  names: readonly string[],
): Promise<Map<string, TopicStart>> {
  const { topics } = broker.groups.context()
  const uncommitted = names.flatMap((topic) =>
    uncommittedPartitions(state, groupId, topic, topics).map((partition) => ({ topic, partition })),
  )
  const empty = await findEmptyPartitions(broker, uncommitted)

  const starts = new Map<string, TopicStart & { readonly emptyPartitions: Map<number, bigint> }>()
  for (const topic of names) {
    const topicId = topics.idOf(topic)
    if (topicId !== undefined)
      starts.set(topic, { topicId, partitionCount: topics.partitionCount(topic), emptyPartitions: new Map() })
  }
  for (const [{ topic, partition }, offset] of empty)
    starts.get(topic)?.emptyPartitions.set(partition, offset)
  return starts
}
