/**
 * The interface to TLS. It wraps an established `Connection` that has not been started.
 *
 * Keys and certificates are PEM. They are parsed once per options object, so callers should reuse it. If its keys or certificates
 * are replaced, the next connection uses the new ones.
 */
import type { Connection } from './network.ts'

export type TlsVersion = 'TLSv1.2' | 'TLSv1.3'

export interface TlsProtocolOptions {
  readonly minVersion?: TlsVersion
  readonly maxVersion?: TlsVersion
  /** OpenSSL's names, separated by colons. Defaults to those of Node.js. */
  readonly ciphers?: string
}

export interface TlsClientOptions extends TlsProtocolOptions {
  /** The trusted authorities. Defaults to those of Node.js. */
  readonly ca?: string
  /** The certificate chain and key for mutual TLS. */
  readonly cert?: string
  readonly key?: string
  readonly passphrase?: string
  /** Whether the server's certificate must match the host. Defaults to true. */
  readonly verifyHostName?: boolean
}

export type ClientAuth = 'required' | 'requested' | 'none'

export interface TlsServerOptions extends TlsProtocolOptions {
  readonly cert: string
  readonly key: string
  /** The authorities of client certificates. */
  readonly ca?: string
  /** A certificate that a client presents must be valid, even if it was only requested. */
  readonly clientAuth: ClientAuth
}

export interface AcceptedTls {
  readonly connection: Connection
  /** The client's verified certificate in DER, if it presented one. */
  readonly certificate: Buffer | null
}

export interface Tls {
  /** Closes `socket` and rejects if the handshake fails or takes longer than `timeoutMs`. */
  connect(socket: Connection, host: string, options: TlsClientOptions, timeoutMs: number): Promise<Connection>
  /** The server's side of `connect`. Destroying `socket` aborts the handshake. */
  accept(socket: Connection, options: TlsServerOptions, timeoutMs: number): Promise<AcceptedTls>
  /** Runs a handshake in memory, without host name verification, and rejects with the reason if it fails. */
  verify(server: TlsServerOptions, client: TlsClientOptions): Promise<void>
}
