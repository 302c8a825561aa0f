/** Random queries over values at the edges of each type equal PostgreSQL's result, or halt where PostgreSQL reports an error. */
import { afterAll, expect, it } from 'vitest'
import { readableTopic } from '../../src/services/sql/execution/topics.ts'
import { identityOf } from '../../src/services/sql/types/values.ts'
import { RecordError } from '../../src/streams/errors.ts'
import { POSTGRES_EXTREMES } from '../services/sql/extremes.ts'
import { on, rowsOf, run } from '../services/sql/sandbox.ts'
import { startPostgres } from './connectors/servers.ts'

const SEEDS = Number(process.env.SQL_EDGE_SEEDS ?? 150)
const ROWS = 12

/** Each has its type in Sluice and in PostgreSQL, and its values as text. */
const COLUMNS = {
  i: ['INT', 'int4', '0 1 -1 2 46341 2147483647 -2147483648 2000000000'],
  b: [
    'BIGINT',
    'int8',
    '0 -1 3 2147483648 3037000500 9007199254740993 9223372036854775807 -9223372036854775808',
  ],
  m: [
    'DECIMAL(22, 2)',
    'numeric(22, 2)',
    '0.00 0.01 -0.50 99999999.99 2147483647.99 -9223372036854775808.99 99999999999999999999.99',
  ],
  d: [
    'DOUBLE',
    'float8',
    '0 -1 0.5 2147483648 9223372036854775808 1e308 -1.7976931348623157e308 1e-300 NaN Infinity -Infinity',
  ],
  s: ['STRING', 'text', '7 -2147483649 9223372036854775808 9.99 1e999 1e-999 -infinity x'],
  t: ['TIMESTAMP', 'timestamp', 'infinity -infinity 0001-01-01T00:00:00 9999-12-31T23:59:59.999'],
}
const NAMES = Object.keys(COLUMNS).flatMap((kind) => [`${kind}1`, `${kind}2`])
/** Each widens to those after it. */
const NUMBERS = ['i', 'b', 'm', 'd']

const postgres = await startPostgres()
const connection = await postgres.connect()
afterAll(() => connection.end().then(postgres.close))
await connection.sql(`
  CREATE TABLE edges (id int4, ${NAMES.map((name) => `${name} ${COLUMNS[name[0]][1]}`)});
  CREATE FUNCTION attempt(query text) RETURNS text LANGUAGE plpgsql AS $$
    DECLARE result text;
    BEGIN EXECUTE query INTO result; RETURN result; EXCEPTION WHEN data_exception THEN RETURN 'error'; END $$`)

function generatorOf(seed: number) {
  let state = Math.imul(seed, 0x9e3779b1) | 1
  const pick = (items) => {
    for (const shift of [13, -17, 5]) state ^= shift > 0 ? state << shift : state >>> -shift
    return items[(state >>> 0) % items.length]
  }

  /** An expression is its text for Sluice and for PostgreSQL. */
  const both = (print, ...parts) => [0, 1].map((side) => print(...parts.map((part) => part[side])))
  const column = (kind) => Array(2).fill(kind + pick([1, 2]))

  /** A cast to a whole number drops the fraction, where PostgreSQL's rounds. A DECIMAL has no NaN, so it is cast from no DOUBLE. */
  function cast(kind, depth) {
    const from = pick(kind === 'm' ? ['i', 'b', 'm'] : [...NUMBERS, 's'])
    const [own, theirs] = from === 's' ? column(from) : number(from, depth)
    const [type, theirType] = kind === 'm' ? ['DECIMAL(10, 1)', 'numeric(10, 1)'] : COLUMNS[kind]
    const truncates = 'ib'.includes(kind) && 'md'.includes(from)
    return [`CAST(${own} AS ${type})`, `CAST(${truncates ? `trunc(${theirs})` : theirs} AS ${theirType})`]
  }

  function condition(depth) {
    const operator = pick(['<', '<=', '=', '<>', '>'])
    const sides = pick([0, 0, 0, 1])
      ? [column('t'), column('t')]
      : [0, 1].map(() => number(pick(NUMBERS), depth))
    return both((a, b) => `${a} ${operator} ${b}`, ...sides)
  }

  function number(kind, depth) {
    if (depth === 0) return column(kind)
    const same = () => number(kind, pick([0, depth - 1]))
    const narrower = () => number(pick(NUMBERS.slice(0, NUMBERS.indexOf(kind) + 1)), pick([0, depth - 1]))
    // The two round a quotient of decimals to different scales, and PostgreSQL has no remainder of doubles.
    const operator = pick(['+', '-', '*', ...({ m: ['%'], d: ['/'] }[kind] ?? ['/', '%'])])
    return pick([
      () => both((a, b) => `(${a} ${operator} ${b})`, same(), narrower()),
      () => both((a, b) => `(${a} ${operator} ${b})`, narrower(), same()),
      () => both((a) => `(-${a})`, same()),
      () => both((a) => `ABS(${a})`, same()),
      ...['COALESCE', 'GREATEST', 'LEAST'].map(
        (name) => () => both((a, b) => `${name}(${a}, ${b})`, same(), narrower()),
      ),
      () =>
        both(
          (test, a, b) => `CASE WHEN ${test} THEN ${a} ELSE ${b} END`,
          condition(depth - 1),
          same(),
          same(),
        ),
      () => cast(kind, depth - 1),
      () => cast(kind, 0),
    ])()
  }

  /** PostgreSQL widens each sum, and has null for that of no value. */
  function aggregate() {
    const kind = pick(NUMBERS)
    const name = pick(['SUM', 'SUM', 'SUM', 'MIN', 'MAX', 'COUNT_DISTINCT'])
    const [own, theirs] = name === 'SUM' && kind === 'm' ? column(kind) : number(kind, pick([0, 0, 1]))
    const sum = `CAST(COALESCE(SUM(${theirs}), 0) AS ${COLUMNS[kind === 'i' ? 'b' : kind][1]})`
    return [
      `${name}(${own})`,
      { SUM: sum, COUNT_DISTINCT: `COUNT(DISTINCT ${theirs})` }[name] ?? `${name}(${theirs})`,
    ]
  }

  const row = () => NAMES.map((name) => pick([null, ...COLUMNS[name[0]][2].split(' ')]))
  return { row, aggregate, scalar: () => number(pick(NUMBERS), 3) }
}

/** The value after each row, or `error`. An aggregate ends at its first error. */
async function ownResults(expression: string, isAggregate: boolean, rows) {
  const sandbox =
    await run(`CREATE STREAM edges (k STRING KEY, ${NAMES.map((name) => `${name} ${COLUMNS[name[0]][0]}`)}) ${on('edges')};
    CREATE ${isAggregate ? 'TABLE' : 'STREAM'} r AS SELECT k, ${expression} AS v FROM edges ${isAggregate ? 'GROUP BY k' : ''};`)
  const source = sandbox.catalog.sources.get('R')
  const { value: format } = readableTopic(source, sandbox.schemas)
  const results = []
  for (const row of rows) {
    const value = Buffer.from(
      JSON.stringify(Object.fromEntries(row.map((text, index) => [NAMES[index], text]))),
    )
    try {
      await sandbox.produce('edges', { key: Buffer.from('k'), value, timestampMs: 0, headers: [] })
      results.push(identityOf(format.deserialize(sandbox.recordsOf('R').at(-1).value, {})[0]))
    } catch (error) {
      if (!(error instanceof RecordError)) throw error
      results.push('error')
      if (isAggregate) break
    }
  }
  return { results, isDouble: source.columns[1].type.kind === 'DOUBLE' }
}

function loading(rows): string {
  const values = rows.map(
    (row, id) => `(${id}, ${row.map((text) => (text === null ? 'NULL' : `'${text}'`))})`,
  )
  return `TRUNCATE edges; INSERT INTO edges VALUES ${values}`
}

async function postgresResults(expression: string, isAggregate: boolean, rows, isDouble: boolean) {
  const query = `SELECT (${expression})::text FROM edges WHERE id ${isAggregate ? '<=' : '='} `
  const found = await connection.sql(`${loading(rows)};
    SELECT attempt('${query}' || n) FROM generate_series(0, ${rows.length - 1}) AS n ORDER BY n`)
  const results = found.map(([text]) => {
    if (text === null || text === 'error') return String(text)
    return isDouble ? String(Number(text)) : text.includes('.') ? text.replace(/\.?0*$/, '') : text
  })
  return isAggregate && results.includes('error') ? results.slice(0, results.indexOf('error') + 1) : results
}

it.each(['scalar', 'aggregate'])('has the result of PostgreSQL, or halts at its errors: %s', async (kind) => {
  const outcomes = []
  for (let seed = 1; seed <= SEEDS; seed++) {
    const generator = generatorOf(seed)
    const [own, theirs] = generator[kind]()
    const rows = Array.from({ length: ROWS }, generator.row)
    const { results, isDouble } = await ownResults(own, kind === 'aggregate', rows)
    const expected = await postgresResults(theirs, kind === 'aggregate', rows, isDouble)
    expect(results, `seed ${seed}: ${own} over ${NAMES} ${JSON.stringify(rows)}`).toEqual(expected)
    outcomes.push(...results)
  }

  const errorShare = outcomes.filter((outcome) => outcome === 'error').length / outcomes.length
  expect(errorShare).toBeGreaterThan(0.02)
  expect(errorShare).toBeLessThan(0.6)
})

it('has the groups of PostgreSQL, with NULL in their keys', async () => {
  const kinds = NAMES.filter((name) => 'ibs'.includes(name[0]))
  let nullCount = 0
  for (let seed = 1; seed <= SEEDS / 10; seed++) {
    const rows = Array.from({ length: 4 * ROWS }, generatorOf(seed).row)
    const keys = [kinds[seed % kinds.length], ...(seed % 2 === 0 ? [] : ['i1'])].filter(
      (key, index, all) => all.indexOf(key) === index,
    )
    const select = `SELECT ${keys}, COUNT(*) AS n, COUNT(m1) AS m FROM edges GROUP BY ${keys}`
    const sandbox =
      await run(`CREATE STREAM edges (${NAMES.map((name) => `${name} ${COLUMNS[name[0]][0]}`)}) ${on('edges')};
      CREATE TABLE r WITH (KEY_FORMAT='${keys.length > 1 ? 'JSON' : 'KAFKA'}') AS ${select};`)
    for (const row of rows) {
      const value = Buffer.from(
        JSON.stringify(Object.fromEntries(row.map((text, index) => [NAMES[index], text]))),
      )
      await sandbox.produce('edges', { key: null, value, timestampMs: 0, headers: [] })
    }
    const latest = new Map((await rowsOf(sandbox, 'R')).map((row) => row.split(': ')))

    const expected = await connection.sql(`${loading(rows)}; ${select}`)
    expect([...latest].map((row) => row.join(' ')).sort(), `seed ${seed}: ${select}`).toEqual(
      expected.map((row) => row.map(String).join(' ')).sort(),
    )
    nullCount += expected.filter((row) => row.includes(null)).length
  }
  expect(nullCount).toBeGreaterThan(0)
})

it('prints the extremes as the tests of captured values assume', async () => {
  await connection.sql("SET intervalstyle = 'iso_8601'")
  const [printed] = await connection.sql(
    `SELECT ${POSTGRES_EXTREMES.map(([type, text]) => `'${text}'::${type}`)}`,
  )
  expect(printed).toEqual(POSTGRES_EXTREMES.map(([, text]) => text))
})
