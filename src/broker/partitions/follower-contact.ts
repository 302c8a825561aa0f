/**
 * Tracks recent follower fetches, as evidence that this broker is still the leader.
 *
 * A paused or partitioned leader acts as leader until it learns of its successor, so its responses may be
 * stale. One fetch proves little, because it may have sat in a socket buffer during the pause. Two recent
 * fetches prove more, because the follower sent the second after the response to the first. Acknowledgements
 * do not depend on this: they wait for the high watermark, which a deposed leader cannot advance.
 */
import { limits } from '../../runtime/limits.ts'

interface FetchTimes {
  lastMs: number
  previousMs: number
}

export class FollowerContact {
  /** One entry per broker that is or was registered. */
  readonly #fetchTimes = new Map<number, FetchTimes>()

  /** The time of the last fetch by any follower. */
  get lastFetchMs(): number {
    return Math.max(...[...this.#fetchTimes.values()].map(({ lastMs }) => lastMs))
  }

  /** Records a fetch from a registered broker, for any partition. */
  onFetch(replica: number, nowMs: number): void {
    const known = this.#fetchTimes.get(replica)
    if (known === undefined)
      this.#fetchTimes.set(replica, { lastMs: nowMs, previousMs: Number.NEGATIVE_INFINITY })
    else {
      known.previousMs = known.lastMs
      known.lastMs = nowMs
    }
  }

  /** Whether the follower's last two fetches are both recent. */
  hasFetchedRecently(replica: number, nowMs: number, withinMs: number): boolean {
    const previousMs = this.#fetchTimes.get(replica)?.previousMs ?? Number.NEGATIVE_INFINITY
    return nowMs - previousMs <= Math.min(withinMs, limits.followerContactMs)
  }
}
