/**
 * Builds the initial state of a partition: its leader, ISR, ELR and replica directories.
 *
 * The replicas come from placement or from the client's manual assignment.
 */

import { errorCode } from '../../../protocol/errors.ts'
import { ZERO_UUID } from '../../../protocol/uuid.ts'
import { impairmentsOf, isWhollyImpaired } from '../../health/impairments.ts'
import type { Problem } from '../../problem.ts'
import { insyncReplicasNeeded } from '../../replication/insync-replicas.ts'
import { colocatedPair, hostsOf } from '../hosts.ts'
import type { BrokerImage, MetadataImage, PartitionImage } from '../image/image.ts'
import { keepsEligibleLeaders } from './eligible-leaders.ts'

/** The broker will choose the replica's log directory (KIP-858). */
const DIRECTORY_UNASSIGNED = ZERO_UUID

/** Whether the broker may be a leader or an ISR member. */
export function isActive(broker: BrokerImage | undefined): boolean {
  return broker !== undefined && !broker.fenced && !broker.inControlledShutdown
}

/** Whether the broker is in controlled shutdown and not yet fenced. */
export function isStopping(broker: BrokerImage | undefined): boolean {
  return broker !== undefined && !broker.fenced && broker.inControlledShutdown
}

/** The first active replica becomes the leader, unless it is impaired. Returns undefined if no replica is active. */
export function newPartition(
  image: MetadataImage,
  replicas: readonly number[],
  insyncReplicasMin: number,
): PartitionImage | undefined {
  const isr = replicas.filter((id) => isActive(image.brokers.get(id)))
  const leader = isr.find((id) => !isWhollyImpaired(impairmentsOf(image), id)) ?? isr[0]
  if (leader === undefined) return undefined

  // Nothing commits while the ISR is below its minimum, so even a replica without a log has every committed record.
  // If it were not eligible, the partition would stay offline after losing its only ISR member.
  const canCommit = isr.length >= insyncReplicasNeeded({ replicas }, insyncReplicasMin)
  const inactive = replicas.filter((id) => image.brokers.has(id) && !isr.includes(id))
  return {
    replicas,
    directories: replicas.map((id) => directoryOn(image.brokers.get(id))),
    isr,
    removingReplicas: [],
    addingReplicas: [],
    eligibleLeaderReplicas: keepsEligibleLeaders(image) && !canCommit ? inactive : [],
    lastKnownEligibleLeaderReplicas: [],
    leader,
    leaderRecoveryState: 0,
    leaderEpoch: 0,
    partitionEpoch: 0,
  }
}

/** Returns the broker's only log directory, or DIRECTORY_UNASSIGNED if the broker must choose. */
export function directoryOn(broker: BrokerImage | undefined): string {
  const [only, ...others] = broker?.directories ?? []
  return only !== undefined && others.length === 0 ? only : DIRECTORY_UNASSIGNED
}

/**
 * Validates a manual replica assignment. `factor` is the required replication factor, if known, and `current` has the
 * replicas of a partition that exists.
 */
export function assignmentProblem(
  image: MetadataImage,
  replicas: readonly number[],
  factor: number | undefined,
  current: readonly number[] = [],
): Problem | undefined {
  if (replicas.length === 0)
    return invalidAssignment('The manual partition assignment includes an empty replica list.')
  const seen = new Set<number>()
  for (const id of [...replicas].sort((a, b) => a - b)) {
    if (!image.brokers.has(id)) {
      return invalidAssignment(
        `The manual partition assignment includes broker ${id}, but no such broker is registered.`,
      )
    }
    if (seen.has(id)) {
      return invalidAssignment(`The manual partition assignment includes the broker ${id} more than once.`)
    }
    seen.add(id)
  }
  const hosts = hostsOf(image)
  const pair = colocatedPair(hosts, replicas, current)
  if (pair !== undefined) {
    return invalidAssignment(
      `The manual partition assignment includes brokers ${pair.join(' and ')}, which both run on host ${hosts.get(pair[0])}. Each replica needs a host of its own.`,
    )
  }
  if (factor !== undefined && replicas.length !== factor) {
    const others = `which have ${factor} replica(s).`
    return invalidAssignment(
      `The manual partition assignment includes a partition with ${replicas.length} replica(s), but this is not consistent with previous partitions, ${others}`,
    )
  }
  return undefined
}

export function noActiveReplicaProblem(partition: number): Problem {
  return invalidAssignment(
    `All brokers specified in the manual partition assignment for partition ${partition} are fenced or in controlled shutdown.`,
  )
}

function invalidAssignment(errorMessage: string): Problem {
  return { errorCode: errorCode.INVALID_REPLICA_ASSIGNMENT, errorMessage }
}
