/** Polls a sink's consumer, and reports what keeps records from arriving: an outage, a missing topic, or their deletion. */

import {
  type Consumer,
  type ConsumerBatch,
  PartitionError,
  type PositionReset,
} from '../../../client/index.ts'
import { describeReset, partitionName } from '../../../client/internal.ts'
import { toError } from '../../../common/errors.ts'
import { blameOf } from '../../../common/failures.ts'
import { STALL_MS } from './run-health.ts'
import type { TaskEnvironment } from './task-environment.ts'

/** The consumer throws a lasting retriable error this often, and goes on retrying. */
export const RETRY_REPORT_MS = 15_000
const IDLE_POLL_MS = 500
/** A sink often starts just before the source that creates its topic. */
const MISSING_TOPIC_MS = 10_000

export class SinkInput {
  readonly #env: TaskEnvironment
  readonly #consumer: Consumer
  readonly #onBrokenPartition: (error: PartitionError) => void
  /** By name. They outlive an assignment, because the group takes a deleted topic away before it assigns its successor. */
  readonly #lastBatches = new Map<string, Pick<ConsumerBatch, 'topicId' | 'nextOffset'>>()
  #sessionLiveMs: number
  #topicsFoundMs: number
  #failedMs = Number.NEGATIVE_INFINITY

  constructor(env: TaskEnvironment, consumer: Consumer, onBrokenPartition: (error: PartitionError) => void) {
    this.#env = env
    this.#consumer = consumer
    this.#onBrokenPartition = onBrokenPartition
    this.#sessionLiveMs = env.context.clock.monotonicMs()
    this.#topicsFoundMs = this.#sessionLiveMs
  }

  async poll(): Promise<ConsumerBatch[]> {
    const { run, worker, context } = this.#env
    const timeoutMs = Math.min(IDLE_POLL_MS, worker.config.flushIntervalMs)
    const batches = await this.#consumer
      .poll({ timeoutMs, signal: run.signal })
      .catch((error: unknown) => this.#onPollFailed(error))

    const nowMs = context.clock.monotonicMs()
    if (this.#consumer.isSessionLive) this.#sessionLiveMs = nowMs
    // The session itself has lasted 10 s beyond the last response.
    const isCutOff = nowMs - this.#sessionLiveMs > STALL_MS / 2 && !this.#consumer.isSessionLive
    run.health.note(
      'stalled',
      'its group',
      isCutOff ? 'Stalled: waiting for the coordinator of its group' : null,
    )
    if (nowMs - this.#failedMs > STALL_MS) run.health.note('retrying', 'Kafka', null)
    this.#checkTopics(nowMs)

    for (const batch of batches) this.#checkIdentity(batch)
    return batches
  }

  /** The warning stays until the task restarts. */
  onReset(reset: PositionReset): void {
    const name = partitionName(reset)
    this.#lastBatches.delete(name)
    this.#env.metrics.count('input_resets_total')
    this.#env.run.health.note('warning', name, describeReset(reset))
  }

  #checkTopics(nowMs: number): void {
    const { config, run } = this.#env
    const missing = this.#consumer.missingTopics
    if (missing.length === 0) this.#topicsFoundMs = nowMs
    const pattern = config.sink['topics.regex']
    const problem =
      pattern === ''
        ? `Waiting for topics that do not exist: ${missing.join(', ')}`
        : `No topic matches ${pattern}`
    run.health.note('warning', 'its topics', nowMs - this.#topicsFoundMs > MISSING_TOPIC_MS ? problem : null)
  }

  #checkIdentity({ topic, partition, topicId, nextOffset, records }: ConsumerBatch): void {
    const name = partitionName({ topic, partition })
    const last = this.#lastBatches.get(name)
    if (last !== undefined && last.topicId !== topicId)
      this.onReset({
        topic,
        partition,
        cause: 'recreated',
        offset: last.nextOffset,
        nextOffset: records[0]?.offset ?? 0,
      })
    this.#lastBatches.set(name, { topicId, nextOffset })
  }

  #onPollFailed(error: unknown): [] {
    const { run, context } = this.#env
    if (error instanceof PartitionError) this.#onBrokenPartition(error)
    else if (run.signal.aborted || blameOf(error) !== 'transient') throw error
    else {
      this.#failedMs = context.clock.monotonicMs()
      run.health.note('retrying', 'Kafka', `Cannot read from Kafka: ${toError(error).message}`)
    }
    return []
  }
}
