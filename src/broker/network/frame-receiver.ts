/**
 * Splits a byte stream into frames inside the slabs that it was read into, without copying complete frames.
 *
 * A frame is an int32 size followed by that many bytes. The declared size is checked against the limit, but
 * memory is allocated only as bytes arrive: a new slab at most doubles what was received. A client that
 * declares 2 GiB and sends nothing costs nothing.
 */
import { limits } from '../../runtime/limits.ts'
import type { Slab, SlabPool } from './slab-pool.ts'

export interface FrameSink {
  /** Receives a frame without its size prefix. To keep the bytes after the call, retain `slab`. */
  frame(bytes: Buffer, slab: Slab): void
  /** The stream is invalid. No further frames are delivered. */
  malformed(reason: string): void
}

const FIRST_SLAB_BYTES = 4_096
const SIZE_BYTES = 4
/**
 * For a client that pipelines, so that one read takes several requests and few straddle two slabs. With more, a slab
 * would be too large for the cache of recent appends to retain for one batch.
 */
const PIPELINED_FRAMES_PER_SLAB = 3

/** `start` is the four bytes that were taken for a size. */
function foreignProtocolHint(start: string): string {
  if (start === 'PROX' || start === '\r\n\r\n')
    return '; this is a PROXY header, so turn the PROXY protocol off in the load balancer'
  if (start.startsWith('\x16\x03')) return '; this is a TLS handshake, but the listener does not use TLS'
  return /^(GET |HEAD|POST|PUT |OPTI|PRI )$/.test(start)
    ? '; this is HTTP, so send health checks to observability.listener'
    : ''
}

export class FrameReceiver {
  readonly #pool: SlabPool
  readonly #sink: FrameSink
  readonly #frameSizeBytesMax: () => number
  #slab: Slab
  /** Position of the first byte that is not part of a delivered frame. */
  #start = 0
  /** Position of the first unused byte. */
  #end = 0
  /** Size of the next slab. Grows with this connection's traffic. */
  #slabBytes = FIRST_SLAB_BYTES
  #broken = false
  /** Set for connections that are many, and rarely receive a large frame. Such a frame's slab then goes back to the pool. */
  returnsLargeSlabs = false

  constructor(pool: SlabPool, sink: FrameSink, frameSizeBytesMax: () => number) {
    this.#pool = pool
    this.#sink = sink
    this.#frameSizeBytesMax = frameSizeBytesMax
    this.#slab = pool.lend(FIRST_SLAB_BYTES)
  }

  /** Declared size of the partly received frame, or 0 if there is none. */
  get arrivingBytes(): number {
    if (this.#broken || this.#end - this.#start < SIZE_BYTES) return 0
    return this.#slab.buffer.readInt32BE(this.#start)
  }

  /** The buffer for the socket's next read. */
  nextBuffer(): Buffer {
    const buffer = this.#slab.buffer
    return buffer.subarray(this.#end, Math.min(buffer.length, this.#end + limits.readWindowBytes))
  }

  received(bytesRead: number): void {
    if (this.#broken) return
    this.#end += bytesRead
    this.#deliver()
    if (!this.#broken) this.#ensureSpace()
  }

  /** Releases the slab. The receiver must not be used afterwards. */
  close(): void {
    this.#broken = true
    this.#slab.release()
  }

  #deliver(): void {
    const slab = this.#slab
    const buffer = slab.buffer
    while (this.#end - this.#start >= SIZE_BYTES) {
      const size = buffer.readInt32BE(this.#start)
      if (size < 0 || size > this.#frameSizeBytesMax()) {
        this.#broken = true
        const hint = foreignProtocolHint(buffer.toString('latin1', this.#start, this.#start + SIZE_BYTES))
        this.#sink.malformed(
          `frame size ${size} is outside the range 0 to ${this.#frameSizeBytesMax()}${hint}`,
        )
        return
      }
      const frameEnd = this.#start + SIZE_BYTES + size
      if (frameEnd > this.#end) return
      const frame = buffer.subarray(this.#start + SIZE_BYTES, frameEnd)
      this.#start = frameEnd
      if (frameEnd < this.#end) {
        const pipelinedBytes = Math.min(size * PIPELINED_FRAMES_PER_SLAB, limits.readWindowBytes)
        this.#slabBytes = Math.max(this.#slabBytes, pipelinedBytes)
      }
      this.#sink.frame(frame, slab)
      if (this.#broken) return
    }
  }

  /** Makes space for the next read. Copies only the partly received frame. */
  #ensureSpace(): void {
    const partialBytes = this.#end - this.#start
    if (partialBytes === 0 && this.returnsLargeSlabs && this.#slab.buffer.length > limits.receiveSlabBytes) {
      this.#slabBytes = limits.receiveSlabBytes
      this.#moveTo(this.#pool.lend(this.#slabBytes), 0)
    }
    if (partialBytes === 0 && this.#slab.unshared) {
      this.#start = 0
      this.#end = 0
    }
    const missingBytes = this.#missingBytes(partialBytes)
    const freeBytes = this.#slab.buffer.length - this.#end
    const wantedBytes = partialBytes + missingBytes
    const oversized =
      this.#slab.buffer.length > limits.receiveSlabBytesMax && wantedBytes <= limits.receiveSlabBytesMax
    if (freeBytes >= missingBytes && freeBytes > 0 && !oversized) return
    // A connection that fills its first slab is doing more than a handshake.
    if (freeBytes === 0) this.#slabBytes = Math.max(this.#slabBytes, limits.receiveSlabBytes)
    this.#slabBytes = Math.min(this.#slabBytes, limits.receiveSlabBytesMax)
    if (wantedBytes > this.#slabBytes) this.#slabBytes = this.#nextSlabBytes(wantedBytes, partialBytes)
    // Too little of the frame has arrived to justify a larger slab, and the current one still has space.
    if (!oversized && freeBytes > 0 && this.#slabBytes <= this.#slab.buffer.length && this.#start === 0)
      return
    this.#moveTo(this.#pool.lend(this.#slabBytes), partialBytes)
  }

  #missingBytes(partialBytes: number): number {
    if (partialBytes < SIZE_BYTES) return 1
    return this.#slab.buffer.readInt32BE(this.#start) + SIZE_BYTES - partialBytes
  }

  #nextSlabBytes(wantedBytes: number, partialBytes: number): number {
    // Such a connection has requested the frame, so its size can be trusted.
    if (this.returnsLargeSlabs) return wantedBytes
    return Math.min(wantedBytes, Math.max(this.#slabBytes, 2 * partialBytes))
  }

  #moveTo(slab: Slab, partialBytes: number): void {
    this.#slab.buffer.copy(slab.buffer, 0, this.#start, this.#end)
    this.#slab.release()
    this.#slab = slab
    this.#start = 0
    this.#end = partialBytes
  }
}
