/** Follows a topic from its start, and passes each committed record to a state. */

import type { Client, Consumer, ConsumerRecord, PartitionOffset, TopicPartition } from '../../client/index.ts'
import { abortable } from '../../client/internal.ts'
import { backoffMs } from '../../common/backoff.ts'
import { reportedElsewhere } from '../../common/errors.ts'
import type { Clock } from '../../runtime/clock.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'

type Isolation = 'read_committed' | 'read_uncommitted'

/** The position also passes transaction markers, which wake no reader, so it is polled. */
const POSITION_POLL = { initialMs: 1, maxMs: 32 }
const POLLS_PER_DOUBLING = 20
const RECORDS_PER_POLL_MAX = 5_000

export class TopicReader {
  /** Rejects if reading has failed for good. The state is stale from then on. */
  readonly failure: Promise<never>
  readonly #client: Client
  readonly #clock: Clock
  readonly #topic: string
  readonly #partitionCount: number
  readonly #consumer: Consumer
  readonly #stop = new AbortController()
  #lookup: Promise<unknown> = Promise.resolve()
  #nextLookup: Promise<PartitionOffset[]> | null = null

  constructor(
    client: Client,
    clock: Clock,
    topic: string,
    apply: (record: ConsumerRecord) => void,
    partitionCount = 1,
  ) {
    this.#client = client
    this.#clock = clock
    this.#topic = topic
    this.#partitionCount = partitionCount
    // A truncated log must stop the service, because the state would have records that the log has lost.
    this.#consumer = client.consumer({ offsetReset: 'none', maxPollRecords: RECORDS_PER_POLL_MAX })
    this.#consumer.assign(this.#partitions.map((partition) => ({ ...partition, offset: 'earliest' })))
    this.failure = new Promise((_resolve, reject) => {
      this.#read(apply).catch((error: unknown) => {
        if (this.#stop.signal.aborted) return
        this.#stop.abort(error)
        reject(error)
      })
    })
    // `reach` throws the same error.
    void reportedElsewhere(this.failure)
  }

  /**
   * Resolves when the state includes every record that was visible at the call. With `read_uncommitted`, it also waits for the
   * transactions that were open.
   */
  async catchUp(deadline: AbortSignal, isolation: Isolation = 'read_committed'): Promise<void> {
    const ends = isolation === 'read_committed' ? this.#sharedEndOffsets() : this.#endOffsets(isolation)
    for (const { offset, partition } of await abortable(ends, deadline))
      await this.reach(offset, deadline, partition)
  }

  /** Resolves when every record below `offset` has been applied. */
  async reach(offset: number, deadline: AbortSignal, partition = 0): Promise<void> {
    const position = (): number => this.#consumer.position({ topic: this.#topic, partition }) ?? 0
    for (let polls = 0; position() < offset; polls++) {
      this.#stop.signal.throwIfAborted()
      deadline.throwIfAborted()
      await pause(this.#clock, backoffMs(POSITION_POLL, Math.floor(polls / POLLS_PER_DOUBLING)))
    }
  }

  async close(): Promise<void> {
    this.#stop.abort(new Error('the service is stopping'))
    await this.#consumer.close()
  }

  async #read(apply: (record: ConsumerRecord) => void): Promise<void> {
    for await (const { records } of this.#consumer.batches({ signal: this.#stop.signal }))
      for (const record of records) apply(record)
  }

  /** Concurrent callers share a request, but only one that starts after their call. */
  #sharedEndOffsets(): Promise<PartitionOffset[]> {
    if (this.#nextLookup === null) {
      this.#nextLookup = this.#lookup.then(() => {
        this.#nextLookup = null
        return this.#endOffsets('read_committed')
      })
      this.#lookup = reportedElsewhere(this.#nextLookup)
    }
    return this.#nextLookup
  }

  #endOffsets(isolation: Isolation): Promise<PartitionOffset[]> {
    return this.#client.admin.listOffsets(this.#partitions, 'latest', { isolation })
  }

  get #partitions(): TopicPartition[] {
    return Array.from({ length: this.#partitionCount }, (_, partition) => ({ topic: this.#topic, partition }))
  }
}
