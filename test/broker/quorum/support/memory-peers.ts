/**
 * An in-memory network between nodes. Streams and calls are ordered and take one virtual millisecond. A link
 * can be cut in either direction. As in TCP, data on a cut link arrives when it heals. Nodes are identified
 * by host.
 */
import type { Clock } from '../../../../src/runtime/clock.ts'
import {
  type PeerAddress,
  PeerCallError,
  type PeerHandlers,
  type PeerNetwork,
  type PeerReceiver,
  type PeerServer,
  type PeerStream,
} from '../../../../src/runtime/peers.ts'
import type { ProbeResult } from '../../../../src/runtime/probe.ts'

const LATENCY_MS = 1

class MemoryStream implements PeerStream {
  readonly from: string
  readonly to: string
  readonly #network: MemoryNetwork
  other: MemoryStream | null = null
  receiver: PeerReceiver | null = null
  isOpen = true
  unsentBytes = 0

  constructor(network: MemoryNetwork, from: string, to: string) {
    this.#network = network
    this.from = from
    this.to = to
  }

  send(frame: Buffer): void {
    if (!this.isOpen) return
    this.unsentBytes += frame.length
    const copy = Buffer.from(frame)
    const arrive = (): void => {
      this.unsentBytes -= copy.length
      if (this.other?.isOpen) this.other.receiver?.received(copy)
    }
    this.#network.carry(this.from, this.to, arrive, copy.length)
  }

  close(): void {
    if (!this.isOpen) return
    this.end(null)
    this.#network.carry(this.from, this.to, () => this.other?.end(new Error('the other side hung up')))
  }

  end(error: Error | null): void {
    if (!this.isOpen) return
    this.isOpen = false
    this.receiver?.closed(error)
  }
}

export class MemoryNetwork {
  readonly #clock: Clock
  readonly #servers = new Map<string, PeerHandlers>()
  readonly #cut = new Set<string>()
  readonly #held = new Map<string, Array<() => void>>()
  readonly #streams = new Set<MemoryStream>()
  /** Nodes that never read. */
  readonly deaf = new Set<string>()
  /** The bandwidth of slow links. Other links are unlimited. */
  readonly bytesPerMs = new Map<string, number>()
  readonly #busyUntilMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `arrive` on delivery. */
  carry(from: string, to: string, arrive: () => void, sizeBytes = 0): void {
    const link = `${from}>${to}`
    if (this.#cut.has(link) || this.deaf.has(to)) {
      const held = this.#held.get(link) ?? []
      held.push(arrive)
      this.#held.set(link, held)
    } else this.#clock.schedule(LATENCY_MS + this.#waitMs(link, sizeBytes), arrive)
  }

  /** The time to transmit this message and everything queued before it. */
  #waitMs(link: string, sizeBytes: number): number {
    const bytesPerMs = this.bytesPerMs.get(link)
    if (bytesPerMs === undefined) return 0
    const nowMs = this.#clock.monotonicMs()
    const doneMs = Math.max(nowMs, this.#busyUntilMs.get(link) ?? 0) + sizeBytes / bytesPerMs
    this.#busyUntilMs.set(link, doneMs)
    return Math.ceil(doneMs - nowMs)
  }

  /** Blocks traffic in one direction. */
  cutOneWay(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`)
  }

  cut(a: string, b: string): void {
    this.cutOneWay(a, b)
    this.cutOneWay(b, a)
  }

  heal(): void {
    this.#cut.clear()
    for (const held of this.#held.values())
      for (const arrive of held) this.#clock.schedule(LATENCY_MS, arrive)
    this.#held.clear()
  }

  /** Kills a node's process: its streams break and connections to it are refused. */
  kill(name: string): void {
    this.#servers.delete(name)
    this.deaf.delete(name)
    for (const stream of [...this.#streams]) {
      if (stream.from !== name) continue
      this.#streams.delete(stream)
      stream.isOpen = false
      const { other } = stream
      this.#clock.schedule(LATENCY_MS, () => other?.end(new Error('the connection was reset')))
    }
  }

  /** Breaks the streams between two live nodes. */
  breakStreams(a: string, b: string): void {
    for (const stream of [...this.#streams]) {
      if (!((stream.from === a && stream.to === b) || (stream.from === b && stream.to === a))) continue
      this.#streams.delete(stream)
      this.#clock.schedule(LATENCY_MS, () => stream.end(new Error('the connection was reset')))
    }
  }

  peersOf(name: string): PeerNetwork {
    return {
      serve: (_host, port, handlers) => Promise.resolve(this.#serve(name, port, handlers)),
      openStream: (address, _tls, receiver) => this.#open(name, address, receiver),
      call: (address, _tls, request, deadlineMs) => this.#call(name, address.host, request, deadlineMs),
      probe: (address, limitMs) => this.#probe(name, address.host, limitMs),
      close: () => {},
    }
  }

  /** A paused process still accepts connections. */
  #probe(from: string, to: string, limitMs: number): Promise<ProbeResult> {
    return new Promise((resolve) => {
      const isCut = this.#cut.has(`${from}>${to}`) || this.#cut.has(`${to}>${from}`)
      const presence = this.#servers.has(to) ? 'listening' : 'refused'
      this.#clock.schedule(isCut ? limitMs : 2 * LATENCY_MS, () => resolve(isCut ? 'unreachable' : presence))
    })
  }

  #serve(name: string, port: number, handlers: PeerHandlers): PeerServer {
    this.#servers.set(name, handlers)
    return {
      port,
      close: () => {
        if (this.#servers.get(name) === handlers) this.#servers.delete(name)
        return Promise.resolve()
      },
    }
  }

  #open(from: string, { host }: PeerAddress, receiver: PeerReceiver): PeerStream {
    const near = new MemoryStream(this, from, host)
    const far = new MemoryStream(this, host, from)
    near.receiver = receiver
    near.other = far
    far.other = near
    this.#streams.add(near)
    this.carry(from, host, () => {
      const handlers = this.#servers.get(host)
      if (handlers === undefined) {
        this.#streams.delete(near)
        near.end(new Error('connection refused'))
        return
      }
      if (!near.isOpen) return
      this.#streams.add(far)
      far.receiver = handlers.accept(far)
      if (!far.isOpen) far.receiver.closed(null)
    })
    return near
  }

  #call(from: string, to: string, request: Buffer, deadlineMs: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.schedule(deadlineMs, () =>
        reject(new PeerCallError('no answer in time', true)),
      )
      const fail = (mayHaveArrived: boolean): void => {
        timer.cancel()
        reject(new PeerCallError('no connection', mayHaveArrived))
      }
      this.carry(from, to, () => {
        const handlers = this.#servers.get(to)
        if (handlers === undefined) {
          fail(false)
          return
        }
        handlers.onCall(Buffer.from(request)).then(
          (answer) =>
            this.carry(to, from, () => {
              if (this.#servers.get(to) !== handlers) fail(true)
              timer.cancel()
              resolve(answer)
            }),
          () => fail(true),
        )
      })
    })
  }
}
