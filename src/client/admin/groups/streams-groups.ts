/** Describes streams groups (KIP-1071). Their offsets are those of a consumer group. */
import {
  type StreamsGroupDescribeResponse,
  streamsGroupDescribe,
} from '../../../protocol/messages/streams-group-describe.ts'
import type { Cluster } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import { type BatchOptions, resultsByName, runBatch } from '../batch.ts'
import { toCoordinator } from '../routes.ts'
import type { GroupDetails, GroupMember } from './group-details.ts'

export interface StreamsTask {
  readonly subtopologyId: string
  readonly partition: number
}

/** `assignment` has the input partitions of the active tasks. */
export interface StreamsGroupMember extends GroupMember {
  readonly processId: string
  /** `application.server`, as `host:port`. */
  readonly endpoint: string | null
  readonly activeTasks: readonly StreamsTask[]
  readonly standbyTasks: readonly StreamsTask[]
  readonly warmupTasks: readonly StreamsTask[]
}

export interface Subtopology {
  readonly subtopologyId: string
  readonly sourceTopics: readonly string[]
  readonly repartitionSourceTopics: readonly string[]
  readonly repartitionSinkTopics: readonly string[]
  readonly changelogTopics: readonly string[]
}

export interface StreamsGroupDetails extends GroupDetails {
  readonly topologyEpoch: number | null
  /** Empty while the coordinator has not configured the topology, for example because a source topic is missing. */
  readonly subtopologies: readonly Subtopology[]
  readonly members: readonly StreamsGroupMember[]
}

type StreamsGroup = StreamsGroupDescribeResponse['groups'][number]
type TaskIds = StreamsGroup['members'][number]['assignment']['activeTasks']

function tasksOf(ids: TaskIds): StreamsTask[] {
  return ids.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => ({ subtopologyId, partition })),
  )
}

export function fromStreamsGroup(group: StreamsGroup, coordinator: number): StreamsGroupDetails {
  const subtopologies = (group.topology?.subtopologies ?? []).map((one) => ({
    subtopologyId: one.subtopologyId,
    sourceTopics: one.sourceTopics,
    repartitionSourceTopics: one.repartitionSourceTopics.map(({ name }) => name),
    repartitionSinkTopics: one.repartitionSinkTopics,
    changelogTopics: one.stateChangelogTopics.map(({ name }) => name),
  }))
  const inputs = new Map(
    subtopologies.map((one) => [one.subtopologyId, [...one.sourceTopics, ...one.repartitionSourceTopics]]),
  )
  const partitionsOf = (ids: TaskIds): TopicPartition[] =>
    tasksOf(ids).flatMap(({ subtopologyId, partition }) =>
      (inputs.get(subtopologyId) ?? []).map((topic) => ({ topic, partition })),
    )
  return {
    groupId: group.groupId,
    type: 'streams',
    protocolType: 'streams',
    state: group.groupState,
    coordinator,
    assignor: group.assignorName ?? '',
    groupEpoch: group.groupEpoch,
    topologyEpoch: group.topology?.epoch ?? null,
    subtopologies,
    members: group.members.map(({ assignment, userEndpoint, ...member }) => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      clientId: member.clientId,
      host: member.clientHost,
      processId: member.processId,
      endpoint: userEndpoint && `${userEndpoint.host}:${userEndpoint.port}`,
      activeTasks: tasksOf(assignment.activeTasks),
      standbyTasks: tasksOf(assignment.standbyTasks),
      warmupTasks: tasksOf(assignment.warmupTasks),
      assignment: partitionsOf(assignment.activeTasks),
      targetAssignment: partitionsOf(member.targetAssignment.activeTasks),
    })),
  }
}

export function describeStreamsGroups(
  cluster: Cluster,
  ids: readonly string[],
  options: BatchOptions = {},
): Promise<StreamsGroupDetails[]> {
  return runBatch(cluster, ids, options, {
    route: toCoordinator('group', (groupId: string) => groupId),
    async send(node, groupIds) {
      const { groups } = await cluster.request(node, streamsGroupDescribe, {
        groupIds,
        includeAuthorizedOperations: false,
      })
      const resultOf = resultsByName('group', groups, ({ groupId }) => groupId)
      return (groupId) => fromStreamsGroup(resultOf(groupId), node ?? -1)
    },
  })
}
