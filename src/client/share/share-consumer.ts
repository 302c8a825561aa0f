/** The public share consumer (KIP-932). */

import { rule } from '../../common/options.ts'
import type { CallOptions } from '../abort.ts'
import type { Cluster } from '../cluster.ts'
import { DecodeError } from '../consumer/consumer-record.ts'
import { closedError } from '../group/condition.ts'
import { warnOfIgnoredOptions } from '../ignored-options.ts'
import { checkOptions } from '../options.ts'
import { blameOfFailure } from '../processing/failed-records.ts'
import { ConsumerSpans } from '../tracing/consumer-spans.ts'
import type { RecordLock } from './record-lock.ts'
import { ShareFetcher } from './share-fetcher.ts'
import { type ShareConsumerOptions, takeShareConsumerOptions } from './share-options.ts'
import type { ShareRecord } from './share-record.ts'

const MAX_POLL_RECORDS = 500

/**
 * Reads records that the members of a group share, also within a partition. It joins when it is first read.
 *
 * The application must accept, release or reject every record. Until then the consumer renews the record's lock.
 */
export class ShareConsumer<Key = Buffer, Value = Buffer> implements AsyncIterable<ShareRecord<Key, Value>> {
  readonly #fetcher: ShareFetcher<Key, Value>
  readonly #maxPollRecords: number
  readonly #spans: ConsumerSpans
  #waitingPolls = 0
  #closing: Promise<void> | null = null

  constructor(cluster: Cluster, given: ShareConsumerOptions<Key, Value>) {
    const options = takeShareConsumerOptions(given)
    this.#maxPollRecords = options.maxPollRecords ?? MAX_POLL_RECORDS
    this.#spans = new ConsumerSpans(cluster.world.tracer, options.groupId)
    this.#fetcher = new ShareFetcher(cluster, options, () =>
      this.#waitingPolls > 0 ? this.#maxPollRecords : 0,
    )
  }

  /** Waits for records. Returns none after `timeoutMs`, or if the consumer closes meanwhile. */
  async poll(
    options: CallOptions & { readonly timeoutMs?: number | undefined } = {},
  ): Promise<ShareRecord<Key, Value>[]> {
    checkOptions('poll', options, { timeoutMs: rule.duration, signal: rule.signal })
    if (this.#closing !== null) throw closedError()
    const { timeoutMs = Number.POSITIVE_INFINITY, signal } = options
    const startMs = this.#spans.startPoll()
    const records = await this.#poll(timeoutMs, signal)
    if (records.length > 0) this.#spans.onBatches([{ records }], startMs)
    return records
  }

  /** The same as `records()`. */
  [Symbol.asyncIterator](): AsyncIterableIterator<ShareRecord<Key, Value>> {
    return this.records()
  }

  /** Iterates until the signal aborts or the consumer closes. Leaving the loop releases the rest of the last poll. */
  async *records(options: CallOptions = {}): AsyncIterableIterator<ShareRecord<Key, Value>> {
    checkOptions('records', options, { signal: rule.signal })
    const { signal } = options
    let rest: ShareRecord<Key, Value>[] = []
    try {
      while (this.#closing === null && !signal?.aborted) {
        const record = rest.pop()
        if (record === undefined) rest = (await this.#poll(Number.POSITIVE_INFINITY, signal)).reverse()
        else if (record.isLocked) {
          this.#spans.onRecord(record)
          yield record
        }
      }
    } catch (error) {
      if (!signal?.aborted) throw error
    } finally {
      for (const record of rest) void record.release()
    }
  }

  /** Sends the pending acknowledgements, releases all other records and leaves the group. */
  close(options: CallOptions = {}): Promise<void> {
    warnOfIgnoredOptions(this.#fetcher.cluster.world, 'close', options)
    this.#closing ??= this.#fetcher.close(options.signal)
    return this.#closing
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #poll(timeoutMs: number, signal: AbortSignal | undefined): Promise<ShareRecord<Key, Value>[]> {
    const { cluster, changed, errors } = this.#fetcher
    const deadlineMs = cluster.world.clock.monotonicMs() + timeoutMs
    for (let isLate = false; !changed.isClosed;) {
      signal?.throwIfAborted()
      errors.throwPending()
      const locks = this.#fetcher.take(this.#maxPollRecords)
      if (locks.length > 0) {
        const records = await this.#deserialize(locks)
        if (records.length > 0) return records
        continue
      }
      if (isLate) break
      this.#waitingPolls++
      this.#fetcher.request()
      await changed.wait(deadlineMs - cluster.world.clock.monotonicMs(), signal)
      this.#waitingPolls--
      isLate = cluster.world.clock.monotonicMs() >= deadlineMs
    }
    return []
  }

  /** Releases a record that cannot be decoded, or keeps it if it is not at fault. The next `poll` throws its error. */
  async #deserialize(locks: readonly RecordLock[]): Promise<ShareRecord<Key, Value>[]> {
    const records: ShareRecord<Key, Value>[] = []
    for (const [index, lock] of locks.entries()) {
      try {
        const record = await this.#fetcher.deserialize(lock)
        if (record !== null) records.push(record)
      } catch (error) {
        this.#fetcher.errors.report(error)
        if (error instanceof DecodeError && blameOfFailure(error) !== 'record') {
          this.#fetcher.putBack(locks.slice(index))
          break
        }
        void lock.acknowledge('release')
      }
    }
    return records
  }
}
