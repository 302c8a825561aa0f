/**
 * Decides whether a replica may lead if it is elected after a restart, before it has caught up with any leader.
 *
 * Its disk may have been shortened, emptied or replaced with an older copy, and its followers would truncate to that log.
 * So it compares positions (`log-position.ts`) with one other electable replica, and the one that is ahead leads. If only one
 * disk lies, one of the two has every committed record, and so has any log that is not behind that one.
 *
 * The other electable replicas may never return. So the wait ends, unless the candidate is known to have lost records.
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
  /** The candidate's files, or a follower's committed position, prove that it lacks records. A longer follower does not. */
  readonly hasLoss: boolean
  /** The operator prefers a loss to a wait. */
  readonly acceptsLoss: boolean
  readonly isWaitOver: boolean
}

export type Verdict =
  | { readonly kind: 'lead' }
  | { readonly kind: 'hand-over'; readonly successor: number }
  | { readonly kind: 'wait'; readonly awaited: readonly number[] }

export function decideCandidacy(facts: CandidacyFacts): Verdict {
  const { nodeId, partition, position, reports, isActive, hasLoss, acceptsLoss, isWaitOver } = facts
  const others = partition.replicas.filter((id) => id !== nodeId)
  const electable = others.filter((id) => mayBeElected(partition, id))
  const ahead = [...reports]
    .filter(([id, reported]) => others.includes(id) && isAhead(reported, position))
    .sort(([, a], [, b]) => Number(isAhead(b, a)) - Number(isAhead(a, b)))
    .map(([id]) => id)
  const confirms = (id: number): boolean => reports.has(id) && !ahead.includes(id)

  // Without an electable peer, as under a minimum ISR of 1, it compares with all. One that has diverged may lack committed records.
  const extendsLog = (id: number): boolean =>
    position.offset === 0 || reports.get(id)?.epoch === position.epoch
  const candidates = ahead.filter((id) =>
    electable.length > 0 ? electable.includes(id) : hasLoss || extendsLog(id),
  )
  const successor = candidates.find(isActive)
  if (successor !== undefined) return { kind: 'hand-over', successor }

  const awaited =
    electable.length > 0 ? electable : others.filter((id) => !reports.has(id) || candidates.includes(id))
  if (awaited.length === 0 || electable.some(confirms)) return { kind: 'lead' }
  if (!isWaitOver) return { kind: 'wait', awaited }
  if (!hasLoss) return { kind: 'lead' }

  // After a loss, a running electable replica is the better choice even if its report cannot get through.
  const fallback = [...electable, ...(acceptsLoss ? ahead : [])].find(isActive)
  if (fallback !== undefined) return { kind: 'hand-over', successor: fallback }
  return acceptsLoss ? { kind: 'lead' } : { kind: 'wait', awaited }
}
