/** Each query with state is an application of `sluice/streams`. This names them, starts them and removes what they leave behind. */

import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Client, PartitionOffset } from '../../../client/index.ts'
import type { Cluster } from '../../../client/internal.ts'
import { messageOf } from '../../../common/errors.ts'
import { replicationFactorMax } from '../../../common/hosts.ts'
import type { Log } from '../../../runtime/log.ts'
import { CommitBudget } from '../../../streams/runtime/commit-budget.ts'
import type { StreamsEvent } from '../../../streams/runtime/events.ts'
import type { StreamsOptions } from '../../../streams/runtime/options.ts'
import { Streams } from '../../../streams/streams.ts'
import { manifestTopicOf } from '../../../streams/topics/manifest.ts'
import { executeReset, planReset } from '../../../streams/topics/reset.ts'
import type { Writer } from '../../../streams/watermarks/stages.ts'
import type { ServiceContext } from '../../common/service.ts'
import type { ServiceWorld } from '../../common/world.ts'
import { type Catalog, EMPTY_CATALOG, type PersistentQuery } from '../catalog/catalog.ts'
import type { Config } from '../catalog/config.ts'
import { defaultProperty, propertyOf } from '../catalog/config.ts'
import { FAIL_ON_ERROR, failurePolicy, rejectionOf } from '../execution/failures.ts'
import { buildTopology, type RowStream, type TopologyEnvironment } from '../execution/topology.ts'
import { type Plan, type Step, type StepOf, startOf, stepsOf } from '../planner/plan.ts'
import type { SqlConfig } from './config.ts'
import type { Peers } from './peers.ts'

/** Until then, another server may be starting the query. */
const TRANSIENT_START_MS = 600_000

function commitIntervalMsOf(config: Config): number {
  return propertyOf(config, 'commit.interval.ms') || defaultProperty('commit.interval.ms')
}

export class Applications {
  /** Its client id is this server's URL, so that a group's members show where a query runs. Set once that is known. */
  cluster: Cluster | null = null
  /** The latest, which says what writes each topic. */
  catalog = EMPTY_CATALOG
  readonly #client: Client
  readonly #config: SqlConfig
  readonly #peers: Peers
  readonly #world: ServiceWorld
  readonly #log: Log
  readonly #commitBudget = new CommitBudget()
  readonly #running = new Set<string>()

  constructor(client: Client, config: SqlConfig, peers: Peers, { world, log }: ServiceContext) {
    this.#world = world
    this.#client = client
    this.#config = config
    this.#peers = peers
    this.#log = log
  }

  /** Of this server. */
  get url(): string {
    return this.#peers.url
  }

  idOf({ id, epoch }: PersistentQuery): string {
    return `${this.#config.prefix}query.${id}.${epoch}`
  }

  /** A query's output mixes the times of several partitions, also after the query has been terminated. Null for any other topic. */
  writersOf(topic: string): Writer[] | null {
    const { queries, written } = this.catalog
    if (!written.has(topic)) return null
    return [...queries.values()]
      .filter(({ plan }) => plan.sink?.topic === topic)
      .map((query) => ({
        applicationId: this.idOf(query),
        name: `${query.isPaused ? 'the paused ' : ''}query ${query.id}`,
      }))
  }

  /** The server's choice about errors also applies to a query that was created without one, since not every query can be replaced. */
  configOf({ properties }: PersistentQuery): Config {
    const fallbacks = [...this.#config.defaults].filter(([name]) => name === FAIL_ON_ERROR)
    return new Map([...fallbacks, ...Object.entries(properties)])
  }

  /** The time between a busy query's commits, at this server's present load. */
  currentCommitIntervalMs(config: Config): number {
    return Math.max(commitIntervalMsOf(config), this.#budgetOf(config)?.intervalMs ?? 0)
  }

  #budgetOf(config: Config): CommitBudget | undefined {
    return config.has('commit.interval.ms') ? undefined : this.#commitBudget
  }

  transientId(): string {
    const { clock, random } = this.#world
    return `${this.#config.prefix}transient.${random.bytes(8).toString('hex')}.${clock.wallMs()}`
  }

  /** Fixes where `latest` is before the statement returns, so that no later record is missed. */
  async commitStart(applicationId: string, root: Step, config: Config): Promise<void> {
    const sources = stepsOf(root).filter(
      (step): step is StepOf<'source'> => step.kind === 'source' && startOf(step, config) === 'latest',
    )
    if (sources.length === 0) return
    const ends = await this.#client.admin.listOffsets(
      sources.map(({ source }) => source.topic),
      'latest',
    )
    await this.#client.admin.alterGroupOffsets(
      applicationId,
      ends.map(({ topic, partition, offset }): PartitionOffset => ({ topic, partition, offset })),
    )
  }

  /** `consume` makes it a push query, which is not resumed and so needs no transactions or standbys. */
  async create(
    applicationId: string,
    plan: Plan,
    environment: TopologyEnvironment,
    onEvent: (event: StreamsEvent) => void,
    consume?: (rows: RowStream) => void,
  ): Promise<Streams> {
    const { stateDir, storage, sessionTimeoutMs } = this.#config
    const { config } = environment
    const isExactlyOnce =
      consume === undefined && propertyOf(config, 'processing.guarantee') !== 'at_least_once'

    const { brokers } = await this.#client.admin.describeCluster()
    const options: StreamsOptions = {
      applicationId,
      stateDir,
      storage,
      sessionTimeoutMs,
      client: this.cluster as Cluster,
      processingGuarantee: isExactlyOnce ? 'exactly-once' : 'at-least-once',
      commitIntervalMs: commitIntervalMsOf(config),
      commitBudget: this.#budgetOf(config),
      standbyReplicas: consume === undefined ? propertyOf(config, 'num.standby.replicas') : 0,
      idleTimeoutMs: propertyOf(config, 'ksql.idle.timeout.ms') || undefined,
      replicationFactor: Math.min(this.#config.replicationFactor, replicationFactorMax(brokers)),
      wantedReplicas: this.#config.replicationFactor,
      maxFutureMs: propertyOf(config, 'ksql.timestamp.max.future.ms') ?? undefined,
      onError: failurePolicy(environment),
      reject: rejectionOf(environment, plan.root),
      onTaskError: 'halt',
      onEvent,
      onDrop: environment.onDrop,
      writersOf: (topic) => this.writersOf(topic),
      queryTransport: (execute) => this.#peers.transportOf(applicationId, execute),
    }
    return new Streams(await buildTopology(plan, environment, consume), options)
  }

  async run(applicationId: string, streams: Streams, signal: AbortSignal): Promise<void> {
    this.#running.add(applicationId)
    await streams.run({ signal }).finally(() => this.#running.delete(applicationId))
  }

  /** For a query that is not running. It counts only the partitions that have a committed offset. */
  async fetchLag(applicationId: string): Promise<number> {
    const partitions = await this.#client.admin.listGroupLag(applicationId, { retryMs: 0 })
    return partitions.reduce((sum, { lag }) => sum + (lag ?? 0), 0)
  }

  /** Fails while the application runs on another server. That one removes it then. */
  async remove(applicationId: string): Promise<void> {
    await rm(join(this.#config.stateDir, applicationId), { recursive: true, force: true })
    try {
      await executeReset(this.#client, applicationId, await planReset(this.#client, applicationId))
    } catch (error) {
      this.#log.debug(`Did not remove the topics of ${applicationId}: ${messageOf(error)}`)
    }
  }

  /** Removes the applications of queries that ended while no server could clean up. */
  async sweep(catalog: Catalog): Promise<void> {
    const { prefix, stateDir } = this.#config
    const suffix = manifestTopicOf('')
    const topics = (await this.#client.admin.listTopics({ includeInternal: true })).filter((topic) =>
      topic.endsWith(suffix),
    )
    const found = new Set([
      ...topics.map((topic) => topic.slice(0, -suffix.length)),
      // The directory does not exist until a query has state on disk.
      ...(await readdir(stateDir).catch(() => [])),
    ])

    const current = new Set([...catalog.queries.values()].map((query) => this.idOf(query)))
    for (const id of found) {
      const [, kind, number] = /^(query|transient)\.\w+\.(\d+)$/.exec(id.slice(prefix.length)) ?? []
      // A later epoch is that of a command which this server has not read yet.
      const hasEnded =
        kind === 'query'
          ? Number(number) < catalog.sequence && !current.has(id)
          : Number(number) < this.#world.clock.wallMs() - TRANSIENT_START_MS
      if (id.startsWith(prefix) && hasEnded && !this.#running.has(id)) await this.remove(id)
    }
  }
}
