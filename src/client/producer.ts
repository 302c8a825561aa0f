/**
 * Produces records: batches them per partition, compresses them, and retries retriable errors.
 *
 * Each partition has one request in flight, so retries cannot reorder records. With `idempotent`, they cannot
 * duplicate records either (KIP-98). After a send with an unknown outcome, the producer bumps its epoch as
 * the Java client does (KIP-360). The failed batch may have used its sequence numbers, and the broker would
 * drop a new batch with the same numbers as a duplicate.
 */
import { errorCode } from '../protocol/errors.ts'
import { initProducerId } from '../protocol/messages/init-producer-id.ts'
import { produce } from '../protocol/messages/produce.ts'
import { buildBatch, type NewRecord } from '../protocol/records/builder.ts'
import type { CompressionCodec } from '../protocol/records/compression.ts'
import { brokerError, ClientError } from './client-error.ts'
import type { Cluster, TopicMetadata } from './cluster.ts'
import { partitionOfKey } from './partitioner.ts'

export interface OutgoingRecord {
  readonly key?: Buffer | null
  readonly value: Buffer | null
  readonly headers?: NewRecord['headers']
  readonly timestampMs?: number
  readonly partition?: number
}

export interface ProducerOptions {
  /** 0, 1 or -1 (all in-sync replicas, the default). */
  readonly acks?: 0 | 1 | -1
  readonly compression?: CompressionCodec
  readonly idempotent?: boolean
  /** The largest batch size before compression. */
  readonly batchSizeBytesMax?: number
  readonly timeoutMs?: number
}

export interface SentBatch {
  readonly partition: number
  /** -1 with acks=0. */
  readonly baseOffset: number
  readonly count: number
}

export interface Identity {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** The next sequence of each partition. */
  readonly sequences: Map<string, number>
}

/** Makes a producer's batches part of a transaction. `TransactionalProducer` implements it. */
export interface TransactionHooks {
  readonly transactionalId: string
  /** The Produce version selects the transaction protocol. */
  produceVersionMax(): number
  /** Resolves when the transaction may write to the partition. */
  addPartition(topic: string, partition: number): Promise<Identity>
  /** Called before the partition's next batch is built. */
  onBatchFailed(error: unknown): void
}

/** The last version that names topics, which avoids looking up topic ids. */
const VERSION_BY_NAME = 12
const BATCH_SIZE_BYTES_DEFAULT = 900_000
const RECORD_OVERHEAD_BYTES = 70
/** Two lengths of at most five bytes. */
const HEADER_OVERHEAD_BYTES = 10
const PRODUCER_EPOCH_MAX = 32_767

/** Returns null if the epoch is exhausted. */
function nextEpoch({ producerId, producerEpoch }: Identity): Promise<Identity> | null {
  if (producerEpoch >= PRODUCER_EPOCH_MAX) return null
  return Promise.resolve({ producerId, producerEpoch: producerEpoch + 1, sequences: new Map() })
}

/** An upper bound on the record's uncompressed size in a batch. */
function sizeOf({ key, value, headers = [] }: NewRecord): number {
  let sizeBytes = RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers)
    sizeBytes += HEADER_OVERHEAD_BYTES + Buffer.byteLength(header.key) + (header.value?.length ?? 0)
  return sizeBytes
}

export class Producer {
  readonly #cluster: Cluster
  readonly #options: Required<ProducerOptions>
  readonly #transaction: TransactionHooks | null
  /** The last send of each partition, which the next send waits for. */
  readonly #tails = new Map<string, Promise<unknown>>()
  /** Metadata lookups in flight, by topic. */
  readonly #lookUps = new Map<string, Promise<TopicMetadata>>()
  #identity: Promise<Identity> | null = null
  #nextPartition = 0

  constructor(cluster: Cluster, options: ProducerOptions = {}, transaction: TransactionHooks | null = null) {
    this.#cluster = cluster
    this.#transaction = transaction
    this.#options = {
      acks: options.acks ?? -1,
      compression: options.compression ?? 'none',
      idempotent: options.idempotent ?? false,
      batchSizeBytesMax: options.batchSizeBytesMax ?? BATCH_SIZE_BYTES_DEFAULT,
      timeoutMs: options.timeoutMs ?? 30_000,
    }
    if (this.#options.idempotent && this.#options.acks !== -1)
      throw new ClientError('UNSUPPORTED', 'an idempotent producer needs acks=all', false)
  }

  /** Creates a missing topic if the cluster allows automatic creation. */
  async send(topic: string, records: readonly OutgoingRecord[]): Promise<SentBatch[]> {
    const { partitions } = await this.#lookUp(topic)
    const byPartition = new Map<number, NewRecord[]>()
    for (const record of records) {
      const partition = record.partition ?? this.#partitionOf(record, partitions.length)
      const list = byPartition.get(partition) ?? []
      byPartition.set(partition, list)
      list.push({
        key: record.key ?? null,
        value: record.value,
        timestampMs: record.timestampMs ?? this.#cluster.world.clock.wallMs(),
        ...(record.headers === undefined ? {} : { headers: record.headers }),
      })
    }
    const sent = [...byPartition].map(([partition, list]) => this.#enqueue(topic, partition, list))
    // A transaction must not end while a batch is in flight, even if another partition has failed.
    if (this.#transaction !== null) await Promise.allSettled(sent)
    return (await Promise.all(sent)).flat()
  }

  /**
   * Concurrent sends share one lookup. With separate lookups, a retry could let a later send overtake an
   * earlier one.
   */
  #lookUp(topic: string): Promise<TopicMetadata> {
    const inFlight = this.#lookUps.get(topic)
    if (inFlight !== undefined) return inFlight
    const lookUp = this.#cluster.topic(topic, true).finally(() => this.#lookUps.delete(topic))
    this.#lookUps.set(topic, lookUp)
    return lookUp
  }

  #partitionOf(record: OutgoingRecord, count: number): number {
    if (record.key != null) return partitionOfKey(record.key, count)
    return this.#nextPartition++ % count
  }

  *#chunks(records: readonly NewRecord[]): Generator<NewRecord[]> {
    let chunk: NewRecord[] = []
    let sizeBytes = 0
    for (const record of records) {
      const recordBytes = sizeOf(record)
      if (chunk.length > 0 && sizeBytes + recordBytes > this.#options.batchSizeBytesMax) {
        yield chunk
        chunk = []
        sizeBytes = 0
      }
      chunk.push(record)
      sizeBytes += recordBytes
    }
    if (chunk.length > 0) yield chunk
  }

  /** Runs after the partition's earlier sends, even failed ones. The batches of one send are consecutive. */
  #enqueue(topic: string, partition: number, records: readonly NewRecord[]): Promise<SentBatch[]> {
    const key = `${topic}\0${partition}`
    const before = this.#tails.get(key) ?? Promise.resolve()
    const sending = before.then(() => this.#sendBatches(topic, partition, records))
    const settled = sending.then(
      () => {},
      () => {},
    )
    this.#tails.set(key, settled)
    return sending
  }

  async #sendBatches(topic: string, partition: number, records: readonly NewRecord[]): Promise<SentBatch[]> {
    const batches: SentBatch[] = []
    for (const chunk of this.#chunks(records)) batches.push(await this.#sendBatch(topic, partition, chunk))
    return batches
  }

  async #sendBatch(topic: string, partition: number, records: readonly NewRecord[]): Promise<SentBatch> {
    const opening =
      this.#transaction?.addPartition(topic, partition) ??
      (this.#options.idempotent ? this.#producerIdentity() : null)
    const identity = await opening
    const key = `${topic}\0${partition}`
    const baseSequence = identity?.sequences.get(key) ?? 0
    const batch = this.#batch(records, identity, baseSequence)
    try {
      const baseOffset = await this.#cluster.retrying(() =>
        this.#cluster.atLeader(topic, partition, (leader) => this.#produce(leader, topic, partition, batch)),
      )
      identity?.sequences.set(key, (baseSequence + records.length) % 2 ** 31)
      return { partition, baseOffset, count: records.length }
    } catch (error) {
      this.#transaction?.onBatchFailed(error)
      if (identity !== null && this.#identity === opening) this.#identity = nextEpoch(identity)
      throw error
    }
  }

  #batch(records: readonly NewRecord[], identity: Identity | null, baseSequence: number): Buffer {
    const sequenced =
      identity === null
        ? {}
        : { producerId: identity.producerId, producerEpoch: identity.producerEpoch, baseSequence }
    return buildBatch(records, {
      compression: this.#options.compression,
      isTransactional: this.#transaction !== null,
      ...sequenced,
    })
  }

  async #produce(leader: number, topic: string, partition: number, batch: Buffer): Promise<number> {
    const { acks, timeoutMs } = this.#options
    const body = {
      transactionalId: this.#transaction?.transactionalId ?? null,
      acks,
      timeoutMs,
      topicData: [{ name: topic, partitionData: [{ index: partition, records: batch }] }],
    }
    const connection = await this.#cluster.connection(leader)
    if (acks === 0) {
      await connection.post(produce, body, { versionMax: VERSION_BY_NAME })
      return -1
    }
    const response = await connection.request(produce, body, {
      versionMax: this.#transaction?.produceVersionMax() ?? VERSION_BY_NAME,
      timeoutMs: timeoutMs + 5_000,
    })
    const result = response.responses[0]?.partitionResponses[0]
    if (result === undefined)
      throw new ClientError('BAD_ANSWER', 'the Produce response contains no partition', false)
    if (result.errorCode === errorCode.DUPLICATE_SEQUENCE_NUMBER) return -1
    if (result.errorCode !== 0) {
      const details = result.recordErrors
        .map((error) => error.batchIndexErrorMessage)
        .filter((text) => text !== null)
      throw brokerError(
        result.errorCode,
        `${topic}-${partition}`,
        details.length > 0 ? details.join('; ') : result.errorMessage,
      )
    }
    return Number(result.baseOffset)
  }

  #producerIdentity(): Promise<Identity> {
    if (this.#identity !== null) return this.#identity
    const opening = this.#cluster.retrying(async () => {
      const response = await this.#cluster.request(null, initProducerId, {
        transactionalId: null,
        transactionTimeoutMs: 0,
      })
      if (response.errorCode !== 0) throw brokerError(response.errorCode, 'producer id')
      const { producerId, producerEpoch } = response
      return { producerId, producerEpoch, sequences: new Map() }
    })
    this.#identity = opening
    opening.catch(() => {
      if (this.#identity === opening) this.#identity = null
    })
    return opening
  }
}
