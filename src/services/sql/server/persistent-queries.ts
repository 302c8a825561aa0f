/** Runs this server's share of every persistent query, and restarts one that fails. */

import type { Client } from '../../../client/index.ts'
import { type Backoff, backoffMs } from '../../../common/backoff.ts'
import { bestEffort, messageOf } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { StreamsEvent } from '../../../streams/runtime/events.ts'
import type { Streams } from '../../../streams/streams.ts'
import { type Drops, describeDrops } from '../../../streams/tasks/drops.ts'
import { droppedTopicOf } from '../../../streams/topics/dropped-records.ts'
import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import { skipFor } from '../execution/failures.ts'
import type { TopologyEnvironment } from '../execution/topology.ts'
import { isOrderedAggregate, stepsOf } from '../planner/plan.ts'
import type { Applications } from './applications.ts'
import { CatchUp } from './catch-up.ts'
import { DropWatch } from './drop-watch.ts'
import { ExpiryWatch } from './expiry-watch.ts'
import type { Peers } from './peers.ts'
import { ProcessingLog } from './processing-log.ts'
import { QueryHealth, type QueryProblem } from './query-health.ts'
import type { ResultWarning } from './result-warnings.ts'

export interface QueryServices extends Pick<TopologyEnvironment, 'functions' | 'schemas'> {
  readonly applications: Applications
  readonly client: Client
  readonly clock: Clock
  readonly log: Log
}

const RESTART_BACKOFF: Backoff = { initialMs: 1_000, maxMs: 60_000 }
const SLOW_START_MS = 20_000
const SLOW_START: QueryProblem = {
  kind: 'stalled',
  task: null,
  message: 'The query cannot start: it waits for the schema registry or the cluster',
}

const OVER_BUDGET = {
  kind: 'row-budget',
  message:
    'A row has exceeded its budget, so the result lacks values or rows. To allow more, SET ksql.query.row.budget, and repeat the statement with OR REPLACE.',
} as const

function warningOf(drops: Drops, id: string): ResultWarning {
  const { reason, count } = drops
  const hasError = reason === 'undecodable' || reason === 'unprocessable'
  const message = `In query ${id}, ${describeDrops(drops)}.${hasError ? ` EXPLAIN ${id} says why.` : ''}`
  return { kind: reason === 'undecodable' ? 'incomplete' : reason, count, message }
}

export class QueryRun {
  readonly query: PersistentQuery
  readonly environment: TopologyEnvironment
  readonly processingLog: ProcessingLog
  readonly health: QueryHealth
  streams: Streams | null = null
  /** Resolves after the first attempt to create `streams`. */
  readonly created: Promise<void>
  readonly #creation = Promise.withResolvers<void>()
  /** Why the query as a whole has stopped or has not started. Null once it runs. */
  #problem: QueryProblem | null = null
  #lagAtFailure = 0
  readonly #stop = new AbortController()
  readonly #done: Promise<void>
  readonly #catchUp: CatchUp
  readonly #drops: DropWatch
  readonly #droppedTopic: string
  readonly #client: Client
  readonly #expiry: ExpiryWatch | null
  readonly sourceTopics: readonly string[]
  /** The inputs that no query wrote when it started. */
  readonly unwrittenTopics: readonly string[]

  /** It starts after `previous`, which may hold the state directory. */
  constructor(query: PersistentQuery, services: QueryServices, previous: Promise<void> | undefined) {
    const { applications, client, functions, schemas, clock, log } = services
    const { root, sink } = query.plan
    const sourceTopics = stepsOf(root).flatMap((step) => (step.kind === 'source' ? step.source.topic : []))
    this.query = query
    this.sourceTopics = sourceTopics
    this.unwrittenTopics = sourceTopics.filter((topic) => applications.writersOf(topic) === null)
    this.processingLog = new ProcessingLog(query.id, clock, log)
    this.health = new QueryHealth(query.id, clock, log)
    this.#expiry =
      sink &&
      new ExpiryWatch(client, clock, sink.topic, (message) =>
        this.health.warn({ kind: 'output-expired', message }),
      )
    this.#drops = new DropWatch(client, clock, applications.idOf(query))
    this.#droppedTopic = droppedTopicOf(applications.idOf(query))
    this.#client = client
    this.#catchUp = new CatchUp({
      client,
      clock,
      applicationId: applications.idOf(query),
      sourceTopics,
      commitIntervalMs: () => applications.currentCommitIntervalMs(this.environment.config),
      holdsInput: stepsOf(root).some(isOrderedAggregate),
      signal: this.#stop.signal,
    })

    this.environment = {
      functions,
      schemas,
      config: applications.configOf(query),
      skipped: new Set(query.skipped),
      report: (message, kind) => {
        this.processingLog.report(message)
        if (kind === 'budget') this.health.warn(OVER_BUDGET)
        if (kind === 'misread' && !this.health.warningCounts.has(kind)) this.health.warn({ kind, message })
      },
      onWrite: (timestampMs) => this.#expiry?.onWrite(timestampMs),
    }
    this.#done = Promise.resolve(previous).then(() =>
      query.isPaused ? undefined : this.#supervise(services),
    )
    this.created = Promise.race([this.#creation.promise, this.#done])
  }

  get state(): 'RUNNING' | 'PAUSED' | 'ERROR' {
    if (this.query.isPaused) return 'PAUSED'
    return this.problems.length > 0 ? 'ERROR' : 'RUNNING'
  }

  get localProblems(): QueryProblem[] {
    if (this.#problem !== null) return [this.#problem]
    return (this.streams?.metrics().problems ?? []).map(({ error, ...problem }) => {
      const skip = skipFor(error, this.query.plan.root)
      return skip === undefined ? problem : { ...problem, skip }
    })
  }

  /** Those of another server have its URL. */
  get problems(): (QueryProblem & { readonly server?: string })[] {
    const elsewhere = [...this.health.elsewhere].flatMap(([server, problems]) =>
      problems.map((problem) => ({ ...problem, server })),
    )
    return [...this.localProblems, ...elsewhere]
  }

  /** Of this server's tasks. A query that has failed has none, and then it is the whole group's. */
  get lag(): number {
    return this.#problem === null ? (this.streams?.metrics().lag ?? 0) : this.#lagAtFailure
  }

  /** Whether it has processed the input of a moment ago. It may wait a few seconds for that. */
  async isCurrent(): Promise<boolean> {
    return this.state !== 'ERROR' && (await this.#catchUp.wait())
  }

  /** What a pull query should know of the table. The reasons are left to EXPLAIN, because they quote the query's input. */
  async fetchTableWarnings(upstream: readonly QueryRun[]): Promise<ResultWarning[]> {
    const { id } = this.query
    const warnings: ResultWarning[] = []
    // These come first, because their output is its input. The caller may have no right to know their names.
    const hasAllInput = !(await Promise.all(upstream.map((run) => run.isCurrent()))).includes(false)
    if (this.state !== 'RUNNING')
      warnings.push({
        kind: 'behind',
        count: 1,
        message: `The rows may be out of date: query ${id} does not advance. EXPLAIN ${id} says why.`,
      })
    else if (!(await this.#catchUp.wait()))
      warnings.push({
        kind: 'behind',
        count: 1,
        message: `The rows may be incomplete: query ${id} has not caught up with its input yet.`,
      })
    else if (!hasAllInput)
      warnings.push({
        kind: 'behind',
        count: 1,
        message: `The rows may be out of date: a query before ${id} has halted, or has not caught up. SHOW QUERIES has their states.`,
      })

    const count = this.health.warningCounts.get('misplaced-key')
    if (count !== undefined)
      warnings.push({
        kind: 'misplaced-key',
        count,
        message: `The join of query ${id} misses matches. EXPLAIN ${id} says why.`,
      })
    return [...warnings, ...(await this.#drops.fetch()).map((drops) => warningOf(drops, id))]
  }

  /** For EXPLAIN: this server's warnings, and what all servers have dropped. */
  async fetchWarnings(): Promise<QueryHealth['warnings']> {
    const all = await this.#drops.fetch()
    if (all.some(({ reason }) => reason === 'undecodable' || reason === 'unprocessable'))
      await this.processingLog.restore(this.#client, this.#droppedTopic)
    const dropped = all.map((drops) => ({
      timestamp: drops.wallMs,
      kind: 'records-dropped' as const,
      message: `${describeDrops(drops)}. See topic ${this.#droppedTopic}.`,
    }))
    return [...this.health.warnings, ...dropped]
  }

  async fetchDroppedCount(): Promise<number> {
    return (await this.#drops.fetch()).reduce((total, { count }) => total + count, 0)
  }

  stop(): Promise<void> {
    this.#expiry?.close()
    this.#stop.abort()
    return this.#done
  }

  #onEvent(event: StreamsEvent): void {
    // A task that cannot restore keeps the query from running, and its problem says more than an earlier failure.
    if (event.type === 'problem' || (event.type === 'state' && event.state === 'running'))
      this.#problem = null
    this.health.onEvent(event)
  }

  /** It may wait for the registry or the cluster, and no application can say so yet. */
  #create({ applications, clock }: QueryServices): Promise<Streams> {
    const { query, environment } = this
    const timer = clock.schedule(SLOW_START_MS, () => {
      this.#problem = SLOW_START
      this.health.onEvent({ type: 'problem', ...SLOW_START })
    })
    return applications
      .create(applications.idOf(query), query.plan, environment, (event) => this.#onEvent(event))
      .finally(() => timer.cancel())
  }

  async #supervise(services: QueryServices): Promise<void> {
    const { applications, clock, log } = services
    const { query } = this
    const { signal } = this.#stop
    const id = applications.idOf(query)
    for (let retries = 0; !signal.aborted; retries++) {
      const startMs = clock.monotonicMs()
      try {
        // `created` resolves only after the assignment, or after the error has been recorded.
        this.streams = await this.#create(services).finally(() => clock.endOfTurn(this.#creation.resolve))
        await applications.run(id, this.streams, signal)
      } catch (error) {
        const errorMessage = messageOf(error)
        this.#problem = { kind: 'halted', task: null, message: errorMessage }
        this.health.addError(errorMessage)
        void bestEffort(
          applications.fetchLag(id).then((lag) => {
            this.#lagAtFailure = lag
          }),
        )

        if (clock.monotonicMs() - startMs > RESTART_BACKOFF.maxMs) retries = 0
        const delayMs = backoffMs(RESTART_BACKOFF, retries)
        log.error(`Query ${query.id} failed, and restarts in ${delayMs} ms: ${errorMessage}`)
        await pause(clock, delayMs, signal)
      }
    }
  }
}

export class PersistentQueries {
  readonly runs = new Map<string, QueryRun>()
  readonly #services: QueryServices
  readonly #ending = new Set<Promise<void>>()
  #isClosed = false

  constructor(services: QueryServices) {
    this.#services = services
  }

  /** Starts, restarts and stops queries until they are those of the catalog. */
  follow(catalog: Catalog): void {
    const { queries } = catalog
    const { applications, log } = this.#services
    if (this.#isClosed) return
    applications.catalog = catalog

    for (const [id, run] of this.runs) {
      if (queries.get(id)?.epoch === run.query.epoch) continue
      this.runs.delete(id)
      const ended = run
        .stop()
        .then(() => applications.remove(applications.idOf(run.query)))
        .catch((error: unknown) => log.warn(`Cannot remove the state of query ${id}: ${messageOf(error)}`))
      this.#ending.add(ended)
      void ended.then(() => this.#ending.delete(ended))
    }
    for (const [id, query] of queries) {
      const old = this.runs.get(id)
      // A task decides when it starts which of its inputs a watermark covers.
      const hasNewWriter = old?.unwrittenTopics.some((topic) => applications.writersOf(topic) !== null)
      if (old?.query !== query || hasNewWriter)
        this.runs.set(id, new QueryRun(query, this.#services, old?.stop()))
    }
  }

  /** The queries whose results reach that of `run`. */
  upstreamOf(run: QueryRun): QueryRun[] {
    const reached = new Set([run])
    for (const { sourceTopics } of reached)
      for (const other of this.runs.values())
        if (sourceTopics.includes(other.query.plan.sink?.topic ?? '')) reached.add(other)
    return [...reached].slice(1)
  }

  /** For other servers, by query id. */
  get localProblems(): Record<string, QueryProblem[]> {
    return Object.fromEntries([...this.runs].map(([id, run]) => [id, run.localProblems]))
  }

  /** Fetches the problems of the tasks that other servers run, so that every server reports the same state. */
  async pollPeers(peers: Peers): Promise<void> {
    const urls = new Set([...this.runs.values()].flatMap(({ streams }) => streams?.endpoints ?? []))
    urls.delete(peers.url)
    const reports = await Promise.all(
      [...urls].map(async (url) => [url, await peers.fetchProblems(url)] as const),
    )
    for (const [id, { health }] of this.runs)
      health.elsewhere = new Map(reports.map(([url, problems]) => [url, problems[id] ?? []]))
  }

  /** Resolves when the queries that have been terminated no longer write. */
  async settled(): Promise<void> {
    await Promise.all(this.#ending)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all([...[...this.runs.values()].map((run) => run.stop()), this.settled()])
  }
}
