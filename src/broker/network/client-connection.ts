/**
 * One client connection. Reads request frames and writes the responses in request order.
 *
 * Kafka processes one request per connection at a time, and clients rely on that order. Here only Produce
 * requests overlap, because their appends stay in order. Responses that complete in one event loop turn share
 * one write. For a slow reader or a flood of requests, the connection stops reading and starts no further
 * request, so other connections are unaffected.
 */

import { assert } from '../../common/assert.ts'
import { SlotSet } from '../../common/collections/slot-set.ts'
import { totalBytes } from '../../common/collections/total-bytes.ts'
import { connectionNeeds, UNNAMED_SOFTWARE } from '../../coordination/client-profile.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import type { Counter } from '../../runtime/metrics/metrics.ts'
import type { Connection } from '../../runtime/network.ts'
import type { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import { ANONYMOUS } from '../../security/security-protocol.ts'
import type { OversizedBatches } from '../../storage/log/read/oversized-batches.ts'
import type { SaslSession } from '../security/sasl-session.ts'
import { Exchange, type ExchangeOwner, type ResponsePart } from './exchange.ts'
import { FrameReceiver } from './frame-receiver.ts'
import type { LargeRequest, LargeRequestAdmission } from './large-request-admission.ts'
import type { MemoryBudget } from './memory-budget.ts'
import type { Slab, SlabPool } from './slab-pool.ts'

/** What a connection needs from `Listeners`. */
export interface ConnectionHost {
  readonly clock: Clock
  readonly log: Log
  readonly malformedFrames: Pick<RateLimitedWarning, 'warn'>
  readonly slabs: SlabPool
  readonly memory: MemoryBudget
  readonly arrivals: LargeRequestAdmission
  readonly oversizedBatches: OversizedBatches
  readonly metrics: { readonly bytesIn: Counter; readonly bytesOut: Counter }
  readonly frameSizeBytesMax: () => number
  /** False until the broker is ready. Until then, requests stay queued. */
  isServing(): boolean
  /** True if the request may be in flight together with others of its kind. */
  mayOverlap(frame: Buffer): boolean
  /** True if the request belongs to the long poll in flight. */
  isInterim(frame: Buffer): boolean
  /** True if the request must not start yet. The host calls `resumeRequests` when it may. */
  isHeld(frame: Buffer): boolean
  /** True if the request must be processed even after its client disconnects. */
  outlivesClient(frame: Buffer): boolean
  /** Processes a request, and completes the exchange now or later. */
  dispatch(connection: ClientConnection, exchange: Exchange): void
  onLongRequest(connection: ClientConnection): void
  connectionClosed(connection: ClientConnection): void
}

export interface ClientIdentity {
  /** From the client's certificate, or anonymous. On a SASL listener, the login replaces it. */
  readonly principal: string
  readonly sasl: SaslSession | null
}

/** Tells a client that reads its responses slowly from one that has stopped. */
class SendProgress {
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

/** Bounds the time for which one connection starts requests in an event loop turn. */
class TimeSlice {
  readonly #clock: Clock
  readonly #resume: () => void
  #startedCount = 0
  #startMs = 0
  #isResumeScheduled = false

  /** `resume` runs in a later turn, after `tryStart` has returned false. */
  constructor(clock: Clock, resume: () => void) {
    this.#clock = clock
    this.#resume = resume
  }

  /** Returns whether another request may start in this turn. */
  tryStart(): boolean {
    const clock = this.#clock
    if (this.#startedCount === 0) {
      this.#startMs = clock.monotonicMs()
      clock.endOfTurn(this.#end)
    }
    if (++this.#startedCount <= limits.requestsPerSliceMin) return true
    if (clock.monotonicMs() - this.#startMs < limits.requestSliceMs) return true

    if (!this.#isResumeScheduled) {
      this.#isResumeScheduled = true
      clock.schedule(0, () => {
        this.#isResumeScheduled = false
        this.#resume()
      })
    }
    return false
  }

  readonly #end = (): void => {
    this.#startedCount = 0
  }
}

export class ClientConnection implements ExchangeOwner {
  readonly id: number
  readonly listenerName: string
  readonly socket: Connection
  /** Null unless the listener uses SASL. */
  readonly sasl: SaslSession | null
  /** Reported by the client in ApiVersions (KIP-511). */
  softwareName: string = UNNAMED_SOFTWARE
  softwareVersion: string = UNNAMED_SOFTWARE
  handshakeVersion: number | undefined
  /** The text after `;sluice.address=` in the client id. */
  namedAddress: string | null = null
  /** The client id contains `;sluice.direct`. */
  isDirect = false
  /** Set if the client reaches the whole cluster at this address. Undefined before its first request. */
  sharedAddress: { readonly host: string; readonly port: number } | null | undefined
  /** At a shared address: the node that Sluice's own client has named, or -1 for any. With null, the client sees one broker. */
  namedNodeId: number | null = null
  /** When the connection opened, a request last arrived, or a large request was admitted. */
  lastActiveMs: number
  requestsStarted = 0
  /** The consumer's fetch in flight. `end` makes it respond without waiting for records. */
  longPoll: { end(): void } | null = null
  readonly #transportPrincipal: string
  readonly #host: ConnectionHost
  readonly #receiver: FrameReceiver
  readonly #slice: TimeSlice
  readonly #progress: SendProgress
  /** Requests in flight, in order. */
  readonly #inFlight: Exchange[] = []
  /** Requests that have not started. */
  readonly #queued: Exchange[] = []
  /** A partly received large request. `sinceMs` is null until it is admitted. */
  #arrival: (LargeRequest & { sinceMs: number | null }) | null = null
  readonly #onClosed = new SlotSet<() => void>()
  readonly #onRequestWaiting = new SlotSet<() => void>()
  /** Set while the connection is muted. */
  #unmute: Timer | null = null
  #mutedUntilMs = 0
  #admitsInterim = false
  #starting = false
  /** Bytes of completed responses that are not flushed yet. */
  #unflushedBytes = 0
  #flushScheduled = false
  #paused = false
  #closed = false
  #closeWhenDrained = false
  #output: 'open' | 'ending' | 'ended' = 'open'

  constructor(
    id: number,
    listenerName: string,
    socket: Connection,
    host: ConnectionHost,
    { principal, sasl }: ClientIdentity = { principal: ANONYMOUS, sasl: null },
  ) {
    this.id = id
    this.listenerName = listenerName
    this.socket = socket
    this.sasl = sasl
    this.#transportPrincipal = principal
    this.#host = host
    this.lastActiveMs = host.clock.monotonicMs()
    this.#slice = new TimeSlice(host.clock, () => this.#startQueued())
    this.#progress = new SendProgress(socket, this.lastActiveMs)
    this.#receiver = new FrameReceiver(
      host.slabs,
      {
        frame: (bytes, slab) => this.#onFrame(bytes, slab),
        malformed: (reason) => this.#onMalformed(reason),
      },
      sasl === null
        ? host.frameSizeBytesMax
        : () => Math.min(host.frameSizeBytesMax(), sasl.frameSizeBytesMax),
    )
    socket.start({
      nextBuffer: () => this.#receiver.nextBuffer(),
      received: (bytesRead) => this.#onReceived(bytesRead),
      drained: () => this.#onDrained(),
      closed: (error) => this.#onDisconnected(error),
    })
  }

  /** What the client sees: the true cluster, one broker at a shared address, or a gateway that leads every partition. */
  get view(): 'cluster' | 'gateway' | 'shared' {
    if (this.sharedAddress) return 'shared'
    return connectionNeeds(this).gateway ? 'gateway' : 'cluster'
  }

  /** In Kafka's `type:name` form. */
  get principal(): string {
    return this.sasl === null ? this.#transportPrincipal : (this.sasl.principal ?? ANONYMOUS)
  }

  /** Neither reads nor starts requests for at least `forMs`. Responses are still sent (KIP-219). */
  mute(forMs: number): void {
    const untilMs = this.#host.clock.monotonicMs() + forMs
    if (this.#closed || untilMs <= this.#mutedUntilMs) return
    this.#mutedUntilMs = untilMs
    this.#unmute?.cancel()
    this.#unmute = this.#host.clock.schedule(forMs, () => {
      this.#unmute = null
      // The client was told to wait, so the time does not count as idle.
      this.lastActiveMs = this.#host.clock.monotonicMs()
      this.#startQueued()
    })
    this.updateFlowControl()
  }

  /** The remaining time, or 0. */
  get mutedMs(): number {
    return this.#unmute === null ? 0 : Math.max(0, this.#mutedUntilMs - this.#host.clock.monotonicMs())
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
    const slot = this.#onClosed.add(callback)
    return () => this.#onClosed.delete(slot)
  }

  /**
   * Calls back when a request is queued behind those in flight, immediately if one is. A long poll can then
   * complete early. Returns a function that unsubscribes.
   */
  onRequestWaiting(callback: () => void): () => void {
    if (this.#queued.length > 0) callback()
    const slot = this.#onRequestWaiting.add(callback)
    return () => this.#onRequestWaiting.delete(slot)
  }

  /** Closes immediately, dropping unsent responses and queued requests. */
  close(reason: string): void {
    if (this.#closed) return
    this.#host.log.debug('Closed client connection', {
      peer: this.socket.remoteAddress,
      port: this.socket.remotePort,
      reason,
    })
    for (const exchange of this.#queued.splice(0)) exchange.releaseFrame()
    this.socket.destroy()
    this.#onDisconnected(null)
  }

  /** Stops reading, and closes once all received requests have their responses. */
  closeWhenDrained(): void {
    this.#closeWhenDrained = true
    this.updateFlowControl()
    this.#scheduleFlush()
  }

  /**
   * Ends the output between two requests, and reads on until the client closes. A Produce request that crosses the close is
   * still handled, though it gets no response.
   */
  halfClose(): void {
    if (this.#output === 'open') this.#output = 'ending'
    this.#scheduleFlush()
  }

  /** Closed without `halfClose`, so the client has given up its requests. */
  get wasDropped(): boolean {
    return this.#closed && this.#output !== 'ended'
  }

  get canRespond(): boolean {
    return !this.#closed && this.#output !== 'ended'
  }

  /** True while a request is arriving, or waits for its start. */
  get isReceiving(): boolean {
    return this.#queued.length > 0 || this.#receiver.arrivingBytes > 0
  }

  get mutedUntilMs(): number {
    return this.#mutedUntilMs
  }

  /** True while a request is in flight or queued. */
  get busy(): boolean {
    return this.#inFlight.length > 0 || this.#queued.length > 0
  }

  /** Milliseconds since the client last read any pending bytes, or 0 if none are pending. */
  stalledMs(nowMs: number): number {
    return this.#progress.stalledMs(nowMs)
  }

  /**
   * Milliseconds that a large request has been arriving. 0 if there is none, or if reading is paused for lack
   * of memory.
   */
  arrivingMs(nowMs: number): number {
    return this.#waitsForMemory ? 0 : nowMs - (this.#arrival?.sinceMs ?? nowMs)
  }

  completed(exchange: Exchange): void {
    if (!this.canRespond || exchange.isInterim) {
      exchange.sent?.()
      return
    }
    const sizeBytes = totalBytes(exchange.response ?? [])
    this.#unflushedBytes += sizeBytes
    this.#host.memory.reserve(sizeBytes)
    this.#scheduleFlush()
    this.#startQueued()
  }

  /** While true, an interim request starts during the long poll in flight, instead of waiting for its response. */
  setAdmitsInterim(admits: boolean): void {
    this.#admitsInterim = admits
    if (this.#paused) this.updateFlowControl()
  }

  /** Sends a frame ahead of the response to the long poll in flight. `sent` is as in `Exchange.complete`. */
  sendInterim(parts: ResponsePart[], sent: () => void): void {
    if (!this.canRespond) {
      sent()
      return
    }
    const sizeBytes = totalBytes(parts)
    this.#host.memory.reserve(sizeBytes)
    this.#send(parts, sizeBytes, [sent])
  }

  /**
   * Reserves memory for a response, less than `wantedBytes` if little is free. Pass the result to
   * `releaseMemory`.
   */
  reserveMemory(wantedBytes: number): number {
    const sizeBytes = this.#host.memory.share(wantedBytes)
    this.#host.memory.reserve(sizeBytes)
    return sizeBytes
  }

  releaseMemory(sizeBytes: number): void {
    this.#host.memory.release(sizeBytes)
  }

  get sendsRegions(): boolean {
    return this.socket.writeWithRegions !== undefined
  }

  get isMemoryExhausted(): boolean {
    return this.#host.memory.exhausted
  }

  get oversizedBatches(): OversizedBatches {
    return this.#host.oversizedBatches
  }

  /** Reports that the request being dispatched will keep the event loop busy. */
  onLongRequest(): void {
    this.#host.onLongRequest(this)
  }

  frameReleased(sizeBytes: number): void {
    this.#host.memory.release(sizeBytes)
  }

  /** Starts the requests that the host was holding. */
  resumeRequests(): void {
    this.#startQueued()
  }

  #onReceived(bytesRead: number): void {
    if (this.#closed) return
    this.#host.metrics.bytesIn.add(bytesRead)
    this.#receiver.received(bytesRead)
    if (this.#closed) return
    this.#trackLargeRequest()
    this.updateFlowControl()
  }

  /** Keeps reading a large request only once memory is reserved for all of it. */
  #trackLargeRequest(): void {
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
        this.updateFlowControl()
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

  #onDrained(): void {
    this.#progress.onSent(this.#host.clock.monotonicMs())
    this.#startQueued()
    this.updateFlowControl()
  }

  #onMalformed(reason: string): void {
    this.#host.malformedFrames.warn({ peer: this.socket.remoteAddress, listener: this.listenerName, reason })
    this.close(reason)
  }

  #onFrame(bytes: Buffer, slab: Slab): void {
    this.#endArrival()
    if (this.#output === 'ended' && !this.#host.outlivesClient(bytes)) return
    this.lastActiveMs = this.#host.clock.monotonicMs()
    this.#host.memory.reserve(bytes.length)
    this.#queued.push(new Exchange(this, bytes, slab, this.lastActiveMs))
    this.#startQueued()
    if (this.#queued.length > 0) for (const callback of this.#onRequestWaiting) callback()
  }

  #startQueued(): void {
    if (this.#starting) return
    this.#starting = true
    while (this.#queued.length > 0 && this.#mayStart(this.#queued[0] as Exchange)) {
      if (!this.#slice.tryStart()) break
      const exchange = this.#queued.shift() as Exchange
      exchange.isInterim = this.#isInterim(exchange)
      if (this.canRespond && !exchange.isInterim) this.#inFlight.push(exchange)
      this.requestsStarted++
      this.#host.dispatch(this, exchange)
    }
    this.#starting = false
    if (this.#paused && !this.#closed) this.updateFlowControl()
  }

  #mayStart(next: Exchange): boolean {
    if (this.#closed) return true
    if (this.#unmute !== null || this.#host.isHeld(next.frame)) return false
    if (this.#inFlight.length >= limits.inFlightRequestsPerConnectionMax || this.#peerIsSlow()) return false
    if (this.#inFlight.length === 0 || this.#isInterim(next)) return true
    const last = this.#inFlight[this.#inFlight.length - 1] as Exchange
    if (last.response !== null && this.#inFlight.every((exchange) => exchange.response !== null)) return true
    return this.#host.mayOverlap(last.frame) && this.#host.mayOverlap(next.frame)
  }

  #isInterim({ frame }: Exchange): boolean {
    return this.#admitsInterim && this.#host.isInterim(frame)
  }

  /** True if the client is not reading its responses. Starting another request would only add to them. */
  #peerIsSlow(): boolean {
    const waitingBytes = this.#unflushedBytes + this.socket.unsentBytes
    return waitingBytes > 0 && waitingBytes > this.#host.memory.share(limits.unsentBytesPerConnectionPause)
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
    const buffers: ResponsePart[] = []
    const sentCallbacks: Array<() => void> = []
    let completed = 0
    let sizeBytes = 0
    for (const exchange of this.#inFlight) {
      const response = exchange.response
      if (response === null) break
      completed++
      for (const buffer of response) {
        buffers.push(buffer)
        sizeBytes += buffer.length
      }
      if (exchange.sent !== undefined) sentCallbacks.push(exchange.sent)
    }
    this.#inFlight.splice(0, completed)
    this.#unflushedBytes -= sizeBytes
    if (buffers.length > 0) this.#send(buffers, sizeBytes, sentCallbacks)
    else for (const callback of sentCallbacks) callback()
    if ((this.#closeWhenDrained || this.#output === 'ending') && !this.busy) {
      this.#output = 'ended'
      this.socket.end()
    }
    this.updateFlowControl()
  }

  #send(parts: ResponsePart[], sizeBytes: number, sentCallbacks: Array<() => void>): void {
    const { memory, metrics, clock } = this.#host
    metrics.bytesOut.add(sizeBytes)
    this.#progress.onWrite(sizeBytes, clock.monotonicMs())
    const onSent = (): void => {
      this.#progress.onSent(clock.monotonicMs())
      memory.release(sizeBytes)
      for (const callback of sentCallbacks) callback()
      this.#startQueued()
    }
    if (parts.every((part) => part instanceof Uint8Array)) this.socket.write(parts, onSent)
    else {
      assert(
        this.socket.writeWithRegions !== undefined,
        'a response has a region that its connection cannot send',
      )
      this.socket.writeWithRegions(parts, onSent)
    }
  }

  /** Pauses or resumes reading, according to the limits. */
  updateFlowControl(): void {
    if (this.#closed) return
    const shouldPause =
      this.#closeWhenDrained ||
      this.#unmute !== null ||
      (this.#queued.length > 0 && this.sasl?.principal === null) ||
      this.#arrival?.sinceMs === null ||
      this.#queued.length >= limits.waitingRequestsPerConnectionMax ||
      this.#inFlight.length >= limits.inFlightRequestsPerConnectionMax ||
      this.#peerIsSlow() ||
      this.#waitsForMemory
    // Register even if paused for another reason: when that reason ends, the lack of memory may remain.
    if (shouldPause && this.#host.memory.exhausted) this.#host.memory.whenFree(this)
    if (shouldPause === this.#paused) return
    this.#paused = shouldPause
    if (shouldPause) {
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
    // A follower's acknowledgements complete Produce requests, and so free memory.
    const holdsRequests = this.#admitsInterim ? this.#queued.length > 0 : this.busy
    return memory.exhausted && (holdsRequests || this.socket.unsentBytes > 0 || !this.#host.isServing())
  }

  #onDisconnected(error: Error | null): void {
    if (this.#closed) return
    this.#closed = true
    this.#unmute?.cancel()
    this.#host.memory.release(this.#unflushedBytes)
    this.#unflushedBytes = 0
    if (error !== null)
      this.#host.log.debug('Lost client connection', {
        peer: this.socket.remoteAddress,
        error: error.message,
      })
    this.#receiver.close()
    this.#endArrival()
    for (const exchange of this.#inFlight) exchange.sent?.()
    this.#inFlight.length = 0
    const queued = this.#queued.splice(0)
    for (const callback of this.#onClosed) callback()
    this.#host.connectionClosed(this)
    // Still process an acks=0 Produce (KAFKA-3703) or a LeaveGroup that the client sent before it
    // disconnected.
    for (const exchange of queued) {
      if (this.#host.outlivesClient(exchange.frame)) this.#queued.push(exchange)
      else exchange.releaseFrame()
    }
    this.#startQueued()
  }
}
