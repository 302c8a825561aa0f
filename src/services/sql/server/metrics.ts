/** The queries' metrics. They are read from the queries at each scrape. */
import { Counter, Gauge, type Registry } from 'prom-client'
import type { PersistentQueries, QueryRun } from './persistent-queries.ts'
import type { TransientQueries } from './transient-queries.ts'

export function addMetrics(
  registry: Registry,
  { runs }: PersistentQueries,
  transient: TransientQueries,
): void {
  const perQuery = (
    Kind: typeof Counter | typeof Gauge,
    name: string,
    help: string,
    read: (run: QueryRun) => number,
  ): void => {
    const metric: Counter | Gauge = new (Kind as typeof Counter)({
      name: `sluice_sql_query_${name}`,
      help,
      labelNames: ['query'],
      registers: [registry],
      collect() {
        metric.reset()
        for (const [query, run] of runs) metric.inc({ query }, read(run))
      },
    })
  }

  perQuery(Gauge, 'failed', '1 while the query waits for a restart after an error.', ({ state }) =>
    Number(state === 'ERROR'),
  )
  perQuery(
    Gauge,
    'lag',
    'Input records that wait on this server.',
    ({ streams }) =>
      streams
        ?.metrics()
        .tasks.reduce((sum, { role, lag }) => sum + (role === 'running' ? (lag ?? 0) : 0), 0) ?? 0,
  )
  perQuery(
    Counter,
    'records_total',
    'Input records processed on this server.',
    ({ streams }) => streams?.metrics().processed ?? 0,
  )
  perQuery(
    Counter,
    'late_records_total',
    'Records dropped because their window had closed.',
    ({ streams }) => streams?.metrics().dropped.late ?? 0,
  )
  perQuery(
    Counter,
    'processing_errors_total',
    'Records that could not be read, and expressions that failed.',
    ({ processingLog }) => processingLog.count,
  )

  const running: Gauge = new Gauge({
    name: 'sluice_sql_transient_queries',
    help: 'Running push queries and scans.',
    registers: [registry],
    collect: () => running.set(transient.running.size),
  })
}
