/**
 * An idempotent producer with up to five requests in flight, the default of Kafka's clients (KIP-98).
 *
 * After a failure it resends every unacknowledged batch in order with the same sequence numbers. No batch may
 * be lost, duplicated or reordered, and the oldest is never out of sequence. A broker deduplicates only the
 * last five batches, so the window starts at the oldest unacknowledged batch even if later ones succeeded.
 * Only a fatal error stops the producer.
 */

import { ClientError } from '../../client/index.ts'
import { brokerError, type Cluster } from '../../client/internal.ts'
import { errorCode } from '../../protocol/errors.ts'
import { initProducerId } from '../../protocol/messages/init-producer-id.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import { type History, pendingSend, type SentRecords } from '../history.ts'

interface Unacknowledged {
  readonly sent: SentRecords
  readonly bytes: Buffer
  /** The number of batches created before this one. */
  readonly index: number
}

interface ProducerId {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** The maximum span from the oldest unacknowledged batch to the newest batch. */
const WINDOW_BATCHES = 5
const RECORDS_MAX = 3
/** The maximum pause between bursts. */
const PAUSE_MS_MAX = 300
const RETRY_MS_MAX = 150
/** The probability that a batch overtakes its predecessor, as it could on a second connection. */
const OVERTAKING_SHARE = 0.03
const PRODUCE_TIMEOUT_MS = 1_500
const REQUEST_TIMEOUT_MS = 2_000
/**
 * The probability of a short request timeout, which resends a batch on a new connection while the broker
 * still processes it.
 */
const SHORT_TIMEOUT_SHARE = 0.2
const SHORT_TIMEOUT_MS_MIN = 20
/** The last Produce version that uses topic names instead of ids. */
const VERSION_BY_NAME = 12

export class PipelinedProducer {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #name: string
  readonly #topic: string
  readonly #partition: number
  #unacknowledged: Unacknowledged[] = []
  #next = 0
  #batches = 0
  /** True once a batch is committed. From then on every leader knows the next sequence number. */
  #hasCommitted = false
  #fatalError: ClientError | null = null

  constructor(
    cluster: Cluster,
    history: History,
    random: SeededRandom,
    where: { readonly name: string; readonly topic: string; readonly partition: number },
  ) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#name = where.name
    this.#topic = where.topic
    this.#partition = where.partition
  }

  /** Sends until `isOver` returns true and every batch is acknowledged. */
  async run(isOver: () => boolean): Promise<void> {
    const id = await this.#producerId(isOver)
    while (id !== null && this.#fatalError === null && !(isOver() && this.#unacknowledged.length === 0)) {
      try {
        await this.#cluster.atLeader(this.#topic, this.#partition, (leader) =>
          this.#sendTo(leader, id, isOver),
        )
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        if (!error.retriable) this.#giveUp(error)
        await this.#cluster.pause(this.#random.between(0, RETRY_MS_MAX))
      }
    }
  }

  /** Returns null if the run ended before a producer id was assigned. */
  async #producerId(isOver: () => boolean): Promise<ProducerId | null> {
    while (!isOver()) {
      try {
        const request = { transactionalId: null, transactionTimeoutMs: 0 }
        const response = await this.#cluster.request(null, initProducerId, request)
        if (response.errorCode === 0) return response
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
      }
      await this.#cluster.pause(this.#random.between(0, RETRY_MS_MAX))
    }
    return null
  }

  /** Sends on one connection until a request fails. Throws that error once no request is in flight. */
  async #sendTo(leader: number, id: ProducerId, isOver: () => boolean): Promise<void> {
    const connection = await this.#cluster.connection(leader)
    const timeoutMs = this.#random.chance(SHORT_TIMEOUT_SHARE)
      ? this.#random.between(SHORT_TIMEOUT_MS_MIN, PRODUCE_TIMEOUT_MS)
      : REQUEST_TIMEOUT_MS

    let failure: unknown = null
    const inFlight: Promise<void>[] = []
    const send = (batch: Unacknowledged): void => {
      const body = {
        transactionalId: null,
        acks: -1,
        timeoutMs: PRODUCE_TIMEOUT_MS,
        topicData: [{ name: this.#topic, partitionData: [{ index: this.#partition, records: batch.bytes }] }],
      }
      const options = { versionMax: VERSION_BY_NAME, timeoutMs }
      const handled = connection.request(produce, body, options).then(({ responses: [topic] }) => {
        const part = topic?.partitionResponses[0]
        this.#onResponse(
          batch,
          part?.errorCode ?? errorCode.UNKNOWN_SERVER_ERROR,
          Number(part?.baseOffset ?? -1),
        )
      })
      inFlight.push(
        handled.catch((error: unknown) => {
          failure ??= error
        }),
      )
    }

    for (const batch of this.#unacknowledged) send(batch)
    while (failure === null && !(isOver() && this.#unacknowledged.length === 0)) {
      const burst = isOver() ? 0 : 1 + this.#random.below(WINDOW_BATCHES)
      for (let i = 0; i < burst; i++) for (const batch of this.#nextBatches(id)) send(batch)
      await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
    }
    await Promise.all(inFlight)
    if (failure !== null) throw failure
  }

  /**
   * Returns the next batch if the window has room. Sometimes returns two in reverse order, and the broker
   * must reject the first.
   */
  #nextBatches(id: ProducerId): readonly Unacknowledged[] {
    const [first] = this.#unacknowledged
    const room = WINDOW_BATCHES - (first === undefined ? 0 : this.#batches - first.index)
    if (room <= 0) return []
    const batch = this.#createBatch(id)
    const isOvertaken = room > 1 && this.#hasCommitted && this.#random.chance(OVERTAKING_SHARE)
    return isOvertaken ? [this.#createBatch(id), batch] : [batch]
  }

  #createBatch({ producerId, producerEpoch }: ProducerId): Unacknowledged {
    const baseSequence = this.#next
    const count = 1 + this.#random.below(RECORDS_MAX)
    const labels = Array.from({ length: count }, () => `${this.#name}:${this.#next++}`)
    const sent = pendingSend({
      writer: this.#name,
      topic: this.#topic,
      partition: this.#partition,
      acks: -1,
      isRetrying: true,
      labels,
      invokedMs: this.#nowMs(),
    })
    this.#history.sends.push(sent)
    const timestampMs = this.#cluster.world.clock.wallMs()
    const records = labels.map((label) => ({ key: null, timestampMs, value: Buffer.from(`${label} `) }))
    const bytes = buildBatch(records, { compression: 'none', producerId, producerEpoch, baseSequence })
    const batch = { sent, bytes, index: this.#batches++ }
    this.#unacknowledged.push(batch)
    return batch
  }

  /** Throws if the batch must be resent. */
  #onResponse(batch: Unacknowledged, code: number, baseOffset: number): void {
    const isFirst = this.#unacknowledged[0] === batch
    // A batch behind a failed one is out of sequence until that one is appended.
    if (code === errorCode.OUT_OF_ORDER_SEQUENCE_NUMBER && !isFirst)
      throw new ClientError('OUT_OF_ORDER_SEQUENCE_NUMBER', `An earlier batch failed`, true)
    if (code !== 0 && code !== errorCode.DUPLICATE_SEQUENCE_NUMBER)
      throw brokerError(code, `${this.#topic}-${this.#partition}`)
    this.#hasCommitted = true
    batch.sent.outcome = 'acknowledged'
    batch.sent.baseOffset = baseOffset
    batch.sent.endedMs = this.#nowMs()
    this.#unacknowledged = this.#unacknowledged.filter((other) => other !== batch)
  }

  #giveUp(error: ClientError): void {
    this.#fatalError = error
    for (const { sent } of this.#unacknowledged) {
      sent.outcome = 'unknown'
      sent.endedMs = this.#nowMs()
    }
    const [first] = this.#unacknowledged
    if (first !== undefined) first.sent.error = { code: error.code, isRetriable: false }
  }

  #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}
