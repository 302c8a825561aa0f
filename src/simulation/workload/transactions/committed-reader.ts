/** A read_committed consumer that records everything it reads. */

import type { PartitionOffset } from '../../../client/index.ts'
import { type Cluster, Consumer } from '../../../client/internal.ts'
import type { CommittedRead, TransactionHistory } from '../../transaction-history.ts'
import { labelOf } from '../numbered-producer.ts'

export class CommittedReader {
  readonly #cluster: Cluster
  readonly #history: TransactionHistory
  readonly #name: string
  readonly #consumer: Consumer
  readonly #maxWaitMs: number

  /** A small `maxBytes` makes fetches start and end inside transactions. `maxWaitMs` limits each poll. */
  constructor(
    cluster: Cluster,
    history: TransactionHistory,
    name: string,
    { maxWaitMs, maxBytes }: { readonly maxWaitMs: number; readonly maxBytes: number },
  ) {
    this.#cluster = cluster
    this.#history = history
    this.#name = name
    this.#maxWaitMs = maxWaitMs
    this.#consumer = new Consumer(cluster, {
      partitionFetchMaxBytes: maxBytes,
      prefetchBytes: maxBytes,
      isolation: 'read_committed',
      offsetReset: 'none',
      retryTimeoutMs: Number.POSITIVE_INFINITY,
    })
  }

  get positions(): readonly PartitionOffset[] {
    return this.#consumer
      .progress()
      .map(({ topic, partition, position }) => ({ topic, partition, offset: position ?? 0 }))
  }

  assign(positions: readonly PartitionOffset[]): void {
    this.#consumer.assign(positions)
  }

  close(): Promise<void> {
    return this.#consumer.close()
  }

  async poll(): Promise<CommittedRead[]> {
    const fetched = await this.#consumer.poll({ timeoutMs: this.#maxWaitMs })
    const atMs = this.#cluster.world.clock.monotonicMs()
    const reads = fetched.flatMap(({ topic, partition, records }) =>
      records.map(({ offset, value }) => ({
        reader: this.#name,
        topic,
        partition,
        offset,
        label: labelOf(value),
        atMs,
      })),
    )
    this.#history.reads.push(...reads)
    return reads
  }
}
