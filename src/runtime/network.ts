/**
 * The interface to TCP.
 *
 * The receiver supplies the read buffers, so a record batch reaches the disk without a copy. The owner of a
 * connection applies backpressure with `unsentBytes` and `pause`.
 */
import type { FileRegion } from './disk.ts'

export interface Receiver {
  /** Called before each read. The buffer must not be empty. */
  nextBuffer(): Buffer
  /** `bytesRead` bytes were read into the start of the last buffer. */
  received(bytesRead: number): void
  /** `unsentBytes` dropped to zero after a write had to wait. */
  drained(): void
  /** Called exactly once, whichever side closed. `error` is null after a clean close. */
  closed(error: Error | null): void
}

export interface Connection {
  readonly remoteAddress: string
  readonly remotePort: number
  /** The local address that the peer connected to. */
  readonly localAddress: string
  readonly localPort: number
  /** Starts reading. Must be called exactly once. */
  start(receiver: Receiver): void
  /**
   * Sends the buffers in order, in one system call if possible. They must not change until `sent` is called.
   * For data that was never sent, that happens after `closed`.
   */
  write(buffers: readonly Buffer[], sent?: () => void): void
  /** Like `write`. Absent if the bytes must pass through memory, as with TLS. */
  writeWithRegions?(parts: readonly (Buffer | FileRegion)[], sent: () => void): void
  /** Bytes passed to `write` that the kernel has not accepted yet. */
  readonly unsentBytes: number
  pause(): void
  resume(): void
  /** Flushes unsent bytes and ends the output. The connection reads on until the peer has closed too. */
  end(): void
  /**
   * Closes at once and drops unsent bytes. Bytes that the kernel has accepted may still arrive much later.
   */
  destroy(): void
  /** Resets the connection, so the kernel discards undelivered bytes too (ABORT in RFC 9293). */
  abort(): void
}

export interface Listener {
  readonly host: string
  readonly port: number
  /** Stops accepting. Open connections stay open. */
  close(): Promise<void>
}

export interface HttpResponse {
  readonly status: number
  readonly contentType: string
  readonly body: string | Buffer
}

/** Must neither throw nor reject. */
/** The names of `headers` are in lower case. */
export type HttpHeaders = Readonly<Record<string, string | string[] | undefined>>

export type HttpHandler = (path: string, headers: HttpHeaders) => HttpResponse | Promise<HttpResponse>

export interface Network {
  /** `localhost` binds both loopback addresses, or 127.0.0.1 alone where ::1 is not available. */
  listen(host: string, port: number, accept: (connection: Connection) => void): Promise<Listener>
  /** Rejects with an error that has a system `code`, also on timeout. */
  connect(host: string, port: number, timeoutMs: number): Promise<Connection>
  /** Serves GET requests over plain HTTP, for health probes and metrics. */
  serveHttp(host: string, port: number, handle: HttpHandler): Promise<Listener>
  /** The IP addresses of this machine's interfaces. */
  localAddresses(): string[]
}
