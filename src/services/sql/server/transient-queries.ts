/** Starts push queries, pull queries and PRINT, and keeps track of those that run. */
import { reportedElsewhere } from '../../../common/errors.ts'
import type { Log } from '../../../runtime/log.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { StoreUnavailableError } from '../../../streams/errors.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Config } from '../catalog/declared-source.ts'
import { SqlError } from '../errors.ts'
import { baseOf } from '../execution/rows.ts'
import type { TopologyEnvironment } from '../execution/topology.ts'
import { plannerInput } from '../planner/commands.ts'
import { planPull } from '../planner/pull.ts'
import { planSelect, sourceNamesOf } from '../planner/select.ts'
import type { Query, StatementOf } from '../syntax/ast.ts'
import { STRING } from '../types/sql-types.ts'
import { startOf } from './applications.ts'
import type { Engine } from './engine.ts'
import { print } from './print.ts'
import { ProcessingLog } from './processing-log.ts'
import { pull } from './pull-query.ts'
import { isStateless, keyColumnsOf, pushFromApplication, pushFromTopic } from './push-query.ts'
import { limited, type QueryResult } from './results.ts'

export type TransientStatement = StatementOf<'query' | 'print'>

interface Running {
  readonly text: string
  readonly reads: readonly string[]
  readonly stop: AbortController
}

export class TransientQueries {
  /** Without the lookups by key, which end at once. */
  readonly running = new Map<string, Running>()
  readonly #engine: Engine
  readonly #registry: RegistryClient | null
  readonly #processingLog: ProcessingLog
  readonly #cleanups = new Set<Promise<unknown>>()

  constructor(engine: Engine, registry: RegistryClient | null, log: Log) {
    this.#engine = engine
    this.#registry = registry
    this.#processingLog = new ProcessingLog('of a client', engine.world.clock, log)
  }

  /** The caller aborts `stop` when its response has ended, however it ends. */
  async start(
    statement: TransientStatement,
    text: string,
    config: Config,
    stop: AbortController,
  ): Promise<QueryResult> {
    const reads = statement.kind === 'print' ? [] : sourceNamesOf(statement.query)
    // Another server may just have created it.
    if (reads.some((name) => !this.#engine.catalog.sources.has(name))) await this.#engine.commands.catchUp()
    const register = (prefix: string): string => this.#register(this.#newId(prefix), { text, reads, stop })
    const result =
      statement.kind === 'print'
        ? await this.#print(statement, register, stop.signal)
        : await this.#select(statement.query, config, register, stop.signal)
    return { ...result, batches: limited(result.batches, result.limit) }
  }

  /** Returns whether it ran on this server. */
  terminate(id: string): boolean {
    const running = this.running.get(id.toUpperCase())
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
    const { transientQueriesMax } = this.#engine.config
    if (this.running.size >= transientQueriesMax)
      throw new HttpError(
        40_003,
        `This server runs ${transientQueriesMax} push queries and scans already, which is ksql.max.concurrent.push.queries.`,
      )
    running.stop.signal.throwIfAborted()
    this.running.set(id, running)
    running.stop.signal.addEventListener('abort', () => this.running.delete(id))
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
    config: Config,
    register: (prefix: string) => string,
    signal: AbortSignal,
  ): Promise<QueryResult> {
    const { client, catalog, functions, schemas, topics, applications, queries } = this.#engine
    const environment: TopologyEnvironment = {
      functions,
      schemas,
      config,
      report: this.#processingLog.report,
    }
    const { limit } = query
    if (query.emit === null) {
      const plan = planPull(query, { catalog, functions, config, partitionCounts: new Map() })
      const run = plan.holder && queries.runs.get(plan.holder.id)
      if (run === undefined)
        throw new StoreUnavailableError(`The query that holds table ${plan.source.name} has not started`)
      await run?.created
      const id = plan.keys === null ? register('QUERY') : this.#newId('QUERY')
      return {
        id,
        kind: run === null ? 'stream-pull' : 'table-pull',
        limit,
        columns: plan.columns,
        batches: pull(this.#engine, plan, run, environment, signal),
      }
    }

    const selection = planSelect(
      query,
      true,
      await plannerInput(query, { catalog, functions, config, topics }),
    )
    // ksqlDB calls a push query scalable if it follows new records without an application of its own.
    const id = register(
      isStateless(selection) && startOf(baseOf(selection.step), config) === 'latest'
        ? 'SCALABLE_PUSH_QUERY'
        : 'TRANSIENT',
    )

    const batches = await (isStateless(selection)
      ? pushFromTopic(client, selection, environment, signal)
      : pushFromApplication(applications, selection, environment, signal, (cleanup) => this.#track(cleanup)))
    return {
      id,
      kind: 'push',
      limit,
      columns: selection.step.columns,
      keyColumns: keyColumnsOf(selection),
      batches,
    }
  }

  /** What a failed cleanup leaves is swept later. */
  #track(cleanup: Promise<void>): void {
    const settled: Promise<unknown> = reportedElsewhere(cleanup).then(() => this.#cleanups.delete(settled))
    this.#cleanups.add(settled)
  }
}
