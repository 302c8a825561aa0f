/**
 * The `Network` of simulated hosts: listeners and ordered byte streams, modelled on TCP.
 *
 * The seed splits writes into chunks as small as one byte. A peer that does not read causes backpressure. A
 * killed process resets its connections. A partitioned or powered-off host stays silent, so only a timeout
 * detects it. After a reboot it resets the connections that it no longer knows.
 */
import type { Connection, Listener, Network, Receiver } from '../runtime/network.ts'
import type { SeededRandom } from '../runtime/seeded-random.ts'
import type { Events } from './event-queue.ts'
import type { Dial, Pipe, VirtualLinks } from './virtual-links.ts'

/** The receive window: bytes that the peer's kernel accepts before the process reads them. */
const WINDOW_BYTES = 256 * 1024
const FIRST_PORT = 40_000
const SPLIT_SHARE = 0.1
const CHUNKS_MAX = 12
const GHOST_MS_MAX = 5_000

/** One incarnation of a process. Its listeners and connections end with it. */
export interface HostIncarnation {
  readonly host: string
  readonly source: Events
}

/** What a connection needs from the network. */
interface NetworkContext {
  readonly random: SeededRandom
  /** The fraction of writes that are split into many chunks. If null, a few writes are split in two. */
  readonly splitShare: number | null
  onClosed(connection: VirtualConnection): void
  /** Calls back after a round trip if a process is running on `host`. */
  roundTrip(incarnation: HostIncarnation, host: string, onResponse: () => void): void
}

class VirtualConnection implements Connection {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly incarnation: HostIncarnation
  readonly #context: NetworkContext
  #peer: VirtualConnection | null = null
  #out: Pipe | null = null
  #receiver: Receiver | null = null
  /** Chunks that the receiver has not read yet. */
  readonly #arrived: Buffer[] = []
  #peerEnded = false
  /** Bytes sent that the peer has not read yet. */
  #outstandingBytes = 0
  #mustDrain = false
  #isPaused = false
  #isClosed = false
  #closeError: Error | null = null
  #isEnding = false
  #isVanished = false
  #breaksMidWrite = false

  constructor(
    incarnation: HostIncarnation,
    ports: { readonly local: number; readonly remoteHost: string; readonly remote: number },
    context: NetworkContext,
  ) {
    this.incarnation = incarnation
    this.localAddress = incarnation.host
    this.localPort = ports.local
    this.remoteAddress = ports.remoteHost
    this.remotePort = ports.remote
    this.#context = context
  }

  attach(peer: VirtualConnection, out: Pipe): void {
    this.#peer = peer
    this.#out = out
  }

  get unsentBytes(): number {
    return Math.max(0, this.#outstandingBytes - WINDOW_BYTES)
  }

  start(receiver: Receiver): void {
    this.#receiver = receiver
    // A reset can overtake the handshake.
    const error = this.#closeError
    this.incarnation.source.endOfTurn(() => (error === null ? this.#deliver() : this.#reportClosed(error)))
  }

  write(buffers: readonly Buffer[], sent?: () => void): void {
    const peer = this.#peer
    if (!this.#isClosed && !this.#isEnding && peer !== null) {
      const all = Buffer.concat([...buffers])
      const bytes = this.#breaksMidWrite ? all.subarray(0, this.#context.random.below(all.length)) : all
      this.#outstandingBytes += bytes.length
      if (this.unsentBytes > 0) this.#mustDrain = true
      for (const chunk of this.#split(bytes)) this.#out?.send(() => peer.arrive(chunk))
      if (this.#breaksMidWrite) this.#break(peer)
      else if (peer.#isVanished)
        this.#context.roundTrip(this.incarnation, this.remoteAddress, () => this.close(resetError()))
    }
    // The bytes were copied, so the caller may reuse its buffers.
    if (sent !== undefined) this.incarnation.source.endOfTurn(sent)
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.incarnation.source.endOfTurn(() => this.#deliver())
  }

  end(): void {
    if (this.#isClosed || this.#isEnding) return
    this.#isEnding = true
    this.#out?.send(() => this.#peer?.onPeerEnd())
  }

  destroy(): void {
    if (this.#isClosed) return
    const peer = this.#peer
    this.#out?.send(() => peer?.onPeerEnd())
    this.#isClosed = true
    this.#context.onClosed(this)
    this.incarnation.source.endOfTurn(() => this.#reportClosed(null))
  }

  /** A real abort may discard bytes in flight. Here they always arrive. */
  abort(): void {
    this.destroy()
  }

  /** Makes the next write partial and then resets both ends. */
  breakMidWrite(): void {
    this.#breaksMidWrite = true
  }

  #break(peer: VirtualConnection): void {
    this.#out?.send(() => peer.close(resetError()))
    this.#isEnding = true
    this.incarnation.source.endOfTurn(() => this.close(resetError()))
  }

  /** The machine lost power, so the peer is not notified. */
  vanish(): void {
    this.#isClosed = true
    this.#isVanished = true
  }

  /** Fails the connection if its peer has lost power. */
  probePeer(): void {
    if (this.#peer === null) return
    if (this.#peer.#isVanished) this.incarnation.source.schedule(0, () => this.close(resetError()))
  }

  /** The process died, so its kernel resets the connection. */
  reset(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#receiver = null
    this.#context.onClosed(this)
    const peer = this.#peer
    this.#out?.send(() => peer?.close(resetError()))
  }

  close(error: Error | null): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#closeError = error
    this.#context.onClosed(this)
    this.#reportClosed(error)
  }

  /** The peer refers to this connection, and must not keep its owner in memory. */
  #reportClosed(error: Error | null): void {
    const receiver = this.#receiver
    this.#receiver = null
    receiver?.closed(error)
  }

  #split(bytes: Buffer): Buffer[] {
    const { random, splitShare } = this.#context
    if (bytes.length < 2 || !random.chance(splitShare ?? SPLIT_SHARE)) return [bytes]
    const chunks: Buffer[] = []
    let rest = bytes
    for (let left = splitShare === null ? 2 : CHUNKS_MAX; left > 1 && rest.length > 1; left--) {
      // Favour single bytes at the start, which splits length prefixes.
      const isSingle = splitShare !== null ? random.chance(0.7) : random.chance(0.3)
      const at = isSingle ? 1 : 1 + random.below(rest.length - 1)
      chunks.push(rest.subarray(0, at))
      rest = rest.subarray(at)
    }
    return [...chunks, rest]
  }

  arrive(chunk: Buffer): void {
    if (this.#isClosed) return
    this.#arrived.push(chunk)
    this.#deliver()
  }

  onPeerEnd(): void {
    this.#peerEnded = true
    this.#deliver()
  }

  /** Delivers buffered chunks until the receiver pauses or closes. */
  #deliver(): void {
    const receiver = this.#receiver
    if (receiver === null) return
    while (!this.#isClosed && !this.#isPaused) {
      const chunk = this.#arrived[0]
      if (chunk === undefined) break
      const copied = chunk.copy(receiver.nextBuffer(), 0)
      if (copied === chunk.length) this.#arrived.shift()
      else this.#arrived[0] = chunk.subarray(copied)
      receiver.received(copied)
      this.#peer?.onRead(copied)
    }
    if (!this.#peerEnded || this.#arrived.length > 0) return
    // A peer that has only ended its output waits for this side's end.
    if (this.#peer !== null && !this.#peer.#isClosed) this.end()
    this.close(null)
  }

  onRead(sizeBytes: number): void {
    this.#outstandingBytes -= sizeBytes
    if (!this.#mustDrain || this.unsentBytes > 0 || this.#isClosed) return
    this.#mustDrain = false
    this.incarnation.source.endOfTurn(() => this.#receiver?.drained())
  }
}

interface Listening {
  readonly incarnation: HostIncarnation
  readonly accept: (connection: Connection) => void
}

export class VirtualNetwork implements NetworkContext {
  readonly #links: VirtualLinks
  readonly random: SeededRandom
  /** See `NetworkContext`. */
  splitShare: number | null = null
  /** The fraction of connections that are accepted twice. The duplicate has no client behind it. */
  ghostShare = 0
  readonly #listening = new Map<string, Listening>()
  readonly #open = new Map<HostIncarnation, Set<VirtualConnection>>()
  #nextPort = FIRST_PORT

  constructor(links: VirtualLinks, random: SeededRandom) {
    this.#links = links
    this.random = random
  }

  /** Returns the network as one incarnation sees it. */
  of(incarnation: HostIncarnation): Network {
    this.#open.set(incarnation, new Set())
    return {
      listen: async (_host, port, accept) => this.#listen(incarnation, port, accept),
      connect: (host, port, timeoutMs) => this.#connect(incarnation, host, port, timeoutMs),
      serveHttp: (_host, port) => Promise.resolve({ host: incarnation.host, port, close: async () => {} }),
      localAddresses: () => [incarnation.host],
    }
  }

  /** Removes a dead process's listeners, and resets its connections unless the machine lost power. */
  end(incarnation: HostIncarnation, how: 'reset' | 'silent' = 'reset'): void {
    for (const [key, listening] of this.#listening)
      if (listening.incarnation === incarnation) this.#listening.delete(key)
    for (const connection of [...(this.#open.get(incarnation) ?? [])])
      if (how === 'reset') connection.reset()
      else connection.vanish()
    this.#open.delete(incarnation)
  }

  /** Breaks this fraction of the host's connections in the middle of their next write. */
  breakSome(host: string, share: number): void {
    for (const [incarnation, connections] of this.#open)
      if (incarnation.host === host)
        for (const connection of connections) if (this.random.chance(share)) connection.breakMidWrite()
  }

  /** Fails the half-open connections of all other hosts, as their TCP keepalive eventually would. */
  failHalfOpen(exceptHosts: readonly string[]): void {
    for (const [{ host }, connections] of this.#open)
      if (!exceptHosts.includes(host)) for (const connection of connections) connection.probePeer()
  }

  onClosed(connection: VirtualConnection): void {
    this.#open.get(connection.incarnation)?.delete(connection)
  }

  roundTrip(incarnation: HostIncarnation, host: string, onResponse: () => void): void {
    const back = this.#links.pipe(host, incarnation.host, incarnation.source)
    this.#links.pipe(incarnation.host, host, incarnation.source).send(() => {
      if ([...this.#open.keys()].some((there) => there.host === host)) back.send(onResponse)
    })
  }

  #listen(incarnation: HostIncarnation, port: number, accept: (connection: Connection) => void): Listener {
    const bound = port === 0 ? this.#nextPort++ : port
    const key = `${incarnation.host}:${bound}`
    if (this.#listening.has(key)) throw new Error(`${key} is in use by another program`)
    const listening = { incarnation, accept }
    this.#listening.set(key, listening)
    return {
      host: incarnation.host,
      port: bound,
      close: async () => {
        if (this.#listening.get(key) === listening) this.#listening.delete(key)
      },
    }
  }

  #connect(incarnation: HostIncarnation, host: string, port: number, timeoutMs: number): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const { source } = incarnation
      let isTimedOut = false
      const timer = source.schedule(this.#links.nowMs + timeoutMs, () => {
        isTimedOut = true
        reject(systemError('ETIMEDOUT', `Connecting to ${host}:${port} timed out after ${timeoutMs} ms`))
      })
      const dial = this.#links.dial(incarnation.host, host, port)
      const there = this.#links.pipe(incarnation.host, host, source, dial)
      const back = this.#links.pipe(host, incarnation.host, source, dial)
      there.send(() => {
        // The kernel accepts the connection, even if the process is frozen.
        const listening = this.#listening.get(`${host}:${port}`)
        const pair =
          listening === undefined || isTimedOut ? null : this.#pair(incarnation, listening.incarnation, dial)
        back.send(() => {
          timer.cancel()
          if (isTimedOut) pair?.client.destroy()
          else if (pair === null) reject(systemError('ECONNREFUSED', `Connection refused by ${host}:${port}`))
          else resolve(pair.client)
        })
        if (listening === undefined || pair === null) return
        listening.incarnation.source.schedule(0, () => listening.accept(pair.server))
        if (this.ghostShare > 0 && this.random.chance(this.ghostShare))
          this.#ghost(incarnation, listening, dial)
      })
    })
  }

  /** Opens a duplicate connection that sends nothing and closes after a random delay. */
  #ghost(incarnation: HostIncarnation, listening: Listening, dial: Dial): void {
    const { client, server } = this.#pair(incarnation, listening.incarnation, dial)
    listening.incarnation.source.schedule(0, () => listening.accept(server))
    incarnation.source.schedule(this.#links.nowMs + this.random.between(0, GHOST_MS_MAX), () =>
      client.destroy(),
    )
  }

  #pair(
    one: HostIncarnation,
    other: HostIncarnation,
    dial: Dial,
  ): { readonly client: VirtualConnection; readonly server: VirtualConnection } {
    const { port } = dial
    const local = this.#nextPort++
    const client = new VirtualConnection(one, { local, remoteHost: other.host, remote: port }, this)
    const server = new VirtualConnection(other, { local: port, remoteHost: one.host, remote: local }, this)
    client.attach(server, this.#links.pipe(one.host, other.host, other.source, dial))
    server.attach(client, this.#links.pipe(other.host, one.host, one.source, dial))
    this.#open.get(one)?.add(client)
    this.#open.get(other)?.add(server)
    return { client, server }
  }
}

function resetError(): Error {
  return systemError('ECONNRESET', 'Connection reset by peer')
}

function systemError(code: string, message: string): Error {
  return Object.assign(new Error(message), { code })
}
