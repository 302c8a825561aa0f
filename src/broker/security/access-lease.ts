/**
 * Ends the access of logged-in clients while a broker has no contact with the controller.
 *
 * Such a broker does not learn of deleted users, tokens and ACLs. It cannot tell whether the others have moved on or are down,
 * so it assumes the first. It closes connections and fails no login, because clients retry only after a closed connection.
 * Operators keep their access: the node's own config names them, and they must be able to repair the cluster.
 */

import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { ANONYMOUS } from '../../security/security-protocol.ts'
import type { Authorizer } from './authorizer.ts'
import type { LoggedInConnection } from './open-logins.ts'

/** Several elections fit into this time. */
const LEASE_MS_MIN = 10_000
const REASON = 'this broker cannot confirm its login without the controller'

type Connection = Pick<LoggedInConnection, 'principal' | 'sasl' | 'socket' | 'close'>

export interface LeaseSources {
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly log: Log
  readonly authorizer: Pick<Authorizer, 'isEnabled' | 'isSuperUserOrNode'>
  /** The SCRAM user with which this broker logs in to the others, if it does. */
  readonly brokerUser: string | null
  /** `broker.session.timeout.ms` */
  readonly sessionMs: () => number
}

export class AccessLease {
  readonly #sources: LeaseSources
  #confirmedMs: number | null = null
  /** Consecutive checks without contact. After a pause of the process, the first few find none. */
  #failedChecks = 0
  #hasLapsed = false
  #hasWarned = false

  constructor(sources: LeaseSources) {
    this.#sources = sources
  }

  /** Call every `volumeTickMs`. `hasContact` says whether the metadata was current within the given time. */
  check(hasContact: (nowMs: number, withinMs: number) => boolean, connections: Iterable<Connection>): void {
    const { clock, sessionMs } = this.#sources
    const nowMs = clock.monotonicMs()
    // A controller that steps down forgets its last contact, so the lease keeps its own time.
    const isConfirmed = hasContact(nowMs, sessionMs())
    if (isConfirmed || this.#confirmedMs === null) this.#confirmedMs = nowMs
    this.#failedChecks = isConfirmed ? 0 : this.#failedChecks + 1
    if (isConfirmed) this.#hasWarned = false

    const leaseMs = Math.max(LEASE_MS_MIN, 2 * sessionMs())
    const hadLapsed = this.#hasLapsed
    this.#hasLapsed =
      nowMs - this.#confirmedMs >= leaseMs && this.#failedChecks >= limits.staleMetadataChecksMin
    if (this.#hasLapsed && !hadLapsed) for (const connection of connections) this.admit(connection)
  }

  /** Closes the connection if its access has ended. Call it whenever a connection gets its principal. */
  admit(connection: Connection): void {
    if (!this.#hasLapsed || !this.#isRevocable(connection)) return
    if (!this.#hasWarned)
      this.#sources.log.warn(
        'Refusing all logins but those of super users and nodes: this broker has no contact with the controller',
      )
    this.#hasWarned = true
    connection.close(REASON)
  }

  /** Whether a change of the metadata could have ended this client's access. */
  #isRevocable({ principal, sasl, socket }: Connection): boolean {
    const { authorizer, brokerUser } = this.#sources
    if (principal === ANONYMOUS || (brokerUser !== null && principal === `User:${brokerUser}`)) return false
    if (authorizer.isSuperUserOrNode(principal, socket.remoteAddress)) return false
    return authorizer.isEnabled || Boolean(sasl?.credential)
  }
}
