/** A connection that sends Produce v7 or below, and what it has done lately. */

import { SlotSet } from '../../common/collections/slot-set.ts'
import { listFirst } from '../../common/list-first.ts'
import { drainLimits, type ProducerActivity } from '../../coordination/producer-drain.ts'
import {
  BATCH_HEADER_BYTES,
  compressionCode,
  hasProducerId,
  isTransactional,
  producerEpoch,
  producerId,
} from '../../protocol/records/batch.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { ForwardQueue } from './forward-queue.ts'

/**
 * How a client is made to refresh its metadata.
 * - `refuse`: its next Produce request gets NOT_LEADER_OR_FOLLOWER, as in Kafka, if no other broker has received a part of the
 *   same send.
 * - `store`: the same, but after the request has been stored. The client may leave out the retry.
 * - `lookup`: its next FindCoordinator response names a broker that it does not know. No send fails.
 */
export type Redirect = 'refuse' | 'store' | 'lookup'

export interface PendingProduce {
  /** Stops waiting for this broker's followers, and forwards the writes to the current leader. */
  forwardUnacknowledged(): void
  /** Fails the writes that are not stored yet. */
  refuse(): void
}

const NEVER = Number.NEGATIVE_INFINITY

/** kafkajs is too old to name its software in ApiVersions. The clients that do name it retry correctly. */
export function mayBeKafkajs(connection: Pick<ClientConnection, 'softwareName'>): boolean {
  return connection.softwareName === 'unknown'
}

/**
 * kafkajs raises its epoch only for transactions. sarama, which does not name its software either, raises it after each
 * failed record, and recovers only if its outdated batches fail faster than it creates new ones.
 */
export function mayBeKafkajsBatch(records: Buffer): boolean {
  if (records.length < BATCH_HEADER_BYTES || !hasProducerId(records, 0)) return true
  return isTransactional(records, 0) || producerEpoch(records, 0) === 0
}

export class LegacyProducer {
  readonly connection: ClientConnection
  readonly queue: ForwardQueue
  /** The client takes a connection to a stopped broker for a working one, because a proxy accepts it. */
  readonly isProxied: boolean
  readonly pending = new SlotSet<PendingProduce>()
  clientId = ''
  /**
   * Whether this broker was the client's gateway when its first Produce request arrived, or null before that. A producer with
   * the gateway view writes to no other broker, so false reveals one that has the true leaders.
   */
  isAtGateway: boolean | null = null
  /** The client's latest request belongs to a transaction. */
  isTransactional = false
  /** Applies to the next Produce request, or for `lookup` to the next FindCoordinator request. */
  redirect: Redirect | null = null
  /** kafkajs compresses in the thread pool. If the connection closes meanwhile, it fails the request without sending it. */
  compresses = false
  /** See `DrainedProducer`. */
  pausedMs = 0
  writeCount = 0
  coordinatorRequestsInFlight = 0
  /** Monotonic times of the latest events. */
  producedMs = NEVER
  respondedMs = NEVER
  redirectedMs = NEVER
  coordinatorRequestMs = NEVER
  endTxnMs = NEVER
  #producerId = -1n
  /** One kafkajs producer uses another id inside its transactions than outside. */
  #previousProducerId: bigint | null = null
  #isIdentified = false
  #toRefuse: PendingProduce | null = null

  constructor(connection: ClientConnection, queue: ForwardQueue, isProxied: boolean) {
    this.connection = connection
    this.queue = queue
    this.isProxied = isProxied
  }

  identify(clientId: string | null, producerId: bigint): void {
    if (this.#isIdentified && producerId !== this.#producerId) this.#previousProducerId = this.#producerId
    this.#isIdentified = true
    this.#producerId = producerId
    this.clientId = clientId ?? ''
  }

  /** `records` are those of the request's first partition. Returns the request's slot in `pending`. */
  onProduce(request: PendingProduce, clientId: string | null, records: Buffer, nowMs: number): number {
    const hasHeader = records.length >= BATCH_HEADER_BYTES
    this.identify(clientId, hasHeader && hasProducerId(records, 0) ? producerId(records, 0) : -1n)
    this.isTransactional = hasHeader && isTransactional(records, 0)
    this.compresses ||= hasHeader && compressionCode(records, 0) !== 0
    if (this.pending.count === 0)
      this.pausedMs += Math.min(nowMs - this.respondedMs, drainLimits.countedPauseMsMax)
    this.producedMs = nowMs
    return this.pending.add(request)
  }

  /** Forwards nothing until `decideRefusal`. */
  proposeRefusal(request: PendingProduce): void {
    this.#toRefuse = request
    this.queue.setPaused(true)
  }

  decideRefusal(isSafe: boolean): void {
    if (this.#toRefuse === null) return
    if (isSafe) this.#toRefuse.refuse()
    this.#toRefuse = null
    this.queue.setPaused(false)
  }

  /** The client is refreshing its metadata. */
  onRedirected(nowMs: number): void {
    this.redirect = null
    this.redirectedMs = nowMs
  }

  get isIdempotent(): boolean {
    return this.#producerId >= 0n
  }

  /** Identifies the producer on all brokers. Producers without a producer id share a key if they have the same client id. */
  get key(): string {
    return this.#keyFor(this.#producerId)
  }

  get keys(): readonly string[] {
    return this.#previousProducerId === null ? [this.key] : [this.key, this.#keyFor(this.#previousProducerId)]
  }

  /** A prefix of the client id, to bound the size of DrainProducers requests. */
  get shortClientId(): string {
    return shortClientId(this.clientId)
  }

  activity(nowMs: number): ProducerActivity {
    return {
      msSinceProduce: nowMs - this.producedMs,
      msSinceCoordinatorRequest: this.coordinatorRequestsInFlight > 0 ? 0 : nowMs - this.coordinatorRequestMs,
      msSinceEndTxn: nowMs - this.endTxnMs,
    }
  }

  /** For how long the client has had nothing to send to this broker. A throttled client may be keeping requests back. */
  idleMs(nowMs: number): number {
    if (this.pending.count > 0 || this.connection.isReceiving) return 0
    return Math.max(0, nowMs - Math.max(this.respondedMs, this.connection.mutedUntilMs))
  }

  #keyFor(producerId: bigint): string {
    return producerId >= 0n ? `producer:${producerId}` : `client:${this.shortClientId}`
  }
}

export function shortClientId(clientId: string | null): string {
  return (clientId ?? '').slice(0, 100)
}

/** Names the distinct clients, for a message. */
export function listClientIds(producers: readonly LegacyProducer[], countMax: number): string {
  const ids = [...new Set(producers.map((producer) => JSON.stringify(producer.shortClientId)))].sort()
  return listFirst(ids, countMax)
}
