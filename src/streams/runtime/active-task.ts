/**
 * A task that this instance processes, from one assignment or abort to the next.
 *
 * It always starts from what is committed: it reads the group's offsets, then restores its stores to the end of their changelogs.
 * The order matters. Reading the offsets waits for a former owner's last transaction, so the changelogs then include it.
 */

import type {
  Consumer,
  ConsumerRecord,
  OffsetToCommit,
  PartitionOffset,
  PositionReset,
  ProducerRecord,
  RecordMetadata,
} from '../../client/index.ts'
import type { ConsumerSpans } from '../../client/internal.ts'
import { without } from '../../client/internal.ts'
import { partitionName } from '../../common/partitions.ts'
import { ZERO_UUID } from '../../protocol/uuid.ts'
import type { Clock } from '../../runtime/clock.ts'
import { RecordError, TopologyError } from '../errors.ts'
import { BufferedStore } from '../state/buffered-store.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import { DropLedger, type Drops } from '../tasks/drops.ts'
import { FUTURE_WARNING_MS } from '../tasks/future-guard.ts'
import type { Input } from '../tasks/input.ts'
import { type Advance, InputTime, latestOf, PartitionClock, timeOfStream } from '../tasks/input-time.ts'
import type { Output } from '../tasks/outbox.ts'
import { type RecordCounts, TaskProcessor, type Watermarks } from '../tasks/task-processor.ts'
import type { TopicCatalog } from '../topics/catalog.ts'
import { droppedTopicOf } from '../topics/dropped-records.ts'
import type { PlacementGuard } from '../topics/placement.ts'
import type { PlacementCheck } from '../topics/placement-check.ts'
import type { TopicWatch } from '../topics/topic-watch.ts'
import { type GraphNode, isInternal, type RecordSource, topicOf } from '../topology/graph.ts'
import type { SubTopology } from '../topology/sub-topology.ts'
import type { Topology } from '../topology/topology.ts'
import { type Following, TaskWatermark } from '../watermarks/task-watermark.ts'
import {
  type CommitMetadata,
  changelogKey,
  decodeCommitMetadata,
  encodeCommitMetadata,
  maskOf,
  type PartitionMask,
} from './commit-metadata.ts'
import { InputQueue, nextQueue } from './input-queues.ts'
import type { StorePartition } from './local-state.ts'
import type { StreamsConfig } from './options.ts'
import type { Restorer } from './restorer.ts'
import type { Status } from './status.ts'

export interface TaskServices {
  readonly topology: Topology
  readonly config: StreamsConfig
  readonly clock: Clock
  readonly catalog: TopicCatalog
  readonly consumer: Consumer
  readonly restorer: Restorer
  readonly counts: RecordCounts
  readonly topics: TopicWatch
  readonly status: Status
  readonly spans: ConsumerSpans
  readonly placement: PlacementCheck
  readonly guard: PlacementGuard
  /** The guard has refused a record. */
  onMisplaced(): void
  followingOf(subTopology: SubTopology): Following | null
  globalBytesOf(definition: StoreDefinition): BufferedStore
  onAsyncSettled(): void
}

export interface TaskStore extends StorePartition {
  readonly bytes: BufferedStore
}

/** Where a halted task stops: before a record, or without processing any. */
export type Stop = RecordSource | 'at-once'

/** Tells a failure of one task from a failure of the instance. `cause` is the error for the user. */
export class TaskError extends Error {
  readonly task: ActiveTask
  /** Null if the failure belongs to no record. */
  readonly position: RecordSource | null

  constructor(
    task: ActiveTask,
    cause: unknown,
    at: RecordSource | null = cause instanceof RecordError ? cause : null,
  ) {
    super(`Task ${task.id} has failed`, { cause })
    this.task = task
    this.position = at && { topic: at.topic, partition: at.partition, offset: at.offset }
  }
}

/** Each advance of an idle task's time costs a commit. */
const IDLE_STEP_MS_MAX = 1_000
const CLOCK_INTERVAL = 8
/** A held record that is ahead of the clock waits for it at most this long. */
const HOLD_AHEAD_MS_MAX = 2_000

export class ActiveTask {
  readonly id: string
  readonly subTopology: SubTopology
  readonly partition: number
  readonly queues: readonly InputQueue[]
  readonly stores: readonly TaskStore[]
  /** Null until the stores are restored. */
  processor: TaskProcessor | null = null
  /** Null if it follows no task upstream, or has not started. */
  watermark: TaskWatermark | null = null
  /** What the group has for its partitions. */
  committedOffsets: readonly PartitionOffset[] = []
  /** Whether outputs have left since the last commit. */
  hasSent = false
  hasCommitted = false
  readonly #stop: Stop | null
  readonly #services: TaskServices
  /** The topics that it may write, and that no other application reads as its output. */
  readonly #internalTopics: ReadonlySet<string>
  #hasOffsets = false
  #hasWarnedOfFuture = false
  #committedStreamTimeMs = -1
  #committedWatermarkMs = -1
  #committedAdvance: Advance | undefined
  #time = new InputTime<GraphNode>(new Map(), () => 0)
  readonly #isFuture = (timestampMs: number): boolean => this.#time.isFuture(timestampMs)
  /** Time has advanced since the last commit, although no offset may have. */
  #hasClockPassed = false
  /** The watermarks that the processor has reached. Null if its windows close by stream time. */
  #reached: Watermarks | null = null
  #isStepping = false
  #drops = new DropLedger()
  #written: PartitionMask = 0n
  /** Since when no record has arrived, and the stream time then. */
  #idle: { readonly sinceMs: number; readonly streamTimeMs: number; nextStepMs: number } | null = null

  constructor(
    services: TaskServices,
    task: {
      readonly id: string
      readonly subTopology: SubTopology
      readonly partition: number
      readonly stop: Stop | null
    },
    stores: readonly StorePartition[],
    cacheBytesPerStore: number,
  ) {
    const { id, subTopology, partition } = task
    this.id = id
    this.#stop = task.stop
    const queues = subTopology.sources.map((source) => {
      const topic = topicOf(services.config.applicationId, source.name)
      const topicId = services.catalog.get(topic)?.id
      const isLookup = services.topology.graph.lookups.has(source.name)
      return new InputQueue(source, topic, partition, topicId === ZERO_UUID ? undefined : topicId, isLookup)
    })
    // A source may have fewer partitions than another of the sub-topology.
    this.queues = without(queues, without(queues, services.consumer.assignment))
    this.stores = stores.map((store) => ({
      ...store,
      bytes: new BufferedStore(store.backend, cacheBytesPerStore, services.topics.limits.of(store.topic)),
    }))
    this.subTopology = subTopology
    this.partition = partition
    this.#services = services
    const internal = [...services.topology.graph.sources.keys()].filter(isInternal)
    const { applicationId } = services.config
    this.#internalTopics = new Set([
      ...internal.map((name) => topicOf(applicationId, name)),
      droppedTopicOf(applicationId),
    ])
  }

  get bufferedBytes(): number {
    return this.stores.reduce((sum, { bytes }) => sum + bytes.bufferedBytes, 0)
  }

  /** A commit without offsets could not be fenced, so a task does nothing until it has one. */
  get hasPosition(): boolean {
    return this.queues.some(({ nextOffset }) => nextOffset !== null)
  }

  get canProcess(): boolean {
    return this.processor?.acceptsInput === true && this.#nextQueue() !== null
  }

  /** Its watermark has risen in a step, and has further to go. */
  get isStepping(): boolean {
    return this.#isStepping
  }

  get fetches(): boolean {
    return this.#stop !== 'at-once'
  }

  get needsProgress(): boolean {
    return this.watermark?.needsProgress(this.processor?.streamTimeMs ?? -1) ?? false
  }

  get hasAdvanced(): boolean {
    // The tasks downstream wait for its time and its watermark.
    if (this.#hasClockPassed) return true
    if (this.watermark !== null && (this.processor?.watermarkMs ?? -1) > this.#committedWatermarkMs)
      return true
    return this.queues.some(
      ({ nextOffset, committedOffset }) => (nextOffset ?? committedOffset) !== committedOffset,
    )
  }

  get hasUncommitted(): boolean {
    return this.hasAdvanced || this.hasSent || this.bufferedBytes > 0
  }

  /** The input offsets that are not committed. Null while that is unknown. */
  get lag(): number | null {
    const counts = this.queues.map((queue) =>
      queue.uncommittedCount(this.#services.topics.endOffsetOf(queue)),
    )
    return counts.includes(null) ? null : counts.reduce<number>((sum, count) => sum + (count ?? 0), 0)
  }

  /** It changes with each commit and each step of a restore, but not when the task only starts again. */
  get progress(): number {
    const offsets = [
      ...this.queues.map(({ committedOffset }) => committedOffset),
      ...this.stores.map(({ backend }) => backend.checkpoint?.offset),
    ]
    return offsets.reduce<number>((sum, offset) => sum + (offset ?? 0), 0)
  }

  /** The task has not got past a record that it still holds. */
  committedOffsetOf(position: RecordSource): number | null {
    const queue = this.queues.find(({ topic }) => topic === position.topic)
    // Without a queue, the task read the record before its topic was rerouted.
    const offset = queue === undefined ? position.offset + 1 : queue.committedOffset
    const isHeld = offset !== null && offset > position.offset && this.processor?.isHolding(position)
    return isHeld ? position.offset : offset
  }

  /** Starts the restore. `committed` may include the offsets of other tasks. */
  onCommittedOffsets(committed: readonly PartitionOffset[]): void {
    const { clock } = this.#services
    const own = this.queues.flatMap((queue) => {
      const found = committed.find(
        ({ topic, partition }) => topic === queue.topic && partition === queue.partition,
      )
      const { time, streamTimeMs } = decodeCommitMetadata([found?.metadata ?? ''])
      queue.committedOffset = found?.offset ?? null
      queue.clock = new PartitionClock(time ?? timeOfStream(streamTimeMs, clock.wallMs()))
      return found ?? []
    })

    const {
      streamTimeMs,
      watermarkMs,
      advancedBy,
      written = 0n,
      drops,
      changelogs,
    } = decodeCommitMetadata(own.map(({ metadata }) => metadata ?? ''))
    this.committedOffsets = own
    this.#committedStreamTimeMs = streamTimeMs
    this.#committedWatermarkMs = watermarkMs
    this.#committedAdvance = advancedBy
    this.#written = written
    const clocks = this.#streams.map((queue) => [queue.source.node, queue.clock] as const)
    this.#time = new InputTime(new Map(clocks), () => clock.wallMs())
    this.#drops = new DropLedger(drops)
    this.#services.status.followDrops(this.id, this.#drops)
    for (const store of this.stores)
      this.#services.restorer.follow(store, changelogs[changelogKey(store.topicId)])
    this.#hasOffsets = true
  }

  /** Starts processing if the restore has finished. */
  maybeStart(): void {
    const { config, clock, catalog, consumer, restorer, counts, topics, globalBytesOf, onAsyncSettled } =
      this.#services
    if (
      this.processor !== null ||
      !this.#hasOffsets ||
      !this.stores.every((store) => restorer.isRestored(store))
    )
      return
    // The member was fenced, and `onLost` is about to close this task.
    if (without(this.queues, consumer.assignment).length > 0) return

    for (const store of this.stores) restorer.unfollow(store)
    for (const { topic, partition, committedOffset, source } of this.queues) {
      const isAdded = partition >= (catalog.get(topic)?.firstPartitionCount ?? Number.POSITIVE_INFINITY)
      const start = isAdded ? 'earliest' : (source.offsetReset ?? 'earliest')
      consumer.seek({ topic, partition, offset: committedOffset ?? start })
    }
    const aheadMs = Math.max(...this.queues.map((queue) => queue.clock.ahead?.[1][0] ?? -1)) - clock.wallMs()
    if (aheadMs > (config.maxFutureMs ?? FUTURE_WARNING_MS)) this.#onFuture(null)

    const droppedTopic = droppedTopicOf(config.applicationId)
    const following = this.#services.followingOf(this.subTopology)
    const host = {
      ordered: this.#streams.map(({ source, topic, partition }) => ({
        source,
        topic,
        partition,
        isMixed: following?.covered.has(source.name) ?? false,
      })),
      droppedTopic: catalog.has(droppedTopic) ? droppedTopic : undefined,
      applicationId: config.applicationId,
      onError: config.onError,
      reject: config.reject,
      maxFutureMs: config.maxFutureMs,
      onFuture: (raw: ConsumerRecord) => this.#onFuture(raw),
      checkWrite: (topic: string, record: ProducerRecord) => topics.limits.of(topic).check(record),
      partition: this.partition,
      counts,
      time: this.#time,
      onRewind: () => this.watermark?.rewind(),
      spans: this.#services.spans,
      hasNullGroup: (topic: string) => catalog.get(topic)?.hasNullGroup === true,
      partitionCountOf: (topic: string) => catalog.get(topic)?.partitionCount ?? 0,
      bytesOf: (definition: StoreDefinition) =>
        this.stores.find((store) => store.definition === definition)?.bytes ?? globalBytesOf(definition),
      wallMs: () => clock.wallMs(),
      onDrop: (dropped: Drops) => {
        const advancedBy = dropped.reason === 'late' ? this.#findAdvance(dropped.timestampMs) : undefined
        const drop = advancedBy === undefined ? dropped : { ...dropped, advancedBy }
        this.#drops.add(drop)
        config.onDrop?.(drop)
      },
      onAsyncSettled,
    }
    const committed = { watermarkMs: this.#committedWatermarkMs, advancedBy: this.#committedAdvance }
    if (following !== null)
      this.watermark = new TaskWatermark(this.queues, following.covered, this.#time, committed)
    if (following?.hasWatermark) this.#reached = this.watermark?.targets ?? null
    this.processor = new TaskProcessor(
      this.subTopology.nodes,
      host,
      this.#committedStreamTimeMs,
      this.#reached?.windows,
    )
  }

  /** The consumer has moved away from an invalid position. */
  onReset(queue: InputQueue, reset: PositionReset): void {
    const { topic, partition, cause, offset, nextOffset } = reset
    const { applicationId } = this.#services.config
    const advice = `To continue, stop the application and choose an offset with \`sluice group reset ${applicationId}\`.`
    // Without a fetched record, the consumer cannot find where the logs diverge, and would repeat the whole partition.
    if (cause === 'truncated' && !queue.hasFetched)
      queue.failure = new TopologyError(
        `${topic}-${partition} was truncated, and ends before the committed offset ${offset}. ${advice}`,
      )
    else if (cause === 'deleted' && isInternal(queue.source.name))
      queue.failure = new TopologyError(
        `Repartition topic ${topic}-${partition} has lost offsets ${offset} to ${nextOffset - 1}, which the results would lack. ${advice}`,
      )
    else this.#services.status.onInputReset(reset)
  }

  /** Returns how many records it processed. This method and the next four throw `TaskError`. */
  process(countMax: number, isLate: () => boolean): number {
    const { processor } = this
    if (processor === null) return 0
    let count = 0
    let input: Input | null = null
    try {
      // Reading the clock for every record would cost more than a simple topology does.
      for (
        ;
        count < countMax && processor.acceptsInput && !(count % CLOCK_INTERVAL === 1 && isLate());
        count++
      ) {
        const queue = this.#nextQueue()
        if (queue === null) break
        if (!this.#services.guard.admits(queue.head as Input)) {
          this.#services.onMisplaced()
          break
        }
        input = queue.shift()
        processor.process(queue.source.node, input, queue.isLookup)
        this.#services.placement.check(input)
        if (queue.isLookup) this.watermark?.onLookup(input.record?.timestampMs ?? -1)
      }
      processor.endTurn()
    } catch (error) {
      throw new TaskError(this, error, error instanceof RecordError ? error : input?.raw)
    }
    if (count > 0) this.#idle = null
    return count
  }

  runContinuations(): boolean {
    try {
      return this.processor?.runContinuations() ?? false
    } catch (error) {
      throw new TaskError(this, error)
    }
  }

  /** Closes the windows that the tasks upstream have passed. It waits for the records that an asynchronous operator holds. */
  advanceWatermark(): void {
    const { processor, watermark } = this
    if (processor === null || watermark === null) return
    watermark.updateJoinable()
    this.#isStepping = false
    if (processor.hasAsyncWork || this.#stop !== null) return
    const targets = watermark.updateTargets(processor.streamTimeMs)
    if (targets === this.#reached) return

    const fromMs = processor.watermarkMs
    const placeholder = (this.queues[0] as InputQueue).placeholderAt(targets.windows)
    try {
      processor.advanceStreamTime(targets.windows)
      if (this.#reached === null) return
      processor.advanceWatermarks(targets, placeholder)
    } catch (error) {
      // Only a record that the task has held can end a halt.
      const isOfRecord =
        error instanceof RecordError &&
        (error.topic !== placeholder.topic || error.offset !== placeholder.offset)
      throw new TaskError(this, error, isOfRecord ? error : null)
    }
    if (processor.watermarkMs === targets.windows) this.#reached = targets
    else this.#isStepping = processor.watermarkMs > fromMs
  }

  async takeOutputs(): Promise<Output[]> {
    try {
      const outputs = (await this.processor?.outbox.take()) ?? []
      this.hasSent ||= outputs.length > 0
      return outputs
    } catch (error) {
      throw new TaskError(this, error)
    }
  }

  /** Its time goes to the partitions that it has written to. That of a repartition topic goes to all. */
  onSent(topic: string, sent: readonly RecordMetadata[]): void {
    if (this.#internalTopics.has(topic)) return
    for (const partition of new Set(sent.map((one) => one.partition))) this.#written |= maskOf(partition)
  }

  tick(nowMs: number): void {
    for (const { failure, topic, partition, committedOffset } of this.queues)
      if (failure !== null)
        throw new TaskError(this, failure, { topic, partition, offset: committedOffset ?? 0 })
    try {
      this.#followClock(nowMs)
    } catch (error) {
      throw new TaskError(this, error)
    }
  }

  /** Runs wall-clock punctuations. Once the task has been idle for `idleTimeoutMs`, its stream time follows the clock. */
  #followClock(nowMs: number): void {
    const { processor } = this
    const { idleTimeoutMs } = this.#services.config
    if (processor === null || !this.hasPosition || this.#stop !== null) return
    if (this.#reached === null || this.#holdsOnlyFuture(processor)) processor.releaseInput()
    processor.punctuateWallClock()
    this.#countPassedRecords(processor)

    if (idleTimeoutMs === undefined || processor.streamTimeMs < 0) return
    if (processor.hasAsyncWork || this.queues.some(({ hasUnread }) => hasUnread)) {
      this.#idle = null
      return
    }

    this.#idle ??= { sinceMs: nowMs, streamTimeMs: processor.streamTimeMs, nextStepMs: nowMs + idleTimeoutMs }
    if (nowMs < this.#idle.nextStepMs) return
    this.#idle.nextStepMs = nowMs + Math.min(idleTimeoutMs, IDLE_STEP_MS_MAX)
    processor.advanceStreamTime(this.#idle.streamTimeMs + Math.floor(nowMs - this.#idle.sinceMs))
  }

  /** The first record of a task is an hour ahead, and sets its stream time. The watermark of the other tasks would take that hour to pass it. */
  #holdsOnlyFuture({ streamTimeMs }: TaskProcessor): boolean {
    if (this.#time.hasPresent || !this.watermark?.isOfPresent) return false
    return this.#isFuture(streamTimeMs - HOLD_AHEAD_MS_MAX)
  }

  /** Unread records may be earlier than one that was ahead of the clock, and that the clock has passed since. */
  #countPassedRecords(processor: TaskProcessor): void {
    if (this.queues.every(({ clock }) => clock.ahead === undefined)) return
    // A busy producer whose clock is a little fast always has unread records.
    const mayHavePresent = (queue: InputQueue): boolean =>
      queue.hasUnread && !this.#isFuture(queue.orderMs(this.#isFuture))
    if (processor.hasAsyncWork || this.queues.some(mayHavePresent)) return
    for (const { clock, source } of this.queues) {
      if (!clock.countPassed(this.#services.clock.wallMs())) continue
      this.#hasClockPassed = true
      processor.onClockPassed(source.node)
    }
  }

  /** `changelogEnds` has the new end of each changelog that this commit wrote to. */
  offsetsToCommit(changelogEnds: ReadonlyMap<TaskStore, number>): OffsetToCommit[] {
    const ends = this.stores.map((store) => [
      changelogKey(store.topicId),
      changelogEnds.get(store) ?? store.backend.checkpoint?.offset ?? 0,
    ])
    const ofTask: CommitMetadata = {
      streamTimeMs: this.processor?.streamTimeMs ?? -1,
      watermarkMs: this.processor?.watermarkMs ?? -1,
      advancedBy: this.watermark?.advancedBy,
      written: this.#written,
      drops: this.#drops.all,
      changelogs: Object.fromEntries(ends),
    }
    return this.queues.flatMap(({ topic, topicId, partition, nextOffset: offset, clock }) => {
      const metadata = encodeCommitMetadata({ ...ofTask, time: clock.time })
      return offset === null ? [] : [{ topic, topicId, partition, offset, metadata }]
    })
  }

  onCommitted(changelogEnds: ReadonlyMap<TaskStore, number>): void {
    const wallMs = this.#services.clock.wallMs()
    this.hasCommitted ||= this.hasUncommitted
    this.hasSent = false
    this.#hasClockPassed = false
    this.#committedWatermarkMs = this.processor?.watermarkMs ?? -1
    this.committedOffsets = this.offsetsToCommit(changelogEnds)
    for (const { topic } of this.committedOffsets) this.#services.topics.onCommitted(topic)
    for (const queue of this.queues) queue.committedOffset = queue.nextOffset ?? queue.committedOffset
    for (const store of this.stores) {
      const offset = changelogEnds.get(store)
      if (offset !== undefined) store.bytes.commit({ topicId: store.topicId, offset, wallMs })
    }
  }

  /** Drops what is not committed. */
  close(): void {
    const { processor } = this
    this.processor = null
    processor?.close()
  }

  get #streams(): InputQueue[] {
    return this.queues.filter(({ isLookup }) => !isLookup)
  }

  /** The record that has advanced the task's time. With `idleTimeoutMs`, the clock may have taken it further. */
  #findAdvance(lateMs: number): Advance | undefined {
    const upstream = this.watermark?.advancedBy
    if (upstream !== undefined && upstream.timestampMs > lateMs) return upstream
    const latest = this.#streams.flatMap(({ topic, partition, clock }) => {
      const [timestampMs, offset] = latestOf(clock.time, !this.#time.hasPresent) ?? [-1, -1]
      return offset < 0 ? [] : { topic, partition, offset, timestampMs }
    })
    return latest.sort((a, b) => b.timestampMs - a.timestampMs)[0]
  }

  #nextQueue(): InputQueue | null {
    const stop = this.#stop
    if (stop === 'at-once') return null
    const queue =
      this.watermark === null ? nextQueue(this.queues, this.#isFuture) : this.watermark.nextQueue()
    if (stop === null || queue?.topic !== stop.topic) return queue
    return (queue.nextOffset ?? 0) < stop.offset ? queue : null
  }

  /** `raw` is null if the record came before this start. Without a store, nothing can be late. */
  #onFuture(raw: ConsumerRecord | null): void {
    if (this.#hasWarnedOfFuture || this.stores.length === 0) return
    this.#hasWarnedOfFuture = true
    const position = raw && { topic: raw.topic, partition: raw.partition, offset: raw.offset }
    const culprit =
      raw === null ? 'An earlier record' : `The record at offset ${raw.offset} of ${partitionName(raw)}`
    const message = `${culprit} has an event time in the future. Beside records of the present, it closes no window of task ${this.id} until the clock reaches it.`
    const { status } = this.#services
    if (raw !== null) status.warnOnce({ kind: 'future-timestamp', message, ...position })
    else if (!status.warnings['future-timestamp']) status.warn({ kind: 'future-timestamp', message })
  }
}
