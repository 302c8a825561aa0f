/** Takes one record of `client.process` through its handler, and on failure to a retry or dead letter topic. */
import type { Cluster } from '../cluster.ts'
import { type ConsumerRecord, DecodeError } from '../consumer/consumer-record.ts'
import { Producer } from '../producer/producer.ts'
import { ensureTopics, failedRecord, ProcessingError, sourceRecord } from './failed-records.ts'
import { type ProcessHandler, type ProcessOptions, retryTopics } from './processing-options.ts'
import { type RecordReader, recordReader } from './record-reader.ts'

export class RecordRunner<Key, Value> {
  readonly retryTopics: readonly string[]
  readonly #cluster: Cluster
  readonly #options: ProcessOptions<Key, Value>
  readonly #handler: ProcessHandler<Key, Value>
  readonly #read: RecordReader<Key, Value>
  readonly #producer: Producer

  constructor(cluster: Cluster, options: ProcessOptions<Key, Value>, handler: ProcessHandler<Key, Value>) {
    this.retryTopics = retryTopics(options)
    this.#cluster = cluster
    this.#options = options
    this.#handler = handler
    this.#read = recordReader(options)
    this.#producer = new Producer(cluster, options.producer)
  }

  open(signal: AbortSignal): Promise<void> {
    const { deadLetter } = this.#options
    return ensureTopics(
      this.#cluster,
      [...this.retryTopics, ...(deadLetter === undefined ? [] : [deadLetter])],
      signal,
    )
  }

  /** The delay of a retry topic. Undefined for any other topic. */
  delayOf(topic: string): number | undefined {
    return this.#options.retry?.delaysMs[this.retryTopics.indexOf(topic)]
  }

  /** Resolves when the record is handled, or stored in another topic. */
  async run(record: ConsumerRecord, signal: AbortSignal): Promise<void> {
    const retries = this.retryTopics.indexOf(record.topic) + 1
    const attempt = retries + 1
    let source = record
    try {
      if (retries > 0) source = sourceRecord(record)
      await this.#handler(await this.#read(source), { attempt, signal })
    } catch (error) {
      // The partition's next owner handles the record again.
      signal.throwIfAborted()
      const { groupId, retry, deadLetter } = this.#options
      const mayRetry = !(error instanceof DecodeError) && (retry?.when?.(error) ?? true)
      const sentTo = (mayRetry ? this.retryTopics[retries] : undefined) ?? deadLetter
      if (sentTo === undefined) throw new ProcessingError(record, error)
      await this.#producer.ready({ signal })
      await this.#producer.send(sentTo, failedRecord(source, groupId, attempt, error), { signal })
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
  }

  close(signal: AbortSignal): Promise<void> {
    return this.#producer.close({ signal })
  }
}
