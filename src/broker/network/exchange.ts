/**
 * One request and its response, from the arrival of the frame until the response is written to the socket.
 *
 * The exchange owns the request's memory. Code that points into the frame, such as a pending log write, must
 * finish before `releaseFrame`. An exchange completes exactly once.
 */
import type { FileRegion } from '../../runtime/disk.ts'
import type { Slab } from './slab-pool.ts'

/** A region requires a connection that `sendsRegions`. */
export type ResponsePart = Buffer | FileRegion

export interface ExchangeOwner {
  completed(exchange: Exchange): void
  frameReleased(sizeBytes: number): void
}

export class Exchange {
  readonly frame: Buffer
  readonly receivedMs: number
  /** The request started during a long poll, and gets no response. */
  isInterim = false
  readonly #owner: ExchangeOwner
  #slab: Slab | null
  #response: readonly ResponsePart[] | null = null
  #sent: (() => void) | undefined

  constructor(owner: ExchangeOwner, frame: Buffer, slab: Slab, receivedMs: number) {
    this.#owner = owner
    this.frame = frame
    this.receivedMs = receivedMs
    this.#slab = slab
    slab.retain()
  }

  get response(): readonly ResponsePart[] | null {
    return this.#response
  }

  get sent(): (() => void) | undefined {
    return this.#sent
  }

  /** The slab that holds the frame. Throws after `releaseFrame`. */
  get memory(): Slab {
    if (this.#slab === null) throw new Error('The request frame was already released')
    return this.#slab
  }

  /** Allows the frame's memory to be reused. Idempotent. */
  releaseFrame(): void {
    if (this.#slab === null) return
    this.#slab.release()
    this.#slab = null
    this.#owner.frameReleased(this.frame.length)
  }

  /**
   * `response` is empty for a request that gets none. `sent` is called when the socket has taken the bytes or
   * has closed.
   */
  complete(response: readonly ResponsePart[], sent?: () => void): void {
    if (this.#response !== null) throw new Error('The request was already completed')
    this.#response = response
    this.#sent = sent
    this.#owner.completed(this)
  }
}
