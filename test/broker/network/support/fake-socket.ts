import type { Connection, Receiver } from '../../../../src/runtime/network.ts'

/** An in-memory socket that records writes and pauses. */
export class FakeSocket implements Connection {
  readonly remoteAddress = '127.0.0.1'
  readonly remotePort = 1
  readonly localAddress = '127.0.0.1'
  readonly localPort = 2
  unsentBytes = 0
  paused = false
  destroyed = false
  writes: string[] = []
  receiver: Receiver | null = null
  start(receiver: Receiver): void {
    this.receiver = receiver
  }
  write(buffers: readonly Buffer[], sent?: () => void): void {
    this.writes.push(Buffer.concat([...buffers]).toString())
    sent?.()
  }
  pause(): void {
    this.paused = true
  }
  resume(): void {
    this.paused = false
  }
  end(): void {
    this.destroy()
  }
  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.receiver?.closed(null)
  }
  abort(): void {
    this.destroy()
  }
  /** Bytes from the peer. */
  feed(bytes: Buffer): void {
    for (let position = 0; position < bytes.length;) {
      const copied = bytes.copy(this.receiver?.nextBuffer() ?? Buffer.alloc(1), 0, position)
      position += copied
      this.receiver?.received(copied)
    }
  }
}
