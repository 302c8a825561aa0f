/** The producer id of a producer without transactions. It bumps its own epoch, as the Java client does (KIP-360). */
import { initProducerId } from '../../protocol/messages/init-producer-id.ts'
import { brokerError, type ClientError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { ProducerEpoch } from './batch-encoder.ts'
import { toClientError } from './delivery-error.ts'
import type { EpochSource } from './producer-context.ts'

const PRODUCER_EPOCH_MAX = 32_767

export class IdempotentEpochs implements EpochSource {
  readonly produceVersionMax = Number.POSITIVE_INFINITY
  readonly #cluster: Cluster
  readonly #onResponse: (error: ClientError | null) => void
  #current: ProducerEpoch | null = null
  #isRequesting = false

  constructor(cluster: Cluster, onResponse: (error: ClientError | null) => void) {
    this.#cluster = cluster
    this.#onResponse = onResponse
  }

  epochFor(): ProducerEpoch | null {
    if (this.#current === null && !this.#isRequesting) void this.#requestId()
    return this.#current
  }

  retire(epoch: ProducerEpoch): boolean {
    if (epoch !== this.#current) return true
    const { producerId, producerEpoch } = epoch
    this.#current =
      producerEpoch < PRODUCER_EPOCH_MAX ? { producerId, producerEpoch: producerEpoch + 1 } : null
    return true
  }

  async #requestId(): Promise<void> {
    this.#isRequesting = true
    let failure: ClientError | null = null
    try {
      const body = { transactionalId: null, transactionTimeoutMs: 0 }
      const { errorCode, producerId, producerEpoch } = await this.#cluster.request(null, initProducerId, body)
      if (errorCode === 0) this.#current = { producerId, producerEpoch }
      else failure = brokerError(errorCode, 'producer id')
    } catch (error) {
      failure = toClientError(error, 'producer id')
    }
    this.#isRequesting = false
    this.#onResponse(failure)
  }
}
