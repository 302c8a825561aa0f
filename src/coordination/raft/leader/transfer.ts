/**
 * Leadership transfer (Ongaro 2014, §3.10).
 *
 * The target starts an election once it has replicated the log as it was when the transfer began. If it does
 * not catch up or win in time, the leader aborts the transfer and keeps leading.
 */
import { raftLimits } from '../limits.ts'
import type { Peer } from './peer.ts'

export class LeadershipTransfer {
  readonly target: number
  readonly #endOffset: number
  #heartbeats = 0
  #isStarted = false

  /** `endOffset` is the leader's log end offset when the transfer begins. */
  constructor(target: number, endOffset: number) {
    this.target = target
    this.#endOffset = endOffset
  }

  /** Returns true once, when the target has caught up. */
  maybeStart(peer: Peer): boolean {
    if (this.#isStarted || peer.matchedOffset < this.#endOffset) return false
    this.#isStarted = true
    return true
  }

  /** Counts a heartbeat, and returns true when the transfer has timed out. */
  tick(): boolean {
    return ++this.#heartbeats >= raftLimits.transferHeartbeatsMax
  }
}

/** The most up-to-date voter, preferring those that responded recently; null if there is none. */
export function mostUpToDate(voters: readonly Peer[]): Peer | null {
  let best: Peer | null = null
  for (const peer of voters) {
    if (best === null || Number(peer.isActive) > Number(best.isActive)) best = peer
    else if (peer.isActive === best.isActive && peer.matchedOffset > best.matchedOffset) best = peer
  }
  return best
}
