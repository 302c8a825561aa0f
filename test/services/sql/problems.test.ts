/** What queries do, and say, when their registry, their topics or their cluster fail, in virtual time. */

import { describe, expect, it } from 'vitest'
import { writeFrame } from '../../../src/serde/framing.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { sectionsOf } from '../../../src/services/sql/client/sections.ts'
import { OUTAGE, SETUP_FAULTS } from '../../serde/faulty-registry.ts'
import { avro, record } from '../../serde/support.ts'
import { SKIPPING } from './api.ts'
import { startSqlCluster, stream } from './servers.ts'

const COUNTS = 'CREATE TABLE c AS SELECT k, COUNT(*) AS n FROM e GROUP BY k;'
const containing = (text) => expect.stringContaining(text)

async function startQuery(own, api, sql, properties?) {
  const id = (await api.execute(sql, properties)).at(-1).commandStatus.queryId
  await own.virtual.pass(2_000)
  return {
    id,
    explain: async (server = api) => (await server.execute(`EXPLAIN ${id};`))[0].queryDescription,
    async metrics() {
      const lines = (await api.call('GET /metrics')).text.matchAll(/^sluice_sql_query_(\w+)\{.*\} (\d+)$/gm)
      return Object.fromEntries([...lines].map(([, name, value]) => [name, Number(value)]))
    },
  }
}

describe.each([...SETUP_FAULTS, ['is down', OUTAGE]])('a registry that %s', (_, fault) => {
  it('costs no record of a persistent, a pull or a push query', async () => {
    await using own = await startSqlCluster()
    const schema = record('E', { N: 'int' })
    const found = { status: 200, body: JSON.stringify({ id: 1, schema: JSON.stringify(schema) }) }
    const unknown = { status: 404, body: '{"error_code":40403,"message":"Schema not found"}' }
    let proxy = null
    const { url } = await own.virtual.serve('registry', (request, response) => {
      const { status, body } = proxy ?? (request.url.includes('/ids/99') ? unknown : found)
      response.writeHead(status).end(body)
    })
    const api = await own.start({ 'ksql.schema.registry.url': url })
    const query = await startQuery(
      own,
      api,
      `CREATE STREAM e (k STRING KEY, n INT) WITH (KAFKA_TOPIC='e', PARTITIONS=1, VALUE_FORMAT='AVRO');
       CREATE TABLE s WITH (VALUE_FORMAT='JSON') AS SELECT k, SUM(n) AS n FROM e GROUP BY k;`,
      SKIPPING,
    )

    proxy = fault
    const framed = (id, N) => ({ key: 'k', value: writeFrame(id, avro(schema).codec().encode({ N })) })
    await own.send('e', [framed(1, 1), framed(99, 10), framed(1, 100)])
    await own.virtual.pass(10_000)
    const kind = fault === OUTAGE ? 'stalled' : 'halted'
    expect(await query.explain()).toMatchObject({
      state: 'ERROR',
      problems: [{ kind, topic: 'e', offset: 0 }],
    })
    expect(await query.metrics()).toMatchObject({ failed: 1, [`${kind}_tasks`]: 1, lag: 3 })
    for (const sql of ['* FROM e', '* FROM e EMIT CHANGES', 'k, SUM(n) FROM e GROUP BY k EMIT CHANGES']) {
      const properties = { 'auto.offset.reset': 'earliest' }
      const { text } = await api.unchecked('POST /query-stream', { sql: `SELECT ${sql};`, properties })
      expect(text).toContain('Failed to decode the record at offset 0 of e-0')
    }

    proxy = null
    await own.virtual.until(async () => (await query.metrics()).failed === 0)
    expect(await api.rows('SELECT * FROM s;')).toEqual([['k', 101]])
    expect((await query.explain()).processingLog).toMatchObject([{ message: containing('offset 1 of e-0') }])
  })
})

describe('a result that its topic refuses', () => {
  async function refusing(own, api, properties?) {
    const configs = { 'max.message.bytes': 1_000 }
    await own.virtual.run(own.client.admin.createTopics([{ name: 'COPY', partitions: 2, configs }]))
    const source = stream('e', 'k STRING KEY, t STRING').replace('PARTITIONS=1', 'PARTITIONS=2')
    const query = await startQuery(own, api, `${source} CREATE STREAM copy AS SELECT * FROM e;`, properties)
    const row = (partition, key, length) => ({ partition, key, value: `{"t":"${'x'.repeat(length)}"}` })
    await own.virtual.pass(10_000)
    await own.send('e', [row(0, 'a', 1), row(0, 'big', 2_000), row(0, 'c', 1), row(1, 'd', 1)])
    await own.virtual.pass(7_000)
    return { ...query, keys: async () => (await api.rows('SELECT k FROM copy;')).flat().sort() }
  }

  it('halts only its partition, and every server and view says so', async () => {
    await using own = await startSqlCluster()
    const servers = [await own.start(), await own.start()]
    const query = await refusing(own, servers[0])
    const reason = 'offset 1 of e-0: topic COPY refuses a record'
    expect(await query.keys()).toEqual(['a', 'd'])
    expect(servers.filter(({ logs }) => logs.some((line) => line.includes(reason))).length).toBe(1)

    for (const server of servers) {
      const { state, problems, ksqlHostQueryStatus } = await query.explain(server)
      expect([state, problems.length, Object.values(ksqlHostQueryStatus).sort()]).toEqual([
        'ERROR',
        1,
        ['ERROR', 'RUNNING'],
      ])
      for (const entity of await server.execute(`SHOW QUERIES; EXPLAIN ${query.id};`))
        expect(JSON.stringify(sectionsOf(entity))).toContain(reason)
      expect((await server.call('GET /metrics')).text).toContain(`failed{query="${query.id}"} 1`)
    }

    const set = { 'max.message.bytes': '9000' }
    await own.virtual.run(own.client.admin.alterConfigs([{ type: 'topic', name: 'COPY', set }]))
    await own.virtual.until(async () => (await query.metrics()).failed === 0)
    expect(await query.keys()).toEqual(['a', 'big', 'c', 'd'])
  })

  it('is skipped and logged if the query says so', async () => {
    await using own = await startSqlCluster()
    const query = await refusing(own, await own.start(), { 'ksql.fail.on.production.error': 'false' })
    expect(await query.keys()).toEqual(['a', 'c', 'd'])
    expect(await query.explain()).toMatchObject({
      state: 'RUNNING',
      processingLog: [{ message: containing('offset 1 of e-0') }],
    })
  })
})

describe('a persistent query', () => {
  const click = { key: 'k', value: '{}' }

  it('reports input that was deleted while it was paused', async () => {
    await using own = await startSqlCluster()
    const api = await own.start()
    const query = await startQuery(own, api, stream('e', 'k STRING KEY') + COUNTS)
    await api.execute(`PAUSE ${query.id};`)
    await own.virtual.pass(1_000)
    await own.send('e', [click, click, click])
    await own.virtual.run(own.client.admin.deleteRecords([{ topic: 'e', partition: 0, offset: 2 }]))
    await api.execute(`RESUME ${query.id};`)
    await own.virtual.pass(3_000)
    const message = containing('e-0: offsets 0 to 1 were deleted')
    expect(await query.explain()).toMatchObject({
      state: 'RUNNING',
      warnings: [{ kind: 'input-lost', message }],
    })
    expect(await query.metrics()).toMatchObject({ lost_records_total: 2, warnings_total: 1 })
    expect(api.logs).toContainEqual(message)
  })

  it('stops, with its lag, if its changelog is deleted', async () => {
    await using own = await startSqlCluster()
    const api = await own.start()
    const query = await startQuery(own, api, stream('e', 'k STRING KEY') + COUNTS)
    await own.virtual.run(own.client.admin.deleteTopics(await own.topicsWith('-changelog')))
    await own.virtual.pass(10_000)
    await own.send('e', click)
    await own.virtual.pass(20_000)
    expect(await query.explain()).toMatchObject({
      state: 'ERROR',
      problems: [{ message: containing('was deleted') }],
    })
    expect(await query.metrics()).toMatchObject({ failed: 1, lag: 1 })
  })

  it('says within 30 s that it cannot start without its registry, which blames a record only for its id', async () => {
    await using own = await startSqlCluster()
    const registry = await own.virtual.start(startRegistry)
    const api = await own.start({ 'ksql.schema.registry.url': registry.url })
    const query = await startQuery(
      own,
      api,
      stream('e', 'k STRING KEY, n INT').replace('JSON', 'AVRO') + COUNTS,
      SKIPPING,
    )
    await api.execute(`PAUSE ${query.id};`)
    const frames = [0, -1, 2 ** 31 - 1].map((id) => writeFrame(id, Buffer.of(0)))
    await own.send(
      'e',
      frames.map((value) => ({ key: 'k', value })),
    )

    registry.cutOff(api.host)
    await api.execute(`RESUME ${query.id};`)
    await own.virtual.pass(25_000)
    expect(await query.explain()).toMatchObject({
      state: 'ERROR',
      problems: [{ message: containing('schema registry') }],
    })
    own.virtual.heal()
    await own.virtual.until(async () => (await query.metrics()).processing_errors_total === 3)
    expect((await query.explain()).state).toBe('RUNNING')
  })

  it('says within 30 s that its cluster is silent', async () => {
    await using own = await startSqlCluster()
    const api = await own.start()
    const query = await startQuery(own, api, stream('e', 'k STRING KEY') + COUNTS)
    api.cutOff()
    await own.virtual.pass(30_000)
    expect(await query.metrics()).toMatchObject({ failed: 1 })
    expect(api.logs).toContainEqual(containing('makes no progress: it cannot check its topics'))
    own.virtual.heal()
    await own.virtual.until(async () => (await query.metrics()).failed === 0)
  })

  it.each([
    ['warns of', {}, { warnings_total: 1, late_records_total: 0 }],
    [
      'skips',
      { 'ksql.timestamp.max.future.ms': '60000' },
      { processing_errors_total: 1, late_records_total: 0 },
    ],
    [
      'halts at',
      { 'ksql.timestamp.max.future.ms': '0', 'ksql.timestamp.throw.on.invalid': 'true' },
      { halted_tasks: 1 },
    ],
  ])('%s an event time far in the future, with %o', async (_, properties, expected) => {
    await using own = await startSqlCluster()
    const api = await own.start()
    const sql = `${stream('e', 'k STRING KEY, t BIGINT', ", TIMESTAMP='t'")}
      CREATE TABLE w AS SELECT k, COUNT(*) AS n FROM e WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY k HAVING COUNT(*) > 9;`
    const query = await startQuery(own, api, sql, properties)
    const nowMs = own.virtual.clock.wallMs()
    await own.send(
      'e',
      [2 * nowMs, nowMs].map((t) => ({ key: 'k', value: JSON.stringify({ t }) })),
    )
    await own.virtual.pass(2_000)
    expect(await query.metrics()).toMatchObject(expected)
  })
})
