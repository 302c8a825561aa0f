/**
 * Judges a node's wall clock against the clocks of its peers, and against its own monotonic clock.
 *
 * A clock is given as its offset from the node's monotonic clock. That offset stays constant while the clock runs
 * steadily, so readings of different ages can be compared.
 */

/** Clocks that differ by less agree. It is far above network delays, and far below the usual retention times. */
export const CLOCK_TOLERANCE_MS = 60_000

export interface ObservedClock {
  readonly offsetMs: number
  /** A majority of the nodes has agreed with this time. */
  readonly isConfirmed: boolean
}

export interface ClockJudgement {
  /**
   * - `trusted`: nothing contradicts the node's clock.
   * - `wrong`: other nodes show the right time, and the node uses theirs.
   * - `disputed`: the clock has jumped or differs from a peer's, and no majority decides which time is right.
   */
  readonly state: 'trusted' | 'wrong' | 'disputed'
  /** The time for new timestamps. */
  readonly stampOffsetMs: number
  /** The time by which data expires. */
  readonly expiryOffsetMs: number
  /** How far the node's clock is ahead of the time that contradicts it. 0 if it is trusted. */
  readonly skewMs: number
  /** The last accepted time, to pass to the next judgement. */
  readonly accepted: ObservedClock
}

export function clocksAgree(oneMs: number, otherMs: number): boolean {
  return Math.abs(oneMs - otherMs) <= CLOCK_TOLERANCE_MS
}

/** `accepted` comes from the previous judgement. At startup it is the node's own clock, unconfirmed. */
export function judgeClock(
  ownMs: number,
  peers: readonly ObservedClock[],
  accepted: ObservedClock,
): ClockJudgement {
  const peersMs = peers.map(({ offsetMs }) => offsetMs)
  if (peers.length === 0 && clocksAgree(ownMs, accepted.offsetMs))
    return decided(ownMs, { ...accepted, offsetMs: ownMs })

  const clocksMs = [ownMs, ...peersMs]
  const agreedMs = majorityTime(clocksMs) ?? confirmedTime(clocksMs, [accepted, ...peers])
  if (agreedMs !== undefined) return decided(ownMs, { offsetMs: agreedMs, isConfirmed: true })

  // A late timestamp and an early expiry time can only keep data for longer.
  const othersMs = [accepted.offsetMs, ...peersMs]
  return {
    state: 'disputed',
    stampOffsetMs: Math.max(ownMs, accepted.offsetMs),
    expiryOffsetMs: Math.min(ownMs, ...othersMs),
    skewMs: ownMs - (othersMs.find((otherMs) => !clocksAgree(ownMs, otherMs)) ?? ownMs),
    accepted,
  }
}

function decided(ownMs: number, right: ObservedClock): ClockJudgement {
  const isTrusted = clocksAgree(ownMs, right.offsetMs)
  const offsetMs = isTrusted ? ownMs : right.offsetMs
  return {
    state: isTrusted ? 'trusted' : 'wrong',
    stampOffsetMs: offsetMs,
    expiryOffsetMs: offsetMs,
    skewMs: ownMs - offsetMs,
    accepted: { ...right, offsetMs },
  }
}

/** The median, if most clocks agree with it. A single clock is no majority. */
function majorityTime(clocksMs: readonly number[]): number | undefined {
  const medianMs = clocksMs.toSorted((a, b) => a - b)[(clocksMs.length - 1) >> 1]
  if (medianMs === undefined) return undefined
  const agreeing = clocksMs.filter((clockMs) => clocksAgree(clockMs, medianMs)).length
  return agreeing > Math.max(1, clocksMs.length / 2) ? medianMs : undefined
}

/** Breaks a tie, as when one of three nodes is down: finds a clock that still shows a time that a majority confirmed. */
function confirmedTime(clocksMs: readonly number[], witnesses: readonly ObservedClock[]): number | undefined {
  const witness = witnesses.find(({ isConfirmed }) => isConfirmed)
  return witness && clocksMs.find((clockMs) => clocksAgree(clockMs, witness.offsetMs))
}
