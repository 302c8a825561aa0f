/** Runs this server's share of every persistent query, and restarts one that fails. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Log } from '../../../runtime/log.ts'
import type { Streams } from '../../../streams/streams.ts'
import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import type { TopologyEnvironment } from '../execution/topology.ts'
import type { Applications } from './applications.ts'
import { ProcessingLog } from './processing-log.ts'

export type Shared = Pick<TopologyEnvironment, 'functions' | 'schemas'>

const RESTART_MS_MIN = 1_000
const RESTART_MS_MAX = 60_000
const ERRORS_KEPT = 10

export class QueryRun {
  readonly query: PersistentQuery
  readonly environment: TopologyEnvironment
  readonly processingLog: ProcessingLog
  readonly errors: { readonly timestamp: number; readonly errorMessage: string; readonly type: 'UNKNOWN' }[] =
    []
  streams: Streams | null = null
  /** Resolves after the first attempt to create `streams`. */
  readonly created: Promise<void>
  readonly #creation = Promise.withResolvers<void>()
  #hasFailed = false
  readonly #stop = new AbortController()
  readonly #done: Promise<void>

  /** It starts after `previous`, which may hold the state directory. */
  constructor(
    query: PersistentQuery,
    applications: Applications,
    shared: Shared,
    log: Log,
    previous: Promise<void> | undefined,
  ) {
    this.query = query
    this.processingLog = new ProcessingLog(query.id, log)
    this.environment = {
      ...shared,
      config: new Map(Object.entries(query.properties)),
      report: this.processingLog.report,
    }
    this.#done = Promise.resolve(previous).then(() =>
      query.isPaused ? undefined : this.#supervise(applications, log),
    )
    this.created = Promise.race([this.#creation.promise, this.#done])
  }

  get state(): 'RUNNING' | 'PAUSED' | 'ERROR' {
    return this.query.isPaused
      ? 'PAUSED'
      : this.#hasFailed && this.streams?.state !== 'running'
        ? 'ERROR'
        : 'RUNNING'
  }

  stop(): Promise<void> {
    this.#stop.abort()
    return this.#done
  }

  async #supervise(applications: Applications, log: Log): Promise<void> {
    const { query } = this
    const { signal } = this.#stop
    const id = applications.idOf(query)
    for (let delayMs = RESTART_MS_MIN; !signal.aborted; delayMs = Math.min(2 * delayMs, RESTART_MS_MAX)) {
      const startMs = Date.now()
      try {
        this.streams = await applications
          .create(id, query.plan, this.environment)
          .finally(() => setImmediate(this.#creation.resolve))
        await applications.run(id, this.streams, signal)
      } catch (error) {
        if (Date.now() - startMs > RESTART_MS_MAX) delayMs = RESTART_MS_MIN
        const errorMessage = (error as Error).message
        this.#hasFailed = true
        if (this.errors.push({ timestamp: Date.now(), errorMessage, type: 'UNKNOWN' }) > ERRORS_KEPT)
          this.errors.shift()
        log.error(`Query ${query.id} failed, and restarts in ${delayMs} ms: ${errorMessage}`)
        await sleep(delayMs, null, { signal }).catch(() => {})
      }
    }
  }
}

export class PersistentQueries {
  readonly runs = new Map<string, QueryRun>()
  readonly #applications: Applications
  readonly #shared: Shared
  readonly #log: Log
  readonly #ending = new Set<Promise<void>>()
  #isClosed = false

  constructor(applications: Applications, shared: Shared, log: Log) {
    this.#applications = applications
    this.#shared = shared
    this.#log = log
  }

  /** Starts, restarts and stops queries until they are those of the catalog. */
  follow({ queries }: Catalog): void {
    if (this.#isClosed) return
    for (const [id, run] of this.runs) {
      if (queries.get(id)?.epoch === run.query.epoch) continue
      this.runs.delete(id)
      const ended = run
        .stop()
        .then(() => this.#applications.remove(this.#applications.idOf(run.query)))
        .catch((error: Error) => this.#log.warn(`Cannot remove the state of query ${id}: ${error.message}`))
      this.#ending.add(ended)
      void ended.then(() => this.#ending.delete(ended))
    }
    for (const [id, query] of queries) {
      const old = this.runs.get(id)
      if (old?.query !== query)
        this.runs.set(id, new QueryRun(query, this.#applications, this.#shared, this.#log, old?.stop()))
    }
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
