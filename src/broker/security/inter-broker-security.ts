/** Secures the connections that this broker opens to other brokers, by the protocol of the inter-broker listener. */
import type { Connection } from '../../runtime/network.ts'
import type { SaslRequest } from '../../security/sasl/authenticate.ts'

export interface InterBrokerSecurity {
  /** Runs the TLS handshake on a socket that has not been started. Null without TLS. */
  readonly encrypt: ((socket: Connection, host: string, timeoutMs: number) => Promise<Connection>) | null
  /** Logs in, or re-authenticates. A lifetime of 0 means that the session does not expire. Null without SASL. */
  readonly logIn: ((request: SaslRequest) => Promise<{ readonly sessionLifetimeMs: number }>) | null
}
