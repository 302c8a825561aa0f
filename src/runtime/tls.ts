/** The interface to TLS. It wraps an established `Connection` that has not been started. */
import type { Connection } from './network.ts'

/** Keys and certificates are PEM. */
export interface TlsClientOptions {
  /** The trusted authorities. Defaults to those of Node.js. */
  readonly ca?: string
  /** The certificate chain and key for mutual TLS. */
  readonly cert?: string
  readonly key?: string
  readonly passphrase?: string
  /** Whether the server's certificate must match the host. Defaults to true. */
  readonly verifyHostName?: boolean
}

export interface Tls {
  /** Closes `socket` and rejects if the handshake fails or takes longer than `timeoutMs`. */
  connect(socket: Connection, host: string, options: TlsClientOptions, timeoutMs: number): Promise<Connection>
}
