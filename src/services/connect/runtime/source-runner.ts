/**
 * Polls a source task, produces its records and stores their offsets.
 *
 * At least once, a batch's offsets are stored some time after it and all earlier batches are acknowledged. Exactly once, they are
 * written in the batch's transaction. A refused record aborts that transaction, which is then written again without the record.
 */

import { ClientError, type Producer, type Transaction } from '../../../client/index.ts'
import { abortable } from '../../../client/internal.ts'
import { reportedElsewhere } from '../../../common/errors.ts'
import { nextTurn, pause } from '../../../runtime/scheduling/waiting.ts'
import type { StateRecord } from '../../common/fenced-writer.ts'
import {
  type Awaitable,
  RetriableError,
  type SourceConnector,
  type SourceRecord,
  type SourceTask,
} from '../api/index.ts'
import { describeFields } from '../api/records.ts'
import { type CodecContext, ENCODED, type VerifiableTask } from '../api/verification.ts'
import { trackCapture } from './capture-progress.ts'
import { createDeadLetterTopic, deadLetterTopicOf } from './dead-letters.ts'
import type { EncodedRecord, Step } from './pipeline.ts'
import type { Part, SourceBatch } from './source-batch.ts'
import { SourceFailures } from './source-failures.ts'
import type { TaskEnvironment } from './task-environment.ts'
import { createIfMissing } from './topic-creator.ts'
import { newTopicOf } from './topic-rules.ts'
import { serveVerifications } from './verifications.ts'
import { transactionalIdOf } from './worker-context.ts'

/** Polling pauses above it. Records that wait longer survive more garbage collections. */
const UNACKNOWLEDGED_RECORDS_MAX = 8_000
/** A transaction keeps its records for `onAcknowledged`, so it commits early at this size. */
const TRANSACTION_RECORDS_MAX = 50_000
const EMPTY_POLL_MS = 5
const PRODUCE: Step = { stage: 'KAFKA_PRODUCE', className: 'Producer', unclaimed: 'setup' }
const ACKNOWLEDGEMENTS = 'Kafka to acknowledge records'

class SourceRunner {
  readonly #env: TaskEnvironment
  readonly #task: SourceTask
  readonly #producer: Producer
  readonly #failures: SourceFailures
  readonly #knownTopics = new Set<string>()
  /** The offsets to store next, by key. */
  readonly #offsets = new Map<string, StateRecord>()
  /** Resolves when all batches so far are acknowledged. After a failed batch it rejects, so no later offset is stored. */
  #acknowledged: Promise<void> = Promise.resolve()
  #unacknowledged: { readonly count: number; readonly done: Promise<void> }[] = []
  #open: { readonly transaction: Transaction; readonly batches: SourceBatch[]; count: number } | null = null
  /** Orders the writes and commits of transactions. After a failure it rejects, so half a batch is never committed. */
  #transactionQueue: Promise<void> = Promise.resolve()

  constructor(env: TaskEnvironment, task: SourceTask, producer: Producer, failures: SourceFailures) {
    this.#env = env
    this.#task = task
    this.#producer = producer
    this.#failures = failures
  }

  async run(): Promise<void> {
    const { run } = this.#env
    const committing = this.#commitPeriodically().catch(run.fail)
    await this.#pollUntilStopped().catch(run.fail)
    await abortable(Promise.all([committing, reportedElsewhere(this.#acknowledged)]), run.abandon)
    await abortable(this.#commit(), run.abandon)
  }

  async #pollUntilStopped(): Promise<void> {
    const { run, errors, metrics, worker } = this.#env
    while (!run.signal.aborted) {
      const records = await errors.retrying(() => this.#task.poll())
      if (run.signal.aborted) return
      if (records.length === 0 && this.#task.offsetsOf === undefined) {
        await pause(worker.world.clock, EMPTY_POLL_MS, run.signal)
        continue
      }

      metrics.count('records_read_total', records.length)
      trackCapture(metrics.figures, records)
      const batch = this.#failures.admit(records)
      if (records.length === 0) await pause(worker.world.clock, EMPTY_POLL_MS, run.signal)
      await run.health.watch('the converters', this.#convert(batch))
      const written = worker.config.isExactlyOnce ? this.#writeInTransaction(batch) : this.#write(batch)
      await abortable(written, run.abandon)
      // A task that never waits would starve the heartbeats and the other tasks.
      await nextTurn(worker.world.clock)
    }
  }

  async #convert(batch: SourceBatch): Promise<void> {
    const { errors, pipeline, config } = this.#env
    const pollStep: Step = { stage: 'TASK_POLL', className: config.plugin.name, unclaimed: 'setup' }
    const convert = (record: SourceRecord, index: number): Awaitable<EncodedRecord | null> => {
      if (batch.isDiscarded(index)) return null
      if (record.error !== undefined) throw record.error
      return ENCODED in record ? (record as EncodedRecord) : pipeline.encode(record)
    }
    batch.encoded = await errors.convertAll(batch.records, convert, (record, error, index) =>
      this.#failures.handle(this.#task, batch, index, record.error ? pollStep : pipeline.step, error),
    )
  }

  async #write(batch: SourceBatch): Promise<void> {
    const { run } = this.#env
    await this.#send(this.#producer, batch, run.fail)
    const done = this.#acknowledged.then(async () => {
      await run.health.watch(ACKNOWLEDGEMENTS, this.#settle(batch))
      await this.#acknowledge(batch)
      await this.#collectOffsets(batch)
      this.#failures.release()
      this.#unacknowledged.shift()
    })
    done.catch(run.fail)
    this.#acknowledged = done

    this.#unacknowledged.push({ count: batch.records.length, done })
    while (this.#unacknowledged.reduce((sum, { count }) => sum + count, 0) > UNACKNOWLEDGED_RECORDS_MAX)
      await this.#unacknowledged[0]?.done
  }

  /** Resolves when each record is written, skipped with its dead letter, or discarded. */
  async #settle(batch: SourceBatch): Promise<void> {
    const { errors } = await batch.outcome()
    if (errors.length > 0) throw errors[0]
    await this.#handleRejections(batch)
    await this.#sendDeadLetters(this.#producer, batch)
  }

  /** Resolves when the batch is sent, so the next poll overlaps the commit. */
  #writeInTransaction(batch: SourceBatch): Promise<void> {
    const commitsEachPoll = this.#env.config.source['transaction.boundary'] === 'poll'
    const written = this.#enqueue(async () => {
      this.#open ??= { transaction: await this.#producer.beginTransaction(), batches: [], count: 0 }
      this.#open.batches.push(batch)
      this.#open.count += batch.records.length
      await this.#send(this.#open.transaction, batch)
    })
    void this.#enqueue(async () => {
      if (commitsEachPoll || (this.#open?.count ?? 0) >= TRANSACTION_RECORDS_MAX)
        await this.#commitTransaction()
    })
    return written
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const { run } = this.#env
    this.#transactionQueue = this.#transactionQueue.then(() => run.health.watch(ACKNOWLEDGEMENTS, work()))
    this.#transactionQueue.catch(run.fail)
    return this.#transactionQueue
  }

  /** In a transaction, the commit reports the errors. */
  async #send(
    target: Producer | Transaction,
    batch: SourceBatch,
    onError?: (error: unknown) => void,
  ): Promise<void> {
    let parts = batch.takeParts()
    if (parts.some(({ topic }) => !this.#knownTopics.has(topic))) {
      for (const part of parts) await this.#prepareTopic(batch, part)
      parts = batch.takeParts()
    }

    for (const part of parts) {
      if (!this.#producer.hasRoom) await this.#producer.ready()
      this.#env.trackTopic(part.topic)
      batch.send(target, part, onError)
    }
  }

  async #prepareTopic(batch: SourceBatch, { topic: name, start, records }: Part): Promise<void> {
    if (this.#knownTopics.has(name) || records.every((_, index) => batch.isDiscarded(start + index))) return
    const { config, context, run } = this.#env
    const topicId = batch.records[start]?.topicId
    const topic = topicId === undefined ? newTopicOf(config, name) : null
    try {
      if (topicId !== undefined) this.#producer.pinTopic(name, topicId)
      if (topic !== null)
        await run.health.watch(`topic ${name}`, createIfMissing(context.client.admin, topic))
      this.#knownTopics.add(name)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      for (const index of records.keys())
        this.#failures.handle(this.#task, batch, start + index, PRODUCE, error)
    }
  }

  async #handleRejections(batch: SourceBatch): Promise<void> {
    for (const { index, error } of (await batch.outcome()).rejections)
      this.#failures.handle(this.#task, batch, index, PRODUCE, error)
  }

  async #sendDeadLetters(target: Producer | Transaction, batch: SourceBatch): Promise<void> {
    const topic = deadLetterTopicOf(this.#env)
    for (const deadLetter of batch.deadLetters()) await target.send(topic, deadLetter)
  }

  async #acknowledge(batch: SourceBatch): Promise<void> {
    const { metrics } = this.#env
    const deadLetterCount = batch.deadLetters().length
    metrics.count('records_written_total', batch.writtenCount)
    if (deadLetterCount > 0) metrics.count('dead_letters_total', deadLetterCount)
    await this.#task.onAcknowledged?.(batch.records, batch.results)
  }

  async #collectOffsets(batch: SourceBatch): Promise<void> {
    const { worker, context } = this.#env
    const derived = (await this.#task.offsetsOf?.(batch.records, batch.results)) ?? []
    for (const entry of [...batch.offsets(), ...derived]) {
      const record = worker.offsets.recordOf(context.connectorName, entry)
      this.#offsets.set(record.key, record)
    }
  }

  async #commitPeriodically(): Promise<void> {
    const { run, worker, config } = this.#env
    const intervalMs = config.source['transaction.boundary.interval.ms'] ?? worker.config.flushIntervalMs
    for (;;) {
      await pause(worker.world.clock, intervalMs, run.signal)
      if (run.signal.aborted) return
      await this.#commit()
    }
  }

  async #commit(): Promise<void> {
    const { worker, metrics, run } = this.#env
    if (worker.config.isExactlyOnce) return await this.#enqueue(() => this.#commitTransaction())
    if (this.#offsets.size === 0) return

    const stored = worker.offsetLog.append(this.#takeOffsets())
    await run.health.watch('Kafka to store offsets', stored).catch((error: unknown) => {
      metrics.count('commit_failures_total')
      throw error
    })
    if (this.#offsets.size === 0) await this.#task.onOffsetsCommitted?.()
  }

  async #commitTransaction(): Promise<void> {
    if (this.#open === null) return
    const { batches } = this.#open
    let { transaction } = this.#open
    this.#open = null

    // Each round removes at least one record.
    while (!(await this.#tryCommit(transaction, batches))) {
      await transaction.abort()
      for (const batch of batches) await this.#handleRejections(batch)
      transaction = await this.#producer.beginTransaction()
      for (const batch of batches) await this.#send(transaction, batch)
    }

    for (const batch of batches) {
      this.#failures.release()
      await this.#acknowledge(batch)
    }
    await this.#task.onOffsetsCommitted?.()
  }

  /** Returns false if the broker has rejected records. */
  async #tryCommit(transaction: Transaction, batches: readonly SourceBatch[]): Promise<boolean> {
    const outcomes = Promise.all(batches.map((batch) => batch.outcome()))
    try {
      // The task is asked for its offsets once, so only when its records are sure to be written.
      for (const { rejections, errors } of this.#task.offsetsOf ? await outcomes : []) {
        if (rejections.length > 0) return false
        if (errors.length > 0) throw errors[0]
      }

      for (const batch of batches) {
        await this.#sendDeadLetters(transaction, batch)
        await this.#collectOffsets(batch)
      }
      // The commit waits for this send, and fails with it.
      if (this.#offsets.size > 0)
        void reportedElsewhere(
          transaction.send(this.#env.worker.config.offsetTopic.name, this.#takeOffsets()),
        )
      await transaction.commit()
      return true
    } catch (error) {
      this.#offsets.clear()
      if ((await outcomes).some(({ rejections }) => rejections.length > 0)) return false
      throw error
    }
  }

  #takeOffsets(): StateRecord[] {
    const records = [...this.#offsets.values()]
    this.#offsets.clear()
    return records
  }
}

export async function runSource(plugin: SourceConnector, env: TaskEnvironment): Promise<void> {
  const { worker, config, context, run } = env
  const { isExactlyOnce } = worker.config
  const transactionalId = transactionalIdOf(worker.config, context.connectorName, context.taskId)
  const producer = context.client.producer({ ...config.producer, ...(isExactlyOnce && { transactionalId }) })
  const failures = new SourceFailures(env)
  const taskContext: CodecContext = {
    ...context,
    codec: env.pipeline,
    isExactlyOnce,
    halt: (partition, error) => run.health.onHalted(describeFields(partition), error),
    resume: (partition) => failures.resume(partition),
  }

  const start = async (): Promise<SourceTask> => {
    await abortable(createDeadLetterTopic(env), run.signal)
    if (isExactlyOnce) {
      // This fences the task's previous owner and settles its transaction, so the offsets read below are final.
      await producer.initTransactions({ signal: run.signal })
      // A fencing round for newer task configs may have run before this producer existed.
      await worker.configLog.catchUp(run.signal)
      if (!env.isCurrent()) throw new RetriableError('The connector has newer task configs')
    }
    return await plugin.startTask(config.config, taskContext)
  }
  const task = await run.health.watch('the task to start', start())
  run.health.onRunning()
  if ('isVerifiable' in plugin) serveVerifications(env, task as VerifiableTask)
  await new SourceRunner(env, task, producer, failures).run().catch(run.fail)

  await task.stop?.()
  // Aborts an open transaction, which would otherwise hold readers back until it times out.
  await producer.close({ signal: run.abandon })
}
