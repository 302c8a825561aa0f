/** One instance of an application. Instances with the same `applicationId` share its tasks. */

import { type CallOptions, Client } from '../client/index.ts'
import { abortable, Cluster, createApplicationCluster } from '../client/internal.ts'
import { reportedElsewhere } from '../common/errors.ts'
import { StoreUnavailableError } from './errors.ts'
import type { QueryTransport, RawQuery, RawRow } from './queries/raw-query.ts'
import { StoreQuery } from './queries/store-query.ts'
import type { Problem, StreamsState, Warning, WarningKind } from './runtime/events.ts'
import { Instance, type TaskMetrics } from './runtime/instance.ts'
import { type StreamsConfig, type StreamsOptions, streamsConfig } from './runtime/options.ts'
import { Status, type UnitReport } from './runtime/status.ts'
import type { StateDirectory } from './state/state-directory.ts'
import { emptyCounts, type RecordCounts } from './tasks/task-processor.ts'
import { type PreparedTopics, prepareTopics } from './topics/internal-topics.ts'
import type { Topology } from './topology/topology.ts'
import { mayNeedWatermarks } from './topology/upstream.ts'

/** The counts include work that was dropped and repeated. */
export interface StreamsMetrics extends Readonly<RecordCounts> {
  readonly state: StreamsState
  readonly commits: number
  /** How often uncommitted work was dropped. */
  readonly retries: number
  readonly rebalances: number
  readonly tasks: readonly TaskMetrics[]
  /** The input offsets of its active tasks that are not committed. */
  readonly lag: number
  /** The input offsets that were deleted before they were read. */
  readonly lost: number
  /** The records that its tasks have dropped or skipped. Unlike the other counts, it survives a restart and has each record once. */
  readonly droppedTotal: number
  /** Empty while everything that has work advances. */
  readonly problems: readonly Problem[]
  readonly warnings: Readonly<Record<WarningKind, number>>
}

/** How long the start waits for a cluster that does not respond. */
const START_TIMEOUT_MS = 60_000

const STARTING: UnitReport = {
  task: null,
  progress: 0,
  waitsFor: 'it waits for the cluster, to check its topics',
}

export class Streams implements AsyncDisposable {
  readonly #topology: Topology
  readonly #config: StreamsConfig
  readonly #cluster: Cluster
  readonly #counts = emptyCounts()
  readonly #stop = new AbortController()
  #state: StreamsState = 'created'
  readonly #status: Status
  readonly #totals = { commits: 0, retries: 0, rebalances: 0 }
  /** The inputs in which an instance has met a key outside its partition. */
  readonly #misplaced = new Set<string>()
  #instance: Instance | null = null
  #running: Promise<void> | null = null

  constructor(topology: Topology, options: StreamsOptions) {
    const config = streamsConfig(options, mayNeedWatermarks(topology.subTopologies))
    const { client } = config
    this.#topology = topology
    this.#config = config
    this.#cluster =
      client instanceof Cluster
        ? client
        : createApplicationCluster({ clientId: config.applicationId, ...client })
    this.#status = new Status(
      config,
      this.#cluster.world,
      () => this.#instance?.reports(this.#state) ?? [STARTING],
    )
  }

  get state(): StreamsState {
    return this.#state
  }

  /** @internal Where the instances with active tasks answer queries. */
  get endpoints(): string[] {
    return this.#instance?.endpoints ?? []
  }

  /** Processes until `signal` aborts or `close` is called, and then commits and leaves the group. Rejects if it cannot go on. */
  async run({ signal }: CallOptions = {}): Promise<void> {
    if (this.#running !== null) throw new Error('An instance runs once. Create another one.')
    const stop = (): void => this.#stop.abort()
    if (signal?.aborted) stop()
    signal?.addEventListener('abort', stop)
    this.#running = this.#run().finally(() => signal?.removeEventListener('abort', stop))
    await this.#running
  }

  /** Reads a store's committed state, on whichever instance has the key. */
  query<Key = unknown, Value = unknown>(store: string | { readonly name: string }): StoreQuery<Key, Value> {
    const started = (): Instance => {
      if (this.#instance === null)
        throw new StoreUnavailableError(
          `The instance is ${this.#state === 'stopped' ? 'stopped' : 'not started'}`,
        )
      return this.#instance
    }
    return new StoreQuery(this.#topology.requireStore(store), {
      clock: this.#cluster.world.clock,
      layoutOf: (definition) => started().layoutOf(definition),
      execute: (query) => started().route(query),
    })
  }

  /** Returns the current state and counters of this instance only. */
  metrics(): StreamsMetrics {
    const { processed, failed, dropped } = this.#counts
    return {
      state: this.#state,
      processed,
      failed,
      dropped: { ...dropped },
      ...this.#totals,
      tasks: this.#instance?.taskMetrics ?? [],
      lag: this.#instance?.lag ?? 0,
      lost: this.#status.lost,
      droppedTotal: this.#status.drops.reduce((sum, { count }) => sum + count, 0),
      problems: this.#status.problems,
      warnings: { ...this.#status.warnings },
    }
  }

  /** Resolves when `run` has ended. Its error goes to the caller of `run`. */
  async close(): Promise<void> {
    this.#stop.abort()
    if (this.#running !== null) await reportedElsewhere(this.#running)
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #run(): Promise<void> {
    const config = this.#config
    const cluster = this.#cluster
    const { signal } = this.#stop
    let directory: StateDirectory | null = null
    let transport: QueryTransport | null = null
    try {
      directory = config.stateDirectory ?? (await this.#openDirectory())
      this.#status.start()
      let prepared = await this.#prepareTopics((warning) => this.#status.warn(warning))
      transport = await this.#serveQueries()

      const parts = {
        cluster,
        config,
        directory,
        transport,
        counts: this.#counts,
        totals: this.#totals,
        status: this.#status,
        onState: (state: StreamsState) => this.#setState(state),
      }
      for (;;) {
        const instance = new Instance({ ...parts, ...prepared })
        this.#instance = instance
        this.#setState('rebalancing')
        await instance.run(signal)
        if (signal.aborted || !instance.isOutdated) break

        // Topics that have changed get the checks of a start. The instance has reported the change already.
        this.#instance = null
        this.#setState('rebalancing')
        if (instance.misplacedTopic !== null) this.#misplaced.add(instance.misplacedTopic)
        prepared = await this.#prepareTopics(() => {})
      }
    } catch (error) {
      if (!signal.aborted || error !== signal.reason) throw error
    } finally {
      this.#instance = null
      this.#status.stop()
      transport?.close()
      directory?.close()
      if (cluster !== config.client) await cluster.close()
      this.#setState('stopped')
    }
  }

  #prepareTopics(warn: (warning: Warning) => void): Promise<PreparedTopics> {
    const cluster = this.#cluster
    const { signal } = this.#stop
    const client = Client.untraced(cluster)
    const prepared = cluster.retrying(
      () => prepareTopics(cluster, client, this.#topology, this.#config, this.#misplaced, warn),
      START_TIMEOUT_MS,
      signal,
    )
    return abortable(prepared, signal).finally(() => client.close({ signal }))
  }

  async #openDirectory(): Promise<StateDirectory | null> {
    const { storage: preset, stateDir, applicationId, onEvent } = this.#config
    const stores = [...this.#topology.graph.stores.values()]
    if (stores.every(({ storage = preset }) => storage === 'memory')) return null

    const { openStateDirectory } = await import('./node/state-directory.ts')
    return await openStateDirectory(stateDir, applicationId, (id, reason) =>
      onEvent({ type: 'state-discarded', ...id, reason }),
    )
  }

  async #serveQueries(): Promise<QueryTransport | null> {
    const { queries, queryTransport } = this.#config
    const execute = (query: RawQuery): RawRow[] => {
      if (this.#instance === null) throw new StoreUnavailableError('The instance is not running')
      return this.#instance.executeLocally(query)
    }
    if (queries === undefined) return queryTransport?.(execute) ?? null
    const { startQueryServer } = await import('./node/query-server.ts')
    return await startQueryServer(queries, execute)
  }

  #setState(state: StreamsState): void {
    if (state === this.#state) return
    this.#state = state
    this.#config.onEvent({ type: 'state', state })
  }
}
