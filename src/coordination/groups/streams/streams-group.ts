/**
 * The immutable state of a streams group (KIP-1071). All of it but a shutdown request is rebuilt from records.
 *
 * Epochs and reconciliation work as in a consumer group, with active and standby tasks in place of partitions. The
 * tasks follow from the topology that the first member sent.
 */
import type {
  StreamsGroupMemberMetadataValue,
  StreamsGroupTopologyValue,
} from '../../../protocol/stored/groups.ts'
import { OrderedMap } from '../../ordered-map.ts'
import {
  groupState,
  INITIAL_EPOCH,
  JOIN_EPOCH,
  LEAVE_EPOCH,
  type memberStates,
} from '../consumer/consumer-group.ts'
import { noTasks, type Tasks } from './tasks.ts'

export type Topology = StreamsGroupTopologyValue
export type Subtopology = Topology['subtopologies'][number]
export type InternalTopic = Subtopology['stateChangelogTopics'][number]
export type StreamsMemberMetadata = StreamsGroupMemberMetadataValue

export interface CurrentTasks {
  readonly epoch: number
  readonly previousEpoch: number
  readonly state: (typeof memberStates)[number]
  readonly assigned: Tasks
  readonly revoking: Tasks
  /** The member epoch at which each active task was assigned, by `partitionKey` (KIP-1251). */
  readonly assignmentEpochs: ReadonlyMap<string, number>
}

/** A member is a stream thread. The threads of one instance share a `processId` and a state directory. */
export interface StreamsMember extends StreamsMemberMetadata, CurrentTasks {
  readonly id: string
}

/** What the group epoch was computed from. */
export interface GroupInputs {
  /** A hash of the ids and partition counts of the topology's topics. */
  readonly metadataHash: bigint
  /** The topology's epoch if all its topics were as required, or else -1. */
  readonly validatedTopologyEpoch: number
  readonly standbyReplicas: number
}

export interface StreamsGroup extends GroupInputs {
  readonly id: string
  readonly epoch: number
  readonly topology: Topology
  readonly members: OrderedMap<string, StreamsMember>
  /** The group epoch that `targets` was computed for. */
  readonly assignmentEpoch: number
  /** When `targets` was computed, or later the group became empty or got its first member. */
  readonly assignedMs: number
  readonly targets: OrderedMap<string, Tasks>
  /** The member that requested a shutdown of the application. The request ends when the group is empty. */
  readonly shutdownRequestedBy: string | null
}

/** Stands in until the topology's record has been applied. */
export const noTopology: Topology = { epoch: -1, subtopologies: [] }

export function newStreamsGroup(id: string): StreamsGroup {
  return {
    id,
    epoch: INITIAL_EPOCH,
    metadataHash: 0n,
    validatedTopologyEpoch: -1,
    standbyReplicas: 0,
    topology: noTopology,
    members: OrderedMap.empty(),
    assignmentEpoch: INITIAL_EPOCH,
    assignedMs: 0,
    targets: OrderedMap.empty(),
    shutdownRequestedBy: null,
  }
}

export function newStreamsMember(id: string): StreamsMember {
  return {
    id,
    instanceId: null,
    rackId: null,
    clientId: '',
    clientHost: '',
    rebalanceTimeoutMs: -1,
    topologyEpoch: -1,
    processId: '',
    userEndpoint: null,
    clientTags: [],
    epoch: JOIN_EPOCH,
    previousEpoch: LEAVE_EPOCH,
    state: 'stable',
    assigned: noTasks,
    revoking: noTasks,
    assignmentEpochs: new Map(),
  }
}

export function streamsGroupState(
  group: StreamsGroup,
): 'Empty' | 'NotReady' | 'Assigning' | 'Reconciling' | 'Stable' {
  return group.members.size > 0 && group.validatedTopologyEpoch < 0 ? 'NotReady' : groupState(group)
}

/** The topics that a subtopology's tasks consume. */
export function inputTopicsOf({ sourceTopics, repartitionSourceTopics }: Subtopology): string[] {
  return [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)]
}

/** The topics whose committed offsets are in use. */
export function consumedTopicsOf({ members, topology }: StreamsGroup): ReadonlySet<string> {
  return new Set(members.size === 0 ? [] : topology.subtopologies.flatMap(inputTopicsOf))
}

/** Every topic that the subtopologies name, possibly more than once. */
export function topicsOf(
  subtopologies: readonly Pick<
    Subtopology,
    'sourceTopics' | 'repartitionSinkTopics' | 'repartitionSourceTopics' | 'stateChangelogTopics'
  >[],
): string[] {
  return subtopologies.flatMap((one) => [
    ...one.sourceTopics,
    ...one.repartitionSinkTopics,
    ...[...one.repartitionSourceTopics, ...one.stateChangelogTopics].map(({ name }) => name),
  ])
}
