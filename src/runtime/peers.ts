/**
 * The interface to the quorum transport: ordered bidirectional streams of opaque frames, and single calls.
 *
 * The owner of a stream must close it if `unsentBytes` grows too large. A closed stream never reconnects.
 * Production uses gRPC, and tests and the simulator use memory.
 */
import type { ProbeResult } from './probe.ts'
import type { TlsClientOptions, TlsServerOptions } from './tls.ts'

export interface PeerAddress {
  readonly host: string
  readonly port: number
}

/** Mutual TLS between nodes. The options are read for every new connection, so certificates can rotate. */
export interface PeerTls {
  /** Null while this node still connects in plaintext. */
  readonly client: TlsClientOptions | null
  readonly server: TlsServerOptions
  /** Whether peers may still connect in plaintext, and thus without authentication. */
  readonly acceptsPlaintext: boolean
  /** Whether a trusted certificate, in DER, belongs to a node. Must not throw. */
  admits(certificate: Buffer, address: string): boolean
  onHandshakeFailed(address: string, reason: string): void
}

/** One end of a stream. */
export interface PeerStream {
  /**
   * Frames are delivered in order, or dropped if the stream is closed. The caller must not modify the frame
   * afterwards.
   */
  send(frame: Buffer): void
  /** Bytes passed to `send` that the transport has not accepted yet. */
  readonly unsentBytes: number
  /** Idempotent. The receiver gets `closed(null)`. */
  close(): void
}

/** The callbacks of a stream. They must not throw. */
export interface PeerReceiver {
  /** The receiver owns the frame's memory. */
  received(frame: Buffer): void
  /** Called exactly once and last, whichever side closed. `error` is null after a clean close. */
  closed(error: Error | null): void
}

export interface PeerHandlers {
  /** A peer has opened a stream. Frames that arrive before this returns are kept for the receiver. */
  accept(stream: PeerStream): PeerReceiver
  /** Handles a peer's call. A rejection reaches the caller as an error without details. */
  onCall(request: Buffer): Promise<Buffer>
}

export interface PeerServer {
  /** The bound port, which the system picks if 0 was requested. */
  readonly port: number
  /** Stops listening and closes all accepted streams. */
  close(): Promise<void>
}

/** A call that got no response. */
export class PeerCallError extends Error {
  /** False if the peer cannot have received the request. */
  readonly mayHaveArrived: boolean

  constructor(message: string, mayHaveArrived: boolean) {
    super(message)
    this.name = 'PeerCallError'
    this.mayHaveArrived = mayHaveArrived
  }
}

export interface PeerNetwork {
  /** Rejects with a message for the operator if the address cannot be bound. */
  serve(host: string, port: number, handlers: PeerHandlers, tls: PeerTls | null): Promise<PeerServer>
  /** Frames are buffered while connecting. A failed connect is reported through `closed`. */
  openStream(address: PeerAddress, tls: PeerTls | null, receiver: PeerReceiver): PeerStream
  /** Rejects with `PeerCallError` if no response arrives within `deadlineMs`. */
  call(address: PeerAddress, tls: PeerTls | null, request: Buffer, deadlineMs: number): Promise<Buffer>
  /** Checks for `limitMs` whether a process accepts connections at the address. A frozen process still does. */
  probe(address: PeerAddress, limitMs: number): Promise<ProbeResult>
  /** Closes the cached connections. */
  close(): void
}

const throwNoPeers = (): never => {
  throw new Error(
    'This node cannot contact the rest of its cluster, because its config lists no voters. Start it with --quorum or controller.quorum.voters.',
  )
}

/** For a single-node cluster. */
export const noPeers: PeerNetwork = {
  serve: throwNoPeers,
  openStream: throwNoPeers,
  call: throwNoPeers,
  probe: throwNoPeers,
  close() {},
}
