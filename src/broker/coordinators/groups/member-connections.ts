/** The connections of the kafkajs members of this broker's groups. kafkajs sends all of a member's requests to its coordinator on one. */
import type { Clock } from '../../../runtime/clock.ts'

interface Connection {
  readonly closed: boolean
  onClosed(callback: () => void): unknown
}

interface Member {
  readonly connection: Connection
  readonly principal: string
  /** Monotonic. Any commit that the member has sent since then would have arrived here, and none has. */
  commitlessSinceMs: number
}

export class MemberConnections {
  readonly #clock: () => Clock
  readonly #memberIds = new WeakMap<Connection, string>()
  /** By member id. */
  readonly #members = new Map<string, Member>()

  constructor(clock: () => Clock) {
    this.#clock = clock
  }

  onRequest(memberId: string, connection: Connection, principal: string): void {
    if (this.#members.get(memberId)?.connection === connection || connection.closed) return
    if (this.#memberIds.has(connection)) this.#forget(connection)
    else connection.onClosed(() => this.#forget(connection))

    this.#memberIds.set(connection, memberId)
    this.#members.set(memberId, { connection, principal, commitlessSinceMs: this.#clock().monotonicMs() })
  }

  /** Call for a commit, also if it fails, and for an assignment, before which the member may have used another coordinator. */
  onPossibleCommit(memberId: string): void {
    const member = this.#members.get(memberId)
    if (member !== undefined) member.commitlessSinceMs = this.#clock().monotonicMs()
  }

  memberIdOf(connection: Connection): string | undefined {
    return this.#memberIds.get(connection)
  }

  isConnected(memberId: string): boolean {
    return this.#members.has(memberId)
  }

  /** For how long the member is known not to have tried a commit. -1 if it has no connection, or is another principal's. */
  commitlessMsOf(memberId: string, principal: string): number {
    const member = this.#members.get(memberId)
    return member?.principal === principal ? this.#clock().monotonicMs() - member.commitlessSinceMs : -1
  }

  #forget(connection: Connection): void {
    const memberId = this.#memberIds.get(connection) ?? ''
    if (this.#members.get(memberId)?.connection === connection) this.#members.delete(memberId)
  }
}
