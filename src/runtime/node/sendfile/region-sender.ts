/**
 * Sends buffers and file regions in order over one socket, the regions with `sendfile`.
 *
 * `sendfile` bypasses the socket's write queue, so it runs only while that queue is empty. Node.js has no event
 * for a writable socket. When the socket is full, an ordinary write of the next few bytes waits for it, and also
 * reports a broken connection.
 */
import type { Socket } from 'node:net'
import type { FileRegion } from '../../disk.ts'
import { limits } from '../../limits.ts'
import { realQueueMicrotask } from '../timers/real-timers.ts'

const WAITING_WRITE_BYTES = 16 * 1024

export interface RegionSenderOwner {
  /** Calls `sent`, after `closed` if the data was dropped. */
  onWritten(sent: (() => void) | undefined): void
  /** The queue is empty again after a wait. */
  onDrained(): void
}

interface QueuedWrite {
  readonly parts: readonly (Buffer | FileRegion)[]
  readonly sent: (() => void) | undefined
}

export class RegionSender {
  /** Bytes that have reached neither the socket's write queue nor the kernel. */
  queuedBytes = 0
  readonly #socket: Socket
  readonly #owner: RegionSenderOwner
  readonly #writes: QueuedWrite[] = []
  /** The next part of the first write, and how much of it is sent. */
  #partIndex = 0
  #partBytesSent = 0
  /** Doubles while `sendfile` sends nothing, so that a file system without it costs few system calls. */
  #copyBytes = WAITING_WRITE_BYTES

  constructor(socket: Socket, owner: RegionSenderOwner) {
    this.#socket = socket
    this.#owner = owner
  }

  /** While this is true, every write must go through the sender. */
  get isBusy(): boolean {
    return this.#writes.length > 0
  }

  write(parts: readonly (Buffer | FileRegion)[], sent: (() => void) | undefined): void {
    for (const part of parts) this.queuedBytes += part.length
    this.#writes.push({ parts, sent })
    if (this.#writes.length === 1) this.#run()
  }

  /** Sends until the queue is empty or a step has to wait. That step calls `#resume`. */
  #run(): void {
    for (let write = this.#writes[0]; write !== undefined; write = this.#writes[0]) {
      const part = write.parts[this.#partIndex]
      if (this.#socket.destroyed) this.#dropAll()
      else if (this.#socket.writableLength > 0) {
        // The callback of a write runs after those of all earlier ones.
        this.#socket.write(Buffer.alloc(0), this.#resume)
        return
      } else if (part === undefined) this.#complete()
      else if (part instanceof Uint8Array) this.#writeBytes(part, part)
      else if (!this.#sendRegion(part)) return
    }
  }

  readonly #resume = (): void => {
    this.#run()
    if (!this.isBusy && !this.#socket.destroyed) this.#owner.onDrained()
  }

  /** Returns false if it has to wait for the disk. */
  #sendRegion(region: FileRegion): boolean {
    if (!region.isIntact()) {
      this.#abort(new Error(`${region.file.path} was truncated while it was being sent`))
      return true
    }
    const position = region.position + this.#partBytesSent
    const length = Math.min(region.length - this.#partBytesSent, limits.readChunkBytes)
    const descriptor = descriptorOf(this.#socket)
    const { pageCache } = region.file
    if (descriptor < 0 || !pageCache?.holds(position, length)) {
      this.#readCold(region, position, length)
      return false
    }

    const sentBytes = pageCache.send(descriptor, position, length)
    if (sentBytes > 0) {
      this.#copyBytes = WAITING_WRITE_BYTES
      this.#advance(region, sentBytes)
      return true
    }
    const buffer = Buffer.allocUnsafe(Math.min(length, this.#copyBytes))
    this.#copyBytes = Math.min(2 * this.#copyBytes, limits.readChunkBytes)
    try {
      this.#onRead(region, buffer, region.file.readSync(buffer, 0, buffer.length, position))
    } catch (error) {
      this.#abort(error as Error)
    }
    return true
  }

  /** The kernel evicted the pages while the response waited, and `sendfile` would block the event loop. */
  #readCold(region: FileRegion, position: number, length: number): void {
    const buffer = Buffer.allocUnsafe(length)
    region.file.read(buffer, 0, length, position, (error, bytesRead) => {
      if (error === null) this.#onRead(region, buffer, bytesRead)
      else this.#abort(error)
      this.#resume()
    })
  }

  #onRead(region: FileRegion, buffer: Buffer, bytesRead: number): void {
    if (bytesRead === buffer.length && region.isIntact()) this.#writeBytes(region, buffer)
    else this.#abort(new Error(`${region.file.path} was truncated while it was being sent`))
  }

  #writeBytes(part: Buffer | FileRegion, bytes: Buffer): void {
    if (this.#socket.destroyed) return
    this.#advance(part, bytes.length)
    this.#socket.write(bytes)
  }

  #advance(part: Buffer | FileRegion, sentBytes: number): void {
    this.queuedBytes -= sentBytes
    this.#partBytesSent += sentBytes
    if (this.#partBytesSent < part.length) return
    this.#partIndex++
    this.#partBytesSent = 0
  }

  /** The length of the response is already sent, so nothing else can take the region's place. */
  #abort(error: Error): void {
    this.#socket.destroy(error)
  }

  #complete(): void {
    const write = this.#writes.shift()
    this.#partIndex = 0
    // As with an ordinary write, the callback never runs inside the call that queued it.
    realQueueMicrotask(() => this.#owner.onWritten(write?.sent))
  }

  #dropAll(): void {
    this.queuedBytes = 0
    while (this.isBusy) this.#complete()
  }
}

/** -1 if Node.js no longer exposes it. */
function descriptorOf(socket: Socket): number {
  return (socket as { readonly _handle?: { readonly fd?: number } | null })._handle?.fd ?? -1
}
