/**
 * Decides whether a replica may lead if it is elected after a restart, before it has caught up with any leader.
 *
 * Its disk may have been shortened, emptied or replaced with an older copy, and its followers would truncate to that log.
 * So it compares positions (`log-position.ts`) with one other electable replica, and the one that is ahead leads. If only one
 * disk is faulty, one of the two has every committed record, and so has any log that is not behind that one.
 *
 * The other electable replicas may never return. So the wait ends, and the best running replica leads, unless the candidate
 * is in doubt: its own files or a follower's claim say that it lacks committed records.
 */
import { RECOVERING } from '../metadata/partitions/partition-change.ts'
import { replicationLimits } from './limits.ts'
import { isAhead, type LogPosition } from './log-position.ts'
import { type LeaderPartition, type LeaderSettings, mayBeElected } from './partition-leader.ts'

/** What a follower reports until it has synced the leader's epoch. */
export interface LogReport {
  readonly position: LogPosition
  /** The position of the last record that the follower knows to be committed. */
  readonly committed: LogPosition
}

export interface CandidacyFacts {
  readonly nodeId: number
  readonly partition: LeaderPartition
  readonly settings: Pick<LeaderSettings, 'allowsUnclean' | 'restartWaitMs'>
  readonly position: LogPosition
  /** The candidate's own files prove that it has lost records. */
  readonly hasLoss: boolean
  /** The positions that followers have reported in this leader epoch. */
  readonly reports: ReadonlyMap<number, LogPosition>
  /** The position that each follower has last reported as committed, in any leader epoch. */
  readonly claims: readonly LogPosition[]
  /** The replicas to which the candidate has handed over before, and which have not restarted since. */
  readonly formerSuccessors: readonly number[]
  /** The broker is active, and another replica can fetch from it. */
  readonly canLead: (broker: number) => boolean
  readonly waitedMs: number
}

export type Verdict =
  | { readonly kind: 'lead' }
  | { readonly kind: 'hand-over'; readonly successor: number; readonly staysElectable: boolean }
  | { readonly kind: 'wait'; readonly awaited: readonly number[]; readonly isLimited: boolean }

const LEAD: Verdict = { kind: 'lead' }

export function isInDoubt({ hasLoss, claims, position }: CandidacyFacts): boolean {
  return hasLoss || claims.some((claim) => isAhead(claim, position))
}

export function decideCandidacy(facts: CandidacyFacts): Verdict {
  const { nodeId, partition, position, hasLoss, reports, formerSuccessors } = facts
  const others = partition.replicas.filter((id) => id !== nodeId)
  const electable = others.filter((id) => mayBeElected(partition, id))

  // Under a minimum ISR of 1 there may be no electable peer. The candidate then compares its log with every follower's.
  if (electable.length === 0) {
    const extending = extendingFollowers(facts, others)
    const awaited = others.filter(
      (id) => !reports.has(id) || extending.includes(id) || formerSuccessors.includes(id),
    )
    return handOver(facts, extending) ?? (awaited.length === 0 ? LEAD : waitOrGoOn(facts, awaited, []))
  }

  // Only one disk is faulty. If the candidate's files prove that it is this one, every other electable replica is complete.
  // A claim proves nothing here, because the follower's disk may be the faulty one. Both electable replicas would yield to it in
  // turn, and the follower would lead without their records.
  const reported = rank(facts, electable)
  const better = reported.filter(([, other]) => hasLoss || isAhead(other, position)).map(([id]) => id)
  // One electable log that is not ahead is enough. If the candidate lacked a committed record, two disks would have lost it.
  return (
    handOver(facts, better) ??
    (better.length < reported.length ? LEAD : waitOrGoOn(facts, electable, electable))
  )
}

/** No comparison has decided. */
function waitOrGoOn(
  facts: CandidacyFacts,
  awaited: readonly number[],
  electable: readonly number[],
): Verdict {
  const { nodeId, partition, settings, waitedMs } = facts
  // The operator of such a topic prefers a leader to the records, so even a candidate in doubt goes on, and no wait is unlimited.
  const acceptsLoss = settings.allowsUnclean === true || partition.leaderRecoveryState === RECOVERING
  const unlimitedMs = acceptsLoss ? replicationLimits.uncleanLeaderWaitMs : Number.POSITIVE_INFINITY
  const waitMs = settings.restartWaitMs < 0 ? unlimitedMs : settings.restartWaitMs
  const hasDoubt = isInDoubt(facts)
  const mayGoOn = !hasDoubt || acceptsLoss
  const wait: Verdict = { kind: 'wait', awaited, isLimited: mayGoOn && Number.isFinite(waitMs) }
  if (waitedMs < waitMs) return wait

  // An electable replica may run although its report cannot get through. It is a better leader than a candidate in doubt.
  const toElectable = hasDoubt ? handOver(facts, electable) : null
  if (toElectable !== null || !mayGoOn) return toElectable ?? wait

  // A follower with a longer log may have committed records that the candidate's disk lost unnoticed. It would truncate them.
  const others = partition.replicas.filter((id) => id !== nodeId)
  return handOver(facts, extendingFollowers(facts, others)) ?? LEAD
}

/**
 * The followers whose logs extend the candidate's, best first.
 *
 * A replica that is not electable may have diverged. In data that was written without synced epochs, it can then be ahead and
 * still lack a committed record. So both logs must end in the same epoch, unless the candidate's is empty or in doubt.
 */
function extendingFollowers(facts: CandidacyFacts, followers: readonly number[]): number[] {
  const { partition, position, formerSuccessors } = facts
  const acceptsAnyEpoch = position.offset === 0 || isInDoubt(facts)
  // A former successor has handed back for a loss of its own. The two would otherwise pass the partition back and forth.
  const untried = followers.filter((id) => mayBeElected(partition, id) || !formerSuccessors.includes(id))
  return rank(facts, untried)
    .filter(([, other]) => isAhead(other, position) && (acceptsAnyEpoch || other.epoch === position.epoch))
    .map(([id]) => id)
}

/** The reports of these replicas, best first. A position without an epoch ranks last, which keeps the order transitive. */
function rank({ reports }: CandidacyFacts, replicas: readonly number[]): [number, LogPosition][] {
  return [...reports]
    .filter(([id]) => replicas.includes(id))
    .sort(([, a], [, b]) => b.epoch - a.epoch || b.offset - a.offset)
}

/**
 * Hands over to the first of `successors` that can lead.
 *
 * A candidate with a loss gives up its electability. Uncommitted records may put its log ahead, so its successor would hand back.
 */
function handOver({ canLead, hasLoss }: CandidacyFacts, successors: readonly number[]): Verdict | null {
  const successor = successors.find(canLead)
  return successor === undefined ? null : { kind: 'hand-over', successor, staysElectable: !hasLoss }
}
