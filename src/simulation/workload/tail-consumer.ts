/**
 * A consumer that tails a topic from offset 0 and records everything it reads.
 *
 * On a topic without deletions it records OFFSET_OUT_OF_RANGE and retries the same offset.
 */
import { ClientError, type ConsumerBatch } from '../../client/index.ts'
import { type Cluster, Consumer } from '../../client/internal.ts'
import type { History } from '../history.ts'
import { labelOf } from './numbered-producer.ts'

/** The start of the names of consumers that stop before the end. */
export const REREADER = 'rereader'

const PAUSE_MS = 20
const MAX_WAIT_MS = 200

export interface TailConsumerOptions {
  readonly name: string
  readonly topic: string
  readonly partitions: number
  /** `none` for topics without deletions. */
  readonly offsetReset: 'earliest' | 'none'
}

export class TailConsumer {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #options: TailConsumerOptions

  constructor(cluster: Cluster, history: History, options: TailConsumerOptions) {
    this.#cluster = cluster
    this.#history = history
    this.#options = options
  }

  async run(isOver: () => boolean): Promise<void> {
    const { name, topic, partitions, offsetReset } = this.#options
    const consumer = new Consumer(this.#cluster, {
      fetchMaxWaitMs: MAX_WAIT_MS,
      partitionFetchMaxBytes: 64 * 1024,
      isolation: 'read_uncommitted',
      offsetReset,
    })
    const indexes = Array.from({ length: partitions }, (_, partition) => partition)
    consumer.assign(indexes.map((partition) => ({ topic, partition, offset: 0 })))
    while (!isOver()) {
      try {
        for (const fetched of await consumer.poll({ timeoutMs: MAX_WAIT_MS })) this.#record(fetched)
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        if (error.code === 'OFFSET_OUT_OF_RANGE')
          this.#history.lostPositions.push({ reader: name, message: error.message })
        await this.#cluster.pause(PAUSE_MS)
      }
    }
    await consumer.close()
  }

  #record({ topic, partition, records, highWatermark }: ConsumerBatch): void {
    const reader = this.#options.name
    const atMs = this.#cluster.world.clock.monotonicMs()
    for (const { offset, value } of records)
      this.#history.reads.push({
        reader,
        topic,
        partition,
        offset,
        label: labelOf(value),
        atMs,
        highWatermark,
      })
  }
}
