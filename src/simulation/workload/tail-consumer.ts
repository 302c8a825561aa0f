/**
 * A consumer that tails a topic from offset 0 and records everything it reads.
 *
 * On a topic without deletions it records OFFSET_OUT_OF_RANGE and retries the same offset.
 */
import { ClientError } from '../../client/client-error.ts'
import type { Cluster } from '../../client/cluster.ts'
import type { EARLIEST } from '../../client/consumer/list-offsets.ts'
import { type FetchedPartition, Fetcher } from '../../client/fetcher.ts'
import type { History } from '../history.ts'
import { labelOf } from './numbered-producer.ts'

const PAUSE_MS = 20
const MAX_WAIT_MS = 200

export interface TailConsumerOptions {
  readonly name: string
  readonly topic: string
  readonly partitions: number
  /** The offset reset policy. Null for topics without deletions. */
  readonly resetTo: typeof EARLIEST | null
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
    const { name, topic, partitions, resetTo } = this.#options
    const fetcher = new Fetcher(this.#cluster, {
      maxWaitMs: MAX_WAIT_MS,
      minBytes: 1,
      maxBytes: 1024 ** 2,
      maxBytesPerPartition: 64 * 1024,
      readCommitted: false,
      resetTo,
    })
    const indexes = Array.from({ length: partitions }, (_, partition) => partition)
    fetcher.assign(indexes.map((partition) => ({ topic, partition, offset: 0 })))
    while (!isOver()) {
      try {
        for (const fetched of await fetcher.poll()) this.#record(fetched)
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        if (error.code === 'OFFSET_OUT_OF_RANGE')
          this.#history.lostPositions.push({ reader: name, message: error.message })
        await this.#cluster.pause(PAUSE_MS)
      }
    }
  }

  #record({ topic, partition, records, highWatermark }: FetchedPartition): void {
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
