/** The survey's rows of the SQL server. */
import assert from 'node:assert/strict'
import { EARLIEST, sqlClient } from '../../../test/services/sql/api.ts'
import { spawnService } from '../../../test/services/support.ts'
import { type Case, type Lab, read, recordOf, timed, times, waitFor } from './lab.ts'

const COLUMNS = 'id BIGINT, customer STRING, amount DOUBLE, note STRING'
const HOUR_MS = 3_600_000
const START_MS = (Math.floor(Date.now() / HOUR_MS) - 2) * HOUR_MS

/** All are within one hour. */
const hotRecords = (keyCount: number) => (id: number) => ({
  ...recordOf(id),
  key: `k${id % keyCount}`,
  timestampMs: START_MS + 10 * id,
})

async function serverOf(lab: Lab) {
  return sqlClient((await lab.service('sql', '--set', `ksql.streams.state.dir=${lab.directory}`)).url)
}

async function source(lab: Lab, kind: 'STREAM' | 'TABLE', count: number, partitions = 3, make = recordOf) {
  const name = await lab.topic(count, partitions, make)
  const key = kind === 'TABLE' ? 'PRIMARY KEY' : 'KEY'
  await (await serverOf(lab)).execute(
    `CREATE ${kind} ${name} (k STRING ${key}, ${COLUMNS}) WITH (KAFKA_TOPIC='${name}', VALUE_FORMAT='JSON');`,
  )
  return name
}

/** Resolves when a new query has committed `outputs` records. */
async function persist(lab: Lab, kind: string, select: string, outputs: number): Promise<string> {
  const name = lab.newName()
  await (await serverOf(lab)).execute(`CREATE ${kind} ${name} AS ${select};`, EARLIEST)
  await read(lab.client, [name], outputs)
  return name
}

async function timeQuery(lab: Lab, kind: string, select: string, outputs: number): Promise<number> {
  let name: string
  const ms = await timed(async () => (name = await persist(lab, kind, select, outputs)))
  await (await serverOf(lab)).execute(`DROP ${kind} ${name} DELETE TOPIC;`)
  return ms
}

async function timeRows(lab: Lab, select: string, count: number): Promise<number> {
  const server = await serverOf(lab)
  return await timed(async () => assert.equal((await server.rows(select, EARLIEST)).length, count))
}

const join = (name: string, kind: 'STREAM' | 'TABLE', within: string): Case => ({
  name,
  baseline: 'The client copies both inputs',
  size: 10_000,
  async prepare(lab, size) {
    const right = await source(lab, kind, size)
    const left = await source(lab, 'STREAM', size)
    const select = `SELECT a.k, a.amount, b.note FROM ${left} a JOIN ${right} b ${within} ON a.k = b.k`
    return {
      run: () => timeQuery(lab, 'STREAM', select, size),
      baseline: () => lab.copy([left, right], 2 * size),
    }
  },
})

/** By default a key has 500 records at any size, because a set's output grows with the square of its items. */
const aggregate = (
  name: string,
  size: number,
  call: string,
  window: string,
  outputsEach: number,
  keyCount?: number,
): Case => ({
  name,
  baseline: 'A tumbling sum',
  size,
  async prepare(lab, count) {
    const stream = await source(lab, 'STREAM', count, 1, hotRecords(keyCount ?? count / 500))
    const select = (call: string, window: string) => `SELECT k, ${call} FROM ${stream} ${window} GROUP BY k`
    return {
      run: () => timeQuery(lab, 'TABLE', select(call, window), outputsEach * count),
      baseline: () => timeQuery(lab, 'TABLE', select('SUM(id)', 'WINDOW TUMBLING (SIZE 1 HOUR)'), count),
    }
  },
})

const scan = (name: string, size: number, window: string): Case => ({
  name,
  baseline: 'The client parses its topic',
  size,
  async prepare(lab, count) {
    const stream = await source(lab, 'STREAM', count, 24)
    const table = await persist(lab, 'TABLE', `SELECT k, SUM(id) FROM ${stream} ${window} GROUP BY k`, count)
    return {
      run: () => timeRows(lab, `SELECT * FROM ${table};`, count),
      baseline: () => lab.parse(table, count),
    }
  },
})

const restart: Case = {
  name: 'SQL: restart until a pull query of the last table',
  baseline: 'Its restart until it lists streams, without queries',
  size: 2,
  async prepare(lab, size) {
    const topic = await lab.topic(10)
    const restarting = (id: string) => async (statement: string, isDone: (server) => unknown) => {
      const configs = [`ksql.service.id=${id}`, `ksql.streams.state.dir=${lab.directory}`]
      const startMs = performance.now()
      await using service = await spawnService(
        'sql',
        [lab.bootstrap],
        ...configs.flatMap((one) => ['--set', one]),
      )
      const server = sqlClient(service.url)
      await server.execute(statement, EARLIEST)
      await waitFor('an answer', () => isDone(server))
      const ms = performance.now() - startMs
      await service.kill('SIGTERM')
      return ms
    }
    const [busy, empty] = [lab.newName(), lab.newName()]
    const answers = (server) =>
      server.rows(`SELECT * FROM ${busy}${size - 1};`).then(
        (rows) => rows.length === 10,
        () => false,
      )
    const tables = times(
      size,
      (index) => `CREATE TABLE ${busy}${index} AS SELECT k, COUNT(*) FROM s GROUP BY k;`,
    )
    const stream = `CREATE STREAM s (k STRING KEY, id INT) WITH (KAFKA_TOPIC='${topic}', VALUE_FORMAT='JSON');`
    await restarting(busy)(stream + tables.join(''), answers)
    return {
      run: () => restarting(busy)('SHOW STREAMS;', answers),
      baseline: () => restarting(empty)('SHOW STREAMS;', () => true),
    }
  },
}

export const sqlCases: Case[] = [
  join('SQL: stream-table join', 'TABLE', ''),
  join('SQL: stream-stream join', 'STREAM', 'WITHIN 1 HOUR GRACE PERIOD 1 HOUR'),
  aggregate(
    'SQL: sum in 60 overlapping windows',
    1_000,
    'SUM(id)',
    'WINDOW HOPPING (SIZE 1 HOUR, ADVANCE BY 1 MINUTE)',
    60,
  ),
  aggregate('SQL: COLLECT_SET', 3_000, 'COLLECT_SET(note)', '', 1),
  aggregate('SQL: COUNT_DISTINCT of one key', 2_000, 'COUNT_DISTINCT(note)', '', 1, 1),
  scan('SQL: scan of a table in 24 partitions', 6_000, ''),
  scan('SQL: scan of a windowed table', 6_000, 'WINDOW TUMBLING (SIZE 1 HOUR)'),
  {
    name: 'SQL: first row of an aggregating push query',
    baseline: 'That of a filtering one',
    size: 100,
    async prepare(lab, size) {
      const stream = await source(lab, 'STREAM', size)
      return {
        run: () =>
          timeRows(lab, `SELECT note, COUNT(*) FROM ${stream} GROUP BY note EMIT CHANGES LIMIT 1;`, 1),
        baseline: () => timeRows(lab, `SELECT note FROM ${stream} WHERE id > 1 EMIT CHANGES LIMIT 1;`, 1),
      }
    },
  },
  restart,
]
