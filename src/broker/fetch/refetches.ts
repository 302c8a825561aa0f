/** Notices consumers that go back to the same offset again and again, which is how most clients retry a failed handler. */
import type { Clock } from '../../runtime/clock.ts'
import type { FetchedPartition } from './partition-fetch.ts'

/** A rebalance or a pause makes a consumer fetch its records a second time. */
const DELIVERIES_MIN = 3
const REFETCHES_MAX = 1_000
/** `sluice group skip` renews it while it waits. Afterwards it keeps the record known while a person decides. */
const ISOLATION_MS = 60_000
const CLIENT_ID_LENGTH_MAX = 1_000

/** What one connection has received of one partition. */
interface Deliveries {
  nextOffset: number
  /** Where the consumer last went back to, and how often it has received the records there. */
  offset: number
  count: number
}

interface Refetch {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** How far the latest attempt had fetched. An earlier, shorter one may have failed for another reason. */
  endOffset: number
  readonly clientId: string
  readonly clientHost: string
  readonly canIsolate: boolean
  readonly firstMs: number
  lastMs: number
  count: number
  /** Another connection with this client id and host may read the partition too, perhaps for another group. */
  isAmbiguous: boolean
}

type Place = Pick<Refetch, 'topic' | 'partition' | 'offset' | 'clientId' | 'clientHost'>

/** By topic, and then by partition. */
type ConnectionDeliveries = Map<string, Map<number, Deliveries>>

interface Connection {
  readonly socket: { readonly remoteAddress: string }
  readonly view: string | null
  onClosed(callback: () => void): unknown
}

function clientKeyOf({ socket }: Connection, clientId: string): string {
  return `${socket.remoteAddress} ${clientId.slice(0, CLIENT_ID_LENGTH_MAX)}`
}

function partitionKeyOf({ topic, partition }: Pick<Place, 'topic' | 'partition'>): string {
  return `${partition} ${topic}`
}

export class Refetches {
  readonly #clock: Clock
  readonly #deliveries = new WeakMap<Connection, ConnectionDeliveries>()
  /** The same for the open connections, by their host and first client id. */
  readonly #byClient = new Map<string, Set<ConnectionDeliveries>>()
  /** In the order of their latest delivery. A restarted consumer continues its entry. */
  readonly #refetches = new Map<string, Refetch>()
  /** Until when each partition's failing consumers get single records, by `partitionKeyOf`. */
  readonly #isolatedUntilMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call with each part of a response that has records. */
  onDelivered(
    connection: Connection,
    clientId: string,
    topic: string,
    part: FetchedPartition,
    canIsolate: boolean,
  ): void {
    const { index: partition, fetchOffset } = part.target
    const deliveries = this.#deliveriesOf(connection, clientId, topic, partition)
    const offset = Number(fetchOffset)
    const reachedOffset = deliveries.nextOffset
    deliveries.nextOffset = part.nextOffset
    if (offset >= reachedOffset) return

    deliveries.count = offset === deliveries.offset ? deliveries.count + 1 : 2
    deliveries.offset = offset
    if (deliveries.count < DELIVERIES_MIN || clientId.length > CLIENT_ID_LENGTH_MAX) return
    const namesakes = this.#byClient.get(clientKeyOf(connection, clientId)) ?? []
    // Behind a shared address, such a connection may go to any node.
    const isAmbiguous =
      connection.view === 'shared' ||
      [...namesakes].some((other) => (other.get(topic)?.get(partition) ?? deliveries) !== deliveries)
    this.#add(
      { topic, partition, offset, clientId, clientHost: `/${connection.socket.remoteAddress}` },
      deliveries.count === DELIVERIES_MIN ? DELIVERIES_MIN : 1,
      { isAmbiguous, canIsolate, endOffset: reachedOffset },
    )
  }

  isolate(id: Pick<Place, 'topic' | 'partition'>): void {
    if (this.#refetches.values().some((one) => partitionKeyOf(one) === partitionKeyOf(id)))
      this.#isolatedUntilMs.set(partitionKeyOf(id), this.#clock.monotonicMs() + ISOLATION_MS)
  }

  /** Whether the client must get only the partition's next record, because that may be the one at which it keeps failing. */
  isIsolated(connection: Connection, clientId: string, topic: string, part: FetchedPartition): boolean {
    if (this.#isolatedUntilMs.size === 0) return false
    const nowMs = this.#clock.monotonicMs()
    for (const [key, untilMs] of this.#isolatedUntilMs)
      if (untilMs <= nowMs) this.#isolatedUntilMs.delete(key)

    const { index: partition, fetchOffset } = part.target
    const key = partitionKeyOf({ topic, partition })
    const isSuspect = (one: Refetch): boolean =>
      partitionKeyOf(one) === key &&
      one.clientId === clientId &&
      one.clientHost === `/${connection.socket.remoteAddress}` &&
      one.offset <= fetchOffset &&
      fetchOffset < one.endOffset
    return this.#isolatedUntilMs.has(key) && this.#refetches.values().some(isSuspect)
  }

  list(): (Omit<Refetch, 'firstMs' | 'lastMs'> & {
    readonly firstAgeMs: number
    readonly lastAgeMs: number
  })[] {
    const nowMs = this.#clock.wallMs()
    return Array.from(this.#refetches.values(), ({ firstMs, lastMs, ...refetch }) => ({
      ...refetch,
      firstAgeMs: nowMs - firstMs,
      lastAgeMs: nowMs - lastMs,
    }))
  }

  #deliveriesOf(connection: Connection, clientId: string, topic: string, partition: number): Deliveries {
    const topics = this.#deliveries.get(connection) ?? this.#register(connection, clientId)
    const partitions = topics.get(topic) ?? new Map<number, Deliveries>()
    const known = partitions.get(partition)
    if (known !== undefined) return known

    const created = { nextOffset: -1, offset: -1, count: 0 }
    topics.set(topic, partitions.set(partition, created))
    return created
  }

  #register(connection: Connection, clientId: string): ConnectionDeliveries {
    const topics: ConnectionDeliveries = new Map()
    const key = clientKeyOf(connection, clientId)
    const namesakes = this.#byClient.get(key) ?? new Set()
    this.#deliveries.set(connection, topics)
    this.#byClient.set(key, namesakes.add(topics))
    connection.onClosed(() => {
      namesakes.delete(topics)
      if (namesakes.size === 0) this.#byClient.delete(key)
    })
    return topics
  }

  #add(where: Place, count: number, facts: Pick<Refetch, 'isAmbiguous' | 'canIsolate' | 'endOffset'>): void {
    const key = JSON.stringify(where)
    const nowMs = this.#clock.wallMs()
    const refetch = this.#refetches.get(key) ?? {
      ...where,
      firstMs: nowMs,
      lastMs: nowMs,
      count: 0,
      ...facts,
    }
    refetch.lastMs = nowMs
    refetch.count += count
    refetch.endOffset = facts.endOffset
    refetch.isAmbiguous ||= facts.isAmbiguous
    this.#refetches.delete(key)
    this.#refetches.set(key, refetch)

    const [oldest = ''] = this.#refetches.keys()
    if (this.#refetches.size > REFETCHES_MAX) this.#refetches.delete(oldest)
  }
}
