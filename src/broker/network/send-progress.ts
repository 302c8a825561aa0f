/** Tells a client that reads its responses slowly from one that has stopped. */
import type { Connection } from '../../runtime/network.ts'

export class SendProgress {
  readonly #socket: Pick<Connection, 'unsentBytes'>
  #lastProgressMs: number
  /** Total bytes written to the socket, and how many of them had been sent at `#lastProgressMs`. */
  #writtenBytes = 0
  #sentBytesAtProgress = 0

  constructor(socket: Pick<Connection, 'unsentBytes'>, nowMs: number) {
    this.#socket = socket
    this.#lastProgressMs = nowMs
  }

  /** Call before the write. */
  onWrite(sizeBytes: number, nowMs: number): void {
    if (this.#socket.unsentBytes === 0) this.onSent(nowMs)
    this.#writtenBytes += sizeBytes
  }

  onSent(nowMs: number): void {
    this.#lastProgressMs = nowMs
    this.#sentBytesAtProgress = this.#writtenBytes - this.#socket.unsentBytes
  }

  stalledMs(nowMs: number): number {
    const { unsentBytes } = this.#socket
    if (unsentBytes === 0) return 0
    // A large response is a single write, which can take minutes even if the client reads steadily.
    if (this.#writtenBytes - unsentBytes > this.#sentBytesAtProgress) this.onSent(nowMs)
    return nowMs - this.#lastProgressMs
  }
}
