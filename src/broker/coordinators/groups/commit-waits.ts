/**
 * Finds the groups in which a member mostly waits for its commits. kafkajs awaits a commit after each batch, so it falls behind once
 * a commit takes longer than the gap between two records.
 */
import type { Clock } from '../../../runtime/clock.ts'

const WINDOW_MS = 10_000
const WAIT_SHARE_MIN = 0.5

/** By group id, and then by member id. */
type WaitedMs = Map<string, Map<string, number>>

export class CommitWaits {
  readonly #clock: () => Clock
  #window = 0
  #current: WaitedMs = new Map()
  #previous: WaitedMs = new Map()

  constructor(clock: () => Clock) {
    this.#clock = clock
  }

  /** Call only for an accepted commit, so that the members bound the memory. */
  onCommitted(groupId: string, memberId: string, startedMs: number): void {
    const nowMs = this.#advance()
    const members = this.#current.get(groupId) ?? new Map<string, number>()
    members.set(memberId, (members.get(memberId) ?? 0) + nowMs - startedMs)
    this.#current.set(groupId, members)
  }

  /** The groups that mostly waited in the last full window, with the percentage of the member that waited longest. */
  waitingGroups(): Map<string, number> {
    this.#advance()
    const groups = new Map<string, number>()
    for (const [groupId, members] of this.#previous) {
      const share = [...members.values()].reduce((a, b) => Math.max(a, b)) / WINDOW_MS
      if (share > WAIT_SHARE_MIN) groups.set(groupId, Math.min(100, Math.round(share * 100)))
    }
    return groups
  }

  #advance(): number {
    const nowMs = this.#clock().monotonicMs()
    const window = Math.floor(nowMs / WINDOW_MS)
    if (window !== this.#window) {
      this.#previous = window === this.#window + 1 ? this.#current : new Map()
      this.#current = new Map()
      this.#window = window
    }
    return nowMs
  }
}
