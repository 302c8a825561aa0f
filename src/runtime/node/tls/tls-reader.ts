/**
 * Delivers the plaintext of a TLS socket to a `Receiver`.
 *
 * Node.js copies each record directly into the receiver's buffer. It decrypts everything that one read from the
 * kernel returned, even if the receiver pauses in between, so the rest waits in a backlog of about one read.
 */
import type { TLSSocket } from 'node:tls'
import type { Receiver } from '../../network.ts'
import { realNextTick } from '../timers/real-timers.ts'

/** Takes a record while the receiver cannot. Its content is copied at once, so all sockets share it. */
const spillBuffer = Buffer.allocUnsafeSlow(16 * 1024)

export class TlsReader {
  readonly #socket: TLSSocket
  readonly #receiver: Receiver
  readonly #onIdle: () => void
  readonly #backlog: Buffer[] = []
  #isPaused = false
  #isStopped = false

  /** Calls `onIdle` whenever the backlog has been delivered. */
  constructor(socket: TLSSocket, receiver: Receiver, onIdle: () => void) {
    this.#socket = socket
    this.#receiver = receiver
    this.#onIdle = onIdle
    // The first request may have arrived together with the end of the handshake.
    for (let early = socket.read(); early !== null; early = socket.read()) this.#backlog.push(early)
    const isDirect = redirectReads(
      socket,
      () => (this.#isBlocked || this.hasBacklog ? spillBuffer : receiver.nextBuffer()),
      (bytesRead, buffer) => {
        if (buffer === spillBuffer) this.#enqueue(Buffer.from(buffer.subarray(0, bytesRead)))
        else if (!this.#isStopped) receiver.received(bytesRead)
      },
    )
    if (!isDirect) socket.on('data', (chunk: Buffer) => this.#enqueue(chunk))
    this.resume()
  }

  get hasBacklog(): boolean {
    return this.#backlog.length > 0
  }

  pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#isPaused = false
    this.#socket.resume()
    // A receiver does not expect data from within its own call.
    if (this.hasBacklog || this.#socket.destroyed) realNextTick(() => this.#deliverBacklog())
  }

  /** Drops the backlog and all later data. */
  stop(): void {
    this.#isStopped = true
    this.#backlog.length = 0
  }

  get #isBlocked(): boolean {
    return this.#isPaused || this.#isStopped
  }

  #enqueue(chunk: Buffer): void {
    if (this.#isStopped) return
    this.#backlog.push(chunk)
    this.#deliverBacklog()
  }

  #deliverBacklog(): void {
    while (!this.#isBlocked) {
      const chunk = this.#backlog.shift()
      if (chunk === undefined) {
        this.#onIdle()
        return
      }
      const copied = chunk.copy(this.#receiver.nextBuffer())
      if (copied < chunk.length) this.#backlog.unshift(chunk.subarray(copied))
      this.#receiver.received(copied)
    }
  }
}

/**
 * Enables `onread`, which Node.js ignores for TLS on an existing socket, by setting the fields behind that option.
 * Returns false if they are missing.
 */
function redirectReads(
  socket: TLSSocket,
  nextBuffer: () => Buffer,
  onRead: (bytesRead: number, buffer: Buffer) => void,
): boolean {
  const fields = socket as unknown as Record<symbol, unknown> & {
    readonly _handle: { useUserBuffer?: (buffer: Buffer) => void } | null
  }
  const symbols = Object.getOwnPropertySymbols(socket)
  const [buffer, generator, callback] = ['kBuffer', 'kBufferGen', 'kBufferCb'].map((name) =>
    symbols.find(({ description }) => description === name),
  )
  if (!buffer || !generator || !callback || fields._handle?.useUserBuffer === undefined) return false
  fields[buffer] = spillBuffer
  fields[generator] = nextBuffer
  fields[callback] = onRead
  fields._handle.useUserBuffer(spillBuffer)
  return true
}
