/** The queries' metrics. They are read from the queries at each scrape. */

import { Counter, Gauge, type Registry } from '@prometheus-io/client'
import type { PersistentQueries, QueryRun } from './persistent-queries.ts'
import type { QueryProblem } from './query-health.ts'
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
    const metric: Counter<'query'> | Gauge<'query'> = new (Kind as typeof Counter)({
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

  const countOf = ({ localProblems }: QueryRun, kind: QueryProblem['kind']): number =>
    localProblems.filter((problem) => problem.task !== null && problem.kind === kind).length
  perQuery(
    Gauge,
    'failed',
    '1 while the query has failed, or a task of it is halted or stalled.',
    ({ state }) => Number(state === 'ERROR'),
  )
  perQuery(Gauge, 'halted_tasks', 'Tasks on this server that a failure has stopped.', (run) =>
    countOf(run, 'halted'),
  )
  perQuery(Gauge, 'stalled_tasks', 'Tasks on this server that have work and do not advance.', (run) =>
    countOf(run, 'stalled'),
  )
  perQuery(Gauge, 'lag', 'Input offsets of this server that are not committed.', ({ lag }) => lag)
  perQuery(
    Counter,
    'lost_records_total',
    'Input offsets that were deleted before they were read.',
    ({ health }) => health.lostCount,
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

  const warnings: Counter<'query' | 'kind'> = new Counter({
    name: 'sluice_sql_query_warnings_total',
    help: 'Warnings that EXPLAIN shows, such as of lost input or an event time far in the future.',
    labelNames: ['query', 'kind'],
    registers: [registry],
    collect() {
      warnings.reset()
      for (const [query, { health }] of runs)
        for (const [kind, count] of health.warningCounts) warnings.inc({ query, kind }, count)
    },
  })

  const running: Gauge = new Gauge({
    name: 'sluice_sql_transient_queries',
    help: 'Running push queries and scans.',
    registers: [registry],
    collect: () => running.set(transient.running.size),
  })
}
