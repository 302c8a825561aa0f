/** An aggregate's results do not depend on when its commits fall, although its hot rows stay decoded in between. */
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest'
import { BUILT_IN_FUNCTIONS } from '../../../src/services/sql/functions/library.ts'
import { BufferedStore } from '../../../src/streams/state/buffered-store.ts'
import { readRecords } from '../connect/virtual.ts'
import { EARLIEST } from './api.ts'
import { on, rowsOf, run } from './sandbox.ts'
import { startSqlCluster, stream } from './servers.ts'

afterEach(() => vi.restoreAllMocks())

const VALUES = {
  BOOLEAN: ['true', 'false'],
  INT: ['0', '-2147483648', '2147483647'],
  BIGINT: ['0', '9007199254740993', '-1'],
  DOUBLE: ['-0.0', '0.0', '0.1', '1e100'],
  'DECIMAL(20, 2)': ['0', '1.50', '-0.01'],
  STRING: ['""', '"$1"', '"\\u0000failed"', '"é\\ud800 "', '"null"'],
  BYTES: ['""', '"AP8="', '"/w=="'],
  DATE: ['0', '-1'],
  TIME: ['0', '86399999'],
  TIMESTAMP: ['0', '-1', '1700000000000'],
  'ARRAY<DOUBLE>': ['[]', '[2, null, -0.0]', '[0.5]'],
  'MAP<STRING, BYTES>': ['{}', '{"2":"AP8=","1":null}', '{"$":"","__proto__":"/w=="}'],
  'STRUCT<`$` BIGINT, `1` ARRAY<STRING>>': ['{}', '{"$":1,"1":["$"]}', '{"1":[]}'],
}

const isNumber = (type: string) => /^(INT|BIGINT|DOUBLE|DECIMAL)/.test(type)
const isOrdered = (type: string) => !type.includes('<')
const isAny = () => true

/** Each call, the types that it takes, and whether it can aggregate a table. */
const CALLS = [
  ['APPROX_COUNT_DISTINCT(v)', isAny],
  ['ATTR(v)', isAny, true],
  ['AVG(v)', isNumber, true],
  ['COLLECT_LIST(v)', isAny, true],
  ['COLLECT_SET(v)', isAny],
  ['CORRELATION(v, n)', isNumber, true],
  ['COUNT(v)', isAny, true],
  ['COUNT_DISTINCT(v)', isAny],
  ['EARLIEST_BY_OFFSET(v, 3, false)', isAny],
  ['HISTOGRAM(v)', (type) => type === 'STRING', true],
  ['LATEST_BY_OFFSET(v)', isAny],
  ['MAX(v)', isOrdered],
  ['MIN(v)', isOrdered],
  ['STDDEV_SAMP(v)', isNumber, true],
  ['STDDEV_SAMPLE(v)', isNumber, true],
  ['SUM(v)', isNumber, true],
  ['SUM_LIST(v)', (type) => type === 'ARRAY<DOUBLE>', true],
  ['TOPK(v, n, 3)', isOrdered],
  ['TOPKDISTINCT(v, 2)', isOrdered],
] as const

/** HAVING deletes a row by its old value, which shows a state that was modified. */
function queriesOf(type: string): string[] {
  const calls = CALLS.filter(([, takes]) => takes(type))
  const select = (some) => `SELECT g, ${some.map(([call]) => call).join(', ')}`
  const having = `HAVING ${type === 'STRING' ? "HISTOGRAM(v)['$1']" : 'COUNT(*)'} % 3 != 2`
  return [
    `${select(calls)} FROM s GROUP BY g ${having}`,
    `${select(calls)} FROM s WINDOW HOPPING (SIZE 20 SECONDS, ADVANCE BY 10 SECONDS) GROUP BY g ${having}`,
    `${select(calls)} FROM s WINDOW TUMBLING (SIZE 10 SECONDS, GRACE PERIOD 0 SECONDS) GROUP BY g EMIT FINAL`,
    `${select(calls.filter(([, , takesTables]) => takesTables))} FROM t GROUP BY g ${having}`,
  ]
}

async function updatesOf(type: string): Promise<string[][]> {
  const queries = queriesOf(type)
  const sandbox = await run(`
    CREATE STREAM s (k STRING KEY, g STRING, n INT, v ${type}) ${on('in')};
    CREATE TABLE t (k STRING PRIMARY KEY, g STRING, n INT, v ${type}) ${on('in')};
    ${queries.map((query, index) => `CREATE TABLE q${index} AS ${query};`).join('\n')}`)
  const values = [...VALUES[type], 'null']
  for (let n = 0; n < 24; n++) {
    const value = `{"g":"${n % 7 === 6 ? 'b' : 'a'}","n":${n},"v":${values[n % values.length]}}`
    const record = { key: Buffer.from(`k${n % 5}`), value: Buffer.from(value) }
    await sandbox.produce('in', { ...record, timestampMs: 1_000 * n, headers: [] })
  }
  return Promise.all(queries.map((_, index) => rowsOf(sandbox, `Q${index}`)))
}

it('has a call of each built-in aggregate', () => {
  const aggregates = Object.values(BUILT_IN_FUNCTIONS)
    .flat()
    .filter(({ kind }) => kind === 'AGGREGATE')
  expect(CALLS.map(([call]) => call.split('(')[0])).toEqual(aggregates.map(({ name }) => name).sort())
})

it.each(Object.keys(VALUES))(
  'emits the same for %s with a commit after each write, and with none',
  async (type) => {
    const uncommitted = await updatesOf(type)
    for (const updates of uncommitted) expect(updates.length).toBeGreaterThan(2)

    const { putRow } = BufferedStore.prototype
    const committing = vi.spyOn(BufferedStore.prototype, 'putRow').mockImplementation(function (...values) {
      putRow.apply(this, values)
      this.pendingWrites()
      this.commit({ topicId: 'id', offset: 1, wallMs: 1 })
    })
    expect(await updatesOf(type)).toEqual(uncommitted)
    expect(committing).toHaveBeenCalled()
  },
)

describe('a row that outgrows its changelog', async () => {
  const own = await startSqlCluster()
  const { virtual } = own
  const api = await own.start()
  afterAll(() => own[Symbol.asyncDispose]())

  /** Each record has the length of a text, so that the input and the output stay small. */
  async function start(name: string, select: string, properties = {}) {
    const sql = `${stream(name, 'k STRING KEY, n INT')}
      CREATE TABLE ${name}_out AS SELECT k, ${select}, COUNT(*) FROM ${name} GROUP BY k;`
    const id = (await api.execute(sql, { ...EARLIEST, ...properties })).at(-1).commandStatus.queryId
    const describe = async () => (await api.execute(`EXPLAIN ${id};`))[0].queryDescription
    return {
      id,
      describe,
      send: (...lengths) =>
        own.send(
          name,
          lengths.map((n) => ({ key: 'a', value: JSON.stringify({ n }) })),
        ),
      untilRow: (...row) =>
        virtual.until(async () =>
          expect(await api.rows(`SELECT * FROM ${name}_out;`)).toEqual([['a', ...row]]),
        ),
      async dropped() {
        const topic = `${(await describe()).consumerGroupId}-dropped-records`
        if ((await own.topicsWith(topic)).length === 0) return []
        return (await readRecords(virtual, own.client, topic)).map(({ value }) => JSON.parse(value).n)
      },
      [Symbol.asyncDispose]: () => api.execute(`TERMINATE ${id};`),
    }
  }

  const LIST = "ARRAY_LENGTH(COLLECT_LIST(RPAD('', n, 'x')))"
  const SKIPS = { 'ksql.fail.on.production.error': 'false' }

  it('halts at its record only, and goes on after SKIP', async () => {
    await using query = await start('halting', LIST)
    await query.send(1, 1, 1, 600_000, 600_001, 1, 1, 1, 1, 1)
    const blamed = new Set()
    const look = async () => {
      for (const { offset } of (await query.describe()).problems) blamed.add(offset)
    }
    await virtual.until(() => look().then(() => blamed.size > 0))
    await query.untilRow(4, 4)
    await look()
    expect([...blamed]).toEqual([4])

    await api.execute(`SKIP ${query.id};`)
    await query.untilRow(9, 9)
    expect(await query.dropped()).toEqual([600_001])
  })

  it('skips its record only, also once the refusal is forgotten', async () => {
    await using query = await start('skipping', LIST, SKIPS)
    await query.send(1, 1, 1, 600_000, 600_001, 1, 1, 1, 1, 1)
    await query.untilRow(9, 9)
    await virtual.pass(70_000)
    await query.send(1, 1, 600_002, 1, 1, 600_003, 1, 1, 1)
    await query.untilRow(16, 16)
    expect(await query.dropped()).toEqual([600_001, 600_002, 600_003])
  })

  it('does not skip a later record that has left it as it was', async () => {
    const text = "LEN(LATEST_BY_OFFSET(RPAD('', n, 'é')))"
    await using query = await start('shrinking', text, SKIPS)
    await query.send(1, 1, 600_000, null, 2)
    await virtual.until(async () => (await api.rows('SELECT * FROM shrinking_out;'))[0]?.[1] === 2)
    expect(await query.dropped()).not.toContain(null)
  })

  it('keeps nothing of a skipped record, although the row would fit again by the commit', async () => {
    await using query = await start('counting', "LATEST_BY_OFFSET(RPAD('', n, 'é'))", SKIPS)
    await query.send(1, 1, 600_000, null, 2)
    await query.untilRow('éé', 4)
    expect(await query.dropped()).toEqual([600_000])
  })
})
