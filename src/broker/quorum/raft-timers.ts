/**
 * The timers of a Raft node and their durations.
 *
 * A silent leader triggers an election after half to three quarters of the fetch timeout. If the leader is
 * known to be dead, the preferred candidate starts at once and the others within a twentieth of the election
 * timeout. The delays are random to avoid split votes.
 *
 * An election takes four syncs in a row, two by the candidate and two by a voter. On slow disks a fixed timeout would abort every
 * election, so it doubles with each one that fails.
 */
import type { TimerWait } from '../../coordination/raft/effect.ts'
import type { RaftTimer } from '../../coordination/raft/event.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { QuorumTimeouts, QuorumWorld } from './raft-quorum-options.ts'

/** The doubling stops here, because the wait also delays the next election if the candidate dies. */
const ELECTION_BACKOFF_MS_MAX = 16_000

export class RaftTimers {
  readonly #world: QuorumWorld
  readonly #timeouts: QuorumTimeouts
  readonly #onExpired: (timer: RaftTimer) => void
  readonly #timers = new Map<RaftTimer, Timer>()
  #isStopped = false

  constructor(world: QuorumWorld, timeouts: QuorumTimeouts, onExpired: (timer: RaftTimer) => void) {
    this.#world = world
    this.#timeouts = timeouts
    this.#onExpired = onExpired
  }

  /** Starts or restarts the timer. */
  set(timer: RaftTimer, wait: TimerWait): void {
    this.cancel(timer)
    if (this.#isStopped) return
    const delayMs = this.#delayMs(timer, wait)
    // In a busy process, a zero timer would fire only after all other pending work.
    if (delayMs === 0) {
      this.#onExpired(timer)
      return
    }
    const running = this.#world.clock.schedule(delayMs, () => {
      this.#timers.delete(timer)
      this.#onExpired(timer)
    })
    this.#timers.set(timer, running)
  }

  cancel(timer: RaftTimer): void {
    this.#timers.get(timer)?.cancel()
    this.#timers.delete(timer)
  }

  stop(): void {
    this.#isStopped = true
    for (const timer of [...this.#timers.keys()]) this.cancel(timer)
  }

  #delayMs(timer: RaftTimer, wait: TimerWait): number {
    const { fetchTimeoutMs } = this.#timeouts
    switch (timer) {
      case 'election':
        return this.#electionMs(wait)
      case 'heartbeat':
        return fetchTimeoutMs / 10
      case 'check-quorum':
        return fetchTimeoutMs / 2
    }
  }

  #electionMs(wait: TimerWait): number {
    const { electionTimeoutMs, fetchTimeoutMs } = this.#timeouts
    if (typeof wait === 'object') {
      const doubledMs = Math.max(1, electionTimeoutMs) * 2 ** wait.failedElections
      const waitMs = Math.max(electionTimeoutMs, Math.min(doubledMs, ELECTION_BACKOFF_MS_MAX))
      return this.#between(waitMs, waitMs * 1.5)
    }
    switch (wait) {
      case 'whole':
        return this.#between(fetchTimeoutMs / 2, (fetchTimeoutMs * 3) / 4)
      case 'soon':
        // An election takes about 20 ms on a busy machine.
        return this.#between(electionTimeoutMs / 40, electionTimeoutMs / 20)
      case 'at-once':
        return 0
    }
  }

  #between(min: number, max: number): number {
    return min + this.#world.random.below(Math.floor(max - min) + 1)
  }
}
