/** Consumes for a sink task, and commits only the offsets that the task has flushed. */

import type { Consumer, ConsumerBatch, ConsumerRecord } from '../../../client/index.ts'
import {
  abortable,
  isMembershipError,
  partitionName,
  sharedAbortController,
} from '../../../client/internal.ts'
import { messageOf, reportedElsewhere } from '../../../common/errors.ts'
import { blameOf } from '../../../common/failures.ts'
import { nextTurn } from '../../../runtime/waiting.ts'
import {
  type Awaitable,
  isRetriable,
  type PartitionOffset,
  type SinkConnector,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
  type TopicPartition,
} from '../api/index.ts'
import { TopicPattern } from '../config/patterns.ts'
import { DeadLetters } from './dead-letters.ts'
import type { TaskEnvironment } from './task-environment.ts'

const IDLE_POLL_MS = 500

export class SinkRunner {
  readonly #env: TaskEnvironment
  readonly #consumer: Consumer
  readonly #deadLetters: DeadLetters
  /** The partitions that the task has opened, by name. */
  readonly #open = new Set<string>()
  /** After the records that the task has accepted. */
  readonly #current = new Map<string, PartitionOffset>()
  readonly #committed = new Map<string, number>()
  /** The task's signal. It aborts only after the last commit, because the last flush still needs the task's connections. */
  readonly #ended = sharedAbortController()
  #task: SinkTask | null = null
  /** A rebalance callback can run while an idle task is called, so all calls to the task queue here. */
  #queue: Promise<unknown> = Promise.resolve()
  /** The task has thrown, so what it has buffered is unknown and nothing more is committed. */
  #isBroken = false
  #commitDueMs: number

  constructor(env: TaskEnvironment) {
    const { topics, 'topics.regex': pattern } = env.config.sink
    this.#env = env
    this.#deadLetters = new DeadLetters(env)
    this.#commitDueMs = env.context.clock.monotonicMs() + env.worker.config.flushIntervalMs
    this.#consumer = env.context.client.consumer({
      ...env.config.consumer,
      topics: pattern === '' ? topics : new TopicPattern(pattern),
      autoCommit: false,
      waitForTopics: true,
      onAssigned: (partitions) => this.#onAssigned(partitions).catch(env.run.fail),
      onRevoked: (partitions) => this.#onRemoved(partitions, true).catch(env.run.fail),
      onLost: (partitions) => this.#onRemoved(partitions, false).catch(env.run.fail),
    })
  }

  async run(plugin: SinkConnector): Promise<void> {
    const { config, run } = this.#env
    run.abandon.addEventListener('abort', () => this.#ended.abort())
    await abortable(this.#deadLetters.createTopic(), run.signal)
    const task = await plugin.startTask(config.config, this.#taskContext())
    this.#task = task
    run.onRunning()
    await this.#consume().catch(run.fail)

    await this.#onRemoved(this.#consumer.assignment, true).catch(run.fail)
    this.#task = null
    this.#ended.abort()
    await Promise.all([task.stop?.(), this.#consumer.close()])
  }

  #taskContext(): SinkTaskContext {
    const { context, errors, config } = this.#env
    const step = { stage: 'TASK_PUT', className: config.plugin.name }
    return {
      ...context,
      signal: this.#ended.signal,
      toleratesErrors: errors.toleratesErrors,
      reportError: ({ original }, error) => this.#deadLetters.report(original, step, error),
      handleFailure: ({ original }, error) => {
        if (blameOf(error) !== 'record') throw error
        this.#deadLetters.report(original, step, error)
        return 'skipped'
      },
      seek: (position) => {
        this.#consumer.seek(position)
        this.#current.set(partitionName(position), position)
      },
      pause: (partitions) => this.#consumer.pause(partitions),
      resume: (partitions) => this.#consumer.resume(partitions),
      requestCommit: () => {
        this.#commitDueMs = 0
      },
      commit: async (offsets) => {
        await this.#deadLetters.flush()
        return await this.#commitOffsets(offsets)
      },
      committed: (partitions) => this.#consumer.committed(partitions, { signal: this.#env.run.abandon }),
    }
  }

  async #consume(): Promise<void> {
    const { run, worker } = this.#env
    const { clock } = worker.world
    while (!run.signal.aborted) {
      const timeoutMs = Math.min(IDLE_POLL_MS, worker.config.flushIntervalMs)
      await this.#deliver(await this.#consumer.poll({ timeoutMs, signal: run.signal }))
      if (clock.monotonicMs() >= this.#commitDueMs) {
        this.#commitDueMs = clock.monotonicMs() + worker.config.flushIntervalMs
        await this.#commit([...this.#open], false)
      }
      await nextTurn(clock)
    }
  }

  async #deliver(batches: readonly ConsumerBatch[]): Promise<void> {
    const { errors, pipeline, metrics, run, trackTopic } = this.#env
    const onBadRecord = (record: ConsumerRecord, error: Error): void =>
      this.#deadLetters.report(record, pipeline.step, error)
    const converted = new Map<ConsumerBatch, SinkRecord[]>()
    for (const batch of batches) {
      trackTopic(batch.topic)
      metrics.count('records_read_total', batch.records.length)
      const records = await errors.convertAll(batch.records, pipeline.decode, onBadRecord)
      converted.set(
        batch,
        records.filter((record) => record !== null),
      )
    }
    run.signal.throwIfAborted()

    await this.#call(async (task) => {
      // A partition can be lost while its records are converted.
      const owned = batches.filter((batch) => this.#open.has(partitionName(batch)))
      const records = ([] as SinkRecord[]).concat(...owned.map((batch) => converted.get(batch) ?? []))
      // Set first, so that a `seek` during `put` prevails. If `put` fails, nothing is committed any more.
      for (const { topic, partition, nextOffset } of owned)
        this.#current.set(partitionName({ topic, partition }), { topic, partition, offset: nextOffset })
      await errors.retrying(() => task.put(records))
      metrics.count('records_written_total', records.length)
    })
    await abortable(this.#deadLetters.flush(), run.abandon)
  }

  #call<Result>(work: (task: SinkTask) => Awaitable<Result>): Promise<Result | undefined> {
    const result = this.#queue.then(async () => {
      if (this.#task === null || this.#isBroken) return undefined
      try {
        return await abortable(Promise.resolve(work(this.#task)), this.#env.run.abandon)
      } catch (error) {
        this.#isBroken = true
        throw error
      }
    })
    this.#queue = reportedElsewhere(result)
    return result
  }

  async #commit(names: readonly string[], isClosing: boolean): Promise<void> {
    const safe = await this.#call(async (task) => {
      const current = names.flatMap((name) => this.#current.get(name) ?? [])
      if (current.length === 0) return []
      if (task.preCommit === undefined) await task.flush?.()
      const offsets = (await task.preCommit?.(current, isClosing)) ?? current
      await this.#deadLetters.flush()
      return offsets
    })

    const offsets = (safe ?? []).filter((one) => {
      const name = partitionName(one)
      return one.offset <= (this.#current.get(name)?.offset ?? -1) && one.offset !== this.#committed.get(name)
    })
    if (offsets.length > 0) await this.#commitOffsets(offsets)
  }

  /** Returns false if the commit may succeed later. */
  async #commitOffsets(offsets: readonly PartitionOffset[]): Promise<boolean> {
    const { run, metrics } = this.#env
    try {
      await this.#consumer.commit(offsets, { signal: run.abandon })
      for (const one of offsets) this.#committed.set(partitionName(one), one.offset)
      return true
    } catch (error) {
      metrics.count('commit_failures_total')
      if (!isRetriable(error) && !isMembershipError(error)) throw error
      run.log.warn(`Could not commit offsets, so records may be delivered again: ${messageOf(error)}`)
      return false
    }
  }

  async #onAssigned(partitions: readonly TopicPartition[]): Promise<void> {
    if (partitions.length === 0) return
    await this.#call((task) => {
      for (const partition of partitions) this.#open.add(partitionName(partition))
      return task.open?.(partitions)
    })
  }

  async #onRemoved(removed: readonly TopicPartition[], mayCommit: boolean): Promise<void> {
    const partitions = removed.filter((partition) => this.#open.has(partitionName(partition)))
    if (partitions.length === 0) return
    const names = partitions.map(partitionName)
    if (mayCommit) await this.#commit(names, true)
    await this.#call((task) => {
      for (const name of names)
        for (const state of [this.#open, this.#current, this.#committed]) state.delete(name)
      return task.close?.(partitions)
    })
  }
}
