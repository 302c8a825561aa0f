/** Runs this server's share of every persistent query, and restarts one that fails. */

import { type Backoff, backoffMs } from '../../../common/backoff.ts'
import { messageOf } from '../../../common/errors.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { pause } from '../../../runtime/waiting.ts'
import type { Streams } from '../../../streams/streams.ts'
import type { Catalog, PersistentQuery } from '../catalog/catalog.ts'
import type { TopologyEnvironment } from '../execution/topology.ts'
import type { Applications } from './applications.ts'
import { ProcessingLog } from './processing-log.ts'

export interface QueryServices extends Pick<TopologyEnvironment, 'functions' | 'schemas'> {
  readonly applications: Applications
  readonly clock: Clock
  readonly log: Log
}

const RESTART_BACKOFF: Backoff = { initialMs: 1_000, maxMs: 60_000 }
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
  constructor(query: PersistentQuery, services: QueryServices, previous: Promise<void> | undefined) {
    const { functions, schemas, clock, log } = services
    this.query = query
    this.processingLog = new ProcessingLog(query.id, clock, log)
    this.environment = {
      functions,
      schemas,
      config: new Map(Object.entries(query.properties)),
      report: this.processingLog.report,
    }
    this.#done = Promise.resolve(previous).then(() =>
      query.isPaused ? undefined : this.#supervise(services),
    )
    this.created = Promise.race([this.#creation.promise, this.#done])
  }

  get state(): 'RUNNING' | 'PAUSED' | 'ERROR' {
    if (this.query.isPaused) return 'PAUSED'
    return this.#hasFailed && this.streams?.state !== 'running' ? 'ERROR' : 'RUNNING'
  }

  stop(): Promise<void> {
    this.#stop.abort()
    return this.#done
  }

  async #supervise({ applications, clock, log }: QueryServices): Promise<void> {
    const { query } = this
    const { signal } = this.#stop
    const id = applications.idOf(query)
    for (let retries = 0; !signal.aborted; retries++) {
      const startMs = clock.monotonicMs()
      try {
        // `created` resolves only after the assignment, or after the error has been recorded.
        this.streams = await applications
          .create(id, query.plan, this.environment)
          .finally(() => clock.endOfTurn(this.#creation.resolve))
        await applications.run(id, this.streams, signal)
      } catch (error) {
        const errorMessage = messageOf(error)
        this.#hasFailed = true
        if (this.errors.push({ timestamp: clock.wallMs(), errorMessage, type: 'UNKNOWN' }) > ERRORS_KEPT)
          this.errors.shift()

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
  follow({ queries }: Catalog): void {
    const { applications, log } = this.#services
    if (this.#isClosed) return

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
      if (old?.query !== query) this.runs.set(id, new QueryRun(query, this.#services, old?.stop()))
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
