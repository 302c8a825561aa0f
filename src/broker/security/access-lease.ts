/**
 * Ends the access of logged-in clients while a broker has no contact with the controller.
 *
 * Such a broker does not learn of deleted users, tokens and ACLs. It cannot tell whether the others have moved on or are down,
 * so it assumes the first. It closes connections, because clients retry only after that.
 *
 * It still completes a login and serves Metadata, and closes the connection at any other request. A kafkajs consumer stops for good if
 * its login is cut short, and a new client needs the list of the other brokers.
 *
 * Operators keep their access: the node's own config names them, and they must be able to repair the cluster.
 */

import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { saslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { ANONYMOUS } from '../../security/security-protocol.ts'
import type { Authorizer } from './authorizer.ts'
import type { LoggedInConnection } from './open-logins.ts'

/** Several elections fit into this time. */
const LEASE_MS_MIN = 10_000
const REASON = 'this broker cannot confirm its login without the controller'
const ALWAYS_SERVED: ReadonlySet<number> = new Set(
  [apiVersions, saslHandshake, saslAuthenticate, metadata].map(({ key }) => key),
)

type Connection = Pick<LoggedInConnection, 'principal' | 'sasl' | 'socket' | 'close'>

interface GuardedCall {
  readonly api: { readonly key: number }
  readonly connection: Connection
  disconnect(reason: string): void
}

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
    if (this.#hasLapsed && !hadLapsed)
      for (const connection of connections) if (this.#hasEnded(connection)) connection.close(REASON)
  }

  /** As an interceptor of requests. */
  onRequest(_request: unknown, call: GuardedCall): boolean {
    if (!this.#hasLapsed || ALWAYS_SERVED.has(call.api.key) || !this.#hasEnded(call.connection)) return true
    call.disconnect(REASON)
    return false
  }

  #hasEnded(connection: Connection): boolean {
    if (!this.#hasLapsed || !this.#isRevocable(connection)) return false
    if (!this.#hasWarned)
      this.#sources.log.warn(
        'Refusing all clients but super users and nodes: this broker has no contact with the controller',
      )
    this.#hasWarned = true
    return true
  }

  /** Whether a change of the metadata could have ended this client's access. */
  #isRevocable({ principal, sasl, socket }: Connection): boolean {
    const { authorizer, brokerUser } = this.#sources
    if (principal === ANONYMOUS || (brokerUser !== null && principal === `User:${brokerUser}`)) return false
    if (authorizer.isSuperUserOrNode(principal, socket.remoteAddress)) return false
    return authorizer.isEnabled || Boolean(sasl?.credential)
  }
}
