/** Takes one record of `client.process` through its handler, and on failure to a retry or dead letter topic. */

import { pause } from '../../runtime/scheduling/waiting.ts'
import type { Cluster } from '../cluster.ts'
import { type ConsumerRecord, DecodeError } from '../consumer/consumer-record.ts'
import { Producer } from '../producer/producer.ts'
import { ConsumerSpans } from '../tracing/consumer-spans.ts'
import {
  blameOfFailure,
  ensureTopics,
  failedRecord,
  forwardingError,
  ProcessingError,
  sourceRecord,
} from './failed-records.ts'
import { type ProcessHandler, type ProcessOptions, retryTopics } from './processing-options.ts'
import type { ProgressWatch } from './progress-watch.ts'
import { type RecordReader, recordReader } from './record-reader.ts'

export class RecordRunner<Key, Value> {
  readonly retryTopics: readonly string[]
  readonly #cluster: Cluster
  readonly #options: ProcessOptions<Key, Value>
  readonly #handler: ProcessHandler<Key, Value>
  readonly #read: RecordReader<Key, Value>
  readonly #producer: Producer
  readonly #watch: ProgressWatch
  readonly #spans: ConsumerSpans

  constructor(
    cluster: Cluster,
    options: ProcessOptions<Key, Value>,
    handler: ProcessHandler<Key, Value>,
    watch: ProgressWatch,
  ) {
    this.#watch = watch
    this.retryTopics = retryTopics(options)
    this.#cluster = cluster
    this.#options = options
    this.#handler = handler
    this.#read = recordReader(options)
    this.#producer = new Producer(cluster, options.producer, cluster.world.tracer)
    this.#spans = new ConsumerSpans(cluster.world.tracer, options.groupId)
  }

  open(signal: AbortSignal): Promise<void> {
    return ensureTopics(this.#cluster, this.retryTopics, this.#options.deadLetter, signal)
  }

  /** The delay of a retry topic. Undefined for any other topic. */
  delayOf(topic: string): number | undefined {
    return this.#options.retry?.delaysMs[this.retryTopics.indexOf(topic)]
  }

  /** Resolves to true when the record is handled or stored in another topic, and to false if it was waiting for a retry at the drain. */
  readonly run = async (
    record: ConsumerRecord,
    signal: AbortSignal,
    drain: AbortSignal,
  ): Promise<boolean> => {
    for (let failures = 1; !(await this.#attempt(record, signal)); failures++) {
      await pause(this.#cluster.world.clock, this.#cluster.retryDelayMs(failures), drain)
      if (drain.aborted) return false
    }
    return true
  }

  close(signal: AbortSignal): Promise<void> {
    return this.#producer.close({ signal })
  }

  /** Resolves to false after a transient failure. */
  async #attempt(record: ConsumerRecord, signal: AbortSignal): Promise<boolean> {
    const retries = this.retryTopics.indexOf(record.topic) + 1
    const attempt = retries + 1
    let source = record
    try {
      if (retries > 0) source = sourceRecord(record)
      const decoded = await this.#read(source)
      await this.#spans.process(record, () => this.#handler(decoded, { attempt, signal }))
    } catch (error) {
      // The partition's next owner handles the record again.
      signal.throwIfAborted()
      const blame = blameOfFailure(error)
      if (blame === 'setup') throw new ProcessingError(record, error)
      if (blame === 'transient') {
        this.#watch.onRetry(record, error)
        return false
      }

      const { groupId, retry, deadLetter } = this.#options
      const mayRetry = !(error instanceof DecodeError) && (retry?.when?.(error) ?? true)
      const sentTo = (mayRetry ? this.retryTopics[retries] : undefined) ?? deadLetter
      if (sentTo === undefined) throw new ProcessingError(record, error)
      await this.#producer.ready({ signal })
      await this.#producer
        .send(sentTo, failedRecord(source, groupId, attempt, error), { signal })
        .catch((refusal: unknown) => Promise.reject(forwardingError(record, sentTo, refusal)))
      const { topic, partition, offset } = source
      this.#cluster.world.publish?.('processing:failure', () => ({
        groupId,
        topic,
        partition,
        offset,
        attempt,
        error,
        sentTo,
      }))
    }
    return true
  }
}
