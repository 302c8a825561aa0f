/** Assembles a started instance: its consumer, tasks, restorer and global tables. It also answers for their state. */

import type { GroupMetadata } from '../../client/index.ts'
import { abortable, type Cluster, Consumer, ConsumerSpans } from '../../client/internal.ts'
import { StoreUnavailableError } from '../errors.ts'
import { executeQuery, type QueryTransport, type RawQuery, type RawRow } from '../queries/raw-query.ts'
import type { QueryRouter } from '../queries/store-query.ts'
import type { BufferedStore } from '../state/buffered-store.ts'
import type { StateDirectory } from '../state/state-directory.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { RecordCounts } from '../tasks/task-processor.ts'
import { changelogOf, type PreparedTopics } from '../topics/internal-topics.ts'
import { PlacementGuard } from '../topics/placement.ts'
import { PlacementCheck } from '../topics/placement-check.ts'
import { TopicWatch } from '../topics/topic-watch.ts'
import { type RecordSource, topicOf } from '../topology/graph.ts'
import { WatermarkPoller } from '../watermarks/watermark-poller.ts'
import type { ActiveTask, TaskServices } from './active-task.ts'
import { type Assignment, streamsAssignor } from './assignor.ts'
import type { StreamsState } from './events.ts'
import { GlobalTable } from './global-tables.ts'
import { LocalState } from './local-state.ts'
import type { StreamsConfig } from './options.ts'
import { type LoopTotals, ProcessingLoop } from './processing-loop.ts'
import { Restorer } from './restorer.ts'
import type { Status, UnitReport } from './status.ts'
import { taskIdOf } from './task-id.ts'
import { TaskManager } from './task-manager.ts'

export interface InstanceParts extends PreparedTopics {
  readonly cluster: Cluster
  readonly config: StreamsConfig
  readonly directory: StateDirectory | null
  readonly transport: QueryTransport | null
  readonly counts: RecordCounts
  readonly totals: LoopTotals
  readonly status: Status
  onState(state: StreamsState): void
}

export interface TaskMetrics {
  readonly id: string
  readonly role: 'running' | 'restoring' | 'standby'
  /** The input offsets that are not committed, or for the other roles the changelog's. Null if that is unknown. */
  readonly lag: number | null
  /** The greatest timestamp that it has seen. One that is ahead of the clock may not count yet. */
  readonly streamTimeMs: number | null
  /** A window is open until this passes its end and its grace. After a repartitioning or another application, it may be behind stream time. */
  readonly watermarkMs: number | null
}

const HEARTBEAT_INTERVAL_MS_MAX = 1_000
const FETCH_WAIT_MS = 100

export class Instance {
  /** It has stopped because its topics have changed, and another instance is to take over. */
  isOutdated = false
  /** It has stopped at a key of this input that is outside its partition. */
  misplacedTopic: string | null = null
  readonly loop: ProcessingLoop
  readonly #topics: TopicWatch
  readonly #watermarks: WatermarkPoller
  readonly #parts: InstanceParts
  readonly #consumer: Consumer
  readonly #restorer: Restorer
  readonly #state: LocalState
  readonly #tasks: TaskManager
  readonly #globals: readonly GlobalTable[]
  #failure: { readonly error: unknown } | null = null

  constructor(parts: InstanceParts) {
    const { cluster, topology, config, catalog, directory, counts, totals, status, onState } = parts
    this.#parts = parts
    this.#consumer = this.#createConsumer()
    this.#restorer = new Restorer(cluster, config.onEvent, config.discardState)
    this.#topics = new TopicWatch({
      ...parts,
      assigned: () => this.#consumer.assignment,
      onChanged: () => {
        this.isOutdated = true
        this.loop.stop()
      },
    })
    this.#state = new LocalState(topology, config, catalog, directory)
    this.#globals = topology.graph.globals.map(
      (source) =>
        new GlobalTable(cluster, config, source, catalog, this.#state.backendOf(source.store, 0), status),
    )

    const running = (): readonly ActiveTask[] => this.#tasks.running
    this.#watermarks = new WatermarkPoller(cluster, topology, config, catalog, running)

    const guard = new PlacementGuard(topology.graph, parts.guarded, catalog)
    const services: TaskServices = {
      topology,
      config,
      catalog,
      counts,
      status,
      topics: this.#topics,
      clock: cluster.world.clock,
      spans: new ConsumerSpans(cluster.world.tracer, config.applicationId),
      consumer: this.#consumer,
      restorer: this.#restorer,
      placement: new PlacementCheck(topology.graph, catalog, (warning) => status.warnOnce(warning), guard),
      guard,
      onMisplaced: () => this.#onMisplaced(guard.misplaced),
      followingOf: (subTopology) => this.#watermarks.followingOf(subTopology),
      globalBytesOf: (definition) => this.#globalOf(definition)?.bytes as BufferedStore,
      onAsyncSettled: () => this.loop.wake(),
    }
    this.#tasks = new TaskManager(topology, services, this.#state)

    const instanceId = directory?.instanceId ?? cluster.world.random.bytes(12).toString('hex')
    const onFatal = (error: unknown): void => this.#fail(error)
    this.loop = new ProcessingLoop({
      cluster,
      services,
      tasks: this.#tasks,
      pacer: this.#watermarks.pacer,
      state: this.#state,
      instanceId,
      totals,
      onState,
      onFatal,
    })
  }

  get lag(): number {
    return this.#tasks.lag
  }

  /** Where the instances with active tasks answer queries. */
  get endpoints(): string[] {
    return Object.values(this.#tasks.assignment.endpoints)
  }

  /** The instance as a whole comes first. */
  reports(state: StreamsState): UnitReport[] {
    const { failure } = this.#topics
    const { failure: watermarkFailure, blocker } = this.#watermarks
    const [waitsFor = null] = [
      ...(failure === null ? [] : [`it cannot check its topics: ${failure}`]),
      ...(watermarkFailure === null
        ? []
        : [`it cannot fetch the progress upstream, so no window closes: ${watermarkFailure}`]),
      ...this.#globals.flatMap(
        (table) => table.waitsFor ?? this.#topics.obstacleOf({ topic: table.topic, partition: 0 }) ?? [],
      ),
      ...(state === 'rebalancing' ? ['it waits for its group to rebalance'] : []),
    ]
    const progress = this.#globals.reduce((sum, table) => sum + table.progress, 0)
    // The tasks may go on reading, so their progress says nothing about this.
    const problem =
      blocker === null || waitsFor !== null
        ? undefined
        : ({ kind: 'stalled', task: null, message: `Event time stands still: ${blocker}` } as const)
    return [{ task: null, progress, waitsFor, problem }, ...this.#tasks.reports(this.loop.waitsFor)]
  }

  get taskMetrics(): TaskMetrics[] {
    const tasks = this.#tasks
    const restoring = (id: string, role: TaskMetrics['role']): TaskMetrics => ({
      id,
      role,
      lag: tasks.restoreLagOf(id),
      streamTimeMs: null,
      watermarkMs: null,
    })
    const active = tasks.active.map(({ id, processor, lag }): TaskMetrics => {
      if (processor === null) return restoring(id, 'restoring')
      return {
        id,
        role: 'running',
        lag,
        streamTimeMs: processor.streamTimeMs < 0 ? null : processor.streamTimeMs,
        watermarkMs: processor.watermarkMs < 0 ? null : processor.watermarkMs,
      }
    })
    return [...active, ...tasks.assignment.standby.map((id) => restoring(id, 'standby'))]
  }

  /** Resolves after `signal` aborts, or rejects with the error that stopped it. Either way everything is closed. */
  async run(signal: AbortSignal): Promise<void> {
    const fail = (error: unknown): void => this.#fail(error)
    const stop = (): void => this.loop.stop()

    const loaded = Promise.all([this.#topics.start(), ...this.#globals.map((table) => table.load())])
    try {
      await abortable(loaded, signal)
      signal.addEventListener('abort', stop)
      if (signal.aborted) stop()
      for (const part of [this.#topics, this.#watermarks, this.#restorer, ...this.#globals])
        part.run().catch(fail)
      await this.loop.run()
    } catch (error) {
      if (error !== signal.reason) fail(error)
    }

    await this.loop.close().catch(fail)
    await Promise.all(
      [this.#topics, this.#watermarks, this.#consumer, this.#restorer, ...this.#globals].map((part) =>
        part.close().catch(fail),
      ),
    )
    signal.removeEventListener('abort', stop)
    this.#state.close()
    if (this.#failure !== null) throw this.#failure.error
  }

  layoutOf(store: StoreDefinition): ReturnType<QueryRouter['layoutOf']> {
    const { catalog, config, topology } = this.#parts
    const routing = topology.graph.routings.get(store.name)
    return {
      partitionCount: catalog.get(changelogOf(config.applicationId, store.name))?.partitionCount ?? 1,
      routing: routing && { ...routing, topic: topicOf(config.applicationId, routing.topic) },
    }
  }

  /** Sends each partition's part of the query to its owner. */
  async route(query: RawQuery): Promise<RawRow[]> {
    const { transport, topology } = this.#parts
    const definition = topology.requireStore(query.store)
    const subTopology = topology.subTopologies.find(({ stores }) => stores.includes(definition))
    const { active, endpoints } = this.#tasks.assignment
    const ownerOf = (partition: number): string | null => {
      const id = subTopology && taskIdOf(subTopology, partition)
      if (id === undefined || active.includes(id)) return null
      const endpoint = transport === null ? undefined : endpoints[id]
      if (endpoint !== undefined) return endpoint
      throw new StoreUnavailableError(
        `Partition ${partition} of store ${query.store} is not on this instance. To query other instances, set the option queries on all.`,
      )
    }

    const parts = [...Map.groupBy(query.partitions, ownerOf)].map(async ([endpoint, partitions]) =>
      endpoint === null || transport === null
        ? this.executeLocally({ ...query, partitions })
        : await transport.send(endpoint, { ...query, partitions }),
    )
    return (await Promise.all(parts)).flat()
  }

  executeLocally(query: RawQuery): RawRow[] {
    const definition = this.#parts.topology.requireStore(query.store)
    const global = this.#globalOf(definition)
    // After its session has ended, another instance may have changed the state.
    const stores = this.#consumer.isSessionLive ? this.#tasks.running.flatMap((task) => task.stores) : []
    const backends = query.partitions.map((partition) => {
      const found = global?.isLoaded
        ? global
        : stores.find((store) => store.definition === definition && store.partition === partition)
      if (found !== undefined) return found.backend
      throw new StoreUnavailableError(
        `Partition ${partition} of store ${query.store} is restoring, or has moved`,
      )
    })
    return executeQuery(definition, backends, query)
  }

  #globalOf(definition: StoreDefinition): GlobalTable | undefined {
    return this.#globals.find((table) => table.definition === definition)
  }

  #onMisplaced(record: RecordSource | null): void {
    if (record === null || this.misplacedTopic !== null) return
    const { topic, partition, offset } = record
    const message = `The key at offset ${offset} of ${topic}-${partition} is not where Sluice would put it. From now on, the application repartitions the topics that it combines with that one.`
    this.#parts.status.warn({ kind: 'topic-changed', message, topic, partition, offset })
    this.misplacedTopic = topic
    this.isOutdated = true
    this.loop.stop()
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    this.loop.stop()
  }

  #createConsumer(): Consumer {
    const { cluster, topology, config, transport } = this.#parts
    const { applicationId, sessionTimeoutMs } = config
    let received: [Assignment, GroupMetadata] | null = null
    const subscription = () => ({ ...this.#tasks.subscription, endpoint: transport?.endpoint ?? null })
    const assignor = streamsAssignor(topology, config, subscription, (...both) => {
      received = both
    })

    return new Consumer(cluster, {
      groupId: applicationId,
      topics: [...topology.graph.sources.keys()].map((name) => topicOf(applicationId, name)),
      assignors: [assignor],
      // A task that is still restoring moves to an instance that joins later with its state.
      startsAtOnce: true,
      autoCommit: false,
      keepsStarts: true,
      sessionTimeoutMs,
      heartbeatIntervalMs: Math.min(HEARTBEAT_INTERVAL_MS_MAX, Math.ceil(sessionTimeoutMs / 4)),
      maxPollRecords: 2_000,
      fetchMaxWaitMs: FETCH_WAIT_MS,
      retryTimeoutMs: Number.POSITIVE_INFINITY,
      onAssigned: () => (received === null ? undefined : this.loop.onAssigned(...received)),
      onRevoked: () => this.loop.onRevoked(true),
      onReset: (reset) => {
        if (reset.cause === 'recreated') this.#topics.checkSoon()
        else this.#tasks.onReset(reset)
      },
      onLost: () => this.loop.onRevoked(false),
    })
  }
}
