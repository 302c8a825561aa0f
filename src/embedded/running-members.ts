/**
 * Keeps running members in their groups while a test advances time.
 *
 * Their clients cannot send heartbeats meanwhile, so the timeouts that wait for them do not count that time. A member is
 * running while the connection of its last heartbeat is open. One that has crashed expires as usual.
 */
import type { Handler } from '../broker/handlers/common/handler.ts'
import type { GroupEvent } from '../coordination/groups/decision.ts'
import type { CalendarClock, Clock, Timer } from '../runtime/clock.ts'

const MEMBER_APIS: ReadonlySet<string> = new Set([
  'JoinGroup',
  'SyncGroup',
  'Heartbeat',
  'ConsumerGroupHeartbeat',
  'ShareGroupHeartbeat',
  'StreamsGroupHeartbeat',
])
/** A client's id before the coordinator has assigned one. */
const UNNAMED = ''

interface MemberRequest {
  readonly groupId: string
  readonly memberId: string
}

interface MemberConnection {
  readonly closed: boolean
  onClosed(callback: () => void): unknown
}

/** The member ids that a connection has used, by group. */
type MemberIds = Map<string, Set<string>>

export class RunningMembers {
  readonly #nowMs: () => number
  /** Weak, because a killed node closes no connection, and would stay in memory. */
  readonly #connections = new WeakMap<MemberConnection, MemberIds>()
  readonly #running = new Set<MemberIds>()
  /** The time of all finished advances that did not count for running members. */
  #excusedMs = 0
  /** The advance in progress, if it keeps members. */
  #advance: { readonly startMs: number; readonly ms: number } | null = null

  /** `nowMs` is the calendar's monotonic time. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Wraps the handlers, to learn which connection each member uses. */
  observing(handlers: readonly Handler[]): readonly Handler[] {
    return handlers.map((handler) =>
      MEMBER_APIS.has(handler.api.name)
        ? {
            ...handler,
            handle: (request, call) => {
              this.#onRequest(request as MemberRequest, call.connection)
              handler.handle(request, call)
            },
          }
        : handler,
    )
  }

  /** `move` advances the calendar by `ms`. */
  async keepDuring(ms: number, move: () => Promise<void>): Promise<void> {
    this.#advance = { startMs: this.#nowMs(), ms }
    try {
      await move()
    } finally {
      this.#excusedMs += ms
      this.#advance = null
    }
  }

  /** The calendar of a node, on which the coordinators' timeouts spare running members. */
  sparing(calendar: Clock): CalendarClock {
    return {
      wallMs: () => calendar.wallMs(),
      monotonicMs: () => calendar.monotonicMs(),
      endOfTurn: (callback) => calendar.endOfTurn(callback),
      schedule: (delayMs, callback, subject) =>
        subject === undefined
          ? calendar.schedule(delayMs, callback)
          : this.#scheduleTimeout(calendar, delayMs, callback, subject as GroupEvent),
    }
  }

  #scheduleTimeout(calendar: Clock, delayMs: number, callback: () => void, event: GroupEvent): Timer {
    const { startMs = 0, ms = 0 } = this.#advance ?? {}
    let excusedMs = this.#excusedMs + Math.min(ms, this.#nowMs() - startMs)
    const onDue = (): void => {
      const owedMs = this.#excusedMs + (this.#advance?.ms ?? 0) - excusedMs
      excusedMs += owedMs
      if (owedMs > 0 && this.#awaitsRunningMember(event)) timer = calendar.schedule(owedMs, onDue)
      else callback()
    }
    let timer = calendar.schedule(delayMs, onDue)
    return { cancel: () => timer.cancel() }
  }

  #awaitsRunningMember(event: GroupEvent): boolean {
    const isOfMember = event.type === 'session-expired' || event.type === 'pending-member-expired'
    if (!isOfMember && event.type !== 'join-phase-ended' && event.type !== 'sync-phase-ended') return false
    return this.#running.values().some((groups) => {
      const ids = groups.get(event.groupId)
      return ids !== undefined && (!isOfMember || ids.has(event.memberId) || ids.has(UNNAMED))
    })
  }

  #onRequest({ groupId, memberId }: MemberRequest, connection: MemberConnection): void {
    const isNew = !this.#connections.has(connection)
    const groups = this.#connections.getOrInsertComputed(connection, () => new Map())
    const ids = groups.getOrInsertComputed(groupId, () => new Set())
    ids.delete(UNNAMED)
    if (memberId !== UNNAMED && !ids.has(memberId)) this.#forget(groupId, memberId, groups)
    ids.add(memberId)
    if (!connection.closed) this.#running.add(groups)

    // During an advance it is the broker that closes a connection, and the client cannot open another.
    if (isNew) connection.onClosed(() => this.#advance === null && this.#running.delete(groups))
  }

  /** A member's earlier connection may never report that it has closed. */
  #forget(groupId: string, memberId: string, current: MemberIds): void {
    for (const groups of this.#running) {
      if (groups === current || !groups.get(groupId)?.delete(memberId)) continue
      if (groups.get(groupId)?.size === 0) groups.delete(groupId)
      if (groups.size === 0) this.#running.delete(groups)
    }
  }
}
