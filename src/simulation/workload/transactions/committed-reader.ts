/** A read_committed consumer that records everything it reads. */
import type { Cluster } from '../../../client/cluster.ts'
import { Fetcher } from '../../../client/fetcher.ts'
import type { PartitionOffset } from '../../../client/transaction-requests.ts'
import type { CommittedRead, TransactionHistory } from '../../transaction-history.ts'
import { labelOf } from '../numbered-producer.ts'

export class CommittedReader {
  readonly #cluster: Cluster
  readonly #history: TransactionHistory
  readonly #name: string
  readonly #fetcher: Fetcher

  /** A small `maxBytes` makes fetches start and end inside transactions. */
  constructor(
    cluster: Cluster,
    history: TransactionHistory,
    name: string,
    { maxWaitMs, maxBytes }: { readonly maxWaitMs: number; readonly maxBytes: number },
  ) {
    this.#cluster = cluster
    this.#history = history
    this.#name = name
    this.#fetcher = new Fetcher(cluster, {
      maxWaitMs,
      minBytes: 1,
      maxBytes: 1024 ** 2,
      maxBytesPerPartition: maxBytes,
      readCommitted: true,
      resetTo: null,
    })
  }

  get positions(): readonly PartitionOffset[] {
    return this.#fetcher.positions
  }

  assign(positions: readonly PartitionOffset[]): void {
    this.#fetcher.assign(positions)
  }

  async poll(): Promise<CommittedRead[]> {
    const fetched = await this.#fetcher.poll()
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
