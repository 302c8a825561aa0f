/**
 * Generates queries, each in Sluice's SQL and in DuckDB's. Both have the same value columns. With `closes`, the results of the records that
 * only close windows are left out. `where` is a filter on the orders, and `cut` is the query as two statements.
 */
import { DISORDER_MS, END_MS, FAST_ID, MINUTE_MS } from './inputs.ts'

const minutes = (ms: number) => `${ms / MINUTE_MS} MINUTES`
const struct = (id: string) => `STRUCT(id := ${id})`
const OPEN = `ts < ${END_MS}`
/** Half of them leave most windows and partitions without a record. */
const condition = (random) => `amount > ${random.pick([random.below(30), 80 + random.below(15)])}`

function filter(random) {
  const where = `amount > ${random.below(90)} AND shop <> ${random.below(4)}`
  return {
    where,
    sluice: `STREAM AS SELECT k, n, amount * 2 AS twice FROM orders WHERE ${where}`,
    duckDb: `SELECT n, amount * 2 FROM orders WHERE ${where}`,
  }
}

const AGGREGATES = 'COUNT(*) AS c, SUM(amount) AS total, MAX(n) AS highest'

function aggregate(random) {
  const key = random.pick(['shop', 'buyer'])
  const rest = `${AGGREGATES} FROM orders WHERE amount > ${random.below(60)} GROUP BY ${key}`
  return {
    sluice: `TABLE AS SELECT ${key}, AS_VALUE(${key}) AS g, ${rest}`,
    duckDb: `SELECT ${key}, ${rest}`,
  }
}

/** `windowsOf` returns DuckDB's rows, each with the start `ws` of one of its windows. */
function windowed(
  random,
  { isOrdered },
  window: string,
  windowsOf: (rows: string, column: string) => string,
) {
  const column = random.pick(['id', 'shop', 'shop', 'buyer'])
  const key = column === 'id' ? 'k' : column
  const graceMs = isOrdered ? random.pick([0, MINUTE_MS]) : 2 * DISORDER_MS
  const where = condition(random)
  return {
    closes: true,
    where,
    sluice: `TABLE AS SELECT ${key}, WINDOWSTART AS ws, ${AGGREGATES} FROM orders
      WINDOW ${window}, GRACE PERIOD ${minutes(graceMs)}) WHERE ${where} GROUP BY ${key}
      EMIT ${random.pick(['CHANGES', 'FINAL'])}`,
    duckDb: `SELECT ws, ${AGGREGATES} FROM (${windowsOf(`(FROM orders WHERE ${where} AND ${OPEN})`, column)})
      GROUP BY ${column}, ws`,
  }
}

function tumbling(random, input) {
  const sizeMs = random.pick([2, 5, 20]) * MINUTE_MS
  return windowed(
    random,
    input,
    `TUMBLING (SIZE ${minutes(sizeMs)}`,
    (rows) => `SELECT *, ts - ts % ${sizeMs} AS ws FROM ${rows}`,
  )
}

function hopping(random, input) {
  const advanceMs = random.pick([2, 5]) * MINUTE_MS
  const overlap = random.pick([2, 3])
  return windowed(
    random,
    input,
    `HOPPING (SIZE ${minutes(overlap * advanceMs)}, ADVANCE BY ${minutes(advanceMs)}`,
    (rows) =>
      `SELECT *, ts - ts % ${advanceMs} - i * ${advanceMs} AS ws FROM ${rows}, range(${overlap}) AS t(i)`,
  )
}

function session(random, input) {
  const gapMs = random.pick([1, 3, 8]) * MINUTE_MS
  return windowed(random, input, `SESSION (${minutes(gapMs)}`, (rows, column) => {
    const order = `OVER (PARTITION BY ${column} ORDER BY ts)`
    const starts = `SELECT *, coalesce(ts - lag(ts) ${order} > ${gapMs}, true) AS starts FROM ${rows}`
    return `SELECT *, max(ts) FILTER (starts) ${order} AS ws FROM (${starts})`
  })
}

function streamJoin(random) {
  const withinMs = random.pick([1, 4]) * MINUTE_MS
  const column = random.pick(['buyer', 'buyer', 'shop', 'id'])
  const key = column === 'id' ? 'k' : column
  // Two topics of one partition are joined in place, and a batch of one may arrive before that of the other.
  const [kind, graceMs] =
    column === 'id' ? ['INNER', 60 * MINUTE_MS] : [random.pick(['INNER', 'LEFT', 'RIGHT', 'FULL OUTER']), 0]
  return {
    closes: true,
    sluice: `STREAM AS SELECT ${kind === 'FULL OUTER' ? 'ROWKEY' : `o.${key}`}, o.n AS a, p.n AS b FROM orders o ${kind} JOIN payments p
      WITHIN ${minutes(withinMs)} GRACE PERIOD ${minutes(graceMs)} ON o.${key} = p.${key}`,
    duckDb: `SELECT o.n, p.n FROM (FROM orders WHERE ${OPEN}) o ${kind} JOIN (FROM payments WHERE ${OPEN}) p
      ON o.${column} = p.${column} AND abs(o.ts - p.ts) <= ${withinMs}`,
  }
}

/** A stream joins the row of its own time: an account by its key, or a customer by another column. */
function lookup(random) {
  const [table, key, column] = random.pick([
    ['accounts', 'o.k', 'id'],
    ['customers', struct('o.buyer'), 'buyer'],
  ])
  return {
    sluice: `${table} t ON ${key} = t.k`,
    duckDb: `orders o ASOF LEFT JOIN ${table} t ON o.${column} = t.id AND o.ts >= t.ts`,
  }
}

function tableJoin(random) {
  const { sluice, duckDb } = lookup(random)
  const kind = random.pick(['INNER', 'LEFT'])
  return {
    sluice: `STREAM AS SELECT t.k, o.n AS a, t.n AS b FROM orders o ${kind} JOIN ${sluice}`,
    duckDb: `SELECT o.n, t.n FROM ${duckDb} ${kind === 'INNER' ? 'WHERE t.n IS NOT NULL' : ''}`,
  }
}

function tableJoinInWindows(random) {
  const { sluice, duckDb } = lookup(random)
  const sizeMs = 10 * MINUTE_MS
  const where = condition(random)
  const window = `WINDOW TUMBLING (SIZE ${minutes(sizeMs)}, GRACE PERIOD 0 SECONDS)`
  const emit = `EMIT ${random.pick(['CHANGES', 'FINAL'])}`
  return {
    sluice: `TABLE AS SELECT t.region, WINDOWSTART AS ws, COUNT(*) AS c, SUM(o.n) AS total FROM orders o JOIN ${sluice}
      ${window} WHERE ${where} GROUP BY t.region ${emit}`,
    cut: [
      `STREAM AS SELECT t.k, t.region AS region, o.n AS n FROM orders o JOIN ${sluice} WHERE ${where}`,
      `TABLE AS SELECT region, WINDOWSTART AS ws, COUNT(*) AS c, SUM(n) AS total FROM joined ${window} GROUP BY region ${emit}`,
    ],
    duckDb: `SELECT o.ts - o.ts % ${sizeMs} AS ws, COUNT(*), SUM(o.n) FROM ${duckDb}
      WHERE t.n IS NOT NULL AND ${where} GROUP BY t.region, ws`,
  }
}

/** An order joins the totals of the payments up to its own time. */
function aggregateJoin(random, { isLiveInPlace }) {
  // Two topics of one partition are joined in place, and a batch of orders may arrive before that of their payments.
  const column = random.pick(['buyer', 'buyer', isLiveInPlace ? 'buyer' : 'id'])
  const [key, number] = column === 'id' ? ['k', 'k->id'] : [column, column]
  const kind = random.pick(['INNER', 'LEFT'])
  const totals = `SELECT ${key}, ${AGGREGATES} FROM payments WHERE ${number} < ${FAST_ID} GROUP BY ${key}`
  const joinWith = (table: string) =>
    `STREAM AS SELECT t.${key}, o.n AS a, c, total, highest FROM orders o ${kind} JOIN ${table} t ON o.${key} = t.${key}`
  return {
    sluice: joinWith(`(${totals})`),
    cut: [`TABLE AS ${totals}`, joinWith('joined')],
    duckDb: `SELECT o.n, nullif(COUNT(p.n), 0), SUM(p.amount), MAX(p.n) FROM orders o
      ${kind} JOIN (FROM payments WHERE ${column} < ${FAST_ID}) p ON o.${column} = p.${column} AND p.ts <= o.ts GROUP BY o.n`,
  }
}

function tablesJoin(random) {
  const kind = random.pick(['INNER', 'LEFT', 'RIGHT', 'FULL OUTER'])
  return {
    sluice: `TABLE AS SELECT ${kind === 'FULL OUTER' ? 'ROWKEY' : 'c.k'}, c.n AS a, t.n AS b FROM customers c ${kind} JOIN accounts t ON c.k = t.k`,
    duckDb: `SELECT c.n, t.n FROM latest_customers c ${kind} JOIN latest_accounts t ON c.id = t.id`,
  }
}

function foreignKeyJoin(random) {
  const kind = random.pick(['INNER', 'LEFT'])
  return {
    sluice: `TABLE AS SELECT c.k, c.n AS a, r.n AS b FROM customers c ${kind} JOIN regions r ON ${struct('c.region')} = r.k`,
    duckDb: `SELECT c.n, r.n FROM latest_customers c ${kind} JOIN latest_regions r ON c.region = r.id`,
  }
}

/** A join finds the row that its table has by then for a record that is out of order, and a late session may have lost its neighbour. */
export function generateQueries(
  random,
  input: { readonly isOrdered: boolean; readonly hasLate: boolean; readonly isLiveInPlace: boolean },
) {
  const windows = input.hasLate ? [tumbling, hopping] : [tumbling, hopping, session]
  const joins = [streamJoin, streamJoin, tableJoin, tableJoin, tableJoinInWindows]
  const others = [filter, aggregate, tablesJoin, foreignKeyJoin]
  return [windows, ...(input.isOrdered ? [joins, [aggregateJoin]] : [windows]), others].map((kinds) =>
    random.pick(kinds)(random, input),
  )
}
