/**
 * Judges why a group does not advance in a partition. A broker cannot see a handler, but a failing one leaves one of two traces:
 *
 * - The consumer fetches the same records again, as kafkajs and Spring do after an exception.
 * - The process ends and is restarted, so one owner of the partition after another leaves at the same offset.
 *
 * A slow handler leaves neither. The result only chooses what the tools report.
 */
import type { Progress } from '../../protocol/extensions/groups/group-lag.ts'

/** A deploy can take two owners from a handler that is merely slow. */
const DEPARTURES_MIN = 3
/** Longer than the five minutes that Kubernetes waits at most before it restarts a container. */
const ATTEMPT_AGE_MS_MAX = 6 * 60_000
/** The leader and the coordinator measure their ages at different moments. */
const AGE_SKEW_MS = 2_000
/** As Kafka's `max.poll.interval.ms`. */
const STALLED_MS = 5 * 60_000

export interface Consumer {
  readonly clientId: string
  /** In DescribeGroups format: `/127.0.0.1`. */
  readonly clientHost: string
}

/** An owner of the partition that left or was removed while the group was at its present offset. */
export interface Departure extends Consumer {
  readonly ageMs: number
  readonly hasTimedOut: boolean
}

/** A consumer of any group that has received the records at `offset` several times. */
export interface Refetch extends Consumer {
  readonly offset: number
  /** How far it had fetched when it last went back. -1 if that is unknown. */
  readonly endOffset: number
  /** It fetches on demand, so single records would show at which it fails. */
  readonly canIsolate: boolean
  readonly count: number
  /** Another consumer with the same client id and host may read the partition too. */
  readonly isAmbiguous: boolean
  readonly firstAgeMs: number
  readonly lastAgeMs: number
}

export interface ProgressFacts {
  readonly unreadOffset: number
  readonly endOffset: number
  /** An open transaction holds the unread record back. */
  readonly isUnstable: boolean
  /** For how long the unread record has been readable. */
  readonly waitMs: number
  /** Null without a commit. The group may then have started at the end, or store its offsets elsewhere. */
  readonly commit: { readonly offset: number; readonly ageMs: number } | null
  /** For how long the group has had members without a break. */
  readonly occupiedMs: number
  readonly owner: Consumer | null
  /** Oldest first. */
  readonly departures: readonly Departure[]
  readonly refetches: readonly Refetch[]
}

export interface Verdict {
  readonly progress: Progress
  readonly standstillMs: number
  readonly failure: {
    readonly offset: number
    /** The record that fails is below this offset. A handler of batches may fail at any of them. */
    readonly endOffset: number
    readonly canIsolate: boolean
    readonly attemptCount: number
    readonly lastAgeMs: number
  } | null
}

/**
 * A fetch names no group. It counts for this one if a recent owner's client sent it, and the group has not advanced since.
 *
 * Client ids such as `kafkajs` are common to many groups, and so is a load balancer's address. So a fetch counts away from the
 * group's position, as for a consumer that is ahead of its commits, only if no other consumer can have sent it. And fetches that go on
 * after an owner has left are not that owner's.
 */
function ownRefetch(facts: ProgressFacts, standstillMs: number): Refetch | undefined {
  const { commit, unreadOffset, owner, departures } = facts
  const consumers = owner === null ? departures : [{ ...owner, ageMs: 0 }, ...departures]
  const fitsPosition = ({ offset, isAmbiguous, firstAgeMs }: Refetch): boolean =>
    isAmbiguous
      ? (commit?.offset ?? unreadOffset) <= offset && offset <= unreadOffset
      : (commit?.offset ?? 0) <= offset && (offset <= unreadOffset || firstAgeMs <= standstillMs)
  const own = facts.refetches.filter(
    (refetch) =>
      refetch.lastAgeMs <= Math.min(ATTEMPT_AGE_MS_MAX, commit?.ageMs ?? Number.POSITIVE_INFINITY) &&
      fitsPosition(refetch) &&
      consumers.some(
        ({ clientId, clientHost, ageMs }) =>
          clientId === refetch.clientId &&
          clientHost === refetch.clientHost &&
          ageMs <= refetch.lastAgeMs + AGE_SKEW_MS,
      ),
  )
  return own.toSorted((a, b) => a.offset - b.offset)[0]
}

export function judgeProgress(facts: ProgressFacts): Verdict {
  const { unreadOffset, endOffset, waitMs, commit, owner } = facts
  if (unreadOffset >= endOffset) return { progress: 'caught-up', standstillMs: 0, failure: null }

  const standstillMs = Math.min(waitMs, commit?.ageMs ?? waitMs)
  // A group that stores its offsets elsewhere never advances here, so its deploys must not add up to a crash loop.
  const windowMs =
    commit === null ? Math.min(standstillMs, DEPARTURES_MIN * ATTEMPT_AGE_MS_MAX) : standstillMs
  const departures = facts.departures.filter(({ ageMs }) => ageMs <= windowMs)
  const lastDepartureAgeMs = departures.at(-1)?.ageMs ?? Number.POSITIVE_INFINITY
  const refetch = ownRefetch(facts, standstillMs)
  const keepsRestarting = departures.length >= DEPARTURES_MIN && lastDepartureAgeMs <= ATTEMPT_AGE_MS_MAX
  if (refetch !== undefined || (keepsRestarting && !facts.isUnstable)) {
    const offset = Math.max(unreadOffset, refetch?.offset ?? 0)
    const failure = {
      offset,
      endOffset: refetch !== undefined && refetch.endOffset > offset ? refetch.endOffset : endOffset,
      canIsolate: refetch?.canIsolate ?? false,
      attemptCount: Math.max(refetch?.count ?? 0, departures.length),
      lastAgeMs: Math.min(refetch?.lastAgeMs ?? Number.POSITIVE_INFINITY, lastDepartureAgeMs),
    }
    const timesOut = departures.length > 0 && departures.every(({ hasTimedOut }) => hasTimedOut)
    return { progress: timesOut ? 'timing-out' : 'failing', standstillMs, failure }
  }

  if (owner === null) return { progress: 'unassigned', standstillMs, failure: null }
  const isStalled =
    commit !== null && !facts.isUnstable && Math.min(standstillMs, facts.occupiedMs) >= STALLED_MS
  return { progress: isStalled ? 'stalled' : 'reading', standstillMs, failure: null }
}
