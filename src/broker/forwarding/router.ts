/**
 * Takes a client's request to the node that must serve it. Every forwarded request passes through here.
 *
 * A client's connection has at most one connection to each other node, so a JoinGroup or a fetch that waits holds up no other client.
 * Only writes share a pool, because a client may have several in flight (`write-forwarder.ts`).
 */
import { backoffMs } from '../../common/backoff.ts'
import type { PartitionImage } from '../../coordination/metadata/image/image.ts'
import { limits } from '../../runtime/limits.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import { BrokerChannel, type BrokerConnection, type ChannelServices } from '../peers/broker-channel.ts'
import { connectTo } from '../peers/broker-request.ts'

/** How long another node may take to accept a connection, or to respond beyond a request's own wait. */
export const FORWARD_TIMEOUT_MS = 3_000
export const NO_NODE = -1

export interface LeaderHint {
  readonly leaderId: number
  readonly leaderEpoch: number
}

type Exchange<Result> = (peer: BrokerConnection) => Promise<Result>

export interface SendOptions {
  /** The request fails as soon as new metadata makes this false. A dead host closes no connection. */
  readonly isCurrent?: () => boolean
  /** The request ends with its client's connection. Any other request that was sent gets its response. */
  readonly isLongPoll?: boolean
  /** The request is sent even if its client has disconnected. */
  readonly outlivesClient?: boolean
}

export interface Attempt<Result> {
  readonly result: Result
  readonly isFinal: boolean
}

/** A client's connection to one other node. It opens on use. */
class Link {
  /** The requests in flight that must get their response. */
  finishingCount = 0
  readonly #connect: () => Promise<BrokerConnection>
  #opening: Promise<BrokerConnection> | null = null
  #peer: Pick<BrokerConnection, 'isClosed' | 'close'> | null = null

  constructor(connect: () => Promise<BrokerConnection>) {
    this.#connect = connect
  }

  open(): Promise<BrokerConnection> {
    if (this.#peer?.isClosed) this.close()
    this.#opening ??= new Promise((resolve, reject) => {
      // Stands in for the connection, so that `close` need not wait for a dead host.
      const connecting = { isClosed: false, close: () => reject(new Error('the connection was closed')) }
      this.#peer = connecting
      this.#connect().then(
        (peer) => {
          if (this.#peer === connecting) this.#peer = peer
          else peer.close()
          resolve(peer)
        },
        (error: unknown) => {
          connecting.isClosed = true
          reject(error)
        },
      )
    })
    return this.#opening
  }

  /** Fails the requests in flight. */
  close(): void {
    this.#peer?.close()
    this.#peer = null
    this.#opening = null
  }
}

export class Router {
  /** Set while this broker's metadata does not advance. It then routes nothing to itself, whatever its image says. */
  isMetadataStale = false
  /** The longest time for which a request is repeated. */
  waitMsMax: number = limits.forwardWaitMsMax
  readonly #services: () => ChannelServices
  readonly #pool: BrokerChannel<Exchange<unknown>, unknown>
  readonly #links = new WeakMap<ClientConnection, Map<number, Link>>()
  readonly #inFlight = new Set<{ readonly link: Link; readonly isCurrent: () => boolean }>()
  /** Keyed by the partition's image, so any change to the partition drops its hint. */
  readonly #hints = new WeakMap<PartitionImage, LeaderHint>()
  #unfinishedCount = 0

  constructor(services: () => ChannelServices) {
    this.#services = services
    this.#pool = new BrokerChannel(
      services,
      'forwarding',
      (peer, exchanges) => Promise.all(exchanges.map((exchange) => exchange(peer))),
      undefined,
      limits.forwardConnectionsPerBrokerMax,
    )
  }

  /** Whether a stopping broker has finished the requests that it repeats. */
  get isIdle(): boolean {
    return this.#unfinishedCount === 0
  }

  /** The partition's leader, which is also the coordinator for an internal topic. `attempt` counts the failures so far. */
  locate(partition: PartitionImage, attempt: number): number {
    const { config, quorum } = this.#services()
    const leaderId = this.#hints.get(partition)?.leaderId ?? partition.leader
    if (!this.isMetadataStale) return leaderId

    // Any other broker may know better. Every second attempt tries one, in case the known leader is gone.
    if (leaderId >= 0 && leaderId !== config.nodeId && attempt % 2 === 0) return leaderId
    const others = [...quorum.image.brokers.keys()].filter((id) => id !== config.nodeId)
    return others[(attempt >> 1) % others.length] ?? NO_NODE
  }

  leaderEpochOf(partition: PartitionImage): number {
    return (this.#hints.get(partition) ?? partition).leaderEpoch
  }

  /** Call with the leader that another broker's response names. */
  onLeaderHint(partition: PartitionImage, hint: LeaderHint): void {
    if (hint.leaderEpoch > this.leaderEpochOf(partition)) this.#hints.set(partition, hint)
  }

  /** Resolves with null if there was no response. The node may have served the request all the same. */
  async send<Result>(
    client: ClientConnection,
    nodeId: number,
    exchange: Exchange<Result>,
    { isCurrent = () => true, isLongPoll = false, outlivesClient = false }: SendOptions,
  ): Promise<Result | null> {
    const link = this.#linkOf(client, nodeId)
    const request = { link, isCurrent }
    this.#inFlight.add(request)
    if (!isLongPoll) link.finishingCount++
    try {
      const peer = await link.open()
      // A client that has disconnected may have gone on through another node.
      return client.closed && !outlivesClient ? null : await exchange(peer)
    } catch (error) {
      this.#services().world.log.debug('Forwarded request failed', { broker: nodeId, reason: String(error) })
      return null
    } finally {
      this.#inFlight.delete(request)
      if (!isLongPoll) link.finishingCount--
      if (client.closed && link.finishingCount === 0) link.close()
    }
  }

  /** Like `send`, on a connection of the pool. */
  async sendPooled<Result>(nodeId: number, exchange: Exchange<Result>): Promise<Result | null> {
    return (await this.#pool.send(nodeId, exchange)) as Result | null
  }

  /** Resolves with the first final result, or with the last one once the client has left or the wait since the first failure is over. */
  async repeat<Result>(
    client: ClientConnection,
    attempt: (count: number) => Promise<Attempt<Result>>,
    {
      isLongPoll = false,
      waitMs = this.waitMsMax,
    }: { isLongPoll?: boolean; waitMs?: number | undefined } = {},
  ): Promise<Result> {
    const { clock } = this.#services().world
    let failedMs: number | null = null
    if (!isLongPoll) this.#unfinishedCount++
    try {
      for (let count = 0; ; count++) {
        const { result, isFinal } = await attempt(count)
        if (isFinal) return result

        failedMs ??= clock.monotonicMs()
        // The second attempt follows at once, because the first is often refused only to renew a claim (`late-copies.ts`).
        if (count > 0) await pause(clock, backoffMs(limits.forwardBackoff, count))
        if (client.closed || clock.monotonicMs() - failedMs >= Math.min(waitMs, this.waitMsMax)) return result
      }
    } finally {
      if (!isLongPoll) this.#unfinishedCount--
    }
  }

  onMetadataChanged(): void {
    this.#pool.follow(this.#services().quorum.image)
    for (const { link, isCurrent } of this.#inFlight) if (!isCurrent()) link.close()
  }

  close(): void {
    this.waitMsMax = 0
    this.#pool.close()
    for (const { link } of this.#inFlight) link.close()
  }

  #linkOf(client: ClientConnection, nodeId: number): Link {
    const known = this.#links.get(client)
    const links = known ?? new Map<number, Link>()
    if (known === undefined) {
      this.#links.set(client, links)
      client.onClosed(() => {
        for (const link of links.values()) if (link.finishingCount === 0) link.close()
      })
    }

    const link =
      links.get(nodeId) ?? new Link(() => connectTo(this.#services(), nodeId, 'gateway', FORWARD_TIMEOUT_MS))
    links.set(nodeId, link)
    return link
  }
}
