/**
 * Verifies with the transaction coordinator that a transaction includes a partition, before the transaction's first
 * write to it (KIP-890). For a producer that bumps its epoch per transaction, the same request adds the partition.
 *
 * Without this check, a delayed write could arrive after the marker and open a transaction that nothing ever ends.
 */

import { backoffMs } from '../../../common/backoff.ts'
import { coordinatorPartition } from '../../../coordination/coordinator-partition.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { limits } from '../../../runtime/limits.ts'
import type { Counter, Histogram, MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { VerificationGuard } from '../../../storage/producers/transaction-verification.ts'
import type { Partition } from '../../partitions/partition.ts'
import { BrokerChannel, type ChannelServices } from '../../peers/broker-channel.ts'
import { type AddPartitionsEntry, type TopicResults, TRANSACTIONS_TOPIC } from './add-partitions.ts'

/** How long a write waits for an unavailable transaction coordinator before its client must retry. */
const TRANSACTION_VERIFICATION_RETRY_MS = 1_000

/** The first batch of a write. */
export interface TransactionalWrite {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
}

export interface PendingVerification {
  /** Pass it to the append. */
  readonly guard: VerificationGuard
  /** Never rejects. */
  readonly done: Promise<void>
  /** 0, or why the write must fail. Call it after `done`, in the same turn as the append. */
  errorCode(): number
}

type ErrorCodes = (topic: string, partition: number) => number

/** Codes of a coordinator that is moving or loading, or whose metadata lags behind this broker's. */
const RETRIABLE: ReadonlySet<number> = new Set([
  errorCode.NETWORK_EXCEPTION,
  errorCode.NOT_COORDINATOR,
  errorCode.COORDINATOR_NOT_AVAILABLE,
  errorCode.COORDINATOR_LOAD_IN_PROGRESS,
  errorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorCode.OPERATION_NOT_ATTEMPTED,
])

export class PartitionVerifier {
  readonly channel: BrokerChannel<AddPartitionsEntry, TopicResults>
  readonly #services: () => ChannelServices
  readonly #addLocally: (entry: AddPartitionsEntry) => Promise<TopicResults>
  readonly #failures: Counter
  readonly #timeMs: Histogram

  constructor(
    services: () => ChannelServices,
    metrics: MetricsRegistry,
    addLocally: (entry: AddPartitionsEntry) => Promise<TopicResults>,
  ) {
    this.#services = services
    this.#addLocally = addLocally
    this.channel = new BrokerChannel(
      services,
      'txn-verification',
      (connection, transactions) =>
        connection.request(addPartitionsToTxn, { transactions }, ({ resultsByTransaction }) =>
          resultsByTransaction.map(({ topicResults }) => topicResults),
        ),
      ({ topics }) => topics.reduce((sum, { partitions }) => sum + 1 + partitions.length, 1),
    )
    this.#failures = metrics.counter(
      'kafka_server_addpartitionstotxnmanager_verificationfailurerate_total',
      'Partitions whose transactional write the coordinator did not confirm.',
    )
    this.#timeMs = metrics.histogram(
      'kafka_server_addpartitionstotxnmanager_verificationtimems',
      'Milliseconds until the coordinator confirmed or rejected a transactional write.',
    )
  }

  /** Starts the verification of one request. */
  begin(transactionalId: string, addsPartitions: boolean): RequestVerification {
    return new RequestVerification(transactionalId, addsPartitions, (entry) => this.#verify(entry))
  }

  /** Retries for a short time, and then reports COORDINATOR_NOT_AVAILABLE. */
  async #verify(entry: AddPartitionsEntry): Promise<ErrorCodes> {
    const { clock } = this.#services().world
    const startMs = clock.monotonicMs()
    let results = await this.#request(entry)
    for (let attempt = 1; results === null; attempt++) {
      if (clock.monotonicMs() - startMs >= TRANSACTION_VERIFICATION_RETRY_MS) break
      await pause(clock, backoffMs({ initialMs: 1, maxMs: limits.transactionRetryBackoffMsMax }, attempt))
      results = await this.#request(entry)
    }
    this.#timeMs.observe(clock.monotonicMs() - startMs)

    const codes = new Map<string, number>()
    for (const { name, resultsByPartition } of results ?? [])
      for (const result of resultsByPartition)
        codes.set(`${name}-${result.partitionIndex}`, result.partitionErrorCode)
    return (topic, partition) => {
      const code = codes.get(`${topic}-${partition}`) ?? errorCode.COORDINATOR_NOT_AVAILABLE
      if (code !== 0) this.#failures.add()
      // In the response to a write, producers expect INVALID_PRODUCER_EPOCH instead of PRODUCER_FENCED.
      return code === errorCode.PRODUCER_FENCED ? errorCode.INVALID_PRODUCER_EPOCH : code
    }
  }

  /** Returns null after a retriable error. */
  async #request(entry: AddPartitionsEntry): Promise<TopicResults | null> {
    const { quorum, config } = this.#services()
    const partitions = topicByName(quorum.image, TRANSACTIONS_TOPIC)?.partitions
    const leader = partitions?.get(coordinatorPartition(entry.transactionalId, partitions.size))?.leader ?? -1
    const results = await (leader === config.nodeId
      ? this.#addLocally(entry)
      : this.channel.send(leader, entry))
    const isRetriable = results?.some(({ resultsByPartition }) =>
      resultsByPartition.some(({ partitionErrorCode }) => RETRIABLE.has(partitionErrorCode)),
    )
    return isRetriable === false ? results : null
  }
}

/**
 * Verifies the partitions of one client request with a single AddPartitionsToTxn. That is sent in a microtask after the
 * first `add`, so the caller must add all partitions synchronously.
 */
export class RequestVerification {
  readonly #transactionalId: string
  readonly #addsPartitions: boolean
  readonly #verify: (entry: AddPartitionsEntry) => Promise<ErrorCodes>
  readonly #topics = new Map<string, number[]>()
  #started: { readonly write: TransactionalWrite; readonly codes: Promise<ErrorCodes> } | null = null

  constructor(
    transactionalId: string,
    addsPartitions: boolean,
    verify: (entry: AddPartitionsEntry) => Promise<ErrorCodes>,
  ) {
    this.#transactionalId = transactionalId
    this.#addsPartitions = addsPartitions
    this.#verify = verify
  }

  /** Returns null if the write needs no verification, or an error code if it cannot be verified. */
  add(partition: Partition, write: TransactionalWrite): PendingVerification | number | null {
    const { log, leaderEpoch, topic, index } = partition
    const { producerId, producerEpoch, baseSequence } = write
    if (!this.#addsPartitions && !log.config.verifiesTransactions) return null
    const guard = log.beginVerification(producerId, producerEpoch, baseSequence, this.#addsPartitions)
    if (guard === null) return null

    this.#started ??= { write, codes: Promise.resolve().then(() => this.#send(write)) }
    const first = this.#started.write
    if (first.producerId !== producerId || first.producerEpoch !== producerEpoch)
      return errorCode.INVALID_PRODUCER_ID_MAPPING
    const indexes = this.#topics.get(topic) ?? []
    indexes.push(index)
    this.#topics.set(topic, indexes)

    let code: number = errorCode.COORDINATOR_NOT_AVAILABLE
    const done = this.#started.codes.then((codeOf) => {
      code = codeOf(topic, index)
    })
    // The guard is valid only for this leader epoch and this log. A marker that another leader appended does not
    // invalidate the guard, and a log that has moved to another directory does not know it.
    const isStale = (): boolean => partition.leaderEpoch !== leaderEpoch || partition.log !== log
    return { guard, done, errorCode: () => (isStale() ? errorCode.NOT_LEADER_OR_FOLLOWER : code) }
  }

  #send({ producerId, producerEpoch }: TransactionalWrite): Promise<ErrorCodes> {
    return this.#verify({
      transactionalId: this.#transactionalId,
      producerId,
      producerEpoch,
      verifyOnly: !this.#addsPartitions,
      topics: Array.from(this.#topics, ([name, partitions]) => ({ name, partitions })),
    })
  }
}
