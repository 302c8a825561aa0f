/** Notices consumers that go back to the same offset again and again, which is how most clients retry a failed handler. */
import type { Clock } from '../../runtime/clock.ts'
import type { FetchedPartition } from './partition-fetch.ts'

/** A rebalance or a pause makes a consumer fetch its records a second time. */
const DELIVERIES_MIN = 3
const REFETCHES_MAX = 1_000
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
  readonly clientId: string
  readonly clientHost: string
  readonly firstMs: number
  lastMs: number
  count: number
}

interface Connection {
  readonly socket: { readonly remoteAddress: string }
}

export class Refetches {
  readonly #clock: Clock
  /** By topic, and then by partition. */
  readonly #deliveries = new WeakMap<Connection, Map<string, Map<number, Deliveries>>>()
  /** In the order of their latest delivery. A restarted consumer continues its entry. */
  readonly #refetches = new Map<string, Refetch>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call with each part of a response that has records. */
  onDelivered(connection: Connection, clientId: string, topic: string, part: FetchedPartition): void {
    const { index: partition, fetchOffset } = part.target
    const deliveries = this.#deliveriesOf(connection, topic, partition)
    const offset = Number(fetchOffset)
    const wentBack = offset < deliveries.nextOffset
    deliveries.nextOffset = part.nextOffset
    if (!wentBack) return

    deliveries.count = offset === deliveries.offset ? deliveries.count + 1 : 2
    deliveries.offset = offset
    if (deliveries.count < DELIVERIES_MIN || clientId.length > CLIENT_ID_LENGTH_MAX) return
    const clientHost = `/${connection.socket.remoteAddress}`
    this.#add(
      { topic, partition, offset, clientId, clientHost },
      deliveries.count === DELIVERIES_MIN ? DELIVERIES_MIN : 1,
    )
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

  #deliveriesOf(connection: Connection, topic: string, partition: number): Deliveries {
    const topics = this.#deliveries.get(connection) ?? new Map<string, Map<number, Deliveries>>()
    const partitions = topics.get(topic) ?? new Map<number, Deliveries>()
    const known = partitions.get(partition)
    if (known !== undefined) return known

    const created = { nextOffset: -1, offset: -1, count: 0 }
    this.#deliveries.set(connection, topics.set(topic, partitions.set(partition, created)))
    return created
  }

  #add(where: Omit<Refetch, 'firstMs' | 'lastMs' | 'count'>, count: number): void {
    const key = JSON.stringify(where)
    const nowMs = this.#clock.wallMs()
    const refetch = this.#refetches.get(key) ?? { ...where, firstMs: nowMs, lastMs: nowMs, count: 0 }
    refetch.lastMs = nowMs
    refetch.count += count
    this.#refetches.delete(key)
    this.#refetches.set(key, refetch)

    const [oldest = ''] = this.#refetches.keys()
    if (this.#refetches.size > REFETCHES_MAX) this.#refetches.delete(oldest)
  }
}
