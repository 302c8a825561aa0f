/**
 * `Connection` on a TLS socket whose handshake is complete.
 *
 * Node.js encrypts a write as a whole and keeps the ciphertext until the kernel has taken it. Large responses
 * are therefore written in slices, which bounds both that memory and the time that the event loop is blocked.
 */
import type { TLSSocket } from 'node:tls'
import { limits } from '../../limits.ts'
import type { Connection, Receiver } from '../../network.ts'
import { kernelProgressOf } from '../network/network.ts'
import { realNextTick } from '../timers/real-timers.ts'
import { explained } from './handshake.ts'
import { TlsReader } from './tls-reader.ts'

interface PendingWrite {
  /** The value of `#writtenBytes` at which the write is complete. */
  readonly endBytes: number
  readonly sent: () => void
}

export class TlsConnection implements Connection {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly #socket: TLSSocket
  readonly #transport: Connection
  #receiver: Receiver | null = null
  #reader: TlsReader | null = null
  #error: Error | null = null
  #state: 'open' | 'ending' | 'closed' | 'reported' = 'open'
  #queue: Buffer[] = []
  readonly #pending: PendingWrite[] = []
  /** Totals of plaintext: passed to `write`, and accepted by the kernel in complete slices. */
  #queuedBytes = 0
  #writtenBytes = 0
  /** The slice in flight, or 0, and the transport's progress when it started. */
  #sliceBytes = 0
  #progressAtSlice: number | null = null
  #hasWaited = false

  constructor(socket: TLSSocket, transport: Connection) {
    this.#socket = socket
    this.#transport = transport
    this.remoteAddress = transport.remoteAddress
    this.remotePort = transport.remotePort
    this.localAddress = transport.localAddress
    this.localPort = transport.localPort
    if (socket.destroyed) this.#state = 'closed'
    socket.on('error', (error: Error & { code?: string }) => {
      // In TLS 1.3 a client learns only after its handshake that the server requires a certificate.
      this.#error ??= error.code?.includes('_ALERT_') ? explained(error, 'server') : error
    })
    socket.on('end', () => socket.destroy())
    socket.on('close', () => {
      if (this.#state !== 'reported') this.#state = 'closed'
      transport.destroy()
      this.#reportClose()
    })
  }

  start(receiver: Receiver): void {
    if (this.#receiver !== null) throw new Error('the connection is already started')
    this.#receiver = receiver
    this.#reader = new TlsReader(this.#socket, receiver, () => this.#reportClose())
    if (this.#state === 'closed') realNextTick(() => this.#reportClose())
  }

  write(buffers: readonly Buffer[], sent?: () => void): void {
    if (this.#state === 'reported') {
      sent?.()
      return
    }
    for (const buffer of buffers) {
      if (buffer.length > 0) this.#queue.push(buffer)
      this.#queuedBytes += buffer.length
    }
    if (this.#queuedBytes === this.#writtenBytes) {
      sent?.()
      return
    }
    if (sent !== undefined) this.#pending.push({ endBytes: this.#queuedBytes, sent })
    if (this.#sliceBytes === 0) this.#writeSlice()
    if (this.unsentBytes > 0) this.#hasWaited = true
  }

  get unsentBytes(): number {
    if (this.#socket.destroyed) return 0
    const unsentBytes = this.#queuedBytes - this.#writtenBytes
    if (this.#sliceBytes === 0 || this.#progressAtSlice === null) return unsentBytes
    // The kernel counts ciphertext, which is 0.2 % longer. While it has not taken all, a byte stays unsent.
    const { acceptedBytes = 0, isBlocked = false } = kernelProgressOf(this.#transport) ?? {}
    const sentBytes = Math.max(0, acceptedBytes - this.#progressAtSlice)
    return unsentBytes - Math.min(sentBytes, this.#sliceBytes - (isBlocked ? 1 : 0))
  }

  pause(): void {
    this.#reader?.pause()
  }

  resume(): void {
    this.#reader?.resume()
  }

  end(): void {
    if (this.#state === 'closed') this.destroy()
    if (this.#state !== 'open') return
    this.#state = 'ending'
    if (this.#sliceBytes === 0) this.#socket.end()
  }

  destroy(): void {
    this.#reader?.stop()
    this.#socket.destroy()
    if (this.#state === 'closed') realNextTick(() => this.#reportClose())
  }

  abort(): void {
    // A socket cannot be reset after `end`.
    if (!this.#socket.writableEnded && !this.#socket.destroyed) this.#transport.abort()
    this.destroy()
  }

  #writeSlice(): void {
    const socket = this.#socket
    if (!socket.writable) return
    const slice = this.#takeSlice()
    this.#progressAtSlice = kernelProgressOf(this.#transport)?.acceptedBytes ?? null
    const last = slice.length - 1
    if (last > 0) socket.cork()
    for (let index = 0; index < last; index++) socket.write(slice[index] as Buffer)
    socket.write(slice[last] as Buffer, this.#onSliceWritten)
    if (last > 0) socket.uncork()
  }

  #takeSlice(): Buffer[] {
    const queue = this.#queue
    this.#sliceBytes = Math.min(this.#queuedBytes - this.#writtenBytes, limits.tlsWriteBytesMax)
    let count = 0
    let excessBytes = -this.#sliceBytes
    while (excessBytes < 0) excessBytes += (queue[count++] as Buffer).length
    const slice = queue.splice(0, count)
    if (excessBytes > 0) {
      const last = slice[count - 1] as Buffer
      slice[count - 1] = last.subarray(0, -excessBytes)
      queue.unshift(last.subarray(-excessBytes))
    }
    return slice
  }

  readonly #onSliceWritten = (error?: Error | null): void => {
    if (error || this.#socket.destroyed) return
    this.#writtenBytes += this.#sliceBytes
    this.#sliceBytes = 0
    if (this.#queue.length > 0) this.#writeSlice()
    else if (this.#state === 'ending') this.#socket.end()
    while ((this.#pending[0]?.endBytes ?? Number.POSITIVE_INFINITY) <= this.#writtenBytes)
      this.#pending.shift()?.sent()
    if (!this.#hasWaited || this.#queuedBytes > this.#writtenBytes || this.#socket.destroyed) return
    this.#hasWaited = false
    this.#receiver?.drained()
  }

  /** Data that arrived before the peer closed is delivered first, as on a plain socket. */
  #reportClose(): void {
    if (this.#state !== 'closed' || this.#reader === null) return
    if (this.#reader.hasBacklog && this.#error === null && this.#queuedBytes === this.#writtenBytes) return
    this.#state = 'reported'
    this.#reader.stop()
    this.#queue = []
    this.#receiver?.closed(this.#error)
    for (const { sent } of this.#pending.splice(0)) sent()
  }
}
