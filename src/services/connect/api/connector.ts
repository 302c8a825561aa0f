/**
 * Connectors and their tasks.
 *
 * Tasks share the worker's event loop, so they must not block it. The worker never overlaps two calls to one sink task.
 */

import type { Client, PartitionOffset, RecordMetadata, TopicPartition } from '../../../client/index.ts'
import type { ConfigDefinition, ConfigProblems, Properties } from '../../../common/config/keys.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { StreamingHttpClient } from '../../../runtime/http-client.ts'
import type { Log } from '../../../runtime/log.ts'
import type { Random } from '../../../runtime/random.ts'
import type { SinkRecord, SourceOffset, SourcePartition, SourceRecord } from './records.ts'

export type Awaitable<T> = T | Promise<T>

/** A plugin that waits and calls servers only through these can be tested without real time or a network. */
export interface PluginWorld {
  readonly clock: Clock
  readonly http: StreamingHttpClient
}

export interface PluginContext extends PluginWorld {
  readonly connectorName: string
  /** Every config as text, with the placeholders of config providers resolved. A task's include those from `taskConfigs`. */
  readonly properties: Properties
  readonly log: Log
  /** Seeded in a simulation. */
  readonly random: Random
  /**
   * Aborts when the worker wants the connector or task to stop, or gives up on a validation. A sink task's aborts only after its
   * last commit, or when the time for a graceful stop is over.
   */
  readonly signal: AbortSignal
  /** For the worker's own cluster. The worker closes it, with its producers and consumers, after `stop`. */
  readonly client: Client
  /** Returns the real path of a file that a config names. Rejects if it is outside the worker's allowed directories, or protected. */
  resolvePath(path: string, use?: 'data' | 'key-store'): Promise<string>
  /** Throws if the host of a URL that a config names is not among the worker's `http.sink.allowed.hosts`. */
  checkHost(url: string): void
}

export interface OffsetReader {
  /** The last committed offset, whichever worker committed it. */
  readOffset(partition: SourcePartition): Promise<SourceOffset | null>
  /** Like `readOffset`, with one round trip for all partitions. */
  readOffsets(partitions: readonly SourcePartition[]): Promise<(SourceOffset | null)[]>
}

export interface SourcePosition {
  readonly partition: SourcePartition
  readonly offset: SourceOffset
}

export interface ConnectorContext extends PluginContext, OffsetReader {
  /** Makes the worker call `taskConfigs` again. The tasks restart if the result differs. */
  requestTaskReconfiguration(): void
  /** Fails the connector, for an error in its background work. */
  fail(error: Error): void
}

/** Runs on one worker, and divides the work. */
export interface ConnectorInstance {
  /** For each task, the properties to add to the connector's. They are stored, so they must not contain secrets. */
  taskConfigs(maxTasks: number): Awaitable<readonly Properties[]>
  /** Releases what the instance holds. Each task has its own `stop`. */
  stop?(): Awaitable<void>
}

export interface TaskContext extends PluginContext {
  readonly taskId: number
  /** Exports `sluice_connect_NAME` with the labels `connector` and `task`, until the task stops. */
  setGauge(name: string, help: string, value: number, labels?: Properties): void
  /** Shows a lasting problem that stops nothing in the status, the log and a metric. Null withdraws the one about `subject`. */
  setWarning(subject: string, message: string | null): void
  /** Returns the result of `work`. If that takes long, the status says that the task is waiting for `what`. */
  watch<Result>(what: string, work: Promise<Result>): Promise<Result>
}

export interface SourceTaskContext extends TaskContext, OffsetReader {
  /** Records and their offsets commit in one transaction. */
  readonly isExactlyOnce: boolean
  /**
   * Reports that the task has stopped reading one source partition, such as a table that it may not read, and continues with the
   * others. The status is FAILED until the task is restarted.
   */
  halt(partition: SourcePartition, error: Error): void
  /** Withdraws a halt, to try the partition again from where it halted. Call it only at the start of `poll`. */
  resume(partition: SourcePartition): void
}

export interface SourceTask {
  /**
   * Returns the next batch. Without data it should wait, until `context.signal` aborts at the latest, and may return none. It is
   * not called while the task is paused or too many records are unacknowledged. After a RetriableError it is called again.
   */
  poll(): Promise<readonly SourceRecord[]>
  /**
   * Returns more offsets to store with a batch, for a task whose offsets depend on where its records were written, or advance
   * without records. Called for each poll, also an empty one, in order; with exactly-once, before the transaction commits.
   */
  offsetsOf?(
    records: readonly SourceRecord[],
    results: readonly (RecordMetadata | null)[],
  ): Awaitable<readonly SourcePosition[]>
  /** Says where a record is from, such as `The record at offset 7 of orders-0`, for a task whose records have no offsets. */
  describe?(record: SourceRecord): string
  /**
   * Called once for each batch, in order, when Kafka has it; with exactly-once, when its transaction has committed. `results[i]`
   * locates `records[i]`, and is null if that was filtered out or skipped. It may run while `poll` is pending.
   */
  onAcknowledged?(
    records: readonly SourceRecord[],
    results: readonly (RecordMetadata | null)[],
  ): Awaitable<void>
  /**
   * The worker has stopped a source partition before a record that failed, and discards its later records. The task should stop
   * reading it, and `offsetsOf` must not pass that record. It may be called again with an earlier record, and while `poll` is
   * pending. Without this method, such a record stops the whole task.
   */
  onHalted?(partition: SourcePartition, record: SourceRecord, error: Error): void
  /** Called when the offsets of all acknowledged batches are stored. It may run while `poll` is pending. */
  onOffsetsCommitted?(): Awaitable<void>
  /** Called last, also after a failure. */
  stop?(): Awaitable<void>
}

export interface SinkTaskContext extends TaskContext {
  /** `errors.tolerance` is `all`, so `reportError` skips records. */
  readonly toleratesErrors: boolean
  /**
   * Logs a record that cannot be written, and sends it to the dead letter topic. Offsets are committed only after that has
   * succeeded. Unless errors are tolerated, it throws, which fails the task.
   */
  reportError(record: SinkRecord, error: Error): void
  /**
   * Like `reportError`, but a failure stops only the record's partition. A DataError is skipped if errors are tolerated. Otherwise,
   * and for any other error, the partition halts: the task must not write its records from this one on, and receives no more.
   * Earlier records are still flushed and committed. A transient error is thrown, so that `put` is repeated.
   */
  handleFailure(record: Pick<SinkRecord, 'original'>, error: Error): 'skipped' | 'halted'
  /** Counts and reports a record that the sink's own config has it skip. The record gets no dead letter. */
  reportSkipped(record: Pick<SinkRecord, 'original'>, error: Error): void
  /** Consumes an assigned partition from `offset`, for a sink that keeps its own offsets. Usually called in `open`. */
  seek(position: PartitionOffset): void
  /** Stops the delivery of these partitions to `put`, until `resume`. */
  pause(partitions: readonly TopicPartition[]): void
  /** Undoes `pause`. */
  resume(partitions: readonly TopicPartition[]): void
  /** Commits after the current `put`, without waiting for `offset.flush.interval.ms`. */
  requestCommit(): void
  /**
   * Commits now, with each offset's `metadata`, for a sink that must record a decision before it acts on it. Resolves to false if
   * the group is rebalancing or has moved a partition. The worker's next commit for a partition replaces the metadata.
   */
  commit(offsets: readonly PartitionOffset[]): Promise<boolean>
  /** The group's offsets with their metadata. A partition without one is omitted. */
  committed(partitions: readonly TopicPartition[]): Promise<readonly PartitionOffset[]>
  /**
   * For a sink that keeps its own offsets. Waits for the dead letters, and returns the offsets after the records delivered so far,
   * including those of a running `put`, but not past a halt. Pass `leaderEpoch` to a later `seek`, so that it detects a truncated log.
   */
  processed(): Promise<readonly (PartitionOffset & Pick<SinkRecord, 'topicId'>)[]>
  /** Shows when the sink last made records visible to readers, in the status, a metric and the console. */
  setLastCommit(timestampMs: number): void
}

/** The offsets from `offset` up to, but not including, `nextOffset`. */
export interface DeletedRecords extends TopicPartition {
  readonly offset: number
  readonly nextOffset: number
}

export interface SinkTask {
  /** Called before the first records of newly assigned partitions. */
  open?(partitions: readonly TopicPartition[]): Awaitable<void>
  /**
   * Writes or buffers records. Nothing more is delivered until it resolves, which is the backpressure. An idle task receives an
   * empty batch about every 500 ms. After a RetriableError, the same batch is delivered again.
   */
  put(records: readonly SinkRecord[]): Awaitable<void>
  /** Makes all records so far durable. Called before each commit, unless the task has `preCommit`. */
  flush?(): Awaitable<void>
  /**
   * Receives the offsets after the records delivered so far, and returns those that are safe to commit. `isClosing` says that
   * these partitions are about to be closed.
   */
  preCommit?(current: readonly PartitionOffset[], isClosing: boolean): Awaitable<readonly PartitionOffset[]>
  /**
   * Called before `close` if the partitions' topic was deleted. What is still buffered for them is the last copy, so write it, and
   * commit nothing. After a RetriableError it is called again.
   */
  onTopicDeleted?(partitions: readonly TopicPartition[]): Awaitable<void>
  /** Records were deleted before the task received them. Called before the records that follow, and possibly during another call. */
  onRecordsDeleted?(deleted: DeletedRecords): void
  /** The partitions are gone, after a last commit if one was possible. Discard what is still buffered for them. */
  close?(partitions: readonly TopicPartition[]): Awaitable<void>
  /** Called last, also after a failure. */
  stop?(): Awaitable<void>
}

export interface Plugin<Config = unknown> {
  /** What configs select it by. The part after the last dot works too, and for a connector also without `Connector`. */
  readonly name: string
  readonly version?: string
  readonly config: ConfigDefinition<Config>
}

export interface ValidationContext extends PluginContext {
  /** Reports a problem with a config that does not refuse it. */
  warn(key: string, message: string): void
}

interface ConnectorBase<Config> extends Plugin<Config> {
  /** Checks that need I/O, such as a login. Called with a valid config, before it is stored. */
  validate?(config: Config, context: ValidationContext): Awaitable<ConfigProblems>
  /** Without it, a source has one task and a sink has `tasks.max`. */
  start?(config: Config, context: ConnectorContext): Awaitable<ConnectorInstance>
  /** Keys, values and headers are Buffers or null, and bypass the converters. */
  readonly usesRawBytes?: boolean
}

export interface SourceConnector<Config = unknown> extends ConnectorBase<Config> {
  readonly type: 'source'
  /** Starts one task, with the parsed config. The task reads its stored offsets from `context`. */
  startTask(config: Config, context: SourceTaskContext): Awaitable<SourceTask>
  /** True if a task resumes exactly after a stored offset. */
  supportsExactlyOnce?(config: Config): boolean
  /** Throws to refuse an offset that a user wants to store. Null removes the offset. */
  checkOffset?(config: Config, partition: SourcePartition, offset: SourceOffset | null): void
}

export interface SinkConnector<Config = unknown> extends ConnectorBase<Config> {
  readonly type: 'sink'
  /** Starts one task, with the parsed config. Its partitions arrive later, in `open`. */
  startTask(config: Config, context: SinkTaskContext): Awaitable<SinkTask>
}

export type Connector<Config = unknown> = SourceConnector<Config> | SinkConnector<Config>

/** Declares a source connector, and infers the type of its config from the definition. */
export function defineSource<Config>(source: Omit<SourceConnector<Config>, 'type'>): SourceConnector<Config> {
  return { ...source, type: 'source' }
}

/** Declares a sink connector, and infers the type of its config from the definition. */
export function defineSink<Config>(sink: Omit<SinkConnector<Config>, 'type'>): SinkConnector<Config> {
  return { ...sink, type: 'sink' }
}
