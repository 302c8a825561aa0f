/** Starts push queries, pull queries and PRINT, and keeps track of those that run. */

import { reportedElsewhere } from '../../../common/errors.ts'
import { blameOf } from '../../../common/failures.ts'
import type { Log } from '../../../runtime/log.ts'
import { repeat } from '../../../runtime/scheduling/waiting.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { StoreUnavailableError } from '../../../streams/errors.ts'
import type { HttpCaller } from '../../common/http/caller.ts'
import { HttpError, toHttpError } from '../../common/http/errors.ts'
import type { Rights } from '../../common/security/rights.ts'
import { Shares } from '../../common/security/shares.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Config } from '../catalog/config.ts'
import { SqlError } from '../errors.ts'
import { baseOf } from '../execution/rows.ts'
import type { TopologyEnvironment } from '../execution/topology.ts'
import { plannerInput } from '../planner/commands.ts'
import { startOf } from '../planner/plan.ts'
import { planPull } from '../planner/pull.ts'
import { planSelect, sourceNamesOf } from '../planner/select.ts'
import type { Query, StatementOf } from '../syntax/ast.ts'
import { STRING } from '../types/sql-types.ts'
import { authorizeReading, redactorOf } from './authorization.ts'
import type { Engine } from './engine.ts'
import { print } from './print.ts'
import { ProcessingLog } from './processing-log.ts'
import { pull } from './pull-query.ts'
import { isStateless, keyColumnsOf, pushFromApplication, pushFromTopic } from './push-query.ts'
import { ResultWarnings } from './result-warnings.ts'
import { limited, type QueryResult } from './results.ts'

export type TransientStatement = StatementOf<'query' | 'print'>

interface Request {
  readonly text: string
  readonly config: Config
  readonly caller: HttpCaller
  /** The route aborts it when its response has ended, however it ends. */
  readonly stop: AbortController
}

interface Running extends Request {
  readonly reads: readonly string[]
  authorize(): Promise<void>
}

/** A query runs for at most this long after its caller has lost the right. */
const REAUTHORIZE_MS = 10_000

export class TransientQueries {
  /** Without the lookups by key, which end at once. */
  readonly running = new Map<string, Running>()
  readonly #engine: Engine
  readonly #registry: RegistryClient | null
  readonly #processingLog: ProcessingLog
  readonly #slots: Shares
  readonly #cleanups = new Set<Promise<unknown>>()

  constructor(engine: Engine, registry: RegistryClient | null, log: Log) {
    this.#engine = engine
    this.#registry = registry
    this.#slots = new Shares(engine.config.transientQueriesMax)
    this.#processingLog = new ProcessingLog('of a client', engine.world.clock, log)
  }

  async start(statement: TransientStatement, request: Request): Promise<QueryResult> {
    const { config, caller, stop } = request
    const reads = statement.kind === 'print' ? [] : sourceNamesOf(statement.query)
    // Another server may just have created it.
    if (reads.some((name) => !this.#engine.catalog.sources.has(name))) await this.#engine.commands.catchUp()

    // The query is planned on the catalog that was authorized, in which a name cannot change its topic.
    const { catalog } = this.#engine
    const authorize = (): Promise<void> =>
      statement.kind === 'print'
        ? caller.rights.requireOnTopics('READ', [statement.topic], 'print it')
        : authorizeReading(statement.query, catalog, caller.rights)
    await authorize()

    const register = (prefix: string): string =>
      this.#register(this.#newId(prefix), { ...request, reads, authorize })
    const result =
      statement.kind === 'print'
        ? await this.#print(statement, register, stop.signal)
        : await this.#select(statement.query, catalog, config, caller.rights, register, stop.signal)
    return { ...result, batches: limited(result.batches, result.limit) }
  }

  /** The caller's own queries, or all for a caller with ALTER on the cluster. */
  async visibleTo({ identity, rights }: HttpCaller): Promise<Map<string, Running>> {
    const seesAll = await rights.hasOnCluster('ALTER')
    return new Map([...this.running].filter(([, { caller }]) => seesAll || caller.identity === identity))
  }

  /** Returns whether it ran on this server. */
  async terminate(id: string, caller: HttpCaller): Promise<boolean> {
    const running = (await this.visibleTo(caller)).get(id.toUpperCase())
    running?.stop.abort()
    return running !== undefined
  }

  async close(): Promise<void> {
    for (const { stop } of this.running.values()) stop.abort()
    await Promise.all(this.#cleanups)
  }

  #newId(prefix: string): string {
    return `${prefix}_${this.#engine.world.random.bytes(8).readBigUInt64BE()}`
  }

  #register(id: string, running: Running): string {
    const { config, world } = this.#engine
    const { caller, stop, authorize } = running
    stop.signal.throwIfAborted()
    const release = this.#slots.take(caller.identity)
    if (release === null)
      throw new HttpError(
        40_003,
        this.running.size < config.transientQueriesMax
          ? 'You run your share of the push queries and scans that ksql.max.concurrent.push.queries allows.'
          : `This server runs ${this.running.size} push queries and scans already, which is ksql.max.concurrent.push.queries.`,
      )

    // If the cluster cannot say, the query cannot read either.
    const endIfRefused = (error: unknown): void => {
      if (blameOf(error) !== 'transient') stop.abort(toHttpError(error) ?? undefined)
    }
    const timer = repeat(world.clock, REAUTHORIZE_MS, () => void authorize().catch(endIfRefused))
    this.running.set(id, running)
    stop.signal.addEventListener('abort', () => {
      timer.cancel()
      release()
      this.running.delete(id)
    })
    return id
  }

  async #print(
    statement: StatementOf<'print'>,
    register: (prefix: string) => string,
    signal: AbortSignal,
  ): Promise<QueryResult> {
    const { topic, limit } = statement
    // The command topic holds the servers' secret.
    if (topic.startsWith('_sluice-sql-') || (await this.#engine.topics.describe(topic)) === null)
      throw new SqlError(
        `There is no topic ${JSON.stringify(topic)} to print. Topic names are case-sensitive.`,
      )
    const id = register('PRINT')
    return {
      id,
      kind: 'print',
      limit,
      columns: [{ name: 'RECORD', type: STRING }],
      batches: await print(
        this.#engine.client,
        statement,
        this.#registry,
        signal,
        this.#processingLog.report,
      ),
    }
  }

  async #select(
    query: Query,
    catalog: Catalog,
    config: Config,
    rights: Rights,
    register: (prefix: string) => string,
    signal: AbortSignal,
  ): Promise<QueryResult> {
    const { functions, schemas, topics, applications, queries } = this.#engine
    const warnings = new ResultWarnings()
    const environment: TopologyEnvironment = {
      functions,
      schemas,
      config,
      report: (message, kind) => {
        this.#processingLog.report(message)
        warnings.report(message, kind)
      },
      onDrop: (drop) => warnings.drops.add(drop),
    }
    const redactWarnings = async (): Promise<void> => {
      const redact = await redactorOf(catalog, rights)
      warnings.redact = (message) => redact(message, sourceNamesOf(query))
    }
    const { limit } = query
    if (query.emit === null) {
      const plan = planPull(query, { catalog, functions, config, partitionCounts: new Map() })
      const run = plan.holder && queries.runs.get(plan.holder.id)
      if (run === undefined)
        throw new StoreUnavailableError(`The query that holds table ${plan.source.name} has not started`)
      await run?.created
      for (const warning of (await run?.fetchTableWarnings(queries.upstreamOf(run))) ?? [])
        warnings.add(warning)
      // Most lookups have no warning, and are spared the requests.
      if (warnings.all.length > 0) await redactWarnings()
      const id = plan.keys === null ? register('QUERY') : this.#newId('QUERY')
      return {
        id,
        kind: run === null ? 'stream-pull' : 'table-pull',
        limit,
        columns: plan.columns,
        batches: pull(this.#engine, plan, run, environment, signal),
        warnings,
      }
    }

    const selection = planSelect(
      query,
      true,
      await plannerInput(query, { catalog, functions, config, topics }),
    )
    await redactWarnings()
    // ksqlDB calls a push query scalable if it follows new records without an application of its own.
    const id = register(
      isStateless(selection) && startOf(baseOf(selection.step), config) === 'latest'
        ? 'SCALABLE_PUSH_QUERY'
        : 'TRANSIENT',
    )

    const batches = await (isStateless(selection)
      ? pushFromTopic(this.#engine, selection, environment, signal)
      : pushFromApplication(applications, selection, environment, signal, (cleanup) => this.#track(cleanup)))
    return {
      id,
      kind: 'push',
      limit,
      columns: selection.step.columns,
      keyColumns: keyColumnsOf(selection),
      batches,
      warnings,
    }
  }

  /** What a failed cleanup leaves is swept later. */
  #track(cleanup: Promise<void>): void {
    const settled: Promise<unknown> = reportedElsewhere(cleanup).then(() => this.#cleanups.delete(settled))
    this.#cleanups.add(settled)
  }
}
