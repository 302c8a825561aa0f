/**
 * Assigns the replicas of new partitions to brokers.
 *
 * A partition's replicas always go to different hosts, and to different racks while unused racks remain.
 * Each topic is spread by itself, and the
 * brokers' totals break ties, so many small topics balance as well as a few large ones. The second replica varies,
 * because it takes over from the leader. Fenced brokers are chosen last and never lead. The result is deterministic.
 */

import { replicationFactorMax } from '../../../common/hosts.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { impairmentsOf, isWhollyImpaired } from '../../health/impairments.ts'
import type { Problem } from '../../problem.ts'
import { hostsOf } from '../hosts.ts'
import type { BrokerImage, MetadataImage } from '../image/image.ts'

export interface PlacementBroker {
  readonly id: number
  readonly rack: string | null
  /** Absent if the broker declares none. */
  readonly hostId?: string | undefined
  readonly fenced: boolean
  /** The broker's leader and replica counts before this placement. */
  readonly leaders: number
  readonly replicas: number
}

/** On success, one replica list per partition, with the preferred leader first. */
export type Placement =
  | { readonly ok: true; readonly assignments: readonly (readonly number[])[] }
  | { readonly ok: false; readonly problem: Problem }

/**
 * Returns the registered brokers that are not cordoned. A broker in controlled shutdown counts as fenced. So does an
 * impaired one, unless all are: the internal topics must be created on full disks too.
 */
export function placementBrokers(image: MetadataImage): PlacementBroker[] {
  const brokers: PlacementBroker[] = []
  for (const broker of image.brokers.values()) {
    if (isCordoned(broker)) continue
    const load = image.loads.get(broker.id)
    brokers.push({
      id: broker.id,
      rack: broker.rack,
      hostId: hostsOf(image).get(broker.id),
      fenced: broker.fenced || broker.inControlledShutdown,
      leaders: load?.leaders ?? 0,
      replicas: load?.replicas ?? 0,
    })
  }
  const impairments = impairmentsOf(image)
  const healthyFirst = brokers.map((one) => ({
    ...one,
    fenced: one.fenced || isWhollyImpaired(impairments, one.id),
  }))
  return healthyFirst.every(({ fenced }) => fenced) ? brokers : healthyFirst
}

/** Whether all the broker's log directories are cordoned, so that it accepts no new replicas (KIP-1066). */
export function isCordoned(broker: BrokerImage): boolean {
  return (
    broker.directories.length > 0 &&
    broker.directories.every((directory) => broker.cordonedDirectories.includes(directory))
  )
}

/** `existing` has the replica lists of the partitions that the topic already has. */
export function placePartitions(
  brokers: readonly PlacementBroker[],
  partitions: number,
  replicationFactor: number,
  existing: Iterable<readonly number[]> = [],
): Placement {
  const impossible = placementProblem(brokers, replicationFactor)
  if (impossible !== undefined) {
    const errorMessage = `Unable to replicate the partition ${replicationFactor} time(s): ${impossible}`
    return { ok: false, problem: { errorCode: errorCode.INVALID_REPLICATION_FACTOR, errorMessage } }
  }

  const tallies = brokers
    .map((broker): Tally => ({ ...broker, topicLeaders: 0, topicReplicas: 0, successors: new Map() }))
    .sort((a, b) => a.id - b.id)
  for (const replicas of existing) count(tallies, replicas, false)

  const assignments: (readonly number[])[] = []
  for (let partition = 0; partition < partitions; partition++) {
    const replicas = placeOne(tallies, replicationFactor)
    count(tallies, replicas, true)
    assignments.push(replicas)
  }
  return { ok: true, assignments }
}

function placementProblem(
  brokers: readonly PlacementBroker[],
  replicationFactor: number,
): string | undefined {
  const hostCount = replicationFactorMax(brokers)
  if (replicationFactor > hostCount && hostCount < brokers.length)
    return `Each replica needs a host of its own, and the ${brokers.length} brokers that accept replicas run on ${hostCount} host(s). Lower the replication factor or add hosts.`
  if (replicationFactor > brokers.length) {
    const reason = `because only ${brokers.length} broker(s) are registered`
    return `The target replication factor of ${replicationFactor} cannot be reached ${reason} or some brokers have all their log directories cordoned.`
  }
  if (brokers.every((broker) => broker.fenced)) return 'All brokers are currently fenced.'
  return undefined
}

/** A broker's counts, including the partitions placed so far. */
interface Tally {
  readonly id: number
  readonly rack: string | null
  readonly hostId?: string | undefined
  readonly fenced: boolean
  leaders: number
  replicas: number
  topicLeaders: number
  topicReplicas: number
  /** By broker id, in how many of the topic's partitions that broker is second to this one. */
  readonly successors: Map<number, number>
}

function count(tallies: readonly Tally[], replicas: readonly number[], isNew: boolean): void {
  for (const [position, id] of replicas.entries()) {
    const tally = tallies.find((one) => one.id === id)
    if (tally === undefined) continue
    tally.topicReplicas++
    if (isNew) tally.replicas++
    if (position > 0) continue
    tally.topicLeaders++
    if (isNew) tally.leaders++
    const successor = replicas[1]
    if (successor !== undefined) tally.successors.set(successor, (tally.successors.get(successor) ?? 0) + 1)
  }
}

function placeOne(tallies: readonly Tally[], replicationFactor: number): number[] {
  const leader = best(
    tallies,
    (a, b) =>
      fencedLast(a, b) ||
      a.topicLeaders - b.topicLeaders ||
      a.topicReplicas - b.topicReplicas ||
      a.leaders - b.leaders ||
      a.replicas - b.replicas,
  )
  const successions = ({ id }: Tally): number => leader.successors.get(id) ?? 0
  // Ties go to another broker for each of the leader's partitions, so that small topics vary too.
  const inTurn = (isCandidate: (tally: Tally) => boolean): Tally[] =>
    rotated(tallies.filter(isCandidate), leader.leaders)

  const chosen = [leader]
  const rackUses = ({ rack }: Tally): number =>
    rack === null ? 0 : chosen.reduce((uses, other) => uses + Number(other.rack === rack), 0)
  const isHostTaken = (tally: Tally): boolean =>
    chosen.some((other) => other === tally || (tally.hostId !== undefined && other.hostId === tally.hostId))
  while (chosen.length < replicationFactor) {
    const follower = best(
      inTurn((tally) => !isHostTaken(tally)),
      (a, b) =>
        fencedLast(a, b) ||
        rackUses(a) - rackUses(b) ||
        a.topicReplicas - b.topicReplicas ||
        // A broker that leads less of the topic is about to get a replica as a leader.
        b.topicLeaders - a.topicLeaders ||
        successions(a) - successions(b) ||
        a.replicas - b.replicas ||
        b.leaders - a.leaders,
    )
    chosen.push(follower)
  }

  const followers = inTurn((tally) => tally !== leader && chosen.includes(tally))
  followers.sort((a, b) => fencedLast(a, b) || successions(a) - successions(b))
  return [leader, ...followers].map(({ id }) => id)
}

function fencedLast(a: Tally, b: Tally): number {
  return Number(a.fenced) - Number(b.fenced)
}

/** Ties go to the earlier candidate. */
function best(candidates: readonly Tally[], compare: (a: Tally, b: Tally) => number): Tally {
  return candidates.reduce((winner, candidate) => (compare(candidate, winner) < 0 ? candidate : winner))
}

function rotated(tallies: readonly Tally[], steps: number): Tally[] {
  const start = steps % Math.max(1, tallies.length)
  return [...tallies.slice(start), ...tallies.slice(0, start)]
}
