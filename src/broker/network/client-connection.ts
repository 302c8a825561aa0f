/**
 * One client connection. Reads request frames and writes the responses in request order.
 *
 * Kafka processes one request per connection at a time, and clients rely on that order. Here only Produce
 * requests overlap, because their appends stay in order. Responses that complete in one event loop turn share
 * one write. For a slow reader or a flood of requests, the connection stops reading and starts no further
 * request, so other connections are unaffected.
 */

import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter } from '../../runtime/metrics.ts'
import type { Connection } from '../../runtime/network.ts'
import { Seats } from '../../runtime/seats.ts'
import { Exchange, type ExchangeOwner } from './exchange.ts'
import { FrameReceiver } from './frame-receiver.ts'
import type { Arrival, ArrivalRoom } from './large-request-admission.ts'
import type { MemoryBudget } from './memory-budget.ts'
import type { Slab, SlabPool } from './slab-pool.ts'

/** What a connection needs from `Listeners`. */
export interface ConnectionHost {
  readonly clock: Clock
  readonly log: Log
  readonly slabs: SlabPool
  readonly memory: MemoryBudget
  readonly arrivals: ArrivalRoom
  readonly metrics: { readonly bytesIn: Counter; readonly bytesOut: Counter }
  readonly frameSizeBytesMax: () => number
  /** False while requests are only kept, until the broker is ready. */
  isServing(): boolean
  /** True for a request that may be worked on together with others of its kind. */
  mayOverlap(frame: Buffer): boolean
  /** True for a request that must not begin yet; `beginWaiting` is called when it may. */
  isHeld(frame: Buffer): boolean
  /** True for a request that counts also when its client has gone. */
  outlivesClient(frame: Buffer): boolean
  /** Works on a request; it completes the exchange at once or later. */
  dispatch(connection: ClientConnection, exchange: Exchange): void
  connectionClosed(connection: ClientConnection): void
}

function answerBytes(exchange: Exchange): number {
  let sizeBytes = 0
  for (const buffer of exchange.answer ?? []) sizeBytes += buffer.length
  return sizeBytes
}

export class ClientConnection implements ExchangeOwner {
  readonly id: number
  readonly listenerName: string
  readonly socket: Connection
  /** The broker does not authenticate clients. */
  readonly principal: string = 'User:ANONYMOUS'
  /** Reported by the client in ApiVersions (KIP-511). */
  softwareName = 'unknown'
  softwareVersion = 'unknown'
  /** When the connection opened, a request last arrived, or a large request was admitted. */
  lastActiveMs: number
  requestsBegun = 0
  readonly #host: ConnectionHost
  readonly #receiver: FrameReceiver
  /** Requests in flight, in order. */
  readonly #working: Exchange[] = []
  /** Requests that have not started. */
  readonly #waiting: Exchange[] = []
  /** A partly received large request. `sinceMs` is null until it is admitted. */
  #arrival: (Arrival & { sinceMs: number | null }) | null = null
  readonly #onClosed = new Seats<() => void>()
  readonly #onRequestWaiting = new Seats<() => void>()
  #beginning = false
  /** Bytes of completed responses that are not flushed yet. */
  #answeredBytes = 0
  #begunInSlice = 0
  #sliceBeganMs = 0
  #nextSliceScheduled = false
  #flushScheduled = false
  #paused = false
  #closed = false
  #closeWhenAnswered = false
  #lastProgressMs: number
  /** Total bytes written to the socket, and how many of them had been sent at `#lastProgressMs`. */
  #givenBytes = 0
  #takenBytes = 0

  constructor(id: number, listenerName: string, socket: Connection, host: ConnectionHost) {
    this.id = id
    this.listenerName = listenerName
    this.socket = socket
    this.#host = host
    this.lastActiveMs = host.clock.monotonicMs()
    this.#lastProgressMs = this.lastActiveMs
    this.#receiver = new FrameReceiver(
      host.slabs,
      { frame: (bytes, slab) => this.#frame(bytes, slab), malformed: (reason) => this.close(reason) },
      host.frameSizeBytesMax,
    )
    socket.start({
      nextBuffer: () => this.#receiver.nextBuffer(),
      received: (bytesRead) => this.#received(bytesRead),
      drained: () => this.#drained(),
      closed: (error) => this.#lost(error),
    })
  }

  get closed(): boolean {
    return this.#closed
  }

  /**
   * Calls back once when the connection closes, immediately if it is closed. Returns a function that
   * unsubscribes.
   */
  onClosed(callback: () => void): () => void {
    if (this.#closed) {
      callback()
      return () => {}
    }
    const seat = this.#onClosed.take(callback)
    return () => this.#onClosed.leave(seat)
  }

  /**
   * Calls back when a request is queued behind those in flight, immediately if one is. A long poll can then
   * complete early. Returns a function that unsubscribes.
   */
  onRequestWaiting(callback: () => void): () => void {
    if (this.#waiting.length > 0) callback()
    const seat = this.#onRequestWaiting.take(callback)
    return () => this.#onRequestWaiting.leave(seat)
  }

  /** Closes immediately, dropping unsent responses and queued requests. */
  close(reason: string): void {
    if (this.#closed) return
    this.#host.log.debug('Closed client connection', {
      peer: this.socket.remoteAddress,
      port: this.socket.remotePort,
      reason,
    })
    for (const exchange of this.#waiting.splice(0)) exchange.releaseFrame()
    this.socket.destroy()
    this.#lost(null)
  }

  /** Stops reading, and closes once all received requests have their responses. */
  closeWhenAnswered(): void {
    this.#closeWhenAnswered = true
    this.#balance()
    this.#scheduleFlush()
  }

  /** True while a request is in flight or queued. */
  get busy(): boolean {
    return this.#working.length > 0 || this.#waiting.length > 0
  }

  /** Milliseconds since the client last read any pending bytes, or 0 if none are pending. */
  stalledMs(nowMs: number): number {
    const { unsentBytes } = this.socket
    if (unsentBytes === 0) return 0
    // A large response is a single write, which can take minutes even if the client reads steadily.
    if (this.#givenBytes - unsentBytes > this.#takenBytes) this.#noteProgress(nowMs)
    return nowMs - this.#lastProgressMs
  }

  #noteProgress(nowMs: number): void {
    this.#lastProgressMs = nowMs
    this.#takenBytes = this.#givenBytes - this.socket.unsentBytes
  }

  /**
   * Milliseconds that a large request has been arriving. 0 if there is none, or if reading is paused for lack
   * of memory.
   */
  arrivingMs(nowMs: number): number {
    return this.#waitsForMemory ? 0 : nowMs - (this.#arrival?.sinceMs ?? nowMs)
  }

  completed(exchange: Exchange): void {
    if (this.#closed) {
      exchange.sent?.()
      return
    }
    const sizeBytes = answerBytes(exchange)
    this.#answeredBytes += sizeBytes
    this.#host.memory.take(sizeBytes)
    this.#scheduleFlush()
    this.#begin()
  }

  /**
   * Reserves memory for a response, less than `wantedBytes` if little is free. Pass the result to
   * `releaseMemory`.
   */
  setAside(wantedBytes: number): number {
    const sizeBytes = this.#host.memory.share(wantedBytes)
    this.#host.memory.take(sizeBytes)
    return sizeBytes
  }

  giveBack(sizeBytes: number): void {
    this.#host.memory.give(sizeBytes)
  }

  frameReleased(sizeBytes: number): void {
    this.#host.memory.give(sizeBytes)
  }

  /** Starts the requests that the host was holding. */
  beginWaiting(): void {
    this.#begin()
  }

  rebalance(): void {
    this.#balance()
  }

  #received(bytesRead: number): void {
    if (this.#closed) return
    this.#host.metrics.bytesIn.add(bytesRead)
    this.#receiver.received(bytesRead)
    if (this.#closed) return
    this.#noteArrival()
    this.#balance()
  }

  /** Keeps reading a large request only once memory is reserved for all of it. */
  #noteArrival(): void {
    const { arrivingBytes } = this.#receiver
    const sizeBytes = arrivingBytes > limits.receiveSlabBytesMax ? arrivingBytes : 0
    if (sizeBytes === (this.#arrival?.sizeBytes ?? 0)) return
    this.#endArrival()
    if (sizeBytes === 0) return
    const arrival = {
      sizeBytes,
      sinceMs: null as number | null,
      admitted: () => {
        // The wait for admission does not count as idle time.
        this.lastActiveMs = this.#host.clock.monotonicMs()
        arrival.sinceMs = this.lastActiveMs
        this.#balance()
      },
    }
    this.#arrival = arrival
    this.#host.arrivals.enter(arrival)
  }

  #endArrival(): void {
    const arrival = this.#arrival
    this.#arrival = null
    if (arrival !== null) this.#host.arrivals.leave(arrival)
  }

  #drained(): void {
    this.#lastProgressMs = this.#host.clock.monotonicMs()
    this.#begin()
    this.#balance()
  }

  #frame(bytes: Buffer, slab: Slab): void {
    this.#endArrival()
    this.lastActiveMs = this.#host.clock.monotonicMs()
    this.#host.memory.take(bytes.length)
    this.#waiting.push(new Exchange(this, bytes, slab, this.lastActiveMs))
    this.#begin()
    if (this.#waiting.length > 0) for (const callback of this.#onRequestWaiting) callback()
  }

  #begin(): void {
    if (this.#beginning) return
    this.#beginning = true
    while (this.#waiting.length > 0 && this.#mayBegin(this.#waiting[0] as Exchange)) {
      if (this.#sliceIsOver()) break
      const exchange = this.#waiting.shift() as Exchange
      if (!this.#closed) this.#working.push(exchange)
      this.requestsBegun++
      this.#host.dispatch(this, exchange)
    }
    this.#beginning = false
    if (this.#paused && !this.#closed) this.#balance()
  }

  #mayBegin(next: Exchange): boolean {
    if (this.#closed) return true
    if (this.#host.isHeld(next.frame)) return false
    if (this.#working.length >= limits.inFlightRequestsPerConnectionMax || this.#peerIsSlow()) return false
    if (this.#working.length === 0) return true
    const last = this.#working[this.#working.length - 1] as Exchange
    if (last.answer !== null && this.#working.every((exchange) => exchange.answer !== null)) return true
    return this.#host.mayOverlap(last.frame) && this.#host.mayOverlap(next.frame)
  }

  /** True if the client is not reading its responses. Starting another request would only add to them. */
  #peerIsSlow(): boolean {
    const waitingBytes = this.#answeredBytes + this.socket.unsentBytes
    return waitingBytes > 0 && waitingBytes > this.#host.memory.share(limits.unsentBytesPerConnectionPause)
  }

  /** True if this connection has used up its time slice. It continues on the next event loop turn. */
  #sliceIsOver(): boolean {
    const { clock } = this.#host
    if (this.#begunInSlice === 0) {
      this.#sliceBeganMs = clock.monotonicMs()
      clock.endOfTurn(this.#endSlice)
    }
    this.#begunInSlice++
    if (this.#begunInSlice <= limits.requestsPerSliceMin) return false
    if (clock.monotonicMs() - this.#sliceBeganMs < limits.requestSliceMs) return false
    if (!this.#nextSliceScheduled) {
      this.#nextSliceScheduled = true
      clock.schedule(0, () => {
        this.#nextSliceScheduled = false
        this.#begin()
      })
    }
    return true
  }

  readonly #endSlice = (): void => {
    this.#begunInSlice = 0
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled || this.#closed) return
    this.#flushScheduled = true
    this.#host.clock.endOfTurn(() => {
      this.#flushScheduled = false
      this.#flush()
    })
  }

  #flush(): void {
    if (this.#closed) return
    const buffers: Buffer[] = []
    const sentCallbacks: Array<() => void> = []
    let answered = 0
    let sizeBytes = 0
    for (const exchange of this.#working) {
      const answer = exchange.answer
      if (answer === null) break
      answered++
      for (const buffer of answer) {
        buffers.push(buffer)
        sizeBytes += buffer.length
      }
      if (exchange.sent !== undefined) sentCallbacks.push(exchange.sent)
    }
    this.#working.splice(0, answered)
    this.#answeredBytes -= sizeBytes
    if (buffers.length > 0) this.#send(buffers, sizeBytes, sentCallbacks)
    else for (const callback of sentCallbacks) callback()
    if (this.#closeWhenAnswered && !this.busy) this.socket.end()
    this.#balance()
  }

  #send(buffers: Buffer[], sizeBytes: number, sentCallbacks: Array<() => void>): void {
    const { memory, metrics, clock } = this.#host
    metrics.bytesOut.add(sizeBytes)
    if (this.socket.unsentBytes === 0) this.#noteProgress(clock.monotonicMs())
    this.#givenBytes += sizeBytes
    this.socket.write(buffers, () => {
      this.#noteProgress(clock.monotonicMs())
      memory.give(sizeBytes)
      for (const callback of sentCallbacks) callback()
      this.#begin()
    })
  }

  #balance(): void {
    if (this.#closed) return
    const full =
      this.#closeWhenAnswered ||
      this.#arrival?.sinceMs === null ||
      this.#waiting.length >= limits.waitingRequestsPerConnectionMax ||
      this.#working.length >= limits.inFlightRequestsPerConnectionMax ||
      this.#peerIsSlow() ||
      this.#waitsForMemory
    // Register even if paused for another reason: when that reason ends, the lack of memory may remain.
    if (full && this.#host.memory.exhausted) this.#host.memory.whenFree(this)
    if (full === this.#paused) return
    this.#paused = full
    if (full) {
      this.socket.pause()
      return
    }
    // The client could not send while reading was paused.
    if (this.#arrival !== null) this.#arrival.sinceMs = this.#host.clock.monotonicMs()
    this.socket.resume()
  }

  /**
   * Pausing frees memory only on connections that hold some. The others keep reading, once the broker is
   * serving.
   */
  get #waitsForMemory(): boolean {
    const { memory } = this.#host
    return memory.exhausted && (this.busy || this.socket.unsentBytes > 0 || !this.#host.isServing())
  }

  #lost(error: Error | null): void {
    if (this.#closed) return
    this.#closed = true
    this.#host.memory.give(this.#answeredBytes)
    this.#answeredBytes = 0
    if (error !== null)
      this.#host.log.debug('Lost client connection', {
        peer: this.socket.remoteAddress,
        error: error.message,
      })
    this.#receiver.close()
    this.#endArrival()
    for (const exchange of this.#working) exchange.sent?.()
    this.#working.length = 0
    const left = this.#waiting.splice(0)
    for (const callback of this.#onClosed) callback()
    this.#host.connectionClosed(this)
    // Still process an acks=0 Produce (KAFKA-3703) or a LeaveGroup that the client sent before it
    // disconnected.
    for (const exchange of left) {
      if (this.#host.outlivesClient(exchange.frame)) this.#waiting.push(exchange)
      else exchange.releaseFrame()
    }
    this.#begin()
  }
}
