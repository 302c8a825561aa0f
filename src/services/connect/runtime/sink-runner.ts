/** Consumes for a sink task, and commits only the offsets that the task has flushed. A failed record halts only its partition. */

import type { Consumer, ConsumerBatch, ConsumerRecord } from '../../../client/index.ts'
import { abortable, existingOnly, isMembershipError, partitionName } from '../../../client/internal.ts'
import { messageOf, reportedElsewhere } from '../../../common/errors.ts'
import { nextTurn } from '../../../runtime/scheduling/waiting.ts'
import {
  type Awaitable,
  DataError,
  isRetriable,
  type PartitionOffset,
  type SinkConnector,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
  type TopicPartition,
} from '../api/index.ts'
import { TopicPattern } from '../config/patterns.ts'
import type { HaltedRecord, RequestedSkip } from '../storage/config-state.ts'
import { createDeadLetterTopic, SinkDeadLetters } from './dead-letters.ts'
import type { Step } from './pipeline.ts'
import { RETRY_REPORT_MS, SinkInput } from './sink-input.ts'
import { SinkPartitions } from './sink-partitions.ts'
import type { TaskEnvironment } from './task-environment.ts'

const DESCRIBE_RETRY_MS = 1_000

export class SinkRunner {
  readonly #env: TaskEnvironment
  readonly #consumer: Consumer
  readonly #input: SinkInput
  readonly #deadLetters: SinkDeadLetters
  readonly #partitions = new SinkPartitions()
  /** The task's signal. It aborts only after the last commit, because the last flush still needs the task's connections. */
  readonly #ended = new AbortController()
  #task: SinkTask | null = null
  /** A rebalance callback can run while an idle task is called, so all calls to the task queue here. */
  #queue: Promise<unknown> = Promise.resolve()
  /** The task has thrown, so what it has buffered is unknown and nothing more is committed. */
  #isBroken = false
  #commitDueMs: number

  constructor(env: TaskEnvironment) {
    const { topics, 'topics.regex': pattern } = env.config.sink
    this.#env = env
    this.#deadLetters = new SinkDeadLetters(env, (record, error) => this.#halt(record, error))
    this.#commitDueMs = env.context.clock.monotonicMs() + env.worker.config.flushIntervalMs
    this.#consumer = env.context.client.consumer({
      ...env.config.consumer,
      topics: pattern === '' ? topics : new TopicPattern(pattern),
      autoCommit: false,
      keepsStarts: true,
      waitForTopics: true,
      retryTimeoutMs: RETRY_REPORT_MS,
      onAssigned: (partitions) => this.#onAssigned(partitions).catch(env.run.fail),
      onRevoked: (partitions) => this.#onRemoved(partitions, true).catch(env.run.fail),
      onLost: (partitions) => this.#onRemoved(partitions, false).catch(env.run.fail),
      onReset: (reset) => {
        this.#input.onReset(reset)
        if (reset.cause === 'deleted') this.#task?.onRecordsDeleted?.(reset)
      },
    })
    // The error's offset may be unknown, and everything that was delivered before it is sound.
    this.#input = new SinkInput(env, this.#consumer, (error) =>
      this.#halt({ topic: error.topic, partition: error.partition, offset: Number.MAX_SAFE_INTEGER }, error),
    )
  }

  async run(plugin: SinkConnector): Promise<void> {
    const { config, run } = this.#env
    run.abandon.addEventListener('abort', () => this.#ended.abort())
    const start = async (): Promise<SinkTask> => {
      await abortable(createDeadLetterTopic(this.#env), run.signal)
      return await plugin.startTask(config.config, this.#taskContext())
    }
    const task = await run.health.watch('the task to start', start())
    this.#task = task
    run.health.onRunning()
    await this.#consume().catch(run.fail)

    await this.#onRemoved(this.#consumer.assignment, true).catch(run.fail)
    this.#task = null
    this.#ended.abort()
    await Promise.all([task.stop?.(), this.#consumer.close()])
  }

  #taskContext(): SinkTaskContext {
    const { context, errors, config } = this.#env
    const step: Step = { stage: 'TASK_PUT', className: config.plugin.name, unclaimed: 'setup' }
    return {
      ...context,
      signal: this.#ended.signal,
      toleratesErrors: errors.toleratesErrors,
      reportError: ({ original }, error) => {
        // By calling this, the task says that the record is at fault.
        const failure = this.#skipIfTolerated(original, { ...step, unclaimed: 'record' }, error)
        if (failure !== null) throw failure
      },
      handleFailure: ({ original }, error) => this.#handleFailure(original, step, error),
      reportSkipped: ({ original }, error) =>
        errors.onSkipped(
          `The record at offset ${original.offset} of ${partitionName(original)} was refused: ${error.message}`,
          false,
        ),
      seek: (position) => {
        if (!this.#isLost(position)) this.#consumer.seek(position)
        this.#partitions.moveTo(position)
      },
      pause: (partitions) => this.#consumer.pause(partitions.filter((one) => !this.#isLost(one))),
      resume: (partitions) =>
        this.#consumer.resume(
          partitions.filter((one) => !this.#isLost(one) && !Number.isFinite(this.#partitions.haltedAt(one))),
        ),
      requestCommit: () => {
        this.#commitDueMs = 0
      },
      commit: async (offsets) => {
        await this.#deadLetters.flush()
        if (offsets.some((one) => one.offset > this.#partitions.haltedAt(one))) return false
        return await this.#commitOffsets(offsets)
      },
      committed: (partitions) => this.#consumer.committed(partitions, { signal: this.#env.run.abandon }),
      processed: async () => {
        await this.#deadLetters.flush()
        return this.#partitions.processed()
      },
      setLastCommit: (timestampMs) => this.#env.run.health.onCommitted(timestampMs),
    }
  }

  /** The consumer can lose a partition during a call to the task, which learns of that only afterwards. */
  #isLost({ topic, partition }: TopicPartition): boolean {
    const isAssigned = this.#consumer.assignment.some(
      (one) => one.topic === topic && one.partition === partition,
    )
    return !isAssigned && this.#partitions.isOpen({ topic, partition })
  }

  /** Returns the error that must stop the record's partition or task, if the record is not skipped. */
  #skipIfTolerated(record: ConsumerRecord, step: Step, error: Error): Error | null {
    const failure = this.#env.errors.judge(
      `The record at offset ${record.offset} of ${partitionName(record)}`,
      step,
      error,
    )
    if (failure === null) this.#deadLetters.write(record, step, error)
    return failure
  }

  #handleFailure(record: ConsumerRecord, step: Step, error: Error): 'skipped' | 'halted' {
    // A restart delivers it again, and would repeat its dead letter.
    if (record.offset >= this.#partitions.haltedAt(record)) return 'halted'
    const failure = this.#skipIfTolerated(record, step, error)
    if (failure === null) return 'skipped'
    const { topic, partition, offset, timestampMs: timestamp } = record
    // After a failure of the set-up, a skip would lose a valid record and halt at the next.
    this.#halt(
      record,
      failure,
      failure instanceof DataError ? { topic, partition, offset, timestamp } : undefined,
    )
    return 'halted'
  }

  /**
   * Returns whether an operator has skipped the record. The task never receives it, because a task that expects a halt holds back
   * the rest of its batch, which would then be committed without being written.
   */
  #skipIfRequested(record: ConsumerRecord, skips: readonly RequestedSkip[]): boolean {
    const skip = skips.find(
      ({ offset, timestamp }) => offset === record.offset && timestamp === record.timestampMs,
    )
    if (skip === undefined) return false
    const { errors, config } = this.#env
    const error = new DataError(`Skipped by an operator. ${skip.cause}`)
    errors.onSkipped(error.message, config.sink['errors.deadletterqueue.topic.name'] !== '')
    this.#deadLetters.write(
      record,
      { stage: 'TASK_PUT', className: config.plugin.name, unclaimed: 'record' },
      error,
    )
    return true
  }

  #halt({ topic, partition, offset }: PartitionOffset, error: Error, skippable?: HaltedRecord): void {
    if (!this.#partitions.halt({ topic, partition, offset })) return
    this.#consumer.pause([{ topic, partition }])
    this.#env.run.health.onHalted(partitionName({ topic, partition }), error, skippable)
    // The group's lag then shows exactly what is held back.
    this.#commitDueMs = 0
  }

  async #consume(): Promise<void> {
    const { run, worker } = this.#env
    const { clock } = worker.world
    while (!run.signal.aborted) {
      await this.#deliver(await this.#withoutReplaced(await this.#input.poll()))
      if (clock.monotonicMs() >= this.#commitDueMs) {
        this.#commitDueMs = clock.monotonicMs() + worker.config.flushIntervalMs
        await this.#commit(this.#partitions.names, false)
      }
      await nextTurn(clock)
    }
  }

  /** Closes and opens each partition whose topic was recreated, so that the task cannot mix the offsets of the two. */
  async #withoutReplaced(batches: readonly ConsumerBatch[]): Promise<readonly ConsumerBatch[]> {
    const replaced = batches.filter((batch) => this.#partitions.isReplacedBy(batch))
    for (const { topic, partition, records } of replaced) {
      await this.#onRemoved([{ topic, partition }], true)
      this.#consumer.seek({ topic, partition, offset: records[0]?.offset ?? 0 })
      this.#consumer.resume([{ topic, partition }])
      await this.#onAssigned([{ topic, partition }])
    }
    return batches.filter((batch) => !replaced.includes(batch))
  }

  async #deliver(batches: readonly ConsumerBatch[]): Promise<void> {
    const { errors, metrics, run } = this.#env
    const converted = new Map<ConsumerBatch, SinkRecord[]>()
    for (const batch of batches)
      converted.set(batch, await run.health.watch('the converters', this.#convert(batch)))
    run.signal.throwIfAborted()

    await this.#call('write records', async (task) => {
      // A partition can be lost while its records are converted.
      const owned = batches.filter((batch) => this.#partitions.isOpen(batch))
      const deliverable = (): SinkRecord[] =>
        ([] as SinkRecord[]).concat(
          ...owned.map((batch) => this.#beforeHalt(batch, converted.get(batch) ?? [])),
        )
      // Set first, so that a `seek` during `put` prevails. If `put` fails, nothing is committed any more.
      for (const { topic, partition, nextOffset: offset, leaderEpoch, topicId } of owned)
        this.#partitions.moveTo({ topic, partition, offset, leaderEpoch }, topicId)
      await errors.retrying(() => task.put(deliverable()))
      metrics.count('records_written_total', deliverable().length)
    })
    await abortable(
      run.health.watch('Kafka to acknowledge dead letters', this.#deadLetters.flush()),
      run.abandon,
    )
  }

  async #convert(batch: ConsumerBatch): Promise<SinkRecord[]> {
    const { errors, pipeline, metrics, trackTopic } = this.#env
    trackTopic(batch.topic)
    metrics.count('records_read_total', batch.records.length)

    const skips = this.#env
      .requestedSkips()
      .filter(
        ({ topic, topicId, partition }) =>
          topic === batch.topic && partition === batch.partition && topicId === (batch.topicId ?? topicId),
      )
    let isHalted = false
    const records = await errors.convertAll(
      batch.records,
      (record) =>
        isHalted || (skips.length > 0 && this.#skipIfRequested(record, skips))
          ? null
          : pipeline.decode(record, batch.topicId),
      (record, error) => {
        isHalted = this.#handleFailure(record, pipeline.step, error) === 'halted'
      },
    )
    return records.filter((record) => record !== null)
  }

  #beforeHalt(partition: TopicPartition, records: SinkRecord[]): SinkRecord[] {
    const haltedAt = this.#partitions.haltedAt(partition)
    return Number.isFinite(haltedAt) ? records.filter(({ offset }) => offset < haltedAt) : records
  }

  #call<Result>(what: string, work: (task: SinkTask) => Awaitable<Result>): Promise<Result | undefined> {
    const { run } = this.#env
    const result = this.#queue.then(async () => {
      if (this.#task === null || this.#isBroken) return undefined
      try {
        return await run.health.watch(
          `the task to ${what}`,
          abortable(Promise.resolve(work(this.#task)), run.abandon),
        )
      } catch (error) {
        this.#isBroken = true
        throw error
      }
    })
    this.#queue = reportedElsewhere(result)
    return result
  }

  async #commit(names: readonly string[], isClosing: boolean): Promise<void> {
    const safe = await this.#call('flush', async (task) => {
      const current = this.#partitions.current(names)
      if (current.length === 0) return []
      if (task.preCommit === undefined) await task.flush?.()
      const offsets = (await task.preCommit?.(current, isClosing)) ?? current
      await this.#deadLetters.flush()
      return offsets
    })

    const offsets = this.#partitions.committable(safe ?? [])
    if (offsets.length > 0) await this.#commitOffsets(offsets)
  }

  /** Returns false if the commit may succeed later. */
  async #commitOffsets(offsets: readonly PartitionOffset[]): Promise<boolean> {
    const { run, metrics } = this.#env
    try {
      const identified = offsets.map((offset) => this.#partitions.identified(offset))
      await run.health.watch(
        'Kafka to store offsets',
        this.#consumer.commit(identified, { signal: run.abandon }),
      )
      for (const offset of offsets) this.#partitions.onCommitted(offset)
      run.health.note('retrying', 'offsets', null)
      return true
    } catch (error) {
      metrics.count('commit_failures_total')
      const message = `Could not commit offsets, so records may be delivered again: ${messageOf(error)}`
      if (isMembershipError(error)) run.log.warn(message)
      else if (isRetriable(error)) run.health.note('retrying', 'offsets', message)
      else throw error
      return false
    }
  }

  async #onAssigned(partitions: readonly TopicPartition[]): Promise<void> {
    if (partitions.length === 0) return
    await this.#call('open partitions', (task) => {
      for (const partition of partitions) this.#partitions.open(partition)
      return task.open?.(partitions)
    })
  }

  /** A group takes the partitions of a deleted topic away like any others. */
  async #findDeleted(partitions: readonly TopicPartition[]): Promise<TopicPartition[]> {
    const { context, run } = this.#env
    const known = partitions.filter((partition) => this.#partitions.topicIdOf(partition) !== undefined)
    if (this.#task?.onTopicDeleted === undefined || known.length === 0) return []

    const names = [...new Set(known.map(({ topic }) => topic))]
    const options = { retryMs: DESCRIBE_RETRY_MS, signal: run.abandon }
    // If the cluster does not respond, the next owner reads the records again, as after a crash.
    const topics = await existingOnly(context.client.admin.describeTopics(names, options)).catch(() => null)
    const ids = new Set(topics?.map(({ topicId }) => topicId))
    return topics === null
      ? []
      : known.filter((partition) => !ids.has(this.#partitions.topicIdOf(partition) as string))
  }

  async #onRemoved(removed: readonly TopicPartition[], mayCommit: boolean): Promise<void> {
    const { errors, run } = this.#env
    const { health } = run
    const partitions = removed.filter((partition) => this.#partitions.isOpen(partition))
    if (partitions.length === 0) return

    const deleted = await this.#findDeleted(partitions)
    if (deleted.length > 0)
      await this.#call('write its buffers', (task) => errors.retrying(() => task.onTopicDeleted?.(deleted)))
    if (mayCommit) await this.#commit(partitions.map(partitionName), true)
    health.note('retrying', 'offsets', null)
    await this.#call('close partitions', (task) => {
      for (const partition of partitions) {
        this.#partitions.close(partition)
        // The next owner meets the same record.
        health.onResumed(partitionName(partition))
      }
      return task.close?.(partitions)
    })
  }
}
