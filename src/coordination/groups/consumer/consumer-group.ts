/**
 * The immutable state of a group with server-side assignment (KIP-848). All of it is rebuilt from records.
 *
 * A change of members, subscriptions or topics raises the group epoch. The next heartbeat computes the target
 * assignment for that epoch. Each member then converges on its target at its own pace, and takes on the epoch once it
 * has revoked the partitions that it lost.
 */
import { OrderedMap } from '../../ordered-map.ts'
import type { MemberProtocol } from '../classic-group.ts'
import { noPartitions, type PartitionSet } from './partitions.ts'

export const JOIN_EPOCH = 0
export const LEAVE_EPOCH = -1
/** A static member that has left keeps its partitions for its successor until its session expires. */
export const STATIC_LEAVE_EPOCH = -2

/** In the order of their stored ids. */
export const memberStates = ['stable', 'unrevoked', 'unreleased'] as const

export interface MemberMetadata {
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Sorted. */
  readonly topicNames: readonly string[]
  /** Empty if there is none. */
  readonly regex: string
  readonly rebalanceTimeoutMs: number
  readonly serverAssignor: string | null
  /** Set for a member that uses JoinGroup, SyncGroup and Heartbeat. */
  readonly classic: {
    readonly sessionTimeoutMs: number
    readonly protocols: readonly MemberProtocol[]
  } | null
}

export interface CurrentAssignment {
  readonly epoch: number
  readonly previousEpoch: number
  /** `unrevoked`: the member must give up `revoking`. `unreleased`: it waits for partitions that others still own. */
  readonly state: (typeof memberStates)[number]
  readonly assigned: PartitionSet
  readonly revoking: PartitionSet
  /** The member epoch at which each partition of `assigned` and `revoking` was assigned, by `partitionKey` (KIP-1251). */
  readonly assignmentEpochs: ReadonlyMap<string, number>
}

export interface ConsumerMember extends MemberMetadata, CurrentAssignment {
  readonly id: string
}

export interface ResolvedRegex {
  readonly topics: readonly string[]
  /** A hash of all matching topics, including those that the member was not allowed to see. */
  readonly version: bigint
  readonly resolvedMs: number
}

export interface ConsumerGroup {
  readonly id: string
  readonly epoch: number
  /** A hash of the subscribed topics' ids and partition counts at `epoch`. */
  readonly metadataHash: bigint
  readonly members: OrderedMap<string, ConsumerMember>
  /** The group epoch that `targets` was computed for, and when. */
  readonly assignmentEpoch: number
  readonly assignedMs: number
  readonly targets: OrderedMap<string, PartitionSet>
  readonly regexes: OrderedMap<string, ResolvedRegex>
  /** Member id by instance id. */
  readonly instances: OrderedMap<string, string>
  /** By `partitionKey`, the member that has been assigned the partition and has not confirmed its revocation. */
  readonly owners: OrderedMap<string, string>
  /** The number of members that subscribe to each topic name, and to each regex. */
  readonly nameCounts: OrderedMap<string, number>
  readonly regexCounts: OrderedMap<string, number>
}

/** As in Kafka, the first assignment has epoch 2. */
export const INITIAL_EPOCH = 1

export function newConsumerGroup(id: string): ConsumerGroup {
  return {
    id,
    epoch: INITIAL_EPOCH,
    metadataHash: 0n,
    members: OrderedMap.empty(),
    assignmentEpoch: INITIAL_EPOCH,
    assignedMs: 0,
    targets: OrderedMap.empty(),
    regexes: OrderedMap.empty(),
    instances: OrderedMap.empty(),
    owners: OrderedMap.empty(),
    nameCounts: OrderedMap.empty(),
    regexCounts: OrderedMap.empty(),
  }
}

export const noMetadata: MemberMetadata = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  topicNames: [],
  regex: '',
  rebalanceTimeoutMs: -1,
  serverAssignor: null,
  classic: null,
}

export const noAssignment: CurrentAssignment = {
  epoch: JOIN_EPOCH,
  previousEpoch: LEAVE_EPOCH,
  state: 'stable',
  assigned: noPartitions,
  revoking: noPartitions,
  assignmentEpochs: new Map(),
}

export function newMember(id: string): ConsumerMember {
  return { id, ...noMetadata, ...noAssignment }
}

export function staticMember(group: ConsumerGroup, instanceId: string): ConsumerMember | undefined {
  const memberId = group.instances.get(instanceId)
  return memberId === undefined ? undefined : group.members.get(memberId)
}

type Progress = Pick<CurrentAssignment, 'epoch' | 'state'>

/** Streams groups reconcile in the same way. */
type ReconcilingGroup = Pick<ConsumerGroup, 'epoch' | 'assignmentEpoch'> & {
  readonly members: { readonly size: number; values(): Iterable<Progress> }
}

export function isReconciled(group: ReconcilingGroup, member: Progress): boolean {
  return member.state === 'stable' && member.epoch === group.assignmentEpoch
}

export function groupState(group: ReconcilingGroup): 'Empty' | 'Assigning' | 'Reconciling' | 'Stable' {
  if (group.members.size === 0) return 'Empty'
  if (group.epoch > group.assignmentEpoch) return 'Assigning'
  return [...group.members.values()].every((member) => isReconciled(group, member)) ? 'Stable' : 'Reconciling'
}

/** The topics that any member subscribes to, by name or by regex. They need not exist. */
export function subscribedTopicsOf(group: ConsumerGroup): ReadonlySet<string> {
  const topics = new Set(group.nameCounts.keys())
  for (const regex of group.regexes.values()) for (const topic of regex.topics) topics.add(topic)
  return topics
}

export function topicsOfMember(group: ConsumerGroup, member: ConsumerMember): readonly string[] {
  return [...member.topicNames, ...(group.regexes.get(member.regex)?.topics ?? [])]
}
