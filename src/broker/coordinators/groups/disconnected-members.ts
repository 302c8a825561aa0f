/**
 * Removes a member that a rebalance is waiting for, if its client has no connection to any broker.
 *
 * kafkajs sends LeaveGroup once, and gives up if its coordinator has just died. The group would then read nothing until that member's
 * session ends. A client that takes its session for a lease is never removed early.
 */
import { removableMembers } from '../../../coordination/groups/rejoin/absent-members.ts'
import type { Clock, Timer } from '../../../runtime/clock.ts'
import type { GroupCoordinators } from './group-coordinators.ts'
import type { ReadQueries } from './read-queries.ts'

const CHECK_INTERVAL_MS = 2_000
/** A member whose only node has died reconnects when its fetchers have slept, after 5 s by default. */
const MISSES_MAX = 4

interface Services {
  readonly world: { readonly clock: Clock }
  readonly groups: Pick<GroupCoordinators, 'of'>
  readonly readQueries: Pick<ReadQueries, 'send'>
}

/** By member id: in how many checks in a row no broker had a connection of its client. */
type Misses = ReadonlyMap<string, number>

export class DisconnectedMembers {
  readonly #services: () => Services
  /** By group id. */
  readonly #timers = new Map<string, Timer>()
  #isClosed = false

  constructor(services: () => Services) {
    this.#services = services
  }

  /** Call when a rebalance of the group begins. Further calls do no harm. */
  onRebalance(groupId: string): void {
    if (!this.#timers.has(groupId)) this.#schedule(groupId, new Map())
  }

  close(): void {
    this.#isClosed = true
    for (const timer of this.#timers.values()) timer.cancel()
  }

  #schedule(groupId: string, misses: Misses): void {
    if (this.#isClosed) return
    const { clock } = this.#services().world
    this.#timers.set(
      groupId,
      clock.schedule(CHECK_INTERVAL_MS, () => void this.#check(groupId, misses)),
    )
  }

  async #check(groupId: string, earlierMisses: Misses): Promise<void> {
    const { groups, readQueries } = this.#services()
    const coordinator = groups.of(groupId)
    const awaited = () => {
      const group = typeof coordinator === 'number' ? undefined : coordinator.state.groups.get(groupId)
      return group === undefined ? [] : removableMembers(group)
    }
    if (typeof coordinator === 'number' || awaited().length === 0) {
      this.#timers.delete(groupId)
      return
    }

    const misses = new Map<string, number>()
    await Promise.all(
      awaited().map(async ({ id, clientId, clientHost }) => {
        const reports = await readQueries.send({ principal: '', clientId, clientHost })
        if (reports.every((report) => report?.isConnected === false))
          misses.set(id, (earlierMisses.get(id) ?? 0) + 1)
      }),
    )
    for (const { id: memberId } of awaited())
      if ((misses.get(memberId) ?? 0) >= MISSES_MAX)
        coordinator.execute({ type: 'session-expired', groupId, memberId, isDisconnected: true })
    this.#schedule(groupId, misses)
  }
}
