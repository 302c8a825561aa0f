/**
 * Takes an accepted socket through the connection limits, the connection rate quotas and the TLS handshake.
 *
 * A socket counts towards the limits from the moment that it is accepted.
 */

import { messageOf } from '../../common/errors.ts'
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import type { Connection } from '../../runtime/network.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import { ANONYMOUS, type SecurityProtocol, usesSasl, usesTls } from '../../security/security-protocol.ts'
import type { ConnectionRateQuotas } from '../quotas/connection-rate-quotas.ts'
import type { AuditLog } from '../security/audit-log.ts'
import type { ListenerTls, TlsSession } from '../security/listener-security.ts'
import type { OpenLogins } from '../security/open-logins.ts'
import { type SaslEnvironment, SaslSession } from '../security/sasl-session.ts'
import type { ClientConnection, ClientIdentity } from './client-connection.ts'
import { UnauthenticatedConnections } from './unauthenticated-connections.ts'

export interface AcceptorLimits {
  /** `max.connections` */
  readonly connectionsMax: () => number
  /** `max.connections.per.ip` */
  readonly connectionsPerAddressMax: () => number
  readonly rates?: Pick<ConnectionRateQuotas, 'admit'>
}

export interface ListenerSecurity {
  protocolOf(listenerName: string): SecurityProtocol
  readonly audit: Pick<AuditLog, 'loginFailed'>
  readonly tls: ListenerTls
  readonly sasl: SaslEnvironment
  readonly logins: Pick<OpenLogins, 'onLogin'>
}

export interface AcceptorHost {
  readonly clock: Clock
  readonly log: Log
  /** Closes another connection if this listener has priority. Returns whether it did. */
  makeRoomFor(listenerName: string): boolean
  startConnection(listenerName: string, socket: Connection, identity: ClientIdentity): ClientConnection
}

/** An accepted socket, until it closes. */
interface Accepted {
  readonly listenerName: string
  readonly socket: Connection
  /** Null until requests are read from the socket. */
  connection: ClientConnection | null
  endAuthentication: () => void
}

export class Acceptor {
  readonly #host: AcceptorHost
  readonly #limits: AcceptorLimits
  readonly #security: ListenerSecurity | null
  readonly #accepted = new Set<Accepted>()
  readonly #perAddress = new Map<string, number>()
  /** By listener, so that a flood on a public listener cannot keep brokers from authenticating. */
  readonly #unauthenticated = new Map<string, UnauthenticatedConnections>()
  readonly #overLimit: RateLimitedWarning
  readonly #overloaded: RateLimitedWarning

  /** Without `security`, every listener uses PLAINTEXT. */
  constructor(host: AcceptorHost, acceptorLimits: AcceptorLimits, security: ListenerSecurity | null) {
    this.#host = host
    this.#limits = acceptorLimits
    this.#security = security
    const warning = (why: string) =>
      new RateLimitedWarning(host.clock, host.log, `Rejecting connections: ${why}`)
    this.#overLimit = warning('max.connections or max.connections.per.ip is reached')
    this.#overloaded = warning(`${limits.unauthenticatedConnectionsMax} others are still authenticating`)
  }

  accept(listenerName: string, socket: Connection): void {
    const address = socket.remoteAddress
    if (!this.#hasRoom(listenerName, address)) {
      socket.destroy()
      return
    }
    const accepted: Accepted = { listenerName, socket, connection: null, endAuthentication: () => {} }
    this.#accepted.add(accepted)
    this.#perAddress.set(address, (this.#perAddress.get(address) ?? 0) + 1)
    const throttle = this.#limits.rates?.admit(listenerName, address) ?? null
    if (throttle === null) this.#secure(accepted)
    else
      this.#host.clock.schedule(throttle.delayMs, () => {
        if (throttle.isRefused) this.#close(accepted, 'connection rate quota exceeded')
        else if (this.#accepted.has(accepted)) this.#secure(accepted)
      })
  }

  /** Closes the sockets that are not read from yet. */
  close(): void {
    for (const accepted of this.#accepted)
      if (accepted.connection === null) this.#close(accepted, 'broker shutdown')
  }

  #hasRoom(listenerName: string, address: string): boolean {
    const fromAddress = this.#perAddress.get(address) ?? 0
    const connections = this.#accepted.size
    const hasRoom =
      fromAddress < this.#limits.connectionsPerAddressMax() &&
      (connections < this.#limits.connectionsMax() || this.#host.makeRoomFor(listenerName))
    if (!hasRoom) this.#overLimit.warn({ address, connections, fromAddress })
    return hasRoom
  }

  #secure(accepted: Accepted): void {
    const { listenerName, socket } = accepted
    const security = this.#security
    const protocol = security?.protocolOf(listenerName) ?? 'PLAINTEXT'
    if (security === null || protocol === 'PLAINTEXT') {
      this.#start(accepted, socket, { principal: ANONYMOUS, sasl: null })
      return
    }

    const address = socket.remoteAddress
    const recordFailure = (mechanism: string, reason: string): void =>
      security.audit.loginFailed({ listener: listenerName, address, mechanism, user: null, reason })
    const endAuthentication = this.#unauthenticatedOn(listenerName).add((reason) => {
      recordFailure('none', reason)
      this.#close(accepted, reason)
    })
    if (endAuthentication === null) {
      this.#overloaded.warn({ listener: listenerName, address })
      this.#close(accepted, 'too many connections are authenticating')
      return
    }
    accepted.endAuthentication = endAuthentication

    const onLogin = (): void => {
      endAuthentication()
      if (accepted.connection !== null) security.logins.onLogin(accepted.connection)
    }
    const start = ({ connection, principal }: TlsSession): void => {
      const sasl = usesSasl(protocol) ? new SaslSession(security.sasl, listenerName, address, onLogin) : null
      if (sasl === null) endAuthentication()
      this.#start(accepted, connection, { principal, sasl })
    }
    if (!usesTls(protocol)) start({ connection: socket, principal: ANONYMOUS })
    else
      security.tls.accept(listenerName, socket, limits.authenticationMs).then(start, (error: unknown) => {
        if (this.#accepted.has(accepted)) recordFailure('SSL', messageOf(error))
        this.#release(accepted)
      })
  }

  #unauthenticatedOn(listenerName: string): UnauthenticatedConnections {
    const known = this.#unauthenticated.get(listenerName) ?? new UnauthenticatedConnections(this.#host.clock)
    this.#unauthenticated.set(listenerName, known)
    return known
  }

  #start(accepted: Accepted, socket: Connection, identity: ClientIdentity): void {
    // It was closed during its TLS handshake.
    if (!this.#accepted.has(accepted)) {
      socket.destroy()
      return
    }
    accepted.connection = this.#host.startConnection(accepted.listenerName, socket, identity)
    accepted.connection.onClosed(() => this.#release(accepted))
  }

  #close(accepted: Accepted, reason: string): void {
    if (accepted.connection === null) accepted.socket.destroy()
    else accepted.connection.close(reason)
    this.#release(accepted)
  }

  #release(accepted: Accepted): void {
    if (!this.#accepted.delete(accepted)) return
    accepted.endAuthentication()
    const address = accepted.socket.remoteAddress
    const left = (this.#perAddress.get(address) ?? 1) - 1
    if (left === 0) this.#perAddress.delete(address)
    else this.#perAddress.set(address, left)
  }
}
