/**
 * Tracks the connections that send Produce v7 or below. This broker hides leader changes from them.
 *
 * The retry of kafkajs can repeat records, and an idempotent producer's sequence numbers are unreliable after an error. So an
 * error is the last resort, unless nothing of the request is stored.
 */

import { connectionNeeds, requestNeeds } from '../../coordination/client-profile.ts'
import { errorCode, errorName } from '../../protocol/errors.ts'
import type { AppendAttempt } from '../../protocol/extensions/forwarding-tags.ts'
import { DIRECT_MARKER } from '../../protocol/extensions/index.ts'
import { limits } from '../../runtime/limits.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import { ForwardQueue } from './forward-queue.ts'
import type { ForwardedWrite } from './forwarded-write.ts'
import type { Gateway } from './gateway.ts'
import { ProducerConnection } from './producer-connection.ts'
import { WriteForwarder, type WriteServices } from './write-forwarder.ts'

export interface ForwardingServices extends WriteServices {
  readonly gateway: Gateway
  readonly partitions: Pick<PartitionRegistry, 'appendOrder' | 'byTopicId'>
}

interface ProducerCall {
  readonly apiVersion: number
  readonly clientId: string | null
  readonly connection: ClientConnection
}

export class ProducerConnections {
  readonly writes: WriteForwarder
  /** A retry that differs from its original in the timestamps. */
  readonly inexactRetries: RateLimitedWarning
  readonly reusedSequences: Counter
  /** The broker is stopping, and no longer waits for its producers to pause. */
  isRefusing = false
  readonly #services: () => ForwardingServices
  readonly #producers = new Map<ClientConnection, ProducerConnection>()
  /** The ids of forwarded requests whose writes have come again in a later request, oldest first. */
  readonly #supersededRequests = new Set<number>()
  readonly #failures: Counter
  readonly #failureWarning: RateLimitedWarning
  readonly #directWarning: RateLimitedWarning
  #isLeaving = false

  constructor(
    services: () => ForwardingServices,
    { clock, log }: Pick<World, 'clock' | 'log'>,
    metrics: MetricsRegistry,
  ) {
    this.#services = services
    this.writes = new WriteForwarder(services, metrics)
    this.inexactRetries = new RateLimitedWarning(
      clock,
      log,
      'Acknowledged a batch as a retry: it has the sequence, keys, values and headers of a stored one, with other timestamps',
    )
    this.reusedSequences = metrics.counter(
      'sluice_produce_reused_sequences_total',
      'Batches with the sequence numbers of an earlier batch but other records.',
    )
    this.#failures = metrics.counter(
      'sluice_produce_forwarding_failures_total',
      'Writes of Produce v7 and below for which a retriable error outlasted the wait.',
    )
    this.#failureWarning = new RateLimitedWarning(
      clock,
      log,
      'Returned a retriable error to a client that may be kafkajs, whose retry can repeat records',
    )
    this.#directWarning = new RateLimitedWarning(
      clock,
      log,
      `Refused the records of a kafkajs producer that has ${DIRECT_MARKER} in its client id, because it could lose records without a gateway. Give the producer a client id without it`,
    )
  }

  /** Includes closed connections whose requests are still being stored. */
  get all(): ProducerConnection[] {
    return [...this.#producers.values()]
  }

  find(connection: ClientConnection): ProducerConnection | undefined {
    return this.#producers.get(connection)
  }

  /** Returns null if the request gets Kafka's behaviour. Otherwise, call `onRequestEnded` afterwards. */
  admit(connection: ClientConnection): ProducerConnection | null {
    const known = this.#producers.get(connection)
    // A later request must not overtake the queue, even if the other brokers have just been removed.
    if (known?.queue.isEmpty === false) return known
    const { world, partitions, gateway } = this.#services()
    if (!gateway.isForwarding || (this.#isLeaving && !connectionNeeds(connection).gateway)) return null
    if (known !== undefined) return known

    const queue = new ForwardQueue(world.clock, this.writes, () => partitions.appendOrder.pending(connection))
    const producer = new ProducerConnection(connection, queue)
    connection.onClosed(() => this.onRequestEnded(producer))
    this.#producers.set(connection, producer)
    return producer
  }

  onRequestEnded({ connection, pending }: ProducerConnection): void {
    if (connection.closed && pending.count === 0) this.#producers.delete(connection)
  }

  /** The client gets a retriable error for a write that may not be stored. */
  onGivenUp({ connection, clientId }: ProducerCall, write: ForwardedWrite): void {
    this.#failures.add()
    if (!connectionNeeds(connection).gateway) return
    this.#failureWarning.warn({
      topic: write.topicName,
      partition: write.index,
      error: errorName(write.errorCode),
      clientId,
      peer: connection.socket.remoteAddress,
    })
  }

  /**
   * Call when a forwarded write arrives. The requests of its earlier attempts may still be in flight, and must not append it
   * again.
   */
  supersede(earlier: readonly AppendAttempt[]): void {
    for (const { isExact, requestId } of earlier) if (!isExact) this.#supersededRequests.add(requestId)
    for (const oldest of this.#supersededRequests) {
      if (this.#supersededRequests.size <= limits.supersededRequestsMax) break
      this.#supersededRequests.delete(oldest)
    }
  }

  isSuperseded({ requestId }: AppendAttempt): boolean {
    return this.#supersededRequests.has(requestId)
  }

  /** Returns 0, or an error that kafkajs does not retry if it writes without a gateway. */
  checkDirect(call: ProducerCall): number {
    const { connection, clientId } = call
    if (!connection.isDirect || !requestNeeds('Produce', call).singleLeader) return 0
    this.#directWarning.warn({ clientId, peer: connection.socket.remoteAddress })
    return errorCode.POLICY_VIOLATION
  }

  /** Whether the client's retry will take all of its request to another broker, so that storing it here would repeat it. */
  refuses(connection: ClientConnection): boolean {
    return (
      (this.isRefusing || !connection.canRespond) &&
      connectionNeeds(connection).gateway &&
      this.#services().gateway.serves(connection)
    )
  }

  /**
   * Call for each lookup of a transaction's coordinator. Returns whether the response must make the client refresh its metadata.
   * kafkajs sends each lookup to a random broker of its metadata, and a commit can fail if that broker has stopped.
   */
  redirectsLookup(connection: ClientConnection): boolean {
    const producer = this.admit(connection)
    if (producer === null) return false
    producer.transactionMs = this.#services().world.clock.monotonicMs()
    return this.#isLeaving && connection.view === 'gateway'
  }

  /** A broker with stale metadata would never learn that its pending acks have failed. */
  setMetadataStale(isStale: boolean): void {
    this.#services().router.isMetadataStale = isStale
    if (!isStale) return
    for (const { pending } of this.all) for (const request of [...pending]) request.forwardUnacknowledged()
  }

  /**
   * Call when this broker has handed over its partitions. Retries become short, because a partition that is unavailable now stays
   * unavailable until this broker returns.
   */
  onLeaving(): void {
    this.#isLeaving = true
    this.#services().router.waitMsMax = limits.forwardWaitMsShort
  }
}
