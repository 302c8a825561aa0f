/** Runs a pull query on a table's store, wherever its partitions are, or on a stream's topic. */

import type { Clock } from '../../../runtime/clock.ts'
import { nextTurn } from '../../../runtime/scheduling/waiting.ts'
import { StoreUnavailableError } from '../../../streams/errors.ts'
import { QUERY_ROWS_MAX } from '../../../streams/queries/raw-query.ts'
import type { StoreQuery } from '../../../streams/queries/store-query.ts'
import type { Row as StoredRow } from '../../../streams/state/codecs.ts'
import type { PersistentQuery } from '../catalog/catalog.ts'
import { SqlError } from '../errors.ts'
import { aggregateFunctions, type States } from '../execution/aggregation.ts'
import { type Key, keyOfRow } from '../execution/keys.ts'
import { baseOf, rowReader, rowsAfterBase } from '../execution/rows.ts'
import type { TopologyEnvironment } from '../execution/topology.ts'
import { schemaTypeOf } from '../formats/format.ts'
import { type StepOf, stepsOf } from '../planner/plan.ts'
import type { PullPlan } from '../planner/pull.ts'
import type { Row } from '../types/sql-types.ts'
import { compareValues } from '../types/values.ts'
import type { Engine } from './engine.ts'
import type { QueryRun } from './persistent-queries.ts'
import { type Batches, inSlices } from './results.ts'
import { scanTopic, sourceRows } from './topic-scan.ts'

const TIME_MS_MAX = 2 ** 52
type Store = StoreQuery<Key, unknown>
type Page = readonly StoredRow<Key, unknown>[]

/**
 * Looks a key up in the partition of its hash. A source's producer may have hashed differently, or written another schema id into
 * the key, so unless the query has partitioned the rows itself, a miss is checked in all partitions.
 */
async function lookUp<Found>(
  { holder }: PullPlan,
  read: (partition: 'all' | undefined) => Promise<readonly Found[]>,
): Promise<readonly Found[]> {
  const base = baseOf((holder as PersistentQuery).plan.root)
  if (base.kind === 'aggregate' && !base.keepsKey) return await read(undefined)
  const usesRegistry = stepsOf(base).some(
    (step) => step.kind === 'source' && schemaTypeOf(step.source.keyFormat) !== null,
  )
  const found = usesRegistry ? [] : await read(undefined)
  return found.length > 0 ? found : await read('all')
}

async function* windowPages(store: Store, plan: PullPlan): AsyncIterable<Page> {
  const { keys, windowStart, source } = plan
  const [fromMs, toMs] = [windowStart.from, windowStart.to].map((bound) =>
    bound === null ? undefined : Math.min(Math.max(0, Number(bound)), TIME_MS_MAX),
  )
  for (const key of keys?.map(keyOfRow) ?? [undefined]) {
    const read = (partition: 'all' | undefined) =>
      store.windows({ key, partition, fromMs, toMs, limit: QUERY_ROWS_MAX })
    const rows = await (key === undefined ? read('all') : lookUp(plan, read))
    if (rows.length === QUERY_ROWS_MAX)
      throw new SqlError(
        `The query reads ${QUERY_ROWS_MAX} or more windows of ${source.name}. Give a key, or narrower bounds on WINDOWSTART.`,
      )
    yield rows as Page
  }
}

async function* keyPages(store: Store, plan: PullPlan, clock: Clock): AsyncIterable<Page> {
  const { keys, keyBounds } = plan
  for (const key of keys?.map(keyOfRow) ?? [])
    yield await lookUp(plan, async (partition) => {
      const row = await store.getTimestamped(key, { partition })
      return row === null ? [] : [{ key, ...row }]
    })
  if (keys !== null) return

  for await (const page of store.scan({ from: keyBounds.from ?? undefined, to: keyBounds.to ?? undefined })) {
    yield page
    // Other requests run between the pages.
    await nextTurn(clock)
  }
}

type StoredReader = (stored: StoredRow<Key, unknown>) => Row[]
type ValueReader = (stored: StoredRow<Key, unknown>, onFailure: () => void) => Row[]

/** Compiling the holder's steps for each pull query would cost more than its lookup. */
const readers = new WeakMap<QueryRun, ValueReader>()

/** The table's value columns, from what the store of its query holds. */
function valueReader({ query: { plan }, environment: own }: QueryRun): ValueReader {
  let onFailure = (): void => {}
  const environment = { ...own, skipped: undefined, report: () => onFailure() }
  const base = baseOf(plan.root)
  const rowOf =
    base.kind === 'aggregate' ? aggregateFunctions(base, environment).rowOf : (row: unknown) => row as Row
  const resultsOf = rowsAfterBase(plan.root, environment)
  return ({ key, value }, report) => {
    onFailure = report
    return resultsOf(rowOf(value as States, key))
  }
}

async function* tableRows(
  plan: PullPlan,
  run: QueryRun,
  { report }: TopologyEnvironment,
  clock: Clock,
  signal: AbortSignal,
): AsyncIterable<Row[]> {
  const { streams, query } = run
  if (streams === null)
    throw new StoreUnavailableError(
      `Query ${query.id}, which holds table ${plan.source.name}, is ${query.isPaused ? 'paused' : 'not running'}`,
    )
  if (streams.state === 'stopped' && run.state === 'ERROR')
    throw new StoreUnavailableError(
      `Query ${query.id}, which holds table ${plan.source.name}, has failed: ${run.health.errors.at(-1)?.errorMessage}`,
    )

  if (!readers.has(run)) readers.set(run, valueReader(run))
  // The reason is left to EXPLAIN, because it quotes the query's input.
  const onFailure = (): void =>
    report(`A value of table ${plan.source.name} is null. EXPLAIN ${query.id} says why.`)
  const readValues = readers.get(run) as ValueReader
  const valuesOf: StoredReader = (stored) => readValues(stored, onFailure)
  const read = rowReader(plan.source, baseOf(plan.step).columns)
  // The store of a CREATE SOURCE TABLE has whole rows already.
  const rowsOf: StoredReader =
    query.plan.sink === null
      ? valuesOf
      : (stored) => valuesOf(stored).map((value) => read({ ...stored, value, headers: [] }, null))

  const store = streams.query<Key>(baseOf(query.plan.root).name)
  for await (const page of plan.source.window === null
    ? keyPages(store, plan, clock)
    : windowPages(store, plan)) {
    if (signal.aborted) return
    yield page.flatMap(rowsOf)
  }
}

async function* streamRows(
  { client, world }: Pick<Engine, 'client' | 'world'>,
  plan: PullPlan,
  environment: TopologyEnvironment,
  signal: AbortSignal,
): AsyncIterable<Row[]> {
  const records = await scanTopic(client, plan.source.topic, {
    from: 'earliest',
    ends: true,
    signal,
    report: (message) => environment.report(message, 'input'),
  })
  for await (const rows of sourceRows(
    records,
    baseOf(plan.step) as StepOf<'source'>,
    environment,
    world.clock,
  ))
    yield rows.map(([, row]) => row).filter((row) => row !== null)
}

/** Keeps at most twice the limit in memory. Nulls are last. */
async function sorted(pages: AsyncIterable<Row[]>, { columns, descending, limit }: PullPlan): Promise<Row[]> {
  const compare = (a: Row, b: Row): number =>
    descending.reduce((order, isDescending, index) => {
      if (order !== 0) return order
      const x = a[columns.length + index] ?? null
      const y = b[columns.length + index] ?? null
      if (x === null || y === null) return Number(x === null) - Number(y === null)
      return compareValues(x, y) * (isDescending ? -1 : 1)
    }, 0)

  let best: Row[] = []
  for await (const rows of pages) {
    best = best.concat(rows)
    if (best.length > 2 * (limit ?? 0)) best = best.sort(compare).slice(0, limit ?? 0)
  }
  return best.sort(compare).map((row) => row.slice(0, columns.length))
}

export async function* pull(
  { client, world }: Pick<Engine, 'client' | 'world'>,
  plan: PullPlan,
  run: QueryRun | null,
  environment: TopologyEnvironment,
  signal: AbortSignal,
): Batches {
  const pages = inSlices(
    run === null
      ? streamRows({ client, world }, plan, environment, signal)
      : tableRows(plan, run, environment, world.clock, signal),
    rowsAfterBase(plan.step, environment),
    world.clock,
    signal,
  )
  for await (const rows of plan.descending.length === 0 ? pages : [await sorted(pages, plan)])
    yield rows.map((values) => ({ values }))
}
