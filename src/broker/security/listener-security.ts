/** What the network layer needs from TLS and SASL. */
import type { ScramMechanism } from '../../protocol/scram-mechanisms.ts'
import type { Connection } from '../../runtime/network.ts'

export interface TlsSession {
  /** Not started yet. */
  readonly connection: Connection
  /** From the client's certificate, or `User:ANONYMOUS` without one. */
  readonly principal: string
}

export interface ListenerTls {
  /**
   * Runs the server's handshake on a socket that has not been started. If it fails or takes longer than `timeoutMs`,
   * closes the socket and rejects with a reason for the operator. Destroying `socket` aborts the handshake.
   */
  accept(listenerName: string, socket: Connection, timeoutMs: number): Promise<TlsSession>
}

/** The entry of the cluster's metadata that a client has logged in with. */
export type StoredCredential =
  | { readonly kind: 'password'; readonly user: string; readonly mechanism: ScramMechanism }
  | { readonly kind: 'token'; readonly tokenId: string }

export type SaslStep =
  /** `refusal` is the reason if the challenge reports an error. Some clients never acknowledge such a challenge. */
  | { readonly kind: 'challenge'; readonly token: Buffer; readonly refusal?: string }
  | {
      readonly kind: 'success'
      readonly token: Buffer
      readonly principal: string
      /** Milliseconds until the credential expires, or null if it does not. */
      readonly lifetimeMs: number | null
      /** Absent for the users of a JAAS module or an identity provider. */
      readonly credential?: StoredCredential
    }
  | {
      readonly kind: 'failure'
      /** Kafka's text for the client. */
      readonly message: string
      /** For the audit log. */
      readonly reason: string
      readonly user: string | null
      /** The credentials were not checked. */
      readonly isRetriable?: boolean
    }

/** One authentication attempt. */
export interface SaslServer {
  /** Never rejects. The token is only valid during the synchronous part of the call. */
  evaluate(token: Buffer): Promise<SaslStep>
}

export interface ListenerSasl {
  mechanismsOf(listenerName: string): readonly string[]
  /** `mechanism` is one of `mechanismsOf(listenerName)`. `address` is the client's. */
  createServer(listenerName: string, mechanism: string, address: string): SaslServer
}
