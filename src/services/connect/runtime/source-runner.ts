/**
 * Polls a source task, produces its records and stores their offsets.
 *
 * At least once, a batch's offsets are stored some time after it and all earlier batches are acknowledged. Exactly once, they are
 * written in the batch's transaction.
 */

import type { Producer, Transaction } from '../../../client/index.ts'
import { abortable } from '../../../client/internal.ts'
import { reportedElsewhere } from '../../../common/errors.ts'
import { nextTurn, pause } from '../../../runtime/waiting.ts'
import type { StateRecord } from '../../common/fenced-writer.ts'
import {
  type RecordMetadata,
  RetriableError,
  type SourceConnector,
  type SourceRecord,
  type SourceTask,
} from '../api/index.ts'
import type { OffsetEntry } from '../storage/offset-state.ts'
import type { EncodedRecord } from './pipeline.ts'
import type { TaskEnvironment } from './task-environment.ts'
import { createIfMissing, newTopicOf } from './topic-creator.ts'
import { transactionalIdOf } from './worker-context.ts'

/** Polling pauses above it. Records that wait longer survive more garbage collections. */
const UNACKNOWLEDGED_RECORDS_MAX = 8_000
/** A transaction keeps its records for `onAcknowledged`, so it commits early at this size. */
const TRANSACTION_RECORDS_MAX = 50_000
/** The producer refuses a send far beyond its buffer, so a large poll is sent in parts. */
const SEND_BYTES_MAX = 1024 * 1024
const EMPTY_POLL_MS = 5

interface SentBatch {
  readonly records: readonly SourceRecord[]
  readonly results: Promise<(RecordMetadata | null)[]>
}

/** Consecutive records of one topic, which one call sends. */
interface Part {
  readonly topic: string
  /** The index of its first record in the batch. */
  readonly start: number
  readonly records: EncodedRecord[]
  bytes: number
}

/** A null stands for a record that was filtered out or skipped. */
function partsOf(encoded: readonly (EncodedRecord | null)[]): Part[] {
  const parts: Part[] = []
  let part: Part | null = null
  for (const [index, record] of encoded.entries()) {
    if (record === null) {
      part = null
      continue
    }
    if (part === null || part.topic !== record.topic || part.bytes >= SEND_BYTES_MAX) {
      part = { topic: record.topic, start: index, records: [], bytes: 0 }
      parts.push(part)
    }
    part.records.push(record)
    part.bytes += (record.value?.length ?? 0) + (record.key?.length ?? 0)
  }
  return parts
}

class SourceRunner {
  readonly #env: TaskEnvironment
  readonly #task: SourceTask
  readonly #producer: Producer
  readonly #knownTopics = new Set<string>()
  /** The offsets to store next, by key. */
  readonly #offsets = new Map<string, StateRecord>()
  /** Resolves when all batches so far are acknowledged. After a failed batch it rejects, so no later offset is stored. */
  #acknowledged: Promise<void> = Promise.resolve()
  #unacknowledged: { readonly count: number; readonly done: Promise<void> }[] = []
  #open: { readonly transaction: Transaction; readonly batches: SentBatch[]; count: number } | null = null
  /** Orders the writes and commits of transactions. After a failure it rejects, so half a batch is never committed. */
  #transactionQueue: Promise<void> = Promise.resolve()

  constructor(env: TaskEnvironment, task: SourceTask, producer: Producer) {
    this.#env = env
    this.#task = task
    this.#producer = producer
  }

  async run(): Promise<void> {
    const { run } = this.#env
    const committing = this.#commitPeriodically().catch(run.fail)
    await this.#pollUntilStopped().catch(run.fail)
    await abortable(Promise.all([committing, reportedElsewhere(this.#acknowledged)]), run.abandon)
    await abortable(this.#commit(), run.abandon)
  }

  async #pollUntilStopped(): Promise<void> {
    const { run, errors, pipeline, metrics, worker } = this.#env
    const onBadRecord = ({ topic, sourceOffset }: SourceRecord, error: Error): void => {
      const place = sourceOffset ? ` at ${Object.entries(sourceOffset).map((field) => field.join('='))}` : ''
      errors.tolerate(`A record for topic ${topic}${place}`, pipeline.step, error)
    }
    while (!run.signal.aborted) {
      const records = await errors.retrying(() => this.#task.poll())
      if (run.signal.aborted) return
      if (records.length === 0) {
        await pause(worker.world.clock, EMPTY_POLL_MS, run.signal)
        if (this.#task.offsetsOf === undefined) continue
      }

      metrics.count('records_read_total', records.length)
      const encoded = await errors.convertAll(records, pipeline.encode, onBadRecord)
      await abortable(
        worker.config.isExactlyOnce
          ? this.#writeInTransaction(records, encoded)
          : this.#write(records, encoded),
        run.abandon,
      )
      // A task that never waits would starve the heartbeats and the other tasks.
      await nextTurn(worker.world.clock)
    }
  }

  async #write(records: readonly SourceRecord[], encoded: readonly (EncodedRecord | null)[]): Promise<void> {
    const batch = await this.#send(this.#producer, records, encoded)
    const done = this.#acknowledged.then(async () => {
      await this.#acknowledge(batch)
      this.#collectOffsets(records)
      await this.#collectTaskOffsets(batch)
      this.#unacknowledged.shift()
    })
    done.catch(this.#env.run.fail)
    this.#acknowledged = done

    this.#unacknowledged.push({ count: records.length, done })
    while (this.#unacknowledged.reduce((sum, { count }) => sum + count, 0) > UNACKNOWLEDGED_RECORDS_MAX)
      await this.#unacknowledged[0]?.done
  }

  /** Resolves when the batch is sent, so the next poll overlaps the commit. */
  #writeInTransaction(
    records: readonly SourceRecord[],
    encoded: readonly (EncodedRecord | null)[],
  ): Promise<void> {
    const commitsEachPoll = this.#env.config.source['transaction.boundary'] === 'poll'
    const written = this.#enqueue(async () => {
      this.#open ??= { transaction: await this.#producer.beginTransaction(), batches: [], count: 0 }
      this.#open.batches.push(await this.#send(this.#open.transaction, records, encoded))
      this.#open.count += records.length
      this.#collectOffsets(records)
    })
    void this.#enqueue(async () => {
      if (commitsEachPoll || (this.#open?.count ?? 0) >= TRANSACTION_RECORDS_MAX)
        await this.#commitTransaction()
    })
    return written
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#transactionQueue = this.#transactionQueue.then(work)
    this.#transactionQueue.catch(this.#env.run.fail)
    return this.#transactionQueue
  }

  async #send(
    target: Producer | Transaction,
    records: readonly SourceRecord[],
    encoded: readonly (EncodedRecord | null)[],
  ): Promise<SentBatch> {
    const results = new Array<RecordMetadata | null>(records.length).fill(null)
    const sends: Promise<void>[] = []
    for (const { topic, start, records: part } of partsOf(encoded)) {
      if (!this.#knownTopics.has(topic)) await this.#createTopic(topic)
      if (!this.#producer.hasRoom) await this.#producer.ready()
      this.#env.trackTopic(topic)

      const sent = target.send(topic, part).then((all) => {
        for (const [index, result] of all.entries()) results[start + index] = result
        this.#env.metrics.count('records_written_total', all.length)
      })
      sent.catch(this.#env.run.fail)
      sends.push(sent)
    }

    const all = Promise.all(sends).then(() => results)
    void reportedElsewhere(all)
    return { records, results: all }
  }

  async #createTopic(name: string): Promise<void> {
    const topic = newTopicOf(this.#env.config, name)
    if (topic !== null) await createIfMissing(this.#env.context.client.admin, topic)
    this.#knownTopics.add(name)
  }

  async #acknowledge({ records, results }: SentBatch): Promise<void> {
    const located = await results
    await this.#task.onAcknowledged?.(records, located)
  }

  #collectOffsets(records: readonly SourceRecord[]): void {
    const latest = new Map<object, OffsetEntry>()
    // Backwards, so that only the last offset of each partition is looked at.
    for (let index = records.length - 1; index >= 0; index--) {
      const { sourcePartition: partition, sourceOffset: offset } = records[index] as SourceRecord
      if (partition && offset && !latest.has(partition)) latest.set(partition, { partition, offset })
    }
    this.#addOffsets([...latest.values()].reverse())
  }

  async #collectTaskOffsets({ records, results }: SentBatch): Promise<void> {
    if (this.#task.offsetsOf) this.#addOffsets(await this.#task.offsetsOf(records, await results))
  }

  #addOffsets(entries: readonly OffsetEntry[]): void {
    for (const entry of entries) {
      const record = this.#env.worker.offsets.recordOf(this.#env.context.connectorName, entry)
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
    const { worker, metrics } = this.#env
    if (worker.config.isExactlyOnce) return await this.#enqueue(() => this.#commitTransaction())
    if (this.#offsets.size === 0) return
    await worker.offsetLog.append(this.#takeOffsets()).catch((error: unknown) => {
      metrics.count('commit_failures_total')
      throw error
    })
    if (this.#offsets.size === 0) await this.#task.onOffsetsCommitted?.()
  }

  async #commitTransaction(): Promise<void> {
    if (this.#open === null) return
    const { transaction, batches } = this.#open
    this.#open = null
    for (const batch of batches) await this.#collectTaskOffsets(batch)
    // The commit waits for this send, and fails with it.
    if (this.#offsets.size > 0)
      void reportedElsewhere(transaction.send(this.#env.worker.config.offsetTopic.name, this.#takeOffsets()))
    await transaction.commit()

    for (const batch of batches) await this.#acknowledge(batch)
    await this.#task.onOffsetsCommitted?.()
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
  if (isExactlyOnce) {
    // This fences the task's previous owner and settles its transaction, so the offsets read below are final.
    await producer.initTransactions({ signal: run.signal })
    // A fencing round for newer task configs may have run before this producer existed.
    await worker.configLog.catchUp(run.signal)
    if (!env.isCurrent()) throw new RetriableError('The connector has newer task configs')
  }

  const task = await plugin.startTask(config.config, {
    ...context,
    isExactlyOnce,
    halt: (_, error) => run.fail(error),
  })
  run.onRunning()
  await new SourceRunner(env, task, producer).run().catch(run.fail)

  await task.stop?.()
  // Aborts an open transaction, which would otherwise hold readers back until it times out.
  await producer.close({ signal: run.abandon })
}
