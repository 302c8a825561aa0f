/** The records of one partition that the server has not accepted yet. They are sent in order, one request at a time. */

import { partitionName } from '../../../../client/internal.ts'
import { backoffMs, withJitter } from '../../../../common/backoff.ts'
import { toError } from '../../../../common/errors.ts'
import { blameOf, withBlame } from '../../../../common/failures.ts'
import type { SinkRecord, SinkTaskContext, TopicPartition } from '../../api/index.ts'
import type { HttpConfig } from './config.ts'
import { type Endpoint, StatusError } from './endpoint.ts'
import type { Reporter } from './reporter.ts'
import type { Batch, RequestBuilder } from './requests.ts'

const BACKOFF_MS_MAX = 60_000

/** What the partitions of a task share. */
export interface Delivery {
  readonly config: HttpConfig
  readonly context: SinkTaskContext
  readonly builder: RequestBuilder
  readonly endpoint: Endpoint
  readonly reporter: Reporter
}

export class Backlog {
  readonly partition: TopicPartition
  readonly #delivery: Delivery
  #records: SinkRecord[] = []
  /** A retry sends the same batch, so that its idempotency key is the same too. */
  #batch: Batch | null = null
  /** The number of records from a refused batch that are still to be sent singly. */
  #suspects = 0
  #retries = 0
  #retryAtMs = Number.NEGATIVE_INFINITY

  constructor(partition: TopicPartition, delivery: Delivery) {
    this.partition = partition
    this.#delivery = delivery
  }

  /** Undefined if all records are sent. */
  get firstOffset(): number | undefined {
    return this.#records[0]?.original.offset
  }

  get isDue(): boolean {
    const { context, endpoint } = this.#delivery
    const nowMs = context.clock.monotonicMs()
    return this.#records.length > 0 && nowMs >= Math.max(this.#retryAtMs, endpoint.availableAtMs)
  }

  add(record: SinkRecord): void {
    this.#records.push(record)
  }

  /** Sends the next batch. Call it only if `isDue`. */
  async advance(): Promise<void> {
    const { config, builder, endpoint, reporter } = this.#delivery
    const first = this.#records[0] as SinkRecord
    try {
      const size = this.#suspects > 0 ? 1 : config['batch.max.size']
      this.#batch ??= builder.batchOf(first, this.#records.slice(1, size))
      await reporter.onAccepted(this.#batch.records, await endpoint.send(this.#batch.request))
      this.#remove(this.#batch.records.length)
    } catch (error) {
      await this.#onFailure(first, this.#limitRetries(toError(error)))
    }
  }

  discard(): void {
    this.#remove(this.#records.length)
  }

  #remove(count: number): void {
    if (this.#retries > 0) this.#delivery.context.setWarning(partitionName(this.partition), null)
    this.#records.splice(0, count)
    this.#suspects = Math.max(this.#suspects - count, 0)
    this.#batch = null
    this.#retries = 0
  }

  /** Only status 500 can be a record's fault. It can also be an outage, so the record is skipped only if a topic notes it. */
  #limitRetries(error: Error): Error {
    const { config, context } = this.#delivery
    const hasRetries = this.#retries < (config['max.retries'] ?? Number.POSITIVE_INFINITY)
    if (hasRetries || blameOf(error) !== 'transient' || context.signal.aborted) return error
    error.message += `, after ${this.#retries} retries`
    const hasDeadLetters = context.toleratesErrors && context.properties['errors.deadletterqueue.topic.name']
    const maySkip = Boolean(hasDeadLetters || config['reporter.error.topic.name'])
    return withBlame(
      error,
      maySkip && error instanceof StatusError && error.response.status === 500 ? 'record' : 'setup',
    )
  }

  async #onFailure(first: SinkRecord, error: Error): Promise<void> {
    const blame = blameOf(error)
    const size = this.#batch?.records.length ?? 1
    if (blame === 'record' && size > 1) {
      this.#remove(0)
      this.#suspects = size
      return
    }
    // A record is skipped only once its report is stored.
    const unreported =
      blame === 'transient' ? undefined : await this.#delivery.reporter.onFailed(first, error).catch(toError)
    this.#handle(first, unreported ?? error)
  }

  #handle(first: SinkRecord, error: Error): void {
    const { config, context } = this.#delivery
    const blame = blameOf(error)
    const maySkip = config['behavior.on.error'] !== 'fail' && !context.toleratesErrors

    if (blame === 'transient') this.#scheduleRetry(error)
    else if (blame === 'record' && maySkip) {
      context.reportSkipped(first, error)
      this.#remove(1)
    } else if (context.handleFailure(first, error) === 'skipped') this.#remove(1)
    else this.discard()
  }

  #scheduleRetry(error: Error): void {
    const { config, context } = this.#delivery
    const backoff = { initialMs: config['retry.backoff.ms'], maxMs: BACKOFF_MS_MAX }
    this.#retryAtMs =
      context.clock.monotonicMs() + withJitter(backoffMs(backoff, this.#retries++), context.random)

    const name = partitionName(this.partition)
    context.setWarning(name, `Partition ${name} waits at offset ${this.firstOffset}. ${error.message}`)
  }
}
