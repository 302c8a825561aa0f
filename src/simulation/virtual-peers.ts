/**
 * The `PeerNetwork` of simulated hosts: a model of gRPC over the virtual links.
 *
 * Streams deliver whole frames in order. Calls have deadlines and report whether the request may have
 * arrived. A killed process breaks its streams, and a frozen one keeps them. Peers notice a power loss only
 * through the keepalive or after the reboot.
 */
import { limits } from '../runtime/limits.ts'
import {
  type PeerAddress,
  PeerCallError,
  type PeerHandlers,
  type PeerNetwork,
  type PeerReceiver,
  type PeerServer,
  type PeerStream,
} from '../runtime/peers.ts'
import type { ProbeResult } from '../runtime/probe.ts'
import type { Pipe, VirtualLinks } from './virtual-links.ts'
import type { HostIncarnation } from './virtual-network.ts'

function keepaliveDeadlineMs(nowMs: number): number {
  return nowMs + limits.peerKeepaliveMs + limits.peerKeepaliveTimeoutMs
}

class VirtualStream implements PeerStream {
  readonly incarnation: HostIncarnation
  readonly #onClosed: (stream: VirtualStream) => void
  #other: VirtualStream | null = null
  #out: Pipe | null = null
  #receiver: PeerReceiver | null = null
  /** Frames sent before the stream was accepted. */
  #early: Buffer[] = []
  readonly #roundTrip: (host: string, onResponse: () => void) => void
  #isOpen = true
  isVanished = false
  unsentBytes = 0

  /** `roundTrip` calls back after a round trip if a process is running on `host`. */
  constructor(
    incarnation: HostIncarnation,
    onClosed: (stream: VirtualStream) => void,
    roundTrip: (host: string, onResponse: () => void) => void,
  ) {
    this.incarnation = incarnation
    this.#onClosed = onClosed
    this.#roundTrip = roundTrip
  }

  attach(other: VirtualStream, out: Pipe): void {
    this.#other = other
    this.#out = out
    const early = this.#early
    this.#early = []
    for (const frame of early) this.#transmit(frame, out)
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  setReceiver(receiver: PeerReceiver): void {
    this.#receiver = receiver
  }

  send(frame: Buffer): void {
    if (!this.#isOpen) return
    this.unsentBytes += frame.length
    const copy = Buffer.from(frame)
    if (this.#out === null) this.#early.push(copy)
    else this.#transmit(copy, this.#out)
  }

  close(): void {
    if (!this.#isOpen) return
    this.#out?.send(() => this.#other?.onBroken(new Error('Stream closed by peer')))
    this.onBroken(null)
  }

  /** The process died. */
  reset(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#onClosed(this)
    this.#out?.send(() => this.#other?.onBroken(new Error('Connection reset by peer')))
  }

  /** The machine lost power. The peer's keepalive times out at `deadlineMs`. */
  vanish(deadlineMs: number): void {
    this.#isOpen = false
    this.isVanished = true
    const other = this.#other
    other?.incarnation.source.schedule(deadlineMs, () => other.onBroken(new Error('Keepalive timed out')))
  }

  #transmit(frame: Buffer, out: Pipe): void {
    const other = this.#other
    if (out.isBlocked)
      this.incarnation.source.schedule(keepaliveDeadlineMs(out.nowMs), () => {
        if (out.isBlocked) this.onBroken(new Error('Keepalive timed out'))
      })
    if (other?.isVanished === true)
      this.#roundTrip(other.incarnation.host, () => this.onBroken(new Error('Connection reset by peer')))
    out.send(() => {
      this.unsentBytes -= frame.length
      if (other?.isOpen === true) other.#receiver?.received(frame)
    })
  }

  onBroken(error: Error | null): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#onClosed(this)
    this.#receiver?.closed(error)
  }
}

interface Serving {
  readonly incarnation: HostIncarnation
  readonly handlers: PeerHandlers
}

export class VirtualPeers {
  readonly #links: VirtualLinks
  readonly #serving = new Map<string, Serving>()
  readonly #streams = new Map<HostIncarnation, Set<VirtualStream>>()

  constructor(links: VirtualLinks) {
    this.#links = links
  }

  of(incarnation: HostIncarnation): PeerNetwork {
    this.#streams.set(incarnation, new Set())
    return {
      serve: (_host, port, handlers) => Promise.resolve(this.#serve(incarnation, port, handlers)),
      openStream: (address, _tls, receiver) => this.#openStream(incarnation, address, receiver),
      call: (address, _tls, request, deadlineMs) => this.#call(incarnation, address, request, deadlineMs),
      probe: (address, limitMs) => this.#probe(incarnation, address, limitMs),
      close() {},
    }
  }

  end(incarnation: HostIncarnation, how: 'reset' | 'silent' = 'reset'): void {
    for (const [key, serving] of this.#serving)
      if (serving.incarnation === incarnation) this.#serving.delete(key)
    for (const stream of [...(this.#streams.get(incarnation) ?? [])])
      if (how === 'reset') stream.reset()
      else stream.vanish(keepaliveDeadlineMs(this.#links.nowMs))
    this.#streams.delete(incarnation)
  }

  #roundTrip(incarnation: HostIncarnation, host: string, onResponse: () => void): void {
    const back = this.#links.pipe(host, incarnation.host, incarnation.source)
    this.#links.pipe(incarnation.host, host, incarnation.source).send(() => {
      if ([...this.#streams.keys()].some((there) => there.host === host)) back.send(onResponse)
    })
  }

  #connect({ host, source }: HostIncarnation, address: PeerAddress): { there: Pipe; back: Pipe } {
    const dial = this.#links.dial(host, address.host, address.port)
    return {
      there: this.#links.pipe(host, address.host, source, dial),
      back: this.#links.pipe(address.host, host, source, dial),
    }
  }

  #serve(incarnation: HostIncarnation, port: number, handlers: PeerHandlers): PeerServer {
    const key = keyOf({ host: incarnation.host, port })
    const serving = { incarnation, handlers }
    this.#serving.set(key, serving)
    return {
      port,
      close: async () => {
        if (this.#serving.get(key) === serving) this.#serving.delete(key)
        for (const stream of [...(this.#streams.get(incarnation) ?? [])]) stream.close()
      },
    }
  }

  #openStream(incarnation: HostIncarnation, address: PeerAddress, receiver: PeerReceiver): PeerStream {
    const onClosed = (stream: VirtualStream): void => {
      this.#streams.get(stream.incarnation)?.delete(stream)
    }
    const roundTrip =
      (from: HostIncarnation) =>
      (host: string, onResponse: () => void): void =>
        this.#roundTrip(from, host, onResponse)
    const client = new VirtualStream(incarnation, onClosed, roundTrip(incarnation))
    client.setReceiver(receiver)
    this.#streams.get(incarnation)?.add(client)
    const dial = this.#links.dial(incarnation.host, address.host, address.port)
    const there = this.#links.pipe(incarnation.host, address.host, incarnation.source, dial)
    there.send(() => {
      const serving = this.#serving.get(keyOf(address))
      if (serving === undefined) {
        client.onBroken(new Error('Connection refused'))
        return
      }
      if (!client.isOpen) return
      const accepted = new VirtualStream(serving.incarnation, onClosed, roundTrip(serving.incarnation))
      // Schedule the accept first, so that it precedes the frames already sent.
      serving.incarnation.source.schedule(0, () => accepted.setReceiver(serving.handlers.accept(accepted)))
      client.attach(
        accepted,
        this.#links.pipe(incarnation.host, address.host, serving.incarnation.source, dial),
      )
      accepted.attach(client, this.#links.pipe(address.host, incarnation.host, incarnation.source, dial))
      this.#streams.get(serving.incarnation)?.add(accepted)
    })
    return client
  }

  #call(
    incarnation: HostIncarnation,
    address: PeerAddress,
    request: Buffer,
    deadlineMs: number,
  ): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const timer = incarnation.source.schedule(this.#links.nowMs + deadlineMs, () =>
        reject(new PeerCallError('Deadline exceeded', true)),
      )
      const { there, back } = this.#connect(incarnation, address)
      const fail = (mayHaveArrived: boolean): void =>
        back.send(() => {
          timer.cancel()
          reject(new PeerCallError('Connection failed', mayHaveArrived))
        })
      there.send(() => {
        const serving = this.#serving.get(keyOf(address))
        if (serving === undefined) {
          fail(false)
          return
        }
        serving.incarnation.source.schedule(0, () => {
          serving.handlers.onCall(Buffer.from(request)).then(
            (response) =>
              back.send(() => {
                timer.cancel()
                resolve(response)
              }),
            () => fail(true),
          )
        })
      })
    })
  }

  /** A frozen process counts as listening, because its kernel still accepts connections. */
  #probe(incarnation: HostIncarnation, address: PeerAddress, limitMs: number): Promise<ProbeResult> {
    return new Promise((resolve) => {
      const timer = incarnation.source.schedule(this.#links.nowMs + limitMs, () => resolve('unreachable'))
      const { there, back } = this.#connect(incarnation, address)
      there.send(() => {
        const isServed = this.#serving.has(keyOf(address))
        back.send(() => {
          timer.cancel()
          resolve(isServed ? 'listening' : 'refused')
        })
      })
    })
  }
}

function keyOf({ host, port }: PeerAddress): string {
  return `${host}:${port}`
}
