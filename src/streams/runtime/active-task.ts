/**
 * A task that this instance processes, from one assignment or abort to the next.
 *
 * It always starts from what is committed: it reads the group's offsets, then restores its stores to the end of their changelogs.
 * The order matters. Reading the offsets waits for a former owner's last transaction, so the changelogs then include it.
 */
import type { Consumer, PartitionOffset } from '../../client/index.ts'
import { without } from '../../client/internal.ts'
import type { Clock } from '../../runtime/clock.ts'
import { BufferedStore } from '../state/buffered-store.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import { type RecordCounts, TaskProcessor } from '../tasks/task-processor.ts'
import type { TopicCatalog } from '../topics/internal-topics.ts'
import { topicOf } from '../topology/graph.ts'
import type { SubTopology } from '../topology/sub-topology.ts'
import { changelogKey, decodeCommitMetadata, encodeCommitMetadata } from './commit-metadata.ts'
import { InputQueue, nextQueue } from './input-queues.ts'
import type { StorePartition } from './local-state.ts'
import type { StreamsConfig } from './options.ts'
import type { Restorer } from './restorer.ts'

export interface TaskServices {
  readonly config: StreamsConfig
  readonly clock: Clock
  readonly catalog: TopicCatalog
  readonly consumer: Consumer
  readonly restorer: Restorer
  readonly counts: RecordCounts
  globalBytesOf(definition: StoreDefinition): BufferedStore
  onAsyncSettled(): void
}

export interface TaskStore extends StorePartition {
  readonly bytes: BufferedStore
}

/** Each advance of an idle task's time costs a commit. */
const IDLE_STEP_MS_MAX = 1_000
const CLOCK_INTERVAL = 8

export class ActiveTask {
  readonly id: string
  readonly queues: readonly InputQueue[]
  readonly stores: readonly TaskStore[]
  /** Null until the stores are restored. */
  processor: TaskProcessor | null = null
  /** What the group has for its partitions. */
  committedOffsets: readonly PartitionOffset[] = []
  readonly #subTopology: SubTopology
  readonly #partition: number
  readonly #services: TaskServices
  #hasOffsets = false
  #committedStreamTimeMs = -1
  /** Since when no record has arrived, and the stream time then. */
  #idle: { readonly sinceMs: number; readonly streamTimeMs: number; nextStepMs: number } | null = null

  constructor(
    services: TaskServices,
    task: { readonly id: string; readonly subTopology: SubTopology; readonly partition: number },
    stores: readonly StorePartition[],
    cacheBytesPerStore: number,
  ) {
    const { id, subTopology, partition } = task
    this.id = id
    const queues = subTopology.sources.map(
      (source) => new InputQueue(source, topicOf(services.config.applicationId, source.name), partition),
    )
    // A source may have fewer partitions than another of the sub-topology.
    this.queues = without(queues, without(queues, services.consumer.assignment))
    this.stores = stores.map((store) => ({
      ...store,
      bytes: new BufferedStore(store.backend, cacheBytesPerStore),
    }))
    this.#subTopology = subTopology
    this.#partition = partition
    this.#services = services
  }

  get bufferedBytes(): number {
    return this.stores.reduce((sum, { bytes }) => sum + bytes.bufferedBytes, 0)
  }

  /** A commit without offsets could not be fenced, so a task does nothing until it has one. */
  get hasPosition(): boolean {
    return this.queues.some(({ nextOffset }) => nextOffset !== null)
  }

  get canProcess(): boolean {
    return this.processor?.acceptsInput === true && nextQueue(this.queues) !== null
  }

  /** Starts the restore. `committed` may include the offsets of other tasks. */
  onCommittedOffsets(committed: readonly Required<PartitionOffset>[]): void {
    const own = this.queues.flatMap((queue) => {
      const found = committed.find(
        ({ topic, partition }) => topic === queue.topic && partition === queue.partition,
      )
      queue.committedOffset = found?.offset ?? null
      return found ?? []
    })

    const { streamTimeMs, changelogs } = decodeCommitMetadata(own.map(({ metadata }) => metadata))
    this.committedOffsets = own
    this.#committedStreamTimeMs = streamTimeMs
    for (const store of this.stores)
      this.#services.restorer.follow(store, changelogs[changelogKey(store.topicId)])
    this.#hasOffsets = true
  }

  /** Starts processing if the restore has finished. */
  maybeStart(): void {
    const { config, clock, catalog, consumer, restorer, counts, globalBytesOf, onAsyncSettled } =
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
    for (const { topic, partition, committedOffset, source } of this.queues)
      consumer.seek({ topic, partition, offset: committedOffset ?? source.offsetReset ?? 'earliest' })

    const host = {
      applicationId: config.applicationId,
      onError: config.onError,
      partition: this.#partition,
      counts,
      partitionCountOf: (topic: string) => catalog.get(topic)?.partitionCount ?? 0,
      bytesOf: (definition: StoreDefinition) =>
        this.stores.find((store) => store.definition === definition)?.bytes ?? globalBytesOf(definition),
      wallMs: () => clock.wallMs(),
      onAsyncSettled,
    }
    this.processor = new TaskProcessor(this.#subTopology.nodes, host, this.#committedStreamTimeMs)
  }

  /** Returns how many records it processed. */
  process(countMax: number, isLate: () => boolean): number {
    const { processor } = this
    if (processor === null) return 0
    let count = 0
    // Reading the clock for every record would cost more than a simple topology does.
    for (
      ;
      count < countMax && processor.acceptsInput && !(count % CLOCK_INTERVAL === 1 && isLate());
      count++
    ) {
      const queue = nextQueue(this.queues)
      if (queue === null) break
      processor.process(queue.source.node, queue.shift())
    }
    if (count > 0) this.#idle = null
    return count
  }

  /** Runs wall-clock punctuations. Once the task has been idle for `idleTimeoutMs`, its stream time follows the clock. */
  tick(nowMs: number): void {
    const { processor } = this
    const { idleTimeoutMs } = this.#services.config
    if (processor === null || !this.hasPosition) return
    processor.punctuateWallClock()

    if (idleTimeoutMs === undefined || processor.streamTimeMs < 0) return
    if (processor.hasAsyncWork || this.queues.some(({ length, lag }) => length > 0 || lag !== 0)) {
      this.#idle = null
      return
    }

    this.#idle ??= { sinceMs: nowMs, streamTimeMs: processor.streamTimeMs, nextStepMs: nowMs + idleTimeoutMs }
    if (nowMs < this.#idle.nextStepMs) return
    this.#idle.nextStepMs = nowMs + Math.min(idleTimeoutMs, IDLE_STEP_MS_MAX)
    processor.advanceStreamTime(this.#idle.streamTimeMs + Math.floor(nowMs - this.#idle.sinceMs))
  }

  /** `changelogEnds` has the new end of each changelog that this commit wrote to. */
  offsetsToCommit(changelogEnds: ReadonlyMap<TaskStore, number>): PartitionOffset[] {
    const ends = this.stores.map((store) => [
      changelogKey(store.topicId),
      changelogEnds.get(store) ?? store.backend.checkpoint?.offset ?? 0,
    ])
    const metadata = encodeCommitMetadata({
      streamTimeMs: this.processor?.streamTimeMs ?? -1,
      changelogs: Object.fromEntries(ends),
    })
    return this.queues.flatMap(({ topic, partition, nextOffset: offset }) =>
      offset === null ? [] : [{ topic, partition, offset, metadata }],
    )
  }

  onCommitted(changelogEnds: ReadonlyMap<TaskStore, number>): void {
    const wallMs = this.#services.clock.wallMs()
    this.committedOffsets = this.offsetsToCommit(changelogEnds)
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
}
