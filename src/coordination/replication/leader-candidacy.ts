/**
 * Decides whether a replica may lead if it is elected after a restart, before it has caught up with any leader.
 *
 * Its disk may have been shortened, emptied or replaced with an older copy, and its followers would truncate to that log.
 * So it compares positions (`log-position.ts`) with one other electable replica, and the one that is ahead leads. If only one
 * disk lies, one of the two has every committed record, and so has any log that is not behind that one.
 *
 * The other electable replicas may never return. So the wait ends, and the best running replica leads, unless the candidate
 * lacks records by its own files or by a follower's claim.
 *
 * That follower may be the one whose disk lies. So its claim never decides between two electable replicas. Both would give up
 * their electability in turn, and the follower would lead without their records. Only a candidate without an electable peer, or one
 * that accepts a loss, hands over to a follower for its claim.
 */
import { isAhead, type LogPosition } from './log-position.ts'
import { type LeaderPartition, mayBeElected } from './partition-leader.ts'

/** What a follower reports until it has synced the leader's epoch. */
export interface LogReport {
  readonly position: LogPosition
  /** The position of the last record that the follower knows to be committed. */
  readonly committed: LogPosition
}

export interface CandidacyFacts {
  readonly nodeId: number
  readonly partition: LeaderPartition
  readonly position: LogPosition
  /** The positions that followers have reported in this leader epoch. */
  readonly reports: ReadonlyMap<number, LogPosition>
  readonly isActive: (broker: number) => boolean
  /** The candidate's own files prove that it has lost records. */
  readonly hasLoss: boolean
  /** The furthest position that any follower has reported as committed. A longer log alone is no such claim. */
  readonly claimed: LogPosition
  /** The operator prefers a loss to a wait. */
  readonly acceptsLoss: boolean
  readonly isWaitOver: boolean
}

export type Verdict =
  | { readonly kind: 'lead' }
  | { readonly kind: 'hand-over'; readonly successor: number; readonly staysElectable: boolean }
  | { readonly kind: 'wait'; readonly awaited: readonly number[] }

export function seemsToLackRecords({ hasLoss, claimed, position }: CandidacyFacts): boolean {
  return hasLoss || isAhead(claimed, position)
}

export function decideCandidacy(facts: CandidacyFacts): Verdict {
  const { nodeId, partition, position, reports, isActive, hasLoss, acceptsLoss, isWaitOver } = facts
  const isInDoubt = seemsToLackRecords(facts)
  const others = partition.replicas.filter((id) => id !== nodeId)
  const electable = others.filter((id) => mayBeElected(partition, id))
  const handOver = (successor: number): Verdict => ({
    kind: 'hand-over',
    successor,
    staysElectable: !hasLoss,
  })
  const ranked = [...reports]
    .filter(([id]) => others.includes(id))
    .sort(([, a], [, b]) => Number(isAhead(b, a)) - Number(isAhead(a, b)))
  const ahead = ranked.filter(([, reported]) => isAhead(reported, position))

  // Only one disk is assumed to be faulty. If it is this one, any electable replica has every committed record.
  const betterPeers = (hasLoss ? ranked : ahead).map(([id]) => id).filter((id) => electable.includes(id))
  // A replica that is not electable may have diverged, and then lacks committed records that an intact candidate has. So its
  // log must extend this one: this one is empty, or both end in the same epoch.
  const outsiders = ahead
    .filter(([, { epoch }]) => isInDoubt || position.offset === 0 || epoch === position.epoch)
    .map(([id]) => id)
  const successors = electable.length > 0 ? betterPeers : outsiders
  const successor = successors.find(isActive)
  if (successor !== undefined) return handOver(successor)
  if (electable.some((id) => reports.has(id) && !betterPeers.includes(id))) return { kind: 'lead' }

  // Under a minimum ISR of 1 there may be no electable peer. The candidate then waits for a report from every follower.
  const awaited =
    electable.length > 0 ? electable : others.filter((id) => !reports.has(id) || successors.includes(id))
  if (awaited.length === 0) return { kind: 'lead' }
  if (!isWaitOver) return { kind: 'wait', awaited }

  // In doubt, a running electable replica is the better choice even if its report cannot get through.
  const mayGoOn = !isInDoubt || acceptsLoss
  const fallback = [...(isInDoubt ? electable : []), ...(mayGoOn ? outsiders : [])].find(isActive)
  if (fallback !== undefined) return handOver(fallback)
  return mayGoOn ? { kind: 'lead' } : { kind: 'wait', awaited }
}
