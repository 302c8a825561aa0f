/** The transactional producer of a sequence, with the id, epoch and sequence numbers that one broker expects of it. */
import { errorCode } from '../../src/protocol/errors.ts'
import type { DescribeProducersResponse } from '../../src/protocol/messages/describe-producers.ts'
import type { Request, Struct } from './wire.ts'

/** No transaction may time out during a sequence. */
export const TRANSACTION_TIMEOUT_MS = 600_000

export class TransactionalProducer {
  readonly transactionalId: string
  /** Oldest first. The last one is current. */
  readonly producerIds: bigint[] = []
  epoch = -1
  #partitions: DescribeProducersResponse['topics'] = []

  constructor(transactionalId: string) {
    this.transactionalId = transactionalId
  }

  get producerId(): bigint {
    return this.producerIds.at(-1) ?? -1n
  }

  /** InitProducerId and EndTxn from version 5 return the next epoch. */
  learn({ body }: Pick<Request, 'body'>, response: Struct): void {
    const { producerId, producerEpoch } = response
    if (body.transactionalId !== this.transactionalId || response.errorCode !== errorCode.NONE) return
    if (typeof producerId !== 'bigint' || producerId < 0n) return
    if (producerId !== this.producerId) this.producerIds.push(producerId)
    this.epoch = Number(producerEpoch)
  }

  learnSequences({ topics }: DescribeProducersResponse): void {
    this.#partitions = topics
  }

  nextSequence(topic: unknown, partition: unknown): number {
    const state = this.#partitions
      .find(({ name }) => name === topic)
      ?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
      ?.activeProducers.find(({ producerId }) => producerId === this.producerId)
    return state?.producerEpoch === this.epoch ? state.lastSequence + 1 : 0
  }
}
