/**
 * Plans the PartitionChangeRecord for a requested change of ISR or replicas, like Kafka's
 * PartitionChangeBuilder.
 *
 * It also completes a reassignment when the new replicas are in sync (KIP-455), maintains the ELR while the
 * ISR is below `min.insync.replicas` (KIP-966), and elects a leader. The candidates, in order, are:
 *
 * 1. The current leader.
 * 2. An ISR member: the first in assignment order, unless the caller chooses.
 * 3. An ELR member.
 * 4. Any active replica if unclean election is allowed, or else the last known leader once the ISR and ELR
 *    are empty. This sets the leader recovery state to RECOVERING.
 *
 * Without a candidate the partition has no leader (-1).
 */

import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { type Impairments, replicaImpairment } from '../../health/impairments.ts'
import { insyncReplicasNeeded } from '../../replication/insync-replicas.ts'
import type { PartitionImage } from '../image/image.ts'
import type { MetadataRecord, PartitionChangeRecord } from '../record.ts'
import type { Loss } from './data-loss.ts'
import { addedReplicas, hasTargetInSync, targetReplicas } from './reassignment.ts'
import { LEADER_UNCHANGED, RECOVERY_UNCHANGED } from './unchanged-partition.ts'

export const NO_LEADER = -1
export const RECOVERED = 0
export const RECOVERING = 1

/**
 * - `online`: keep the current leader if possible.
 * - `preferred`: elect the first replica if possible.
 * - `unclean`: like `online`, but fall back to any active replica.
 */
export type Election = 'online' | 'preferred' | 'unclean'

export interface ChangeFacts {
  /** Whether a broker may be a leader or an ISR member. */
  readonly isActive: (broker: number) => boolean
  /** Whether a broker is in controlled shutdown. It may keep its current leaderships. */
  readonly isStopping?: (broker: number) => boolean
  /** An impaired replica is elected only if no healthy one can be. */
  readonly impairments?: Impairments
  /** Also replace a current leader that is impaired. */
  readonly relievesLeader?: boolean
  readonly election: Election
  /** `min.insync.replicas` of the topic. */
  readonly insyncReplicasMin: number
  /** Whether the cluster keeps eligible leader replicas (feature `eligible.leader.replicas.version`). */
  readonly keepsEligible: boolean
  /** Which acknowledged records a broker may lack. Any loss removes the broker from the ELR. */
  readonly lossOf?: (broker: number) => Loss
  /** Chooses a new leader among the active ISR members, which are in assignment order. */
  readonly chooseLeader?: (candidates: readonly number[]) => number | undefined
  /** Bump the leader epoch even if the leader does not change. */
  readonly bumpsLeaderEpoch?: boolean
  /** Whether a broker scrubs its replica when a reassignment waits for that. Kafka does not. */
  readonly scrubs?: (broker: number) => boolean
  /** Whether a broker reports a corrupt range in this partition of the topic. */
  readonly reportsCorruption?: (broker: number, partitionId: number) => boolean
  /** The replica that has just found its whole log intact. */
  readonly scrubbedReplica?: number
  /** The log directory for a new replica on a broker. */
  readonly directoryOf: (broker: number) => string
}

/** The requested change. Omitted fields keep their values. */
export interface PartitionTarget {
  readonly isr?: readonly number[]
  readonly replicas?: readonly number[]
  readonly addingReplicas?: readonly number[]
  readonly removingReplicas?: readonly number[]
  readonly leaderRecoveryState?: number
}

/** The partition's state while the change is being planned. */
interface Draft {
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  readonly addingReplicas: readonly number[]
  readonly removingReplicas: readonly number[]
  readonly eligible: readonly number[]
  readonly lastKnown: readonly number[]
  readonly leader: number
  readonly leaderRecoveryState: number
}

/** Returns null if nothing changes. */
export function changePartition(
  topicId: string,
  partitionId: number,
  partition: PartitionImage,
  target: PartitionTarget,
  facts: ChangeFacts,
): MetadataRecord | null {
  const requested: Draft = {
    replicas: target.replicas ?? partition.replicas,
    isr: target.isr ?? partition.isr,
    addingReplicas: target.addingReplicas ?? partition.addingReplicas,
    removingReplicas: target.removingReplicas ?? partition.removingReplicas,
    eligible: partition.eligibleLeaderReplicas,
    lastKnown: partition.lastKnownEligibleLeaderReplicas,
    leader: partition.leader,
    leaderRecoveryState: target.leaderRecoveryState ?? partition.leaderRecoveryState,
  }
  const reassigned = maybeCompleteReassignment(requested, partitionId, facts)
  const candidates = updateElr(partition, reassigned, facts)
  const withLeader = electLeader(candidates, preferringHealthy(partition, candidates, facts))
  // The election may have added the ISR member that a reassignment was waiting for. No later event would
  // complete it.
  const draft = clearStaleElr(maybeCompleteReassignment(withLeader, partitionId, facts), facts)
  const value = recordOf(topicId, partitionId, partition, draft, facts)
  return value === null ? null : { type: 'PartitionChangeRecord', value }
}

/**
 * The removing replicas delete their logs, which may be the last good copies. So one that remains must be known to be intact:
 * it has just been scrubbed, or it has just copied the log, which validates every batch.
 */
function keepsIntactReplica(draft: Draft, partitionId: number, facts: ChangeFacts): boolean {
  const remaining = draft.isr.filter((id) => !draft.removingReplicas.includes(id))
  if (draft.removingReplicas.length === 0 || !remaining.some((id) => facts.scrubs?.(id))) return true
  return (
    remaining.some((id) => id === facts.scrubbedReplica) ||
    addedReplicas(draft).some((id) => !facts.reportsCorruption?.(id, partitionId))
  )
}

/** Completes the reassignment if the target is in sync and intact, and the ISR is large enough without the removing replicas. */
function maybeCompleteReassignment(draft: Draft, partitionId: number, facts: ChangeFacts): Draft {
  const { addingReplicas, removingReplicas } = draft
  if (addingReplicas.length === 0 && removingReplicas.length === 0) return draft
  const isr = draft.isr.filter((id) => !removingReplicas.includes(id))
  const replicas = targetReplicas(draft)
  const isEnough = isr.length > 0 && isr.length >= insyncReplicasNeeded({ replicas }, facts.insyncReplicasMin)
  if (!isEnough || !hasTargetInSync(draft) || !keepsIntactReplica(draft, partitionId, facts)) return draft

  const remains = (id: number): boolean => replicas.includes(id)
  return {
    ...draft,
    replicas,
    isr,
    addingReplicas: [],
    removingReplicas: [],
    eligible: draft.eligible.filter(remains),
    lastKnown: draft.lastKnown.filter(remains),
  }
}

/** Whether the ISR is large enough to commit records, which the replicas outside it will then lack. */
function canCommit(draft: Draft, facts: ChangeFacts): boolean {
  return draft.isr.length >= insyncReplicasNeeded(draft, facts.insyncReplicasMin)
}

/**
 * Updates the ELR. While the ISR is below the minimum nothing commits, so a replica that leaves it has every
 * committed record.
 */
function updateElr(before: PartitionImage, draft: Draft, facts: ChangeFacts): Draft {
  if (!facts.keepsEligible) return { ...draft, eligible: [], lastKnown: [] }
  if (canCommit(draft, facts)) return { ...draft, eligible: [], lastKnown: [] }
  const lossOf = facts.lossOf ?? (() => 'none')
  const candidates = [...new Set([...before.eligibleLeaderReplicas, ...before.isr])]
  return {
    ...draft,
    eligible: candidates.filter(
      (id) => draft.replicas.includes(id) && !draft.isr.includes(id) && lossOf(id) === 'none',
    ),
    lastKnown: lastKnown(before, draft).filter(
      // An empty log must not win over out-of-sync replicas that still have data, unless it is the only
      // replica.
      (id) => lossOf(id) !== 'everything' || draft.replicas.length === 1,
    ),
  }
}

/** The leader at the time the ISR became empty. */
function lastKnown(before: PartitionImage, draft: Draft): readonly number[] {
  const left = draft.isr.length === 0 && before.isr.length > 0 && before.leader !== NO_LEADER
  return left ? [before.leader] : draft.lastKnown
}

/** Counts impaired replicas as inactive, if a healthy one has the same claim to lead. */
function preferringHealthy(partition: PartitionImage, draft: Draft, facts: ChangeFacts): ChangeFacts {
  const { impairments } = facts
  if (impairments === undefined || impairments.size === 0) return facts
  const isHealthy = (id: number): boolean =>
    facts.isActive(id) && replicaImpairment(impairments, partition, id) === undefined
  const candidates = draft.isr.length > 0 ? draft.isr : draft.eligible
  if (!candidates.some(isHealthy)) return facts
  const keepsLeader = facts.relievesLeader !== true && facts.isActive(draft.leader)
  return { ...facts, isActive: (id) => isHealthy(id) || (id === draft.leader && keepsLeader) }
}

function electLeader(draft: Draft, facts: ChangeFacts): Draft {
  const mayLead = (id: number): boolean => draft.isr.includes(id) && facts.isActive(id)
  const [preferred] = draft.replicas
  if (facts.election === 'preferred' && preferred !== undefined && mayLead(preferred)) {
    return { ...draft, leader: preferred }
  }
  if (draft.leader !== NO_LEADER && mayLead(draft.leader)) return draft

  const inSync = facts.chooseLeader?.(draft.replicas.filter(mayLead)) ?? draft.replicas.find(mayLead)
  if (inSync !== undefined) return { ...draft, leader: inSync }
  // A broker in controlled shutdown keeps a leadership that no other replica can take, until it is fenced.
  if (draft.isr.includes(draft.leader) && facts.isStopping?.(draft.leader) === true) return draft

  const eligible = draft.eligible.find((id) => facts.isActive(id))
  if (eligible !== undefined) {
    return {
      ...draft,
      leader: eligible,
      isr: [eligible],
      eligible: draft.eligible.filter((id) => id !== eligible),
    }
  }

  const fallback =
    facts.election === 'unclean'
      ? draft.replicas.find((id) => facts.isActive(id))
      : onlyLastKnown(draft, facts)
  if (fallback === undefined) return { ...draft, leader: NO_LEADER }
  return {
    ...draft,
    leader: fallback,
    isr: [fallback],
    // An unclean election discards the ELR members' extra records. The new leader lacks them, and may join
    // the ELR later.
    eligible: [],
    leaderRecoveryState: RECOVERING,
  }
}

/**
 * When the ISR and the ELR are both empty, the last known leader is the best remaining candidate (KIP-966).
 */
function onlyLastKnown(draft: Draft, facts: ChangeFacts): number | undefined {
  if (!facts.keepsEligible || draft.isr.length > 0 || draft.eligible.length > 0) return undefined
  const [only, ...others] = draft.lastKnown
  return only !== undefined && others.length === 0 && facts.isActive(only) ? only : undefined
}

/**
 * Clears the last known leader once there is a leader. Also clears the ELR if the new ISR can commit records,
 * because its members will lack them.
 */
function clearStaleElr(draft: Draft, facts: ChangeFacts): Draft {
  if (draft.leader === NO_LEADER) return draft
  return { ...draft, eligible: canCommit(draft, facts) ? [] : draft.eligible, lastKnown: [] }
}

function recordOf(
  topicId: string,
  partitionId: number,
  before: PartitionImage,
  after: Draft,
  facts: ChangeFacts,
): PartitionChangeRecord | null {
  // Without ELR, an empty ISR would lose track of which replicas have the data. Keep the last members.
  const isr = after.isr.length === 0 && !facts.keepsEligible ? before.isr : after.isr
  const removesReplica = before.replicas.some((id) => !after.replicas.includes(id))
  const bumpsEpoch = after.leader !== before.leader || facts.bumpsLeaderEpoch === true || removesReplica
  const replicasChange = !sameList(before.replicas, after.replicas)
  const value: PartitionChangeRecord = {
    partitionId,
    topicId,
    isr: sameList(before.isr, isr) ? null : isr,
    leader: bumpsEpoch ? after.leader : LEADER_UNCHANGED,
    replicas: replicasChange ? after.replicas : null,
    removingReplicas: sameList(before.removingReplicas, after.removingReplicas)
      ? null
      : after.removingReplicas,
    addingReplicas: sameList(before.addingReplicas, after.addingReplicas) ? null : after.addingReplicas,
    leaderRecoveryState:
      before.leaderRecoveryState === after.leaderRecoveryState
        ? RECOVERY_UNCHANGED
        : after.leaderRecoveryState,
    directories: replicasChange ? after.replicas.map((id) => directoryOf(before, id, facts)) : null,
    eligibleLeaderReplicas: sameList(before.eligibleLeaderReplicas, after.eligible) ? null : after.eligible,
    lastKnownElr: sameList(before.lastKnownEligibleLeaderReplicas, after.lastKnown) ? null : after.lastKnown,
  }
  return changesNothing(value) ? null : value
}

function directoryOf(before: PartitionImage, broker: number, facts: ChangeFacts): string {
  const known = before.replicas.indexOf(broker)
  return known < 0 ? facts.directoryOf(broker) : (before.directories[known] ?? ZERO_UUID)
}

function changesNothing(value: PartitionChangeRecord): boolean {
  return (
    value.leader === LEADER_UNCHANGED &&
    value.leaderRecoveryState === RECOVERY_UNCHANGED &&
    value.isr === null &&
    value.replicas === null &&
    value.removingReplicas === null &&
    value.addingReplicas === null &&
    value.eligibleLeaderReplicas === null &&
    value.lastKnownElr === null
  )
}

function sameList(one: readonly number[], other: readonly number[]): boolean {
  return one.length === other.length && one.every((id, index) => id === other[index])
}
