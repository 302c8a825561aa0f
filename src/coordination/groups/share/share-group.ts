/**
 * The immutable state of a share group (KIP-932). All of it is rebuilt from records.
 *
 * Members share partitions, so nothing is ever revoked: a member takes on its target at its next heartbeat. A partition
 * is assigned only after the share coordinator has initialized its state.
 */
import { OrderedMap } from '../../ordered-map.ts'
import { INITIAL_EPOCH, JOIN_EPOCH, LEAVE_EPOCH } from '../consumer/consumer-group.ts'
import { noPartitions, type PartitionSet } from '../consumer/partitions.ts'

export interface ShareMember {
  readonly id: string
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Sorted. */
  readonly topicNames: readonly string[]
  readonly epoch: number
  readonly previousEpoch: number
  readonly assigned: PartitionSet
}

/** What the group has in the share coordinators. A change is recorded before it is requested, and again once it is done. */
export interface ShareStateIndex {
  readonly initializing: PartitionSet
  readonly initialized: PartitionSet
  /** Topic ids. */
  readonly deleting: ReadonlySet<string>
  /** By topic id, the partition count at which the group first saw the topic. Later partitions start at offset 0. */
  readonly originalCounts: ReadonlyMap<string, number>
}

export interface ShareGroup extends ShareStateIndex {
  readonly id: string
  readonly epoch: number
  /** A hash of the subscribed topics' ids and of their numbers of existing and of initialized partitions at `epoch`. */
  readonly metadataHash: bigint
  readonly members: OrderedMap<string, ShareMember>
  /** The group epoch that `targets` was computed for, and when. */
  readonly assignmentEpoch: number
  readonly assignedMs: number
  readonly targets: OrderedMap<string, PartitionSet>
}

export function newShareGroup(id: string): ShareGroup {
  return {
    id,
    epoch: INITIAL_EPOCH,
    metadataHash: 0n,
    members: OrderedMap.empty(),
    assignmentEpoch: INITIAL_EPOCH,
    assignedMs: 0,
    targets: OrderedMap.empty(),
    initializing: noPartitions,
    initialized: noPartitions,
    deleting: new Set(),
    originalCounts: new Map(),
  }
}

export function newShareMember(id: string): ShareMember {
  return {
    id,
    rackId: null,
    clientId: '',
    clientHost: '',
    topicNames: [],
    epoch: JOIN_EPOCH,
    previousEpoch: LEAVE_EPOCH,
    assigned: noPartitions,
  }
}

export function shareGroupState({ members }: ShareGroup): 'Empty' | 'Stable' {
  return members.size === 0 ? 'Empty' : 'Stable'
}

/** The topics in which the group has state, or may have. */
export function topicIdsWithState({ initializing, initialized, deleting }: ShareStateIndex): Set<string> {
  return new Set([...initializing.keys(), ...initialized.keys(), ...deleting])
}
